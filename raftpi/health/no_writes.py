"""The outage `no_writes`: the cluster has a leader, but that commits nothing."""

from collections.abc import Sequence

from raftpi.health.board_problems import HUNG_SYNC_US, LAG_US
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.status import Condition, NodeStatus
from raftpi.system.durations import shown_duration
from raftpi.system.wording import join_names

COMMIT_WAIT_US = 30_000_000
# With 1, TCP tries smaller segments only after several retransmissions. With the timing "wired", a
# connection is given up before that. With 2, each connection begins with small segments.
MTU_REMEDY = (
    "check the MTU between the boards: large packets may get lost, as in a VPN. "
    "`sudo sysctl net.ipv4.tcp_mtu_probing=1` on each board makes TCP try smaller ones. With the "
    "timing `wired`, it must be 2. A large value on a very slow link can also take this long"
)


def no_writes(statuses: Sequence[NodeStatus], leader: NodeStatus | None) -> Problem | None:
    """Return the outage if disks keep a majority from storing, or if entries wait too long.

    The status of the leader is a large packet too. If it is missing, a follower's stands in for it.
    """
    witness = leader or _follower_that_waits(statuses)
    if witness is None:
        return None
    is_overdue = witness.commit_wait_us >= COMMIT_WAIT_US
    voters = {peer.name for peer in witness.peers if peer.voter}
    if witness is leader or witness.standing == "voter":
        voters.add(witness.name)
    stuck = {
        one.name
        for one in statuses
        if one.condition == Condition.DISK_FULL.value or one.sync.pending_us > HUNG_SYNC_US
    }
    absent = set(witness.silent)
    if is_overdue:
        # The wait is overdue sooner than a member counts as silent.
        absent |= {peer.name for peer in witness.peers if peer.silence_us >= COMMIT_WAIT_US // 2}
    if stuck and 2 * len(voters - stuck - absent) <= len(voters):
        remedy = f"check the disk of {join_names(sorted(stuck))}"
        return Problem(Kind.NO_WRITES.id(), "no quorum can store writes", remedy)
    if not is_overdue:
        return None
    names = {witness.id: witness.name} | {peer.id: peer.name for peer in witness.peers}
    reason = (
        f"the leader {names.get(witness.leader, witness.leader)} has committed nothing for "
        f"{shown_duration(witness.commit_wait_us, decimals=0)}, although writes wait for a quorum"
    )
    return Problem(Kind.NO_WRITES.id(), reason, _remedy(statuses, voters - absent))


def _follower_that_waits(statuses: Sequence[NodeStatus]) -> NodeStatus | None:
    """Return a node whose leader has reported an overdue wait."""
    for status in statuses:
        if status.role != "leader" and status.commit_wait_us >= COMMIT_WAIT_US:
            return status
    return None


def _remedy(statuses: Sequence[NodeStatus], voters: set[str]) -> str:
    """Return the remedy for the MTU, after the other causes that these voters may have."""
    if lagging := sorted(voters & {one.name for one in statuses if one.behind_us > LAG_US}):
        return f"wait for {join_names(lagging)} to catch up. If that does not end, {MTU_REMEDY}"
    if unasked := sorted(voters - {one.name for one in statuses}):
        return f"unless the disk of {' or '.join(unasked)} is full or hangs, {MTU_REMEDY}"
    return MTU_REMEDY
