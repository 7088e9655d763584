"""Checks that no write of a `VirtualClient` is applied twice, even if no client can see it."""

from collections.abc import Iterable

from raftpi.attribution import without_attribution
from raftpi.command import Delete, Operation, unpack_command
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.verification.sim.reference_state import ReferenceState
from raftpi.verification.sim.virtual_time import Violation


def check_applied_once(entries: Iterable[LogEntry]) -> None:
    """Raise Violation if a committed log applies a write twice. Each write has its own value."""
    state = ReferenceState(0)
    indexes: dict[Operation, int] = {}
    for entry in entries:
        state.apply(entry)
        if entry.kind is not EntryKind.COMMAND:
            continue
        stamp, write = unpack_command(without_attribution(entry.command))
        executed = state.executed.get((stamp.session_id, stamp.sequence))
        if executed is not None and not isinstance(write, Delete):
            first = indexes.setdefault(write, executed.index)
            if first != executed.index:
                raise Violation(
                    "applied twice", f"the entries {first} and {entry.index} apply the same write"
                )
