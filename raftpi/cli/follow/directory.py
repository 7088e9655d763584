"""`raftpi watch PREFIX/ --file DIR/`: keep a directory equal to the keys with a prefix.

`plan.py` decides what changes, and `store.py` installs it.
"""

import os
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.follow.directory_record import DirectoryRecord, Source
from raftpi.cli.follow.loop import COMMAND_LIMIT_S, CheckFailed, Follower, Options, cause_of
from raftpi.cli.follow.plan import Keys, Plan, Write, shown_path
from raftpi.cli.follow.reporter import Reading
from raftpi.cli.follow.store import DirectoryStore, about
from raftpi.cli.follow.tree import DIRECTORY_FLAGS, NAME_ERRORS, Tree, Version, pieces_of
from raftpi.cli.listed_keys import KeysInMemoryOrFile
from raftpi.cli.output import print_line, print_note
from raftpi.client.core.list_calls import list_into
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.client.tools.own_calls import make_call
from raftpi.errors import PermissionDenied, RaftpiError, Refused, Unavailable, UsageError
from raftpi.system.durable_file import sync_directory
from raftpi.system.permissions import Permissions, read_permissions, set_permissions
from raftpi.system.shell_command import failure_of

if TYPE_CHECKING:
    from raftpi.client import Client

# This shell has the reload's lock as its standard input. It ends with the reload, also if we are
# killed before, and a daemon that the reload starts does not inherit the lock.
RELOAD_WITH_LOCK = '/bin/sh -c "$1" sh "$2" </dev/null; exit $?'


def _give_permissions(path: Path, permissions: Permissions) -> None:
    """Give a new directory its permissions, or remove it again. Raises OSError."""
    if os.geteuid():  # only root can give a directory to another user
        permissions = permissions._replace(uid=os.geteuid())
    try:
        with closing(Tree(os.open(path, DIRECTORY_FLAGS))) as made:
            set_permissions(made.descriptor, permissions)
    except OSError:
        path.rmdir()  # the next attempt would take it as it is
        raise


def _open_store(path: Path, permissions: Permissions | None = None) -> DirectoryStore:
    """Open the directory. If it is missing, create it with these permissions, or the usual ones.

    Raises OSError, Refused and UsageError.
    """
    if not path.exists() and os.access(path.parent, os.W_OK):
        path.mkdir(0o777 if permissions is None else 0o700)
        if permissions is not None:
            _give_permissions(path, permissions)
        sync_directory(path.parent)
    if not path.is_dir() or not os.access(path, os.W_OK):
        raise UsageError(f"--file: {path} is no directory, or you may not write there")
    return DirectoryStore(path)


class FollowedDirectory(Follower):
    """A directory that follows a prefix. It is locked until `close`."""

    def __init__(self, name: str, prefix: bytes, options: Options) -> None:
        """Open or create the directory, and finish the revision that was interrupted, if any.

        Raises NewerVersion, OSError, Refused and UsageError.
        """
        path = Path(os.path.realpath(name))
        self._prefix = prefix
        # The write of each key whose value its file has had since the start of this command.
        self._applied: dict[bytes, Write] = {}
        self._versions: dict[bytes, Version | None] = {}
        self._refused_names: set[bytes] = set()
        self._told_notes: set[str] = set()
        self._store = _open_store(path)
        super().__init__(path, options, self._store.reload_note, self._store.reload_time)
        try:
            with suppress(OSError):  # the first update tries it again, and reports that
                self._finish()
            self._store.record()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Let another command follow the directory."""
        self._store.close()

    def follow(self, client: "Client") -> None:
        """Follow the prefix for ever. Raises Refused."""
        with client.watch(self._prefix, after=0) as events:
            self._follow(client, events, self._prefix, is_prefix=True)

    def _examine(self) -> bool:
        return not self._is_as_known()

    def _is_as_known(self) -> bool:
        return self._store.is_in_place() and self._present_versions() == self._versions

    def _accept_changes(self) -> None:
        if self._options.undoes_edits:  # otherwise, the next update only notes them
            self._versions = self._present_versions()

    def _present_versions(self) -> dict[bytes, Version | None]:
        return {name: self._store.files.version(name) for name in self._versions}

    def _update(self, client: "Client") -> str:
        self._versions = self._present_versions()
        with ExitStack() as spools:
            try:
                keys = make_call(client, lambda caller: self._read(caller, spools))
            except PermissionDenied:
                raise
            except (OSError, RaftpiError) as error:
                return self._write(None) or f"{self._path} stays as it is: {error}"
            return self._write(keys)

    def _read(self, caller: Caller, spools: ExitStack) -> Steps[Keys]:
        """Read the present keys. An event may come from a board that lags."""
        timeout_us = self._options.timeout_us
        revision = yield from current_revision(caller, timeout_us)
        epoch, listed = caller.epoch, KeysInMemoryOrFile(spools)
        yield from list_into(caller, self._prefix, listed, lambda: timeout_us)
        if epoch.is_over:
            raise Unavailable("the cluster was replaced while its keys were read")
        self._reading = Reading(epoch, revision)
        return Keys(Source(epoch.cluster_id, self._prefix), revision, listed.entries)

    def _write(self, keys: Keys | None) -> str:
        """Finish an interrupted revision, and install these keys. Return the failure, or ""."""
        try:
            if not self._store.is_in_place():
                permissions = read_permissions(self._store.files.descriptor)
                before, self._store = self._store, _open_store(self._path, permissions)
                before.close()
            self._store.check_no_reload()
            self._finish()
            if keys is not None:
                self._apply(keys)
        except (CheckFailed, OSError, RaftpiError) as error:
            self._lack = cause_of(error)
            if not isinstance(error, OSError):
                return f"{self._path} stays as it is: {error}"
            self._tries.clear()  # a full disk says nothing about the values
            if self._store.is_unfinished():
                return f"{self._path} does not have all new files yet: {error}"
            return f"the update of {self._path} has failed: {error}"
        return ""

    def _apply(self, keys: Keys) -> None:
        before = self._store.record()
        plan = Plan(self._path, self._store.files, before, keys)
        plan.make({} if self._options.undoes_edits else self._applied, self._refused_names)
        self._versions, record = plan.versions, plan.record
        self._lack = plan.lack
        state = hash((keys.source, *plan.present.items()))
        if record.changed_names and not self._may_try(state):
            self._tell([*plan.notes, f"{self._path} stays as it is until a key is written again"])
            return
        self._tell(plan.notes)
        if record.changed_names or record != before:
            self._install(plan, keys)
        self._applied = plan.present

    def _tell(self, notes: list[str]) -> None:
        """Print the notes that the last update did not have."""
        for note in notes:
            if note not in self._told_notes:
                print_note(note)
        self._told_notes = set(notes)

    def _install(self, plan: Plan, keys: Keys) -> None:
        if plan.record.changed_names and self._options.check:
            with self._store.new_files() as copies:  # the check may change them
                self._write_new_files(plan.record, keys, copies)
                self._copy_files(plan.present.keys() - set(plan.record.writes), copies)
                self._run_check(self._store.new_path)
        with self._store.new_files() as new:
            record = self._write_new_files(plan.record, keys, new)
            versions = {name: new.version(name) for name in record.writes}
            self._store.commit(record, new)
        self._store.finish(needs_reload=bool(self._options.reload))
        self._versions |= versions
        self._print_changes(plan)

    def _print_changes(self, plan: Plan) -> None:
        """Say what was done. Somebody may have changed a file since the plan was made."""
        files = self._store.files
        for name in plan.record.removals:
            with files.reading(name) as file:
                outcome = "is removed" if file is None else "stays: it was edited"
            print_line(f"{shown_path(self._path, name)} {outcome}")
        for name in plan.record.writes:
            if files.version(name) == self._versions[name]:
                revision = plan.present[name].revision
                print_line(f"{shown_path(self._path, name)} has the value of revision {revision}")

    def _write_new_files(self, record: DirectoryRecord, keys: Keys, new: Tree) -> DirectoryRecord:
        """Write the files that differ. Return the record with their permissions."""
        wanted, permissions = set(record.writes), dict(record.permissions)
        refusal = None
        for name, entry in keys.named():
            if name not in wanted:
                continue
            try:
                with about(name):
                    permissions[name] = new.create(name, [entry.value], permissions.get(name))
            except OSError as error:
                if error.errno not in NAME_ERRORS:
                    raise
                self._refused_names.add(name)
                refusal = error
        if refusal is not None:
            raise refusal  # the next plan leaves all these names out
        return replace(record, permissions=permissions)

    def _copy_files(self, names: set[bytes], new: Tree) -> None:
        """Copy files for the check. With hard links, a check could change the files in use."""
        for name in names:
            with about(name), self._store.files.reading(name) as file:
                if file is not None:
                    with suppress(FileExistsError):  # see NAME_ERRORS
                        new.create(name, pieces_of(file), read_permissions(file.fileno()))

    def _finish(self) -> None:
        if self._store.finish(needs_reload=bool(self._options.reload)):
            print_line(f"{self._path} has all files of the change that was interrupted")

    def _run_reload(self) -> str:
        try:
            self._store.check_no_reload()
        except Refused:  # the update has reported it
            return ""
        return "" if self._store.is_unfinished() else super()._run_reload()

    def _reload_failure(self, command: str) -> str:
        arguments = [command, str(self._path)]
        lock = self._store.reload_lock
        return failure_of(RELOAD_WITH_LOCK, COMMAND_LIMIT_S, arguments, stdin=lock)
