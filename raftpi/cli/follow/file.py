"""`raftpi watch --file FILE`: give a file each new value of a key."""

import os
import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.follow.file_record import PRIVATE_MODE, FollowedRecord
from raftpi.cli.follow.loop import CheckFailed, Follower, Options, cause_of
from raftpi.cli.follow.reporter import Reading
from raftpi.cli.output import print_line, print_note, shown
from raftpi.client.core import key_value_calls
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.client.tools.own_calls import make_call
from raftpi.errors import Timeout, Unavailable, UsageError
from raftpi.system.durable_file import new_file, replace_file
from raftpi.system.file_changes import content_version
from raftpi.system.permissions import set_permissions

if TYPE_CHECKING:
    from raftpi.client import Client, Entry

DIRECTORY_HINT = "To let a directory follow a prefix, end both with /"


class FollowedFile(Follower):
    """A file that follows one key."""

    def __init__(self, name: str, key: bytes, options: Options) -> None:
        """Raise UsageError if the file cannot be replaced."""
        path = Path(os.path.realpath(name))
        if path.is_dir():
            raise UsageError(f"--file: {name!r} is no regular file. {DIRECTORY_HINT}")
        if path.exists() and not path.is_file():
            raise UsageError(f"--file: {name!r} is no regular file")
        if not os.access(path.parent, os.W_OK):
            raise UsageError(f"--file: {path.parent} is missing, or you may not write there")
        self._key = key
        # The key as it was read last, if the file has had that value.
        self._applied: Entry | None = None
        self._has_told_edit = False
        self._known_version = content_version(path)
        self._record = FollowedRecord(path)
        reload_note = path.with_name(f".{path.name}.reload")
        super().__init__(path, options, reload_note, self._record.reload_time)

    def follow(self, client: "Client") -> None:
        """Follow the key for ever. Raises Refused."""
        with closing(self._record), client.watch(self._key, after=0, exact=True) as events:
            self._record.note_permissions()
            self._follow(client, events, self._key, is_prefix=False)

    def _examine(self) -> bool:
        self._record.note_permissions()
        version = content_version(self._path)
        if version != self._known_version:
            if not self._keeps_edits():
                print_note(f"something else has changed or deleted {self._path}")
                return True
            self._known_version = version
            self._tell_edit()
        return False

    def _is_as_known(self) -> bool:
        return content_version(self._path) == self._known_version

    def _accept_changes(self) -> None:
        self._known_version = content_version(self._path)
        self._record.note_permissions()

    def _keeps_edits(self) -> bool:
        return not self._options.undoes_edits and content_version(self._path) is not None

    def _tell_edit(self) -> None:
        """Say that the file differs, but only once for each write of the key."""
        if self._applied is None or self._has_told_edit:
            return
        with suppress(OSError):
            self._has_told_edit = not self._has_value(self._applied.value)
        if self._has_told_edit:
            print_note(edit_note(str(self._path), self._applied.revision))

    def _has_value(self, value: bytes) -> bool:
        return self._path.is_file() and self._path.read_bytes() == value

    def _update(self, client: "Client") -> str:
        self._accept_changes()
        try:
            self._reading, entry = make_call(client, self._read)
            self._lack = ""
            if not _is_same_write(entry, self._applied):
                self._applied = None
                self._has_told_edit = False
            if entry is None:
                note = f"there is no key {shown(self._key)}, so {self._path} stays as it is"
                print_note(f"{note}. {DIRECTORY_HINT}" if self._key.endswith(b"/") else note)
            elif self._applied is not None and self._keeps_edits():
                self._tell_edit()
            elif self._has_value(entry.value):
                self._applied = entry
            elif not self._may_try(entry.revision):
                print_note(f"{self._path} stays as it is until the key is written again")
            else:
                self._replace(entry.value)
                self._applied = entry
                print_line(f"{self._path} has the value of revision {entry.revision}")
        except (CheckFailed, OSError, Timeout, Unavailable) as error:
            self._lack = cause_of(error)
            if isinstance(error, OSError):  # a full disk says nothing about the value
                self._tries.clear()
            return f"{self._path} stays as it is: {error}"
        return ""

    def _read(self, caller: Caller) -> "Steps[tuple[Reading, Entry | None]]":
        """Read the key. An event may come from a board that lags, and bring an old value back."""
        revision = yield from current_revision(caller, self._options.timeout_us)
        epoch = caller.epoch
        entry = yield from key_value_calls.get(caller, self._key, self._options.timeout_us)
        if epoch.is_over:
            raise Unavailable("the cluster was replaced while the key was read")
        return Reading(epoch, revision), entry

    def _replace(self, value: bytes) -> None:
        permissions = self._record.permissions()
        mode = None if permissions is None else PRIVATE_MODE
        with new_file(self._path, mode=mode, rename=self._accept) as file:
            if permissions is not None:
                set_permissions(file.fileno(), permissions)
            file.write(value)

    def _accept(self, new: Path) -> None:
        if self._options.check:
            with _under_name(new, self._path.name) as named:
                self._run_check(named)
        version = content_version(new)
        needs_note = bool(self._options.reload) and not self._reload_note.exists()
        try:
            if needs_note:
                replace_file(self._reload_note, b"")
            new.replace(self._path)
        except OSError:
            if needs_note:
                self._reload_note.unlink(missing_ok=True)
            raise
        self._known_version = version
        self._record.note_permissions()


def edit_note(path: str, revision: int) -> str:
    """Return the note on a file whose edit is kept."""
    return (
        f"{path} differs from revision {revision} of the key. It stays as it is until the key is "
        "written or this command starts again"
    )


@contextmanager
def _under_name(hidden: Path, name: str) -> Iterator[Path]:
    """Give a hidden file this name for the time of the block, in a hidden directory beside it.

    Checks go by the name of a file, and services load each file with its ending in a directory.
    """
    directory = hidden.with_name(f"{hidden.name}.check")
    directory.mkdir()
    try:
        named = hidden.rename(directory / name)
        yield named
        named.rename(hidden)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def _is_same_write(entry: "Entry | None", other: "Entry | None") -> bool:
    """Compare the values too, because another cluster may use the same revision."""
    if entry is None or other is None:
        return False
    return entry.revision == other.revision and entry.value == other.value
