"""Which node leads, according to the statuses of the nodes.

Several nodes may say that they lead, because an old leader does not learn of a new one at once.
The functions here differ in the evidence that they ask for. Each returns None if no node has it.
"""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind

if TYPE_CHECKING:
    from raftpi.status import NodeStatus


def newest_leader(statuses: "Iterable[NodeStatus]") -> "NodeStatus | None":
    """Return the leader with the highest term. It may have lost its majority already.

    A leader of the cluster from before a recovery may still run, with a higher term. So the later
    cluster counts first, and then the term.
    """
    leaders = [status for status in statuses if status.role == "leader"]
    return max(
        leaders,
        key=lambda status: (status.commit_index // RECOVERED_INDEX_STEP, status.term),
        default=None,
    )


def leader_with_lease(latest: "Mapping[int, tuple[NodeStatus, int, bool]]") -> "NodeStatus | None":
    """Return the newest leader that is connected and whose lease has not expired by now.

    `latest` has for each node its last status, the age of that in microseconds, and whether the
    node is connected.
    """
    return newest_leader(
        status
        for status, age_us, is_connected in latest.values()
        if is_connected and status.lease_us > age_us
    )


def leader_with_quorum(statuses: "Iterable[NodeStatus]") -> "NodeStatus | None":
    """Return the newest leader to which a majority has answered within an election timeout."""
    return newest_leader(one for one in statuses if one.quorum_silence_us <= one.election_max_us)


def unreached_leader(statuses: "Iterable[NodeStatus]") -> Problem | None:
    """Return a problem if a node hears a leader that has not answered.

    The cluster then works, and a recovery would split it.
    """
    answered = {status.id: status for status in statuses}
    for status in answered.values():
        if status.leader in answered or status.quorum_silence_us > status.election_max_us:
            continue
        for peer in status.peers:
            if peer.id == status.leader:
                return Problem(
                    Kind.LEADER_UNREACHED.id(),
                    f"{status.name} hears the leader {peer.name}, which does not answer here",
                    "check the name server (DNS), the network and the key of this client",
                )
    return None
