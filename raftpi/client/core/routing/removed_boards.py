"""Which of the boards that a client knows are no members.

Nodes name the boards of their raftpi.toml, which may be old. Their logs may be old too. So only a
leader with a quorum can say that a board is no member.
"""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftpi.status import NodeStatus


class RemovedBoards:
    """Remembers the word of the last leader, so that a removed board stays out in an election.

    Several threads use it, so `_leaders` is replaced and never changed.
    """

    def __init__(self) -> None:
        # By node id of a removed board: the status of the last leader that did not have it.
        self._leaders: Mapping[int, NodeStatus] = {}

    def update(self, known: Collection[int], statuses: "Collection[NodeStatus]") -> set[int]:
        """Return the ids of the removed boards, after the nodes have sent these statuses."""
        # Not above: a program that only reads and writes does not need it.
        from raftpi.health.leader import leader_with_quorum

        leaders = self._leaders
        leader = leader_with_quorum(one for one in statuses if one.voter_count)
        if leader is not None:
            members = _member_ids(leader)
            leaders = dict.fromkeys({*known, *leaders} - members, leader)
        leaders = {
            node_id: last
            for node_id, last in leaders.items()
            if not any(_contradicts(one, last, node_id) for one in statuses)
        }
        self._leaders = leaders
        return set(leaders)


def _member_ids(status: "NodeStatus") -> set[int]:
    peers = {peer.id for peer in status.peers}
    if status.role == "leader" or status.standing != "none":
        return peers | {status.id}
    return peers


def _contradicts(status: "NodeStatus", leader: "NodeStatus", node_id: int) -> bool:
    """Return whether a node has this board as a member, and may know better than the leader.

    The board may have been added again. Or the leader was deposed, or has founded its own cluster.
    """
    may_be_newer = (
        status.commit_index > leader.commit_index or status.cluster_id != leader.cluster_id
    )
    return may_be_newer and node_id in _member_ids(status)
