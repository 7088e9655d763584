"""Decides which files of a directory become keys, and reads them."""

import os
import stat
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from raftpi.cli.key_import.comparison import existing_keys
from raftpi.cli.key_import.push.checkout import ignored_names, in_missing_submodules
from raftpi.cli.key_import.push.transaction import MAX_KEY_COUNT, too_many_keys
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.output import print_note, shown
from raftpi.command import Item
from raftpi.errors import Refused, UsageError
from raftpi.text import named_keys

# With more new files than this, the directory is probably wrong, and not even a dry run reads them.
MANY_COUNT = 10 * MAX_KEY_COUNT
NAMED_COUNT = 5


class DirectoryFiles:
    """The files below a directory by their relative paths, except names that begin with a dot."""

    def __init__(self, directory: Path, prefix: bytes) -> None:
        """List the files. Raises UsageError if there is none, OSError, and see `ignored_names`."""
        self._directory, self._prefix = directory, prefix
        self._sizes_bytes: dict[bytes, int] = {}
        self._private: set[bytes] = set()
        # Why a name can never be imported.
        self._faults: dict[bytes, str] = {}
        self._list()
        if not self._sizes_bytes and not self._faults:
            raise self._no_files("names that begin with a dot")
        self._ignored = ignored_names(directory, [*self._sizes_bytes, *self._faults])

    def items(self, target: TargetCluster) -> Iterator[Item]:
        """Yield a key for each file: the prefix and the file's path, with its exact bytes.

        A file that git ignores is left out, unless its key exists. Before the first key, this names
        all files that it refuses, and raises UsageError or Refused. Also raises OSError.
        """
        new = self._new_names(target)
        left_out = self._ignored & (new | self._faults.keys())
        if len(new - left_out) > MANY_COUNT:
            raise too_many_keys(len(new - left_out))
        if left_out:
            print_note(f"leaves out what git ignores: {self._in_brief(left_out)}")
        names = sorted(self._sizes_bytes.keys() - left_out)
        self._refuse(
            sorted(self._faults.keys() - left_out),
            names,
            sorted(self._private & new - left_out),
            target.value_limit_bytes(),
        )
        if not names:
            raise self._no_files("new files that git ignores")
        for name in names:
            value = (self._directory / os.fsdecode(name)).read_bytes()
            yield Item(key=self._prefix + name, value=value, revision=0)

    def deletable(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return the keys, except those whose files are left out or were not checked out.

        Raises Refused if git cannot answer, and UsageError if it ignores all files.
        """
        names = [key.removeprefix(self._prefix) for key in keys]
        names = [name for name in names if not name.startswith(b".") and b"/." not in name]
        paths = [*filter(_is_path, names)]
        if missing := in_missing_submodules(self._directory, paths):
            print_note(
                "does not delete the keys of a submodule that is not checked out: "
                f"{named_keys(sorted(missing), NAMED_COUNT)}. Run `git submodule update --init`"
            )
        spared = missing | ignored_names(self._directory, paths)
        deleted = [self._prefix + name for name in names if name not in spared]
        # A change of branch leaves the ignored files behind, such as a secret.
        if deleted and self._sizes_bytes.keys() <= self._ignored:
            raise self._no_files("files that git ignores")
        return deleted

    def _list(self) -> None:
        umask = os.umask(0o077)
        os.umask(umask)
        # What others could do with a new file or directory. A stricter mode was chosen on purpose.
        may_read, may_enter = stat.S_IROTH & ~umask, stat.S_IXOTH & ~umask
        directories = [(b"", False)]
        while directories:
            parent, is_closed = directories.pop()
            for own_name, status in self._entries(parent):
                name, mode = parent + own_name, status.st_mode
                if stat.S_ISDIR(mode):
                    directories.append((name + b"/", is_closed or bool(may_enter & ~mode)))
                elif stat.S_ISREG(mode):
                    self._sizes_bytes[name] = status.st_size
                    if is_closed or may_read & ~mode:
                        self._private.add(name)
                else:
                    kind = "a symbolic link" if stat.S_ISLNK(mode) else "a special file"
                    self._faults[name] = f"is {kind}, but only regular files can be imported"

    def _entries(self, parent: bytes) -> list[tuple[bytes, os.stat_result]]:
        try:
            with os.scandir(os.fsencode(self._directory) + b"/" + parent) as entries:
                return [
                    (entry.name, entry.stat(follow_symlinks=False))
                    for entry in entries
                    if not entry.name.startswith(b".")
                ]
        except PermissionError as error:
            if not parent:
                raise
            # Its keys would seem to have no files.
            self._faults[parent[:-1]] = f"cannot be read: {error.strerror}"
            return []

    def _new_names(self, target: TargetCluster) -> set[bytes]:
        """Return the files without a key, among those for which that matters."""
        names = set(self._sizes_bytes)
        if len(names) <= MANY_COUNT:
            names &= self._ignored | self._private
        existing = existing_keys(target, {self._prefix + name for name in names})
        return names - {key.removeprefix(self._prefix) for key in existing}

    def _in_brief(self, left_out: Collection[bytes]) -> str:
        """Name the files, but a directory instead if all its files are left out."""
        mixed = {
            parent for name in self._sizes_bytes.keys() - left_out for parent in _parents(name)
        }
        brief = {
            next((parent for parent in _parents(name) if parent not in mixed), name)
            for name in left_out
        }
        return named_keys(sorted(brief), NAMED_COUNT)

    def _refuse(
        self, faulty: list[bytes], names: list[bytes], private: list[bytes], limit_bytes: int
    ) -> None:
        reasons = [f"{self._shown(name)} {self._faults[name]}" for name in faulty]
        reasons += [
            f"{self._shown(name)} has {self._sizes_bytes[name]} bytes, but at most {limit_bytes} "
            "are allowed (cluster.value_bytes)"
            for name in names
            if self._sizes_bytes[name] > limit_bytes
        ]
        reasons += [
            f"{self._shown(name)} is private here, but every user of a device could read it"
            for name in private
        ]
        if not reasons:
            return
        for reason in reasons[:-1]:
            print_note(reason)
        text = f"{reasons[-1]}. Nothing was changed"
        if private:
            text += (
                ". For a secret, first create its directory on each device with `mkdir -m 700`, "
                "and then its key with `raftpi put KEY - < FILE`. For another file, run "
                "`chmod o+rX` on the file and its directories"
            )
        raise UsageError(text) if faulty else Refused(text)

    def _no_files(self, left_out: str) -> UsageError:
        """Return the refusal that keeps --delete from emptying the prefix."""
        return UsageError(
            f"{shown(os.fsencode(self._directory))} has no files; {left_out} do not count. "
            "Nothing was changed. To delete keys on purpose, use `raftpi delete`"
        )

    def _shown(self, name: bytes) -> str:
        return shown(os.fsencode(self._directory / os.fsdecode(name)))


def _parents(name: bytes) -> list[bytes]:
    """Return the directories of a relative path, each with its slash, the outermost first."""
    parts = name.split(b"/")
    return [b"/".join(parts[:count]) + b"/" for count in range(1, len(parts))]


def _is_path(name: bytes) -> bool:
    return b"\0" not in name and all(name.split(b"/"))
