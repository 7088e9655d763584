"""Outcomes of client requests during elections and leadership transfers."""

import pytest

from raftpi.command import Get, pack_query, unpack_listing
from raftpi.node import CommandCommitted, NotLeader, QueryAnswered, RequestRejected, TransferStarted
from raftpi.raft.ready import Role
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, outcome, put


def handing_over(seed: int) -> tuple[VirtualCluster, int, int]:
    """Start a transfer to a node that lacks a put. Return the leader and its successor."""
    cluster = VirtualCluster(3, seed=seed)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    target = followers(cluster, leader)[0]
    cluster.network.cut(leader, target)
    cluster.submit(leader, put(1))
    outcome(cluster, leader)
    cluster.node(leader).transfer("over", target, cluster.now_us)
    outcome(cluster, leader)
    return cluster, leader, target


def test_requests_wait_while_the_successor_catches_up_and_get_its_name() -> None:
    cluster, leader, target = handing_over(32)
    cluster.submit(leader, put(2))
    cluster.run_for_us(10_000)
    assert cluster.boards[leader].outcomes == []
    cluster.heal()
    said = outcome(cluster, leader)
    assert isinstance(said, NotLeader)
    assert said.leader == target


@pytest.mark.parametrize("seed", range(37, 43))
def test_commands_committed_during_a_leadership_transfer_are_acknowledged(seed: int) -> None:
    cluster = VirtualCluster(3, seed=seed)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    cluster.submit(leader, put(1))
    cluster.boards[leader].transfer("over", 0)
    said = [outcome(cluster, leader) for _ in range(2)]
    assert [type(one) for one in said] == [TransferStarted, CommandCommitted]
    assert cluster.run_until(lambda: cluster.leader() not in (0, leader), 10_000)


def test_after_a_failed_transfer_the_old_leader_handles_waiting_requests() -> None:
    cluster, leader, _ = handing_over(33)
    cluster.submit(leader, put(2))
    cluster.ask(leader, pack_query(Get(key=b"k2")))
    said = [outcome(cluster, leader) for _ in range(2)]
    assert {type(one) for one in said} == {CommandCommitted, QueryAnswered}
    assert cluster.leader() == leader


def test_a_candidate_handles_waiting_requests_once_it_leads() -> None:
    cluster = VirtualCluster(3, seed=34)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    target = followers(cluster, leader)[0]
    cluster.node(leader).transfer("over", target, cluster.now_us)
    cluster.advance(cluster.boards[leader])
    node = cluster.node(target)
    assert cluster.run_until(lambda: node.raft.role is Role.CANDIDATE)
    cluster.submit(target, put(1, value=b"new"))
    cluster.ask(target, pack_query(Get(key=b"k1")))
    # The read may be answered first, since it need not see a write that was not acknowledged
    # before.
    said = {type(one): one for one in (outcome(cluster, target), outcome(cluster, target))}
    assert said.keys() == {CommandCommitted, QueryAnswered}
    assert said[CommandCommitted].index == node.raft.state.log.last_index == 5, (
        "right behind the no-op"
    )
    cluster.ask(target, pack_query(Get(key=b"k1")))
    read = outcome(cluster, target)
    assert isinstance(read, QueryAnswered)
    assert unpack_listing(read.body).items[0].value == b"new"


def test_a_candidate_that_loses_rejects_waiting_requests() -> None:
    cluster = VirtualCluster(3, seed=35)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    target = followers(cluster, leader)[0]
    cluster.node(leader).transfer("over", target, cluster.now_us)
    cluster.advance(cluster.boards[leader])
    assert cluster.run_until(lambda: cluster.node(target).raft.role is Role.CANDIDATE)
    cluster.isolate(target)
    cluster.submit(target, put(1))
    said = outcome(cluster, target)
    assert isinstance(said, NotLeader)
    assert said.reason in ("election", "no quorum")
    assert all(not node.raft.state.log.last_index > 3 for node in cluster.live())


def test_a_voter_names_the_candidate_that_has_its_vote() -> None:
    cluster = VirtualCluster(3, seed=36)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    target, other = followers(cluster, leader)
    cluster.node(leader).transfer("over", target, cluster.now_us)
    cluster.advance(cluster.boards[leader])
    assert cluster.run_until(lambda: cluster.node(other).raft.state.voted_for != 0)
    assert cluster.run_until(lambda: cluster.node(other).raft.leader_id == 0)
    cluster.submit(other, put(1))
    said = outcome(cluster, other)
    assert isinstance(said, NotLeader)
    assert (said.leader, said.reason) == (target, "election")


def test_committed_commands_are_counted_but_not_those_that_recovery_read() -> None:
    cluster = VirtualCluster(3, seed=31)
    leader = cluster.elect()
    cluster.run_for_us(1_000_000)
    before_bytes = cluster.node(leader).acknowledged_bytes
    command = put(1)
    cluster.submit(leader, command)
    outcome(cluster, leader)
    cluster.run_for_us(1_000_000)
    assert {node.acknowledged_bytes for node in cluster.live()} == {before_bytes + len(command)}
    follower = followers(cluster, leader)[0]
    cluster.crash(follower)
    cluster.start(follower)
    cluster.run_for_us(1_000_000)
    again = cluster.node(follower)
    assert again.applied_index == cluster.node(leader).applied_index
    assert again.acknowledged_bytes == 0
    cluster.submit(leader, put(2, value=b"longer"))
    outcome(cluster, leader)
    cluster.run_for_us(1_000_000)
    assert again.acknowledged_bytes == len(put(2, value=b"longer"))


def test_only_commands_beyond_the_limit_are_rejected() -> None:
    cluster = VirtualCluster(3, seed=32)
    leader = cluster.elect()
    node, value = cluster.node(leader), bytes(1024 * 1024)
    node.submit([(number, put(number, value=value)) for number in range(1, 68)], cluster.now_us)
    cluster.advance(cluster.boards[leader])
    reject_if_unavailable = [
        said for said in cluster.boards[leader].outcomes if isinstance(said, NotLeader)
    ]
    assert [(said.request, said.reason) for said in reject_if_unavailable] == [
        (65, "overloaded"),
        (66, "overloaded"),
        (67, "overloaded"),
    ]


def test_only_malformed_commands_are_rejected() -> None:
    cluster = VirtualCluster(3, seed=33)
    leader = cluster.elect()
    asked = [("first", put(1)), ("garbage", b"\xff"), ("last", put(2))]
    cluster.node(leader).submit(asked, cluster.now_us)
    cluster.advance(cluster.boards[leader])
    outcomes = cluster.boards[leader].outcomes
    assert cluster.run_until(lambda: len(outcomes) == 3)
    assert [(type(said), said.request) for said in outcomes] == [
        (RequestRejected, "garbage"),
        (CommandCommitted, "first"),
        (CommandCommitted, "last"),
    ]


def test_a_follower_rejects_all_commands_and_names_the_leader() -> None:
    cluster = VirtualCluster(3, seed=34)
    other = followers(cluster, cluster.elect())[0]
    cluster.node(other).submit([("first", put(1)), ("last", put(2))], cluster.now_us)
    cluster.advance(cluster.boards[other])
    outcomes = cluster.boards[other].outcomes
    assert [(type(said), said.request) for said in outcomes] == [
        (NotLeader, "first"),
        (NotLeader, "last"),
    ]


def test_during_a_transfer_another_one_is_redirected_to_the_successor() -> None:
    cluster = VirtualCluster(3, seed=1)
    leader = cluster.elect()
    cluster.run_for_us(500_000)
    first, second = [node_id for node_id in cluster.boards if node_id != leader]
    cluster.boards[leader].transfer("first", first)
    cluster.boards[leader].transfer("second", second)
    cluster.boards[leader].change_members("third", "remove", second)
    began, *others = cluster.boards[leader].outcomes
    assert isinstance(began, TransferStarted)
    assert [(type(one), one.leader) for one in others] == [(NotLeader, first)] * 2


def test_commands_wait_while_the_log_takes_too_much_memory_and_reads_do_not(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = VirtualCluster(3, seed=51)
    leader = cluster.elect()
    node = cluster.node(leader)
    monkeypatch.setattr(node._snapshots, "is_log_too_long", lambda: True)
    cluster.submit(leader, put(1))
    cluster.ask(leader, pack_query(Get(key=b"k1")))
    assert isinstance(outcome(cluster, leader), QueryAnswered)
    cluster.run_for_us(200_000)
    assert cluster.boards[leader].outcomes == []
    monkeypatch.undo()
    assert isinstance(outcome(cluster, leader), CommandCommitted)
