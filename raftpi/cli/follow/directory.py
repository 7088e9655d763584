"""`raftpi watch PREFIX/ --file DIR/`: keep a directory equal to the keys with a prefix.

`plan.py` decides what changes, and `store.py` installs it. An update reads and plans only the keys
that have changed, unless the last update has failed or somebody has changed a file since then.
"""

import os
from collections.abc import Callable, Collection, Hashable, Iterable
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.follow.directory_record import UNKNOWN_FILE, DirectoryRecord, Source
from raftpi.cli.follow.file import copy_note
from raftpi.cli.follow.loop import COMMAND_LIMIT_S, CheckFailed, Follower, Options, cause_of
from raftpi.cli.follow.plan import Applied, Keys, Plan, Settled, shown_path
from raftpi.cli.follow.reporter import Reading
from raftpi.cli.follow.store import Blocked, DirectoryStore, about, unless_blocked
from raftpi.cli.follow.tree import DIRECTORY_FLAGS, NAME_ERRORS, Tree, Version
from raftpi.cli.listed_keys import KeysInMemoryOrFile
from raftpi.cli.output import print_line, print_note, shown
from raftpi.client.core.history.buffered_changes import read_changes
from raftpi.client.core.list_calls import KeysInMemory, list_into
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.client.tools.own_calls import make_call
from raftpi.errors import PermissionDenied, RaftpiError, Refused, Unavailable, UsageError
from raftpi.system.durable_file import sync_directory
from raftpi.system.permissions import Permissions, read_permissions, set_permissions
from raftpi.system.shell_command import failure_of

if TYPE_CHECKING:
    from raftpi.client import Client, WatchEvent
    from raftpi.coordination import KeyChange

# This shell has the reload's lock as its standard input. It ends with the reload, also if we are
# killed before, and a daemon that the reload starts does not inherit the lock.
RELOAD_WITH_LOCK = '/bin/sh -c "$1" sh "$2" </dev/null; exit $?'


class _NeedsAllKeys(Exception):
    """The changed keys are not enough for this update. No file was changed."""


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


def _hash_of(items: Iterable[Hashable]) -> int:
    """Return a hash that ignores the order, which differs in a plan for only the changed keys."""
    return hash(frozenset(items))


class FollowedDirectory(Follower):
    """A directory that follows a prefix. It is locked until `close`."""

    def __init__(self, name: str, prefix: bytes, options: Options) -> None:
        """Open or create the directory, and finish the revision that was interrupted, if any.

        Raises NewerVersion, OSError, Refused and UsageError.
        """
        path = Path(os.path.realpath(name))
        self._prefix = prefix
        self._applied = Applied({}, {})
        # The results of the last update, and a revision up to which its keys have not changed.
        self._settled: Settled | None = None
        self._settled_revision = 0
        # The last change that the check has accepted, and the one whose copies it has refused.
        self._accepted: int | None = None
        self._refused: tuple[int, Version] | None = None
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
        with suppress(OSError):
            self._remove_copies()
        self._store.close()

    def follow(self, client: "Client") -> None:
        """Follow the prefix for ever. Raises Refused."""
        with client.watch(self._prefix, after=0) as events:
            self._follow(client, events, self._prefix, is_prefix=True)

    def _has_revision(self) -> bool:
        return self._store.has_revision()

    def _examine(self) -> bool:
        return not self._store.is_in_place() or self._present_versions() != self._versions

    def _accepts_reload_changes(self) -> bool:
        # Without that option, the next update only notes the changes.
        return self._options.undoes_edits and not self._examine()

    def _accept_changes(self) -> None:
        self._versions = self._present_versions()

    def _present_versions(self) -> dict[bytes, Version | None]:
        return {name: self._store.files.version(name) for name in self._versions}

    def _note_unread(self, event: "WatchEvent") -> None:
        if event.is_reset:
            self._settled = None
        elif event.changes:  # the watch buffer need not reach back to the last update
            self._settled_revision = event.revision - 1

    def _update(self, client: "Client") -> str:
        self._versions = self._present_versions()
        since, self._settled = self._settled, None
        if since is not None and since.versions == self._versions and self._store.is_in_place():
            earlier = self._reading
            with suppress(_NeedsAllKeys):
                return self._read_and_write(client, partial(self._read_changes, since=since))
            self._reading = earlier  # or it would count as applied if the next read fails
        return self._read_and_write(client, self._read_all)

    def _read_and_write(
        self, client: "Client", read: Callable[[Caller, ExitStack], Steps[Keys]]
    ) -> str:
        with ExitStack() as spools:
            try:
                keys = make_call(client, lambda caller: read(caller, spools))
            except PermissionDenied:
                raise
            except (OSError, RaftpiError) as error:
                return self._write(None) or f"{self._path} stays as it is: {error}"
            return self._write(keys)

    def _read_all(self, caller: Caller, spools: ExitStack) -> Steps[Keys]:
        """Read the present keys. An event may come from a board that lags."""
        timeout_us = self._options.timeout_us
        revision = yield from current_revision(caller, timeout_us)
        epoch, listed = caller.epoch, KeysInMemoryOrFile(spools)
        yield from list_into(caller, self._prefix, listed, lambda: timeout_us)
        if epoch.is_over:
            raise Unavailable("the cluster was replaced while its keys were read")
        self._reading = Reading(epoch, revision)
        return Keys(Source(epoch.cluster_id, self._prefix), revision, listed.entries)

    def _read_changes(self, caller: Caller, _spools: ExitStack, since: Settled) -> Steps[Keys]:
        """Read the keys that have changed. Raises _NeedsAllKeys."""
        assert self._reading is not None
        epoch, after = self._reading.epoch, self._settled_revision
        timeout_us = self._options.timeout_us
        revision = yield from current_revision(caller, timeout_us)
        listed, names = KeysInMemory(), set[bytes]()

        def take(change: "KeyChange") -> None:
            listed.take(change)
            names.add(change.key.removeprefix(self._prefix))

        until_us = caller.deadline_us(timeout_us)
        is_read = after <= revision and (  # an event may have come from a cluster that was wiped
            yield from read_changes(caller, self._prefix, after, take, until_us, is_prefix=True)
        )
        if not is_read or caller.epoch is not epoch or epoch.is_over:
            raise _NeedsAllKeys
        self._reading = Reading(epoch, revision)
        source = Source(epoch.cluster_id, self._prefix)
        return Keys(source, revision, listed.entries, since, sorted(names))

    def _write(self, keys: Keys | None) -> str:
        """Finish an interrupted revision, and install these keys. Return the failure, or ""."""
        try:
            if not self._store.is_in_place():
                permissions = read_permissions(self._store.files.descriptor)
                before, self._store = self._store, _open_store(self._path, permissions)
                before.close()
            self._store.check_no_reload()
            self._finish()
            blocked = {} if keys is None else self._apply(keys)
        except (CheckFailed, OSError, RaftpiError) as error:
            self._lack = cause_of(error)
            if not isinstance(error, OSError):
                return f"{self._path} stays as it is: {error}"
            if self._store.is_unfinished():
                return f"{self._path} does not have all new files yet: {error}"
            return f"the update of {self._path} has failed: {error}"
        if not blocked:
            return ""
        (name, reason), others = min(blocked.items()), len(blocked) - 1
        self._lack = f"{shown_path(self._path, name)} cannot be changed ({reason})"
        self._lack += f", nor can {others} more" if others else ""
        return self._lack

    def _apply(self, keys: Keys) -> Blocked:
        before = self._store.record() if keys.since is None else keys.since.record
        plan = Plan(self._path, self._store.files, before, keys)
        plan.make(self._applied, self._refused_names, undoes_edits=self._options.undoes_edits)
        if keys.since is not None and not plan.is_settled:
            raise _NeedsAllKeys
        self._versions, self._lack, record = plan.versions, plan.lack, plan.record
        state = hash((keys.source, _hash_of(plan.present.items())))
        if record.changed_names and not self._may_try(state):
            note = f"{self._path} stays as it is until a key is written again"
            self._tell([*plan.notes.values(), note])
            return {}
        self._tell(plan.notes.values())
        if record.changed_names and self._options.check:
            self._check(self._options.check, plan, keys, state)
        self._remove_copies()
        if record.changed_names or record != before:
            self._install(plan, keys, before)
        if record.changed_names:
            self._tries.append(state)
            self._accepted = None
        for name in plan.blocked:
            plan.present.pop(name, None)
        self._applied = Applied(plan.present, plan.equal)
        self._settled, self._settled_revision = plan.settled(), keys.revision
        return plan.blocked

    def _tell(self, notes: Collection[str]) -> None:
        """Print the notes that the last update did not have."""
        for note in notes:
            if note not in self._told_notes:
                print_note(note)
        self._told_notes = set(notes)

    def _check(self, check: str, plan: Plan, keys: Keys, state: int) -> None:
        """Raise CheckFailed unless the check accepts copies of the files. It may change them."""
        record, store = plan.record, self._store
        change = hash((state, _hash_of(plan.versions.items()), _hash_of(record.changed_names)))
        if change == self._accepted:  # as when a blocked file is tried again
            return
        if self._refused != (change, store.new_versions(plan.present)):
            with store.new_files(keeps=True) as copies:
                self._write_copies(plan, keys, copies)
            self._refused = change, store.new_versions(plan.present)
        gone = map(os.fsdecode, [*record.removals, *record.prunes])
        changes: dict[Path, Path | None] = {self._path / name: None for name in gone}
        for name in map(os.fsdecode, record.writes):
            changes[self._path / name] = store.new_path / name
        self._run_check(check, store.new_path, changes)
        self._accepted = change

    def _write_copies(self, plan: Plan, keys: Keys, copies: Tree) -> None:
        """Write all files for the check. With hard links, it could change the files in use."""
        blocked = self._write_new_files(plan.record, keys, copies)
        for name, entry in keys.named() if blocked else ():
            if name in blocked:  # the check judges the whole revision
                with about(name):
                    copies.remove(name)
                    copies.create(name, entry.value, None)
        for name in plan.present.keys() - {*plan.record.writes, *plan.blocked}:
            with about(name), self._store.files.reading(name) as file:
                if file is not None:
                    with suppress(FileExistsError):  # see NAME_ERRORS
                        copies.copy(name, file)

    def _remove_copies(self) -> None:
        self._refused = None
        if self._store.new_path.exists() and not self._store.is_unfinished():
            self._store.remove_new_files()

    def _install(self, plan: Plan, keys: Keys, before: DirectoryRecord) -> None:
        """Do the steps of the plan, except those that it gets as `blocked` meanwhile."""
        record, store = plan.record, self._store
        with store.new_files() as new:
            plan.blocked |= self._write_new_files(record, keys, new)
            for name in record.changed_names:
                if name not in plan.blocked and before.files.get(name, UNKNOWN_FILE).is_found:
                    with unless_blocked(name, plan.blocked):
                        self._keep_original(name)
            record.leave_out(plan.blocked, before)
            versions = {name: new.version(name) for name in record.writes}
            store.commit(record, new)
        plan.blocked |= store.finish(record, needs_reload=bool(self._options.reload))
        versions = {name: versions[name] for name in record.writes}
        self._versions |= versions
        plan.equal |= versions
        self._print_changes(plan)

    def _keep_original(self, name: bytes) -> None:
        if copy := self._store.keep_original(name):
            print_note(copy_note(shown_path(self._path, name), shown(bytes(copy))))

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

    def _write_new_files(self, record: DirectoryRecord, keys: Keys, new: Tree) -> Blocked:
        """Write the files that differ, and note their permissions in the record."""
        wanted, permissions, files = set(record.writes), record.permissions, self._store.files
        blocked: Blocked = {}
        refusal = None
        for name, entry in keys.named() if wanted else ():
            if name not in wanted:
                continue
            try:
                with unless_blocked(name, blocked):
                    permissions[name] = new.create(name, entry.value, permissions.get(name), files)
            except OSError as error:
                if error.errno not in NAME_ERRORS:
                    raise
                self._refused_names.add(name)
                refusal = error
        if refusal is not None:
            raise refusal  # the next plan leaves all these names out
        return blocked

    def _finish(self) -> None:
        record = self._store.unfinished_record()
        if record and not self._store.finish(record, needs_reload=bool(self._options.reload)):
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
