"""A disk in memory that loses or tears unsynced writes, and fails on demand.

Writes are pending until their file is synced, and changes of names until their directory is synced.
`crash` keeps any subset of what is pending. Every write, sync and change of names is an effect; the
effects are counted, and the power can be cut before each of them.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache
from pathlib import PurePath
from random import Random

from raftpi.errors import DirectoryRefused, RaftpiError, StorageFailure

SECTOR_BYTES = 512


class PowerCut(Exception):  # not an error, but a crash that a test wants
    """The power was cut: this effect and all later ones did not happen."""


@dataclass(slots=True)
class Inode:
    """The content of a file in the page cache and on the disk, and the writes between them."""

    cached: bytearray = field(default_factory=bytearray)
    durable: bytearray = field(default_factory=bytearray)
    pending: list[tuple[int, bytes]] = field(default_factory=list)


# A change of names: the old name or "", the new name or "", and the file (None for a directory).
Change = tuple[str, str, Inode | None]


class MemoryDisk:
    """See the module. `before_effect` is called with operation and path before each effect."""

    def __init__(self) -> None:
        self.names: dict[str, Inode | None] = {"/": None}
        self.durable_names: dict[str, Inode | None] = {"/": None}
        self.pending_names: list[Change] = []
        self.effects: list[tuple[str, str]] = []
        self.locked: set[str] = set()
        self.free = 1 << 30
        self.next_offset = 0  # offset of the write for which `before_effect` is called
        self.before_effect: Callable[[str, str], None] = lambda operation, path: None

    def cut_after(self, count: int) -> None:
        """Allow `count` more effects; the next one raises PowerCut."""
        self.fail_after(count, PowerCut())

    def fail_after(self, count: int, error: Exception) -> None:
        """Allow `count` more effects; all later ones raise `error`."""
        last = len(self.effects) + count

        def check(operation: str, path: str) -> None:
            if len(self.effects) >= last:
                raise error

        self.before_effect = check

    def fail(self, operation: str, part: str, error: RaftpiError) -> None:
        """Raise `error` for this operation on every path that contains `part`."""

        def check(done: str, path: str) -> None:
            if done == operation and part in path:
                raise error

        self.before_effect = check

    def killed(self) -> "MemoryDisk":
        """Return this disk as it is after a SIGKILL: the page cache survives. This is no copy."""
        self.locked.clear()
        self.before_effect = lambda operation, path: None
        return self

    def crash(self, random: Random, keep: float) -> "MemoryDisk":
        """Return the disk after a power cut. `keep` is the probability of each pending change."""
        after = MemoryDisk()
        names = dict(self.durable_names)
        for taken, given, inode in self.pending_names:
            if random.random() < keep:
                _change(names, (taken, given, inode))
        for name in sorted(names):
            # If the name of a directory is lost, its content is lost too.
            if name != "/" and _parent(name) not in names:
                del names[name]
        survivors: dict[int, Inode] = {}
        for name, inode in names.items():
            if inode is not None and id(inode) not in survivors:
                survivors[id(inode)] = _torn(inode, random, keep)
            after.names[name] = survivors[id(inode)] if inode is not None else None
        after.durable_names = dict(after.names)
        return after

    def copy(self) -> "MemoryDisk":
        """Return a copy of what is durable."""
        return self.crash(Random(0), 0.0)

    # --- The methods of `Disk` ---

    def exists(self, path: str) -> bool:
        return path in self.names

    def list(self, directory: str) -> list[str]:
        if self.names.get(directory, self) is not None:
            raise StorageFailure(f"cannot list {directory}")
        return sorted(
            name.rpartition("/")[2]
            for name in self.names
            if name != "/" and _parent(name) == directory
        )

    def read(self, path: str, offset_bytes: int = 0, length_bytes: int | None = None) -> bytes:
        end = None if length_bytes is None else offset_bytes + length_bytes
        return bytes(self._inode(path).cached[offset_bytes:end])

    def reread(self, path: str, offset_bytes: int, length_bytes: int) -> bytes:
        return bytes(self._inode(path).durable[offset_bytes : offset_bytes + length_bytes])

    def create(self, path: str) -> "MemoryFile":
        if path in self.names:
            raise StorageFailure(f"cannot create {path}: it exists")
        self._effect("create", path)
        inode = Inode()
        self._rename("", path, inode)
        return MemoryFile(self, path, inode)

    def size(self, path: str) -> int:
        return len(self._inode(path).cached)

    def open(self, path: str) -> "MemoryFile":
        return MemoryFile(self, path, self._inode(path))

    def rename(self, source: str, target: str) -> None:
        inode = self._inode(source)
        self._effect("rename", source)
        self._rename(source, target, inode)

    def move(self, source: str, target: str) -> None:
        if source not in self.names or target in self.names:
            raise StorageFailure(f"cannot move {source} to {target}")
        self._effect("move", source)
        self._rename(source, target, self.names[source])

    def remove(self, path: str) -> None:
        self._inode(path)
        self._effect("remove", path)
        self._rename(path, "", None)

    def make_directory(self, path: str) -> None:
        if path in self.names:
            raise StorageFailure(f"cannot make {path}: it exists")
        self._effect("make_directory", path)
        self._rename("", path, None)

    def sync_directory(self, path: str) -> None:
        self._effect("sync_directory", path)
        rest: list[Change] = []
        for change in self.pending_names:
            parent = _parent(change[0] or change[1])
            if parent == path:
                _change(self.durable_names, change)
            else:
                rest.append(change)
        self.pending_names = rest

    def free_bytes(self, path: str) -> int:
        return self.free

    def lock(self, path: str) -> "MemoryLock":
        if path in self.locked:
            raise DirectoryRefused(f"{path} is held")
        self.locked.add(path)
        return MemoryLock(self, path)

    def effect(self, operation: str, path: str) -> None:
        self._effect(operation, path)

    # --- Helpers ---

    def _effect(self, operation: str, path: str) -> None:
        self.before_effect(operation, path)
        self.effects.append((operation, path))

    def _inode(self, path: str) -> Inode:
        inode = self.names.get(path)
        if inode is None:
            raise StorageFailure(f"there is no file {path}")
        return inode

    def _rename(self, taken: str, given: str, inode: Inode | None) -> None:
        change = (taken, given, inode)
        _change(self.names, change)
        self.pending_names.append(change)


@dataclass(slots=True)
class MemoryFile:
    disk: MemoryDisk
    path: str
    inode: Inode

    def write_at(self, offset_bytes: int, data: bytes) -> None:
        self.disk.next_offset = offset_bytes
        self.disk.effect("write", self.path)
        _write(self.inode.cached, offset_bytes, data)
        self.inode.pending.append((offset_bytes, data))

    def overwrite(self, offset_bytes: int, data: bytes) -> bool:
        self.write_at(offset_bytes, data)
        self.sync()
        return False

    def sync(self) -> None:
        self.disk.effect("sync", self.path)
        self.inode.durable = bytearray(self.inode.cached)
        self.inode.pending.clear()

    def truncate(self, length_bytes: int) -> None:
        self.disk.effect("truncate", self.path)
        del self.inode.cached[length_bytes:]
        self.inode.pending = [
            (offset, data[: length_bytes - offset])
            for offset, data in self.inode.pending
            if offset < length_bytes
        ]

    def close(self) -> None:
        return


@dataclass(slots=True)
class MemoryLock:
    disk: MemoryDisk
    path: str

    def release(self) -> None:
        self.disk.locked.discard(self.path)


@cache  # pathlib would take a third of the time of the crash tests
def _parent(path: str) -> str:
    return str(PurePath(path).parent)


def _change(names: dict[str, Inode | None], change: Change) -> None:
    taken, given, inode = change
    if taken and given and inode is None:  # a directory moves with its content
        for name in [name for name in names if name.startswith(f"{taken}/")]:
            names[given + name[len(taken) :]] = names.pop(name)
    if taken:
        names.pop(taken, None)
    if given:
        names[given] = inode


def _write(target: bytearray, offset: int, data: bytes) -> None:
    if len(target) < offset:
        target.extend(bytes(offset - len(target)))
    target[offset : offset + len(data)] = data


def _torn(inode: Inode, random: Random, keep: float) -> Inode:
    """Return the file with any subset of the pending sectors."""
    found = bytearray(inode.durable)
    for offset, data in inode.pending:
        for start in range(0, len(data), SECTOR_BYTES):
            if random.random() < keep:
                _write(found, offset + start, data[start : start + SECTOR_BYTES])
    return Inode(cached=found, durable=bytearray(found))
