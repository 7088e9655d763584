"""When leases end, and which renewals count."""

import pytest

from raftpi.coordination import Changed, EndLease, Lock, NoLease, Transaction, unpack_extended
from raftpi.node import NotLeader, OutcomeUnknown, QueryAnswered, RequestRejected, budget
from raftpi.raft.ready import Role
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import TTL_US, Session, call, new_cluster, renew

# The time from the leader's decision until all nodes have applied it.
COMMIT_US = 50_000


def exists(cluster, lease):
    return lease in cluster.node(cluster.leader()).machine.lease_ttls()


def ended_after_us(cluster, lease, limit_us=10 * TTL_US):
    """Return how long the lease still lasts."""
    began_us = cluster.now_us
    assert cluster.run_until(lambda: cluster.leader() and not exists(cluster, lease), limit_us)
    return cluster.now_us - began_us


def test_a_lease_ends_when_its_time_to_live_is_over_and_not_earlier():
    cluster = new_cluster(1)
    lease = Session(cluster).grant()
    assert TTL_US - COMMIT_US <= ended_after_us(cluster, lease) <= TTL_US + COMMIT_US


def test_each_renewal_counts_from_its_arrival():
    cluster = new_cluster(2)
    lease = Session(cluster).grant()
    for _ in range(5):
        cluster.run_for_us(TTL_US * 9 // 10)
        renewed_us = cluster.now_us
        assert isinstance(renew(cluster, lease), QueryAnswered)
    ended_after_us(cluster, lease)
    assert TTL_US <= cluster.now_us - renewed_us <= TTL_US + COMMIT_US


def test_renewals_add_nothing_to_the_log():
    cluster = new_cluster(3)
    lease = Session(cluster).grant()
    leader = cluster.node(cluster.leader())
    last_index = leader.raft.state.log.last_index
    batch_count = leader.raft.state.durability.issued_number
    for _ in range(10):
        cluster.run_for_us(TTL_US // 3)
        assert isinstance(renew(cluster, lease), QueryAnswered)
    assert leader.raft.state.log.last_index == last_index
    assert leader.raft.state.durability.issued_number == batch_count


def test_an_ended_lease_is_not_renewed():
    cluster = new_cluster(4)
    lease = Session(cluster).grant()
    ended_after_us(cluster, lease)
    outcome = renew(cluster, lease)
    assert isinstance(outcome, RequestRejected)
    assert str(lease) in outcome.reason


def test_a_revoked_lease_is_not_renewed_and_ends_by_itself():
    cluster = new_cluster(5)
    session = Session(cluster)
    lease = session.grant()
    granted_us = cluster.now_us
    cluster.run_for_us(TTL_US // 2)
    assert isinstance(session.run(EndLease(lease=lease, by_owner=False)), Changed)
    assert isinstance(renew(cluster, lease), RequestRejected)
    ended_after_us(cluster, lease)
    assert TTL_US - COMMIT_US <= cluster.now_us - granted_us <= TTL_US + COMMIT_US


def test_a_follower_names_the_leader():
    cluster = new_cluster(6)
    lease = Session(cluster).grant()
    leader = cluster.leader()
    outcome = renew(cluster, lease, followers(cluster, leader)[0])
    assert isinstance(outcome, NotLeader)
    assert outcome.leader == leader


@pytest.mark.parametrize("lease_reads", [False, True])
def test_a_leader_without_a_quorum_counts_no_renewal(lease_reads):
    cluster = new_cluster(7, lease_reads=lease_reads)
    lease = Session(cluster).grant()
    leader = cluster.leader()
    cluster.isolate(leader)
    outcome = renew(cluster, lease, leader)
    assert isinstance(outcome, OutcomeUnknown)
    assert cluster.node(leader).raft.role is not Role.LEADER


def test_a_new_leader_counts_the_whole_time_anew():
    cluster = new_cluster(8)
    lease = Session(cluster).grant()
    cluster.run_for_us(TTL_US * 9 // 10)
    cluster.crash(cluster.leader())
    cluster.run_until(lambda: cluster.leader() != 0)
    assert ended_after_us(cluster, lease) >= TTL_US - COMMIT_US


def test_a_leader_that_is_elected_again_does_not_use_its_old_times():
    cluster = new_cluster(9)
    session = Session(cluster)
    lease = session.grant()
    first = cluster.leader()
    second = followers(cluster, first)[0]
    for leader, target in ((first, second), (second, first)) * 3:
        cluster.run_for_us(TTL_US * 9 // 10)
        cluster.boards[leader].transfer("transfer", target)
        assert cluster.run_until(lambda target=target: cluster.leader() == target)
        assert exists(cluster, lease)
    assert TTL_US - COMMIT_US <= ended_after_us(cluster, lease) <= TTL_US + COMMIT_US


def test_a_lease_ends_although_the_leadership_is_being_transferred_when_its_time_is_over():
    cluster = new_cluster(10)
    lease = Session(cluster).grant()
    leader = cluster.leader()
    target = followers(cluster, leader)[0]
    cluster.run_for_us(TTL_US - 100_000)
    cluster.isolate(target)
    # The target never gets the whole log, so the transfer is given up after an election timeout.
    cluster.boards[leader].submit("put", b"")
    cluster.boards[leader].transfer("transfer", target)
    assert ended_after_us(cluster, lease) < TTL_US
    assert cluster.leader() == leader


def test_when_many_leases_end_together_each_lock_goes_to_a_living_one():
    cluster = new_cluster(11)
    session = Session(cluster)
    dead = [session.grant() for _ in range(3)]
    alive = session.grant(5 * TTL_US)
    for lease in (*dead, alive):
        session.run(Lock(name=b"heater", lease=lease))
    cluster.run_for_us(TTL_US + COMMIT_US)
    machine = cluster.node(cluster.leader()).machine
    assert set(machine.lease_ttls()) == {alive}
    assert isinstance(session.run(Lock(name=b"pump", lease=dead[0])), NoLease)


def test_after_a_restart_a_short_time_to_live_is_still_raised():
    cluster = new_cluster(12)
    for node_id in cluster.boards:
        node = cluster.node(node_id)
        node._snapshots.request_own(True)
    cluster.run_for_us(1_000_000)
    for node_id in cluster.boards:
        cluster.crash(node_id)
        cluster.start(node_id)
    assert all(node.raft.state.log.snapshot_index for node in cluster.live())
    granted = Session(cluster).run(Transaction(ttl_ms=1))
    assert isinstance(granted, Changed)
    assert granted.ttl_ms == 1_500


@pytest.mark.slow
def test_many_short_leases_leave_nothing_behind():
    cluster = new_cluster(13, count=1)
    session = Session(cluster)
    timers = cluster.node(1)._leases
    for _ in range(1_200):
        lease = session.grant(1_000 * TTL_US)
        call(cluster, 1, lambda board, lease=lease: board.submit("end", session.end(lease)))
    assert len(timers._checks) <= 1_002


def test_no_entry_ends_so_many_leases_that_heartbeats_wait(monkeypatch):
    monkeypatch.setattr(budget, "TURN_COST", 10)
    cluster = new_cluster(16)
    session = Session(cluster)
    granted = [session.grant() for _ in range(11)]
    # A new leader counts the time of all from the same moment.
    old = cluster.leader()
    cluster.isolate(old)
    assert cluster.run_until(lambda: cluster.leader() not in (0, old), TTL_US)
    leader = cluster.node(cluster.leader())
    first_index = leader.raft.state.log.last_index + 1
    assert cluster.run_until(lambda: not leader.machine.lease_ttls(), 2 * TTL_US)
    entries = leader.raft.state.log.between(first_index, leader.raft.state.log.last_index)
    ended = [unpack_extended(entry.command)[1].leases for entry in entries]
    assert sorted(lease for some in ended for lease in some) == granted
    assert list(map(len, ended)) == [5, 5, 1]
