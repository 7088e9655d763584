"""Whether a change of the membership is committed, according to the statuses of the leader.

A status shows the members of the last configuration in the log. It says neither whether that is
committed, nor whether it is the joint one, in which a majority of the old voters is still needed.
But a leader appends the final configuration as soon as it has committed the joint one. So wait
twice in a row until the leader has committed all that it had in its log. Every release sends these
indexes.

The answer is too early in one case, for at most an election timeout: a leader appends nothing while
it waits for the target of a leadership transfer, and its status does not show that.
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftpi.status import NodeStatus

# The joint configuration and the final one.
STEP_COUNT = 2


class MemberChangeProgress:
    """Follows one change from the first status that shows its new members."""

    def __init__(self) -> None:
        self._term = 0
        self._awaited_index = 0
        self._committed_count = 0

    def is_committed(self, leader: "NodeStatus | None") -> bool:
        """Take the next status of the leader, which must show the new members."""
        # A leader gives up its lease when it lets its successor start an election.
        if leader is None or leader.lease_us == 0:
            return False
        if leader.term != self._term:
            self._term, self._awaited_index, self._committed_count = leader.term, 0, 0
        self._awaited_index = self._awaited_index or leader.last_index
        if leader.commit_index >= self._awaited_index:
            self._awaited_index = 0
            self._committed_count += 1
        return self._committed_count >= STEP_COUNT
