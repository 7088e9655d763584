"""Decides which files of a followed directory are written and removed. It changes nothing."""

import os
from collections.abc import Callable, Collection, Container, Iterable, Mapping
from dataclasses import replace
from itertools import filterfalse, islice
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from raftpi.cli.follow.directory_record import UNKNOWN_FILE, DirectoryRecord, KnownFile, Source
from raftpi.cli.follow.file import edit_note
from raftpi.cli.follow.store import Blocked, unless_blocked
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
from raftpi.client.core.routing.own_cluster import step_of
from raftpi.system.permissions import read_permissions

if TYPE_CHECKING:
    from raftpi.client import Entry
    from raftpi.command import Item

# So many files that are gone keep their permissions, for the time when their keys come back.
GONE_COUNT = 1000

T = TypeVar("T")


class Write(NamedTuple):
    """One write of a key. Another cluster may use the same revision for another value."""

    revision: int
    checksum: Checksum


class Applied(NamedTuple):
    """The write of each key whose value its file has had since the start of this command.

    `versions` are those that the files had with that value.
    """

    writes: Mapping[bytes, Write]
    versions: Mapping[bytes, Version | None]


class Settled(NamedTuple):
    """The results of a `Plan` that was carried out, and has left no key without its file.

    While the files have these `versions`, the next plan needs only the keys that have changed.
    """

    record: DirectoryRecord
    present: Mapping[bytes, Write]
    versions: Mapping[bytes, Version | None]
    equal: Mapping[bytes, Version | None]
    notes: Mapping[bytes, str]


class Keys(NamedTuple):
    """The keys of one moment. It has all changes up to `revision`.

    With `since`, `entries` has only those of the `changed_names` whose keys exist.
    """

    source: Source
    revision: int
    entries: Callable[[], Iterable["Entry | Item"]]
    since: Settled | None = None
    changed_names: Collection[bytes] = ()

    def named(self) -> Iterable[tuple[bytes, "Entry | Item"]]:
        """Return each entry with the name of its file."""
        return ((entry.key.removeprefix(self.source.prefix), entry) for entry in self.entries())

    def continue_from(self, earlier: Source | None) -> bool:
        """Return whether these keys are those of an earlier source, or were restored.

        Only a cluster that began empty is in step 0. Two restores of one backup share their step.
        """
        if earlier is None or earlier.prefix != self.source.prefix:
            return False
        return earlier == self.source or step_of(self.revision) > 0


def shown_path(directory: Path, name: bytes) -> str:
    """Return the path of a file as one line of text."""
    return shown(b"/".join((os.fsencode(directory), name)))


class Plan:
    """What makes the files equal to the keys.

    `record` has the steps. `present` has the write for each file that has a key after them.
    `versions` has what was found at the name of each key, and in its way. `notes` are for the user,
    by name. `lack` is the first note on a key that lacks its file, although its name is that of a
    file. `blocked` are the files that may not be read. `equal` has the versions of the files that
    have the value of their key.

    All of them cover the whole directory. But a plan for only the changed keys sees the other keys
    just by their files, so it is right only if it `is_settled`.
    """

    def __init__(self, path: Path, files: Tree, before: DirectoryRecord, keys: Keys) -> None:
        self._path, self._files, self._before, self._keys = path, files, before, keys
        self.record = DirectoryRecord(keys.source)
        self.present: dict[bytes, Write] = {}
        self.versions: dict[bytes, Version | None] = {}
        self.notes: dict[bytes, str] = {}
        self.lack = ""
        self.blocked: Blocked = {}
        self.equal: dict[bytes, Version | None] = {}
        self._needed_directories: set[bytes] = set()

    def make(self, applied: Applied, refused: Container[bytes], *, undoes_edits: bool) -> None:
        """Compare the files with the keys. Raises OSError.

        `refused`: names that the file system has not accepted.
        """
        before, since = self._before, self._keys.since
        if since is not None:
            self._keep_unchanged(since)
        names = self._usable_names(refused)
        for name in before.files if since is None else self._keys.changed_names:
            if name in before.files and name not in names:
                with unless_blocked(name, self.blocked):
                    self._plan_without_key(name, before.files[name])
        if not names and before.files and not self._keys.continue_from(before.source):
            # The empty cluster between a wipe and a restore must not break their connection.
            self.record = replace(before, writes=[], removals={}, prunes=[])
            return
        self._plan_prunes()
        for name, entry in self._keys.named():
            if name in names:
                write = Write(entry.revision, checksum([entry.value]))
                self.versions[name] = self._files.version(name)
                if not self._plan_unchanged(name, write, applied):
                    is_editable = not undoes_edits and write == applied.writes.get(name)
                    with unless_blocked(name, self.blocked):
                        self._plan_with_key(name, entry.value, write, is_editable=is_editable)
        self.record.leave_out(self.blocked, before)
        above = _directories_above(self.record.writes)
        self.record.directories.update(filterfalse(self._files.is_directory, above))
        permissions = self.record.permissions
        gone = (one for one in before.permissions.items() if one[0] not in permissions)
        permissions.update(list(islice(gone, GONE_COUNT)))

    @property
    def is_settled(self) -> bool:
        """Whether there are keys, and each gets its file."""
        return bool(self.present) and not self.lack and not self.blocked

    def settled(self) -> Settled | None:
        """Return the results after the plan was carried out, if it `is_settled`."""
        results = Settled(self.record, self.present, self.versions, self.equal, self.notes)
        return results if self.is_settled else None

    def _keep_unchanged(self, since: Settled) -> None:
        """Take over the results for the names that no changed key concerns."""
        before, record, changed = self._before, self.record, self._keys.changed_names
        self.present = _without(since.present, changed)
        self.versions = _without(since.versions, changed)
        self.equal = _without(since.equal, changed)
        self.notes = _without(since.notes, changed)
        record.files.update(_without(before.files, changed))
        gone = before.permissions.keys() - record.files.keys()
        record.permissions.update(_without(before.permissions, gone))
        record.directories.update(before.directories & _directories_above(self.present))

    def _usable_names(self, refused: Container[bytes]) -> set[bytes]:
        faults = {
            name: REFUSED_NAME if name in refused else name_fault(name)
            for name, _ in self._keys.named()
        }
        self._needed_directories = _directories_above(one for one in faults if faults[one] is None)
        for name in self._needed_directories & faults.keys():
            faults[name] = "other keys need it as a directory"
        for name, fault in faults.items():
            if fault is not None:
                self._tell_fault(name, fault)
        if not faults and not self.present:
            self.notes[b""] = f"no key starts with {shown(self._keys.source.prefix)}"
        return {name for name, fault in faults.items() if fault is None}

    def _tell_fault(self, name: bytes, fault: str) -> None:
        self.notes[name] = f"the key {shown(self._keys.source.prefix + name)} gets no file: {fault}"
        if name_fault(name) is None:
            self.lack = self.lack or self.notes[name]

    def _is_left_over(self, known: KnownFile) -> bool:
        return known.is_left_over or not self._keys.continue_from(self._before.source)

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
        note = f"{shown_path(self._path, name)} has no key, but stays: {reason}"
        self.notes.setdefault(name, note)  # otherwise it has a key, which gets no file

    def _plan_prunes(self) -> None:
        gone = set(self.record.removals)
        undecided = self._before.directories - self.record.directories
        for path in sorted(undecided, reverse=True):  # the innermost first
            if not self._files.is_directory(path):
                continue
            if path in self._needed_directories or not gone.issuperset(self._files.names_in(path)):
                self.record.directories.add(path)
            else:
                self.record.prunes.append(path)
                gone.add(path)

    def _plan_unchanged(self, name: bytes, write: Write, applied: Applied) -> bool:
        """Take a file over without opening it, if neither it nor its key has changed."""
        known, permissions = self._before.files.get(name), self._before.permissions.get(name)
        version = self.versions[name]
        if known is None or permissions is None or version is None:
            return False
        if write != applied.writes.get(name) or version != applied.versions.get(name):
            return False
        self.present[name], self.record.permissions[name] = write, permissions
        self._note_equal(name, write, known)
        return True

    def _note_equal(self, name: bytes, write: Write, known: KnownFile) -> None:
        self.record.files[name] = KnownFile(write.checksum, is_found=known.is_found)
        self.equal[name] = self.versions[name]

    def _obstacle(self, name: bytes) -> str | None:
        obstacle = self._files.obstacle(name, self.record.removals)
        if not obstacle and self._files.is_directory(name) and name not in self.record.prunes:
            return f"this command may not remove the directory {shown(name)}, so remove it by hand"
        return obstacle

    def _plan_with_key(self, name: bytes, value: bytes, write: Write, *, is_editable: bool) -> None:
        if obstacle := self._obstacle(name):
            self._tell_fault(name, obstacle)
            self.versions.update((path, self._files.version(path)) for path in parents(name))
            return
        self.present[name] = write
        known = self._before.files.get(name, UNKNOWN_FILE)
        with self._files.reading(name) as file:
            if file is not None:
                self.record.permissions[name] = read_permissions(file.fileno())
                if file.read(len(value) + 1) == value:
                    self._note_equal(name, write, known)
                    return
                if is_editable:
                    self.record.files[name] = known._replace(is_left_over=False)
                    self.notes[name] = edit_note(shown_path(self._path, name), write.revision)
                    return
        self.record.files[name] = KnownFile(write.checksum)
        self.record.writes.append(name)


def _directories_above(names: Iterable[bytes]) -> set[bytes]:
    inner = {name.rpartition(b"/")[0] for name in names} - {b""}  # many files share one directory
    return inner.union(*map(parents, inner))


def _without(by_name: Mapping[bytes, T], names: Iterable[bytes]) -> dict[bytes, T]:
    rest = dict(by_name)
    for name in names:
        rest.pop(name, None)
    return rest
