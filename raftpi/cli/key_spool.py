"""Collects the keys that `Client.read_node` reports in a temporary file, and returns them sorted.

So `raftpi backup` needs little memory on a small board, however large the data is: only the keys
that others have written while it read are in memory.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from struct import Struct
from tempfile import TemporaryFile, gettempdir
from typing import IO

from raftpi.command import Item
from raftpi.coordination import KeyChange, LeasedKey
from raftpi.errors import RaftpiError
from raftpi.kv.first_state import ExpiringItem

# Not /tmp, which is in memory on many systems.
USUAL_DIRECTORY = "/var/tmp"
_HEAD = Struct("<IIQQQ")  # the sizes of a key and its value, revision, lease and time to live


def spool_directory() -> str | None:
    """Return where temporary files go; None means Python's default."""
    chosen = "TMPDIR" in os.environ or not os.access(USUAL_DIRECTORY, os.W_OK)
    return None if chosen else USUAL_DIRECTORY


def roomier_directory(other: str) -> str:
    """Return the directory for temporary files, or `other` if that has more free space."""
    try:
        return max(spool_directory() or gettempdir(), other, key=_free_bytes)
    except OSError:  # there is no directory for temporary files
        return other


def _free_bytes(directory: str) -> int:
    if not os.access(directory, os.W_OK):
        return -1
    found = os.statvfs(directory)
    return found.f_bavail * found.f_frsize


class KeySpool:
    """Keys with their last reported values.

    Invariant: `_sorted` has keys in their order. `_later` has the keys that were reported again or
    out of order, with the place of the last value in `_changes`, or -1 if it was deleted.

    `left_out` has the keys that were written with a lease, and not with a TTL.
    """

    def __init__(self, directory: str | None) -> None:
        """`directory`: where the temporary files are made. Raises OSError."""
        self._directory = directory or gettempdir()
        self._sorted = TemporaryFile(dir=directory)  # noqa: SIM115  # closed by `__exit__`
        self._changes = TemporaryFile(dir=directory)  # noqa: SIM115
        self._later: dict[bytes, int] = {}
        self.left_out: set[bytes] = set()
        self._last = b""

    def __enter__(self) -> "KeySpool":
        return self

    def __exit__(self, *_: object) -> None:
        for file in (self._sorted, self._changes):
            with suppress(OSError):  # on a full disk; nobody needs what is still in the buffer
                file.close()

    def clear(self) -> None:
        """Forget all keys."""
        for file in (self._sorted, self._changes):
            file.seek(0)
            file.truncate()
        self._later.clear()
        self.left_out.clear()
        self._last = b""

    def take(self, change: KeyChange) -> None:
        """Store a key, or forget it if it has no value. See `Client.read_node`."""
        key, value = change.key, change.value
        lease, ttl_ms = (change.lease, change.ttl_ms) if isinstance(change, LeasedKey) else (0, 0)
        if lease and not ttl_ms:
            self.left_out.add(key)
            value = None
        else:
            self.left_out.discard(key)
        file = self._sorted
        if key > self._last:
            self._last = key
        else:
            file = self._changes
            self._later[key] = -1 if value is None else file.tell()
        if value is not None:
            try:
                file.write(_HEAD.pack(len(key), len(value), change.revision, lease, ttl_ms))
                file.write(key)
                file.write(value)
            except OSError as error:
                raise self._failure(error) from error

    def _failure(self, error: OSError) -> RaftpiError:
        return RaftpiError(
            f"cannot write a temporary file with all keys in {self._directory}: "
            f"{error.strerror}; set TMPDIR to another directory"
        )

    def __iter__(self) -> Iterator[Item]:
        """Yield the existing keys in their order."""
        later = sorted(self._later, reverse=True)
        try:
            self._changes.flush()
            self._sorted.seek(0)
        except OSError as error:
            raise self._failure(error) from error
        while head := self._sorted.read(_HEAD.size):
            item = self._read(self._sorted, head)
            while later and later[-1] < item.key:
                yield from self._changed(later.pop())
            if item.key not in self._later:
                yield item
        while later:
            yield from self._changed(later.pop())

    def _changed(self, key: bytes) -> Iterator[Item]:
        place = self._later[key]
        if place >= 0:
            self._changes.seek(place)
            yield self._read(self._changes, self._changes.read(_HEAD.size))

    @staticmethod
    def _read(file: IO[bytes], head: bytes) -> Item:
        key_bytes, value_bytes, revision, lease, left_ms = _HEAD.unpack(head)
        key, value = file.read(key_bytes), file.read(value_bytes)
        if lease:
            return ExpiringItem(
                key=key, value=value, revision=revision, lease=lease, left_ms=left_ms
            )
        return Item(key=key, value=value, revision=revision)
