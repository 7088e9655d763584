"""The command `import`: writes the keys of a file into the running cluster."""

import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from hashlib import blake2b
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, TYPE_CHECKING, cast

from raftpi.cli.commands.backup import STANDARD, read_keys, statuses_with_data
from raftpi.cli.connection import connect
from raftpi.cli.expired_keys import UnexpiredKeys
from raftpi.cli.key_spool import spool_directory
from raftpi.cli.output import counted_keys, print_json, print_line, print_note, repeatable, shown
from raftpi.command import Delete, Item, Put
from raftpi.coordination import TRANSACTION_COUNT, KeyChange, Transaction
from raftpi.errors import PermissionDenied, RaftpiError, Refused, UsageError
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import AS_DETECTED, ImportOptions
from raftpi.recovery.salvage import SeveralBackups
from raftpi.system.date import current_date
from raftpi.text import common_prefix

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client

# The largest transaction that is written. A cluster may allow less.
BATCH_BYTES = 128 * 1024
DIGEST_BYTES = 16
# If the values need more memory than this, the file is read a second time.
KEPT_BYTES = 32 * 1024 * 1024
# No key can have this revision, so a write that requires it changes nothing.
NEVER = 1 << 62


@repeatable()
def import_keys(arguments: "Namespace") -> int:
    """Write the keys of a file that the cluster does not have yet, or with another value."""
    if arguments.object and arguments.skip_damaged:
        raise UsageError(
            "--skip-damaged needs a line for each key, so it cannot be used with --object"
        )
    if arguments.values == "base64" and arguments.skip_damaged:
        raise UsageError("--skip-damaged is for backups and exports, not for --values base64")
    options = ImportOptions(arguments.object, arguments.values or "", arguments.skip_leased)
    with open_keys(arguments.file, skips_damage=arguments.skip_damaged, options=options) as source:
        return write_differences(arguments, source, (b"",))


@contextmanager
def open_keys(
    name: str, *, skips_damage: bool = False, options: ImportOptions = AS_DETECTED
) -> Iterator[KeyFile]:
    """Open a file with keys, or standard input, and say what is skipped. See `KeyFile`."""
    with ExitStack() as stack:
        file: IO[bytes]
        if name != STANDARD:
            file = stack.enter_context(Path(name).open("rb"))
        elif sys.stdin is None:
            raise UsageError("the keys are read from standard input, but that is closed")
        else:
            if sys.stdin.isatty():
                print_note("reads keys from standard input, until Ctrl-D")
            file, name = sys.stdin.buffer, "standard input"
        if not file.seekable():
            copy = stack.enter_context(TemporaryFile(dir=spool_directory()))
            file = cast(IO[bytes], _SeekablePipe(file, copy))
        try:
            source = KeyFile(file, name, skips_damage=skips_damage, options=options)
        except SeveralBackups:
            raise
        except Refused as damage:
            way_out = "" if skips_damage else ", or read what is left with --skip-damaged"
            raise Refused(
                f"{damage}. Nothing was changed. Use another copy of the backup{way_out}"
            ) from damage
        for note in source.damage:
            print_note(note)
        yield source


class _SeekablePipe:
    """Keeps what was read from a pipe in a file. Wrong input is refused before all is copied."""

    def __init__(self, pipe: IO[bytes], copy: IO[bytes]) -> None:
        self._pipe, self._copy = pipe, copy
        self._has_ended = False

    def seek(self, offset: int) -> None:
        """Go back to a place that was read."""
        self._copy.seek(offset)

    def read(self, size_bytes: int) -> bytes:
        data = self._copy.read(size_bytes)
        if len(data) < size_bytes and not self._has_ended:
            more = self._pipe.read(size_bytes - len(data))
            self._copy.write(more)
            data += more
            self._has_ended = len(data) < size_bytes
        return data


def write_differences(
    arguments: "Namespace",
    source: KeyFile,
    prefixes: tuple[bytes, ...],
    *,
    deletes_others: bool = False,
) -> int:
    """Write the keys with these prefixes that differ, and print how many.

    All keys of the file are checked before. `deletes_others`: delete the keys that are not in it.
    """
    unexpired = UnexpiredKeys(source, current_date())
    wanted = _WantedKeys(source, unexpired, prefixes)
    for note in source.notes:
        print_note(note)
    _check_prefixes(prefixes, wanted.digests, unexpired.report(prefixes))
    with connect(arguments) as client:
        if wanted.digests or deletes_others:
            names = prefixes if deletes_others else wanted.digests
            # Only a backup says that a key is lasting. In other files, the value alone counts.
            if source.header is not None:
                _compare(arguments, client, wanted, names, lasting=True)
            if source.header is None or wanted.expiring:
                _compare(arguments, client, wanted, names, lasting=False)
            for key, left_ms in wanted.rewritten_keys():
                if not unexpired.is_kept_by(client.ttl(key), left_ms):
                    wanted.present.remove(key)
        written = wanted.digests.keys() - wanted.present
        deleted = sorted(key for key in wanted.others if key.startswith(prefixes))
        deleted = deleted if deletes_others else []
        if written or deleted:
            text = f"writes {counted_keys(len(written))} of {len(wanted.digests)}"
            print_note(text + (f", and deletes {len(deleted)}" if deletes_others else ""))
            _check_rights(client, [*wanted.digests, *deleted])
            wanted.check_sizes(client)
        writer = _KeyWriter(client)
        try:
            if written:
                _put_all(writer, wanted, written)
            for key in deleted:
                writer.add(Delete(key=key))
            writer.flush()
        except RaftpiError as error:
            count = len(written) + len(deleted)
            advice = "" if isinstance(error, PermissionDenied) else "; run this again to continue"
            print_note(f"{writer.done_count} of {count} are done{advice}")
            raise
    if arguments.json:
        same_count = len(wanted.digests) - len(written)
        counts = {"written": len(written), "deleted": len(deleted), "unchanged": same_count}
        print_json({**counts, "damage": source.damage} if source.damage else counts)
    else:
        text = f"{counted_keys(len(written))} written" + (
            f", {len(deleted)} deleted" if deleted else ""
        )
        if not written and not deleted:
            text = "nothing to do: all keys are there already"
            if not wanted.digests:
                text = "nothing to do: there are no keys to write"
        print_line(text)
    return 0


def _put_all(writer: "_KeyWriter", wanted: "_WantedKeys", keys: set[bytes]) -> None:
    """Write these keys. The lasting ones come first, because they fit into large transactions."""
    for key, value in wanted.pairs():
        if key in keys and key not in wanted.expiring:
            writer.add(Put(key=key, value=value))
    for item in wanted.expiring_items() if keys & wanted.expiring.keys() else ():
        if item.key in keys:
            writer.use_lease(item.lease, item.left_ms)
            writer.add(Put(key=item.key, value=item.value))
    writer.use_lease(0, 0)


def _check_prefixes(prefixes: Iterable[bytes], *found: Collection[bytes]) -> None:
    """Raise UsageError for a prefix that no key of the file has: it is probably mistyped."""
    for prefix in filter(None, prefixes):
        if not any(key.startswith(prefix) for keys in found for key in keys):
            raise UsageError(
                f"the backup has no key that begins with {shown(prefix)}. Nothing was changed"
            )


def _compare(
    arguments: "Namespace",
    client: "Client",
    wanted: "_WantedKeys",
    names: Collection[bytes],
    *,
    lasting: bool,
) -> None:
    """Give `wanted` at least those keys of the cluster that begin with one of the names."""
    statuses = statuses_with_data(client)

    def read(prefix: bytes) -> None:
        wanted.prefix, wanted.reads_lasting = prefix, lasting
        read_keys(arguments, client, statuses, wanted, prefix, lasting=lasting)

    try:
        _within_rights(names, read)
    except PermissionDenied:
        _check_rights(client, names)  # the right to write is needed, and includes reading
        raise


def _within_rights(names: Iterable[bytes], use: Callable[[bytes], None]) -> None:
    """Call `use` with prefixes that cover all names: with longer ones where it is denied.

    A client does not know its rights. Raises PermissionDenied if a whole name is denied.
    """
    groups = [sorted(names)]
    while groups:
        group = groups.pop()
        prefix = common_prefix(group)
        try:
            use(prefix)
        except PermissionDenied:
            if prefix == group[0]:
                raise
            parts = groupby(group, itemgetter(slice(len(prefix) + 1)))
            groups += reversed([list(part) for _, part in parts])


def _check_rights(client: "Client", names: Iterable[bytes]) -> None:
    """Raise PermissionDenied unless all names may be written. This changes nothing."""

    def probe(prefix: bytes) -> None:
        if not prefix:
            raise PermissionDenied("an empty name cannot be asked for")
        try:
            # Who may write a name may write all that begin with it.
            client.submit(Delete(key=prefix, revision=NEVER))
        except PermissionDenied as error:
            raise PermissionDenied(f"{error}. Nothing was changed") from error
        except Refused:
            return  # see `check_sizes`

    _within_rights(names, probe)


class _WantedKeys:
    """The keys of a file with digests of their values, compared with those of the cluster.

    `present` are those that the cluster has with the same value, and `others` its other lasting
    keys. `expiring` are those with a time to live in the file, each with its revision and its
    milliseconds left. `prefix` is being read, and with `reads_lasting` only its lasting keys.
    """

    def __init__(self, source: KeyFile, items: Iterable[Item], prefixes: tuple[bytes, ...]) -> None:
        """Read and check all keys of the file. Raises UsageError for the first mistake."""
        self.digests: dict[bytes, bytes] = {}
        self.present: set[bytes] = set()
        self.others: set[bytes] = set()
        self.expiring: dict[bytes, tuple[int, int]] = {}
        self._revisions: dict[bytes, int] = {}  # of these keys in the cluster
        self.prefix, self.reads_lasting = b"", False
        self._largest: Put | None = None
        self._items, self._is_backup = items, source.header is not None
        self._values: list[bytes] = []
        size_bytes = 0
        for item in items:
            if item.key in self.digests:
                raise source.mistake(f"the key {shown(item.key)} is there twice")
            if item.key.startswith(prefixes):
                self.digests[item.key] = _digest(item.value)
                if isinstance(item, ExpiringItem):
                    self.expiring[item.key] = (item.revision, item.left_ms)
                size_bytes += sys.getsizeof(item.value)
                if size_bytes <= KEPT_BYTES:
                    self._values.append(item.value)
                else:
                    self._values.clear()
                if self._largest is None or len(item.value) >= len(self._largest.value):
                    self._largest = Put(key=item.key, value=item.value)

    def pairs(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield at least the wanted keys, with their values."""
        if self._values:
            return zip(self.digests, self._values, strict=True)
        return ((item.key, item.value) for item in self._items)

    def expiring_items(self) -> Iterator[ExpiringItem]:
        """Yield at least the wanted keys that have a time to live."""
        return (item for item in self._items if isinstance(item, ExpiringItem))

    def rewritten_keys(self) -> Iterator[tuple[bytes, int]]:
        """Yield the present keys that may have lost their time to live, and what is left of it."""
        for key, (revision, left_ms) in self.expiring.items():
            if key in self.present and self._revisions[key] != revision:
                yield key, left_ms

    def clear(self) -> None:
        """Forget the keys of the cluster that begin with `prefix`."""
        for keys in (self.present, self.others):
            read = [key for key in keys if key.startswith(self.prefix) and self._is_compared(key)]
            keys.difference_update(read)

    def _is_compared(self, key: bytes) -> bool:
        """Return whether the present read decides on this key."""
        if self.reads_lasting:
            return True
        return key in (self.expiring if self._is_backup else self.digests)

    def take(self, change: KeyChange) -> None:
        """Compare a key of the cluster. See `Client.read_node`."""
        if not self._is_compared(change.key):
            return
        if change.key in self.expiring:
            self._revisions[change.key] = change.revision
        digest = self.digests.get(change.key)
        keys = self.others if digest is None else self.present
        if change.value is not None and digest in (None, _digest(change.value)):
            keys.add(change.key)
        else:
            keys.discard(change.key)

    def check_sizes(self, client: "Client") -> None:
        """Raise Refused if the cluster does not allow the longest key or the largest value.

        It is asked with writes that change nothing.
        """
        if self._largest is None:
            return
        longest = max(self.digests, key=len)
        for probe in (Delete(key=longest, revision=NEVER), replace(self._largest, revision=NEVER)):
            try:
                client.submit(probe)
            except Refused as error:
                raise Refused(
                    f"the key {shown(probe.key)}: {error}. Nothing was changed"
                ) from error


def _digest(value: bytes) -> bytes:
    return blake2b(value, digest_size=DIGEST_BYTES).digest()


class _KeyWriter:
    """Writes and deletes keys in transactions that are as large as the cluster allows."""

    def __init__(self, client: "Client") -> None:
        self.done_count = 0
        self._client = client
        self._batch: list[Put | Delete] = []
        self._size_bytes = 0
        self._limit_count = TRANSACTION_COUNT
        self._lease = self._ttl_ms = 0

    def use_lease(self, lease: int, ttl_ms: int) -> None:
        """Give the next keys this time to live, or none with 0. Those of a lease stay together."""
        if (lease, ttl_ms) != (self._lease, self._ttl_ms):
            self.flush()
            self._lease, self._ttl_ms = lease, ttl_ms

    def add(self, operation: Put | Delete) -> None:
        """Run this operation, soon or with `flush`. Raises the exceptions of `Client.submit`."""
        value_bytes = len(operation.value) if isinstance(operation, Put) else 0
        size_bytes = len(operation.key) + value_bytes
        if len(self._batch) >= self._limit_count or self._size_bytes + size_bytes > BATCH_BYTES:
            self.flush()
        self._batch.append(operation)
        self._size_bytes += size_bytes

    def flush(self) -> None:
        """Run the operations that are left."""
        batch, self._batch, self._size_bytes = self._batch, [], 0
        self._run(batch)

    def _run(self, batch: list[Put | Delete]) -> None:
        transaction = Transaction(operations=tuple(batch), ttl_ms=self._ttl_ms)
        if len(batch) > 1:
            try:
                self._client.submit_command(transaction)
            except Refused:
                # This cluster allows only smaller ones, or none before `raftpi upgrade finish`. If
                # there is another reason, the first single operation says it.
                self._limit_count = half = len(batch) // 2
                self._run(batch[:half])
                self._run(batch[half:])
                return
        elif batch and self._ttl_ms:
            self._client.submit_command(transaction)
        elif batch:
            self._client.submit(batch[0])
        self.done_count += len(batch)
