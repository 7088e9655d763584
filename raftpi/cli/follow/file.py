"""`raftpi watch --file FILE`: give a file each new value of a key."""

import os
import shutil
from collections.abc import Callable
from contextlib import closing, suppress
from itertools import chain, count
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.follow.file_record import PRIVATE_MODE, FollowedRecord, Origin, allow_running_script
from raftpi.cli.follow.loop import CheckFailed, Follower, Options, cause_of
from raftpi.cli.follow.reporter import Reading
from raftpi.cli.output import print_line, print_note, shown
from raftpi.client.core import key_value_calls
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.client.tools.own_calls import make_call
from raftpi.errors import Timeout, Unavailable, UsageError
from raftpi.system.durable_file import new_file, rename_to_free, replace_file, sync_directory
from raftpi.system.file_changes import content_version
from raftpi.system.permissions import Permissions, read_permissions, set_permissions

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
        # Checks go by the name of a file, and services load all files with their ending.
        self._checked_path = path.with_name(f".{path.name}.check") / path.name
        # The value and the permissions of that file, and its version, while the check refuses it.
        self._refused: object = None
        reload_note = path.with_name(f".{path.name}.reload")
        super().__init__(path, options, reload_note, self._record.reload_time)

    def follow(self, client: "Client") -> None:
        """Follow the key for ever. Raises Refused."""
        with closing(self._record), client.watch(self._key, after=0, exact=True) as events:
            self._record.note_permissions()
            try:
                self._follow(client, events, self._key, is_prefix=False)
            finally:
                self._remove_checked()

    def _has_revision(self) -> bool:
        return self._record.origin is not Origin.FOUND and content_version(self._path) is not None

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

    def _accepts_reload_changes(self) -> bool:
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
                if self._record.origin is Origin.FOUND:
                    self._record.note_origin(Origin.EQUAL)
            elif not self._may_try(entry.revision):
                print_note(f"{self._path} stays as it is until the key is written again")
            else:
                self._replace(entry.value)
                self._tries.append(entry.revision)
                self._applied = entry
                print_line(f"{self._path} has the value of revision {entry.revision}")
        except (CheckFailed, OSError, Timeout, Unavailable) as error:
            self._lack = cause_of(error)
            return f"{self._path} stays as it is: {error}"
        self._remove_checked()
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
        permissions, check = self._record.permissions(), self._options.check
        if not check:
            self._write(value, permissions, self._install)
            return
        new = self._checked_path
        if self._refused != (value, permissions, content_version(new)):
            self._remove_checked()
            new.parent.mkdir()
            self._write(value, permissions, lambda written: written.rename(new))
            self._refused = (value, permissions, content_version(new))
        self._run_check(check, new, {self._path: new})
        self._install(new)
        sync_directory(self._path.parent)

    def _write(
        self, value: bytes, permissions: Permissions | None, rename: Callable[[Path], object]
    ) -> None:
        mode = None if permissions is None else PRIVATE_MODE
        with new_file(self._path, mode=mode, rename=rename) as file:
            if permissions is None:
                allow_running_script(file.fileno(), value)
            else:
                set_permissions(file.fileno(), permissions)
            file.write(value)

    def _remove_checked(self) -> None:
        self._refused = None
        shutil.rmtree(self._checked_path.parent, ignore_errors=True)

    def _install(self, new: Path) -> None:
        if self._record.origin is not Origin.OWN and self._path.is_file():
            self._keep_original()
        version = content_version(new)
        needs_note = bool(self._options.reload) and not self._reload_note.exists()
        try:
            if needs_note:
                replace_file(self._reload_note, b"")
            new.replace(self._path)
        except OSError as error:
            error.filename = str(self._path)
            if needs_note:
                self._reload_note.unlink(missing_ok=True)
            raise
        self._known_version = version
        self._record.note_origin(Origin.OWN)

    def _keep_original(self) -> None:
        name = f".{self._path.name}.original"

        def rename(copy: Path) -> None:
            kept = rename_to_free(copy, chain([name], (f"{name}.{one}" for one in count(2))))
            print_note(copy_note(str(self._path), str(kept)))

        with (
            self._path.open("rb") as file,
            new_file(self._path, mode=PRIVATE_MODE, rename=rename) as copy,
        ):
            set_permissions(copy.fileno(), read_permissions(file.fileno()))
            shutil.copyfileobj(file, copy)
        self._record.note_origin(Origin.OWN)


def copy_note(path: str, copy: str) -> str:
    """Return the note on a file of somebody else that is about to be replaced or removed."""
    return f"this command did not write {path}, so it keeps a copy as {copy}"


def edit_note(path: str, revision: int) -> str:
    """Return the note on a file whose edit is kept."""
    return (
        f"{path} differs from revision {revision} of the key. It stays as it is until the key is "
        "written or this command starts again"
    )


def _is_same_write(entry: "Entry | None", other: "Entry | None") -> bool:
    """Compare the values too, because another cluster may use the same revision."""
    if entry is None or other is None:
        return False
    return entry.revision == other.revision and entry.value == other.value
