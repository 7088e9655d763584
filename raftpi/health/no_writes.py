"""The outage `no_writes`: the cluster has a leader, but that commits nothing."""

from collections.abc import Sequence

from raftpi.health.board_problems import HUNG_SYNC_US
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.status import Condition, NodeStatus
from raftpi.system.durations import shown_duration

COMMIT_WAIT_US = 30_000_000
# With 1, TCP tries smaller segments only after several retransmissions. With the timing "wired", a
# connection is given up before that. With 2, each connection begins with small segments.
MTU_REMEDY = (
    "check the MTU between the boards: large packets may get lost, as in a VPN. "
    "`sudo sysctl net.ipv4.tcp_mtu_probing=1` on each board makes TCP try smaller ones. With the "
    "timing `wired`, it must be 2"
)


def no_writes(statuses: Sequence[NodeStatus], leader: NodeStatus) -> Problem | None:
    """Return the outage if disks keep a majority from storing, or if entries wait too long."""
    is_overdue = leader.commit_wait_us >= COMMIT_WAIT_US
    voters = {leader.name, *(peer.name for peer in leader.peers if peer.voter)}
    stuck = {
        one.name
        for one in statuses
        if one.condition == Condition.DISK_FULL.value or one.sync.pending_us > HUNG_SYNC_US
    }
    absent = set(leader.silent)
    if is_overdue:
        # The wait is overdue sooner than a member counts as silent.
        absent |= _unheard(leader)
    if stuck and 2 * len(voters - stuck - absent) <= len(voters):
        remedy = f"check the disk of {' and '.join(sorted(stuck))}"
        return Problem(Kind.NO_WRITES.id(), "no majority can store writes", remedy)
    if not is_overdue:
        return None
    reason = (
        f"the leader {leader.name} has committed nothing for "
        f"{shown_duration(leader.commit_wait_us, decimals=0)}, although writes wait for a majority"
    )
    return Problem(Kind.NO_WRITES.id(), reason, f"unless a board is catching up, {MTU_REMEDY}")


def _unheard(leader: NodeStatus) -> set[str]:
    """Return the members that the leader has not heard for two election timeouts."""
    return {peer.name for peer in leader.peers if peer.silence_us > 2 * leader.election_max_us}
