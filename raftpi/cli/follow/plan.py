"""Decides which files of a followed directory are written and removed. It changes nothing."""

import os
from collections.abc import Callable, Container, Iterable, Mapping
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from raftpi.cli.follow.directory_record import DirectoryRecord, KnownFile, Source
from raftpi.cli.follow.file import edit_note
from raftpi.cli.follow.store import about
from raftpi.cli.follow.tree import (
    REFUSED_NAME,
    Checksum,
    Tree,
    Version,
    checksum,
    name_fault,
    parents,
    pieces_of,
)
from raftpi.cli.output import shown
from raftpi.system.permissions import read_permissions

if TYPE_CHECKING:
    from raftpi.client import Entry
    from raftpi.command import Item

# So many files that are gone keep their permissions, for the time when their keys come back.
GONE_COUNT = 1000


class Write(NamedTuple):
    """One write of a key. Another cluster may use the same revision for another value."""

    revision: int
    checksum: Checksum


class Keys(NamedTuple):
    """The keys of one moment. It has all changes up to `revision`."""

    source: Source
    revision: int
    entries: Callable[[], Iterable["Entry | Item"]]

    def named(self) -> Iterable[tuple[bytes, "Entry | Item"]]:
        """Return each entry with the name of its file."""
        return ((entry.key.removeprefix(self.source.prefix), entry) for entry in self.entries())


def shown_path(directory: Path, name: bytes) -> str:
    """Return the path of a file as one line of text."""
    return shown(b"/".join((os.fsencode(directory), name)))


class Plan:
    """What makes the files equal to the keys.

    `record` has the steps. `present` has the write for each file that has a key after them.
    `versions` has what was found at the name of each key, and in its way. `notes` are for the user.
    `lack` is the first note on a key that lacks its file, although its name is that of a file.
    """

    def __init__(self, path: Path, files: Tree, before: DirectoryRecord, keys: Keys) -> None:
        self._path, self._files, self._before, self._keys = path, files, before, keys
        self.record = DirectoryRecord(keys.source)
        self.present: dict[bytes, Write] = {}
        self.versions: dict[bytes, Version | None] = {}
        self.notes: list[str] = []
        self.lack = ""

    def make(self, editable: Mapping[bytes, Write], refused: Container[bytes]) -> None:
        """Compare the files with the keys. Raises OSError.

        `editable`: a file may differ from this write of its key.
        `refused`: names that the file system has not accepted.
        """
        names = self._usable_names(refused)
        for name, known in self._before.files.items():
            if name not in names:
                with about(name):
                    self._plan_without_key(name, known)
        for name, entry in self._keys.named():
            if name in names:
                with about(name):
                    self._plan_with_key(name, entry, editable.get(name))
        for name in self.record.changed_names:
            with about(name):
                self._files.check_writable(name)
        permissions = self.record.permissions
        gone = (one for one in self._before.permissions.items() if one[0] not in permissions)
        permissions.update(list(islice(gone, GONE_COUNT)))

    def _usable_names(self, refused: Container[bytes]) -> set[bytes]:
        faults = {
            name: REFUSED_NAME if name in refused else name_fault(name)
            for name, _ in self._keys.named()
        }
        directories = {
            path for name, fault in faults.items() if fault is None for path in parents(name)
        }
        for name in directories & faults.keys():
            faults[name] = "other keys need it as a directory"
        for name, fault in faults.items():
            if fault is not None:
                self._tell_fault(name, fault)
        if not faults:
            self.notes.append(f"no key starts with {shown(self._keys.source.prefix)}")
        return {name for name, fault in faults.items() if fault is None}

    def _tell_fault(self, name: bytes, fault: str) -> None:
        self.notes.append(f"the key {shown(self._keys.source.prefix + name)} gets no file: {fault}")
        if name_fault(name) is None:
            self.lack = self.lack or self.notes[-1]

    def _is_left_over(self, known: KnownFile) -> bool:
        return known.is_left_over or self._before.source != self._keys.source

    def _plan_without_key(self, name: bytes, known: KnownFile) -> None:
        with self._files.reading(name) as file:
            if file is None:
                return
            self.record.permissions[name] = read_permissions(file.fileno())
            if self._is_left_over(known):
                self.record.files[name] = known._replace(is_left_over=True)
                reason = "it is left over from another cluster or prefix"
            elif known.written is None:
                reason = "this command did not write it"
            elif checksum(pieces_of(file)) != known.written:
                reason = "it was edited"
            else:
                self.record.removals[name] = known.written
                return
        self.notes.append(f"{shown_path(self._path, name)} has no key, but stays: {reason}")

    def _plan_with_key(self, name: bytes, entry: "Entry | Item", editable: Write | None) -> None:
        self.versions[name] = self._files.version(name)
        if obstacle := self._files.obstacle(name, self.record.removals):
            self._tell_fault(name, obstacle)
            self.versions.update((path, self._files.version(path)) for path in parents(name))
            return
        write = self.present[name] = Write(entry.revision, checksum([entry.value]))
        known = self._before.files.get(name, KnownFile(None))
        with self._files.reading(name) as file:
            if file is not None:
                self.record.permissions[name] = read_permissions(file.fileno())
                if file.read(len(entry.value) + 1) == entry.value:
                    self.record.files[name] = KnownFile(known.written and write.checksum)
                    return
                if write == editable:
                    self.record.files[name] = KnownFile(known.written)
                    self.notes.append(edit_note(shown_path(self._path, name), entry.revision))
                    return
        self.record.files[name] = KnownFile(write.checksum)
        self.record.writes.append(name)
