"""Which renewals of a lease count, in moments that random runs seldom meet."""

from raftpi.command import Stamp
from raftpi.coordination import (
    FEATURE_LEVEL,
    Changed,
    Transaction,
    pack_extended,
    unpack_extended_result,
)
from raftpi.node import CommandCommitted, QueryAnswered, RequestOutcome, RequestRejected
from raftpi.raft.ready import Role
from raftpi.verification.sim.cluster import VirtualCluster

TTL_US = 1_500_000
SLOW_SYNC_US = 60_000
STAMP = Stamp(session_id=5, sequence=1, first_pending=1, began_index=0)


def cluster_with_lease() -> tuple[VirtualCluster, int, int]:
    """Return a cluster, its leader and a new lease."""
    cluster = VirtualCluster(3, seed=4)
    leader = cluster.elect()
    machine = cluster.node(leader).machine
    assert cluster.run_until(lambda: machine.level == FEATURE_LEVEL)
    grant = pack_extended(STAMP, Transaction(ttl_ms=TTL_US // 1_000))
    cluster.submit(leader, grant, "grant")
    outcomes = cluster.boards[leader].outcomes
    assert cluster.run_until(lambda: bool(outcomes))
    granted = outcomes.pop()
    assert isinstance(granted, CommandCommitted)
    result = unpack_extended_result(granted.result)
    assert isinstance(result, Changed)
    return cluster, leader, result.revision


def outcome_of(cluster: VirtualCluster, node_id: int, request: str) -> RequestOutcome | None:
    outcomes = cluster.boards[node_id].outcomes
    return next((one for one in outcomes if one.request == request), None)


def test_a_renewal_is_not_confirmed_by_a_round_that_had_begun_before() -> None:
    cluster, leader, lease = cluster_with_lease()
    others = [node_id for node_id in cluster.boards if node_id != leader]
    for other in others:
        cluster.network.extra_delay_us[other, leader] = 20_000
    cluster.boards[leader].renew("first", lease)
    cluster.run_for_us(2_000)
    # The round has reached the others, and nothing else does from now on.
    for other in others:
        cluster.network.cut(leader, other)
    cluster.boards[leader].renew("second", lease)
    cluster.run_for_us(100_000)
    assert isinstance(outcome_of(cluster, leader, "first"), QueryAnswered)
    assert not isinstance(outcome_of(cluster, leader, "second"), QueryAnswered)


def test_a_new_leader_confirms_no_renewal_before_it_has_committed_an_entry() -> None:
    cluster, old, lease = cluster_with_lease()
    cluster.crash(old, hint=True)
    assert cluster.run_until(lambda: cluster.leader() not in (0, old))
    leader = cluster.leader()
    for board in cluster.boards.values():
        board.device.sync_us = SLOW_SYNC_US
    state = cluster.node(leader).raft.state
    assert state.log.term_at(state.commit_index) < state.current_term
    cluster.boards[leader].renew("renewal", lease)
    assert cluster.run_until(lambda: outcome_of(cluster, leader, "renewal") is not None)
    assert isinstance(outcome_of(cluster, leader, "renewal"), QueryAnswered)
    assert state.log.term_at(state.commit_index) == state.current_term


def test_no_renewal_counts_once_the_end_of_the_lease_is_proposed() -> None:
    cluster, leader, lease = cluster_with_lease()
    state = cluster.node(leader).raft.state
    assert state.role is Role.LEADER
    for board in cluster.boards.values():
        board.device.sync_us = SLOW_SYNC_US
    last_index = state.log.last_index
    assert cluster.run_until(lambda: state.log.last_index > last_index, 2 * TTL_US)
    cluster.boards[leader].renew("renewal", lease)
    assert cluster.run_until(lambda: outcome_of(cluster, leader, "renewal") is not None)
    assert state.commit_index == last_index
    assert isinstance(outcome_of(cluster, leader, "renewal"), RequestRejected)
