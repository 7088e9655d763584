"""Measures for how long a leader has entries that wait for a majority, and commits none.

Heartbeats do not show this: they are small, and have a connection of their own. If large packets
get lost, nobody may get the leader's status either. So the leader also tells its followers, in a
small notice. Notices never reach the `Node`: they change no vote, leader or answer.
"""

from typing import NamedTuple

from raftpi.health.no_writes import COMMIT_WAIT_US, MTU_REMEDY
from raftpi.node import Node, NodeEvent
from raftpi.raft.ready import Role
from raftpi.system.durations import shown_duration
from raftpi.transport.peer_protocol import CommitNotice

# A notice is sent with each check, and counts for this long.
NOTICE_VALID_US = 5_000_000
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

    def __init__(self, node: Node) -> None:
        self._node = node
        self._state = node.raft.state
        self._notice: CommitNotice | None = None
        self._notice_us = 0
        self._position: Position | None = None
        self._since_us = 0
        # The commit index at which the journal has reported a wait, until that index has grown.
        self._reported_index: int | None = None

    def waited_us(self, now_us: int) -> int:
        """Return `NodeStatus.commit_wait_us`."""
        notice = self._notice
        if notice and self._is_from_leader(notice) and now_us - self._notice_us < NOTICE_VALID_US:
            return notice.wait_us
        return self._own_wait_us(now_us)

    def notice(self, now_us: int) -> CommitNotice | None:
        """Return what this node must tell the other members. That is None unless writes fail."""
        wait_us = self._own_wait_us(now_us)
        if wait_us < COMMIT_WAIT_US:
            return None
        term = self._state.current_term
        return CommitNotice(node_id=self._node.node_id, term=term, wait_us=wait_us)

    def received(self, cluster_id: int, notice: CommitNotice, now_us: int) -> None:
        """Record a notice. One that is not from this node's leader is ignored."""
        if cluster_id == self._state.cluster.cluster_id and self._is_from_leader(notice):
            self._notice = notice
            self._notice_us = now_us

    def check(self, now_us: int) -> list[NodeEvent]:
        """Note the position, and return the beginning or the end of an outage for the journal."""
        position = self._current_position()
        if position != self._position:
            self._position = position
            self._since_us = now_us
        commit_index = self._state.commit_index
        if self._reported_index is None:
            if self._own_wait_us(now_us) >= COMMIT_WAIT_US:
                self._reported_index = commit_index
                return [_outage_event()]
        elif commit_index > self._reported_index:
            self._reported_index = None
            return [NodeEvent(text="writes are committed again", fields=_FIELDS)]
        return []

    def _is_from_leader(self, notice: CommitNotice) -> bool:
        return (
            notice.term == self._state.current_term
            and notice.node_id == self._node.leader_node_id()
        )

    def _own_wait_us(self, now_us: int) -> int:
        """Return the wait of this leader. It counts from the first check that saw it."""
        if self._position is None or self._position != self._current_position():
            return 0
        return now_us - self._since_us

    def _current_position(self) -> Position | None:
        """Return None if this node does not lead, or if no entry waits."""
        state = self._state
        if state.role is not Role.LEADER or state.commit_index == state.log.last_index:
            return None
        return Position(state.current_term, state.commit_index)


def _outage_event() -> NodeEvent:
    text = (
        f"has committed nothing for {shown_duration(COMMIT_WAIT_US)}, although writes wait for a "
        f"quorum. Unless `raftpi status --check` names another cause, {MTU_REMEDY}"
    )
    return NodeEvent(text=text, severity="error", fields=_FIELDS)
