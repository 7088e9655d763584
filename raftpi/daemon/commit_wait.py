"""Measures for how long a leader has entries that wait for a majority, and commits none.

Heartbeats do not show this: they are small, and have a connection of their own.
"""

from typing import NamedTuple

from raftpi.health.no_writes import COMMIT_WAIT_US, MTU_REMEDY
from raftpi.node import NodeEvent
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState
from raftpi.system.durations import shown_duration

_FIELDS: dict[str, int | str] = {"topic": "commits"}


class Position(NamedTuple):
    """Where a leader waits. A commit or a new term gives another position."""

    term: int
    commit_index: int


class CommitWait:
    """The wait of this node. Call `check` about once per second.

    A leader never removes an entry, and its commit index only grows. So if two checks find the same
    position, an entry has waited all the time between them.
    """

    def __init__(self, state: ReplicaState) -> None:
        self._state = state
        self._position: Position | None = None
        self._since_us = 0
        # The commit index at which the journal has reported a wait, until that index has grown.
        self._reported_index: int | None = None

    def waited_us(self, now_us: int) -> int:
        """Return `NodeStatus.commit_wait_us`. It counts from the first check that saw the wait."""
        if self._position is None or self._position != self._current_position():
            return 0
        return now_us - self._since_us

    def check(self, now_us: int) -> list[NodeEvent]:
        """Note the position, and return the beginning or the end of an outage for the journal."""
        position = self._current_position()
        if position != self._position:
            self._position = position
            self._since_us = now_us
        commit_index = self._state.commit_index
        if self._reported_index is None:
            if self.waited_us(now_us) >= COMMIT_WAIT_US:
                self._reported_index = commit_index
                return [_outage_event()]
        elif commit_index > self._reported_index:
            self._reported_index = None
            return [NodeEvent(text="writes are committed again", fields=_FIELDS)]
        return []

    def _current_position(self) -> Position | None:
        """Return None if this node does not lead, or if no entry waits."""
        state = self._state
        if state.role is not Role.LEADER or state.commit_index == state.log.last_index:
            return None
        return Position(state.current_term, state.commit_index)


def _outage_event() -> NodeEvent:
    text = (
        f"has committed nothing for {shown_duration(COMMIT_WAIT_US)}, although writes wait for a "
        f"majority. Unless a disk is full or hangs, or a board is catching up, {MTU_REMEDY}"
    )
    return NodeEvent(text=text, severity="error", fields=_FIELDS)
