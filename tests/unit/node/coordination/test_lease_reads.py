"""The query that describes a lease."""

import pytest

from raftpi.command import Get, Put, pack_query, unpack_listing
from raftpi.coordination import (
    LEASE_QUERY_START,
    DescribeLease,
    LeaseState,
    Lock,
    Transaction,
    pack_lease_query,
    unpack_lease_state,
)
from raftpi.kv import state_machine
from raftpi.node import NotLeader, OutcomeUnknown, QueryAnswered, RequestRejected
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import TTL_US, Session, call, new_cluster, renew
from tests.unit.node.coordination.test_leases import COMMIT_US, ended_after_us


def ask(cluster, node_id=0, **fields):
    query = pack_lease_query(DescribeLease(**fields))
    return call(cluster, node_id or cluster.elect(), lambda board: board.ask("read", query))


def describe(cluster, **fields):
    outcome = ask(cluster, **fields)
    assert isinstance(outcome, QueryAnswered), outcome
    return unpack_lease_state(outcome.body)


def lease_with_names(cluster):
    """Return a lease with the keys a and b, which holds one lock and waits for another."""
    session = Session(cluster)
    other, lease = session.grant(), session.grant()
    puts = (Put(key=b"b", value=b""), Put(key=b"a", value=b""))
    session.run(Transaction(operations=puts, lease=lease))
    session.run(Lock(name=b"wanted", lease=other))
    session.run(Lock(name=b"wanted", lease=lease))
    session.run(Lock(name=b"held", lease=lease))
    return lease


def test_a_lease_is_described_without_a_write_and_with_names_only_on_request():
    cluster = new_cluster(1)
    lease = lease_with_names(cluster)
    leader = cluster.node(cluster.leader())
    last_index = leader.raft.state.log.last_index
    for fields in ({"lease": lease}, {"key": b"b"}):
        state = describe(cluster, with_names=True, **fields)
        assert (state.id, state.ttl_ms) == (lease, TTL_US // 1000)
        assert (state.keys, state.locks) == ((b"a", b"b"), (b"held", b"wanted"))
        state = describe(cluster, **fields)
        assert (state.id, state.keys, state.locks) == (lease, (), ())
    assert leader.raft.state.log.last_index == last_index
    assert sorted(leader.lease_names(lease)) == [b"a", b"b", b"held", b"wanted"]


def test_what_has_no_lease():
    cluster = new_cluster(2)
    Session(cluster).ask(Put(key=b"lasting", value=b""))
    assert describe(cluster, key=b"lasting") == LeaseState(id=0)
    assert describe(cluster, key=b"missing") is None
    assert describe(cluster, lease=99) is None
    assert cluster.node(cluster.leader()).lease_names(99) is None


@pytest.mark.parametrize("event", ["nothing", "renewal", "crash", "transfer"])
def test_the_time_left_is_the_time_until_the_lease_ends(event):
    cluster = new_cluster(3)
    lease = Session(cluster).grant()
    cluster.run_for_us(TTL_US // 2)
    first = cluster.leader()
    if event == "renewal":
        renew(cluster, lease)
    elif event == "crash":
        cluster.crash(first)
    elif event == "transfer":
        cluster.boards[first].transfer("transfer", 0)
    if event in ("crash", "transfer"):
        assert cluster.run_until(lambda: cluster.leader() not in (0, first))
    left_us = describe(cluster, lease=lease).left_ms * 1000
    expected_us = TTL_US // 2 if event == "nothing" else TTL_US
    assert expected_us - COMMIT_US <= left_us <= expected_us
    assert abs(ended_after_us(cluster, lease) - left_us) <= COMMIT_US
    assert describe(cluster, lease=lease) is None


@pytest.mark.parametrize("lease_reads", [False, True])
def test_only_a_leader_with_a_quorum_answers(lease_reads):
    cluster = new_cluster(4, lease_reads=lease_reads)
    lease, leader = Session(cluster).grant(), cluster.leader()
    outcome = ask(cluster, followers(cluster, leader)[0], lease=lease)
    assert isinstance(outcome, NotLeader)
    assert outcome.leader == leader
    cluster.isolate(leader)
    assert isinstance(ask(cluster, leader, lease=lease), OutcomeUnknown)


@pytest.mark.parametrize(("limit", "enough"), [("DESCRIBED_COUNT", 4), ("DESCRIBED_BYTES", 12)])
def test_too_many_names_are_refused_and_never_left_out(monkeypatch, limit, enough):
    cluster = new_cluster(5)
    lease = lease_with_names(cluster)
    monkeypatch.setattr(state_machine, limit, enough)
    assert len(describe(cluster, lease=lease, with_names=True).locks) == 2
    monkeypatch.setattr(state_machine, limit, enough - 1)
    assert "has 4 keys and locks" in ask(cluster, lease=lease, with_names=True).reason
    assert describe(cluster, key=b"a").id == lease
    assert len(list(cluster.node(cluster.leader()).lease_names(lease))) == 4


def test_the_lease_that_holds_all_locks_is_not_described():
    cluster = new_cluster(6)
    lease = Session(cluster).grant()
    leader = cluster.node(cluster.leader())
    leader.machine._leases.all_locks_lease = lease
    assert describe(cluster, lease=lease, with_names=True) is None
    assert leader.lease_names(lease) is None


def test_queries_of_all_kinds_arrive_together():
    cluster = new_cluster(7)
    lease = lease_with_names(cluster)
    queries = {
        "lease": pack_lease_query(DescribeLease(key=b"a")),
        "get": pack_query(Get(key=b"a")),
        "malformed": LEASE_QUERY_START,
        "unknown": b"\x91\x7f",
        "empty key": pack_lease_query(DescribeLease()),
        "long key": pack_lease_query(DescribeLease(key=bytes(1025))),
    }
    board = cluster.boards[cluster.leader()]
    board.outcomes.clear()
    for name, query in queries.items():
        board.ask(name, query)
    assert cluster.run_until(lambda: len(board.outcomes) == len(queries))
    outcomes = {outcome.request: outcome for outcome in board.outcomes}
    assert unpack_lease_state(outcomes.pop("lease").body).id == lease
    assert len(unpack_listing(outcomes.pop("get").body).items) == 1
    assert [type(outcome) for outcome in outcomes.values()] == [RequestRejected] * 4
