"""The leader refuses a change of the voters after which writes would stop."""

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.node import CommandCommitted, MembershipChangeStarted, RequestRejected
from raftpi.verification.sim.cluster import VirtualCluster

S = 1_000_000


def started(count: int, **options: int) -> tuple[VirtualCluster, int, list[int]]:
    cluster = VirtualCluster(count, seed=1, keep_sent=False, **options)
    leader = cluster.elect()
    cluster.run_for_us(S)
    return cluster, leader, [one for one in range(1, count + 1) if one != leader]


def refusal(cluster: VirtualCluster, leader: int, verb: str, node: int, force: bool = False) -> str:
    board = cluster.boards[leader]
    board.change_members("change", verb, node, force=force)
    cluster.run_for_us(S)
    outcome = board.outcomes[-1]
    assert isinstance(outcome, RequestRejected | MembershipChangeStarted)
    return outcome.reason if isinstance(outcome, RequestRejected) else ""


def takes_writes(cluster: VirtualCluster, leader: int) -> bool:
    cluster.submit(leader, pack_command(Stamp(5, 1, 1, 0), Put(key=b"k", value=b"v")), "put")
    cluster.run_for_us(S)
    return isinstance(cluster.boards[leader].outcomes[-1], CommandCommitted)


@pytest.mark.parametrize("fault", ["crash", "isolate"])
def test_only_the_dead_one_of_three_may_be_removed(fault: str) -> None:
    cluster, leader, (healthy, dead) = started(3)
    getattr(cluster, fault)(dead)
    cluster.run_for_us(S)
    for node_id in (healthy, leader):
        reason = refusal(cluster, leader, "remove", node_id)
        assert f"2 of the 2 voters after this change must work, but pi{dead} does not" in reason
    assert refusal(cluster, leader, "remove", dead) == ""
    assert takes_writes(cluster, leader)


def test_a_healthy_one_of_five_may_be_removed_while_a_majority_remains() -> None:
    cluster, leader, (first, second, third, dead) = started(5)
    cluster.crash(dead)
    cluster.run_for_us(S)
    assert refusal(cluster, leader, "remove", first) == ""
    assert refusal(cluster, leader, "remove", second) == ""
    assert "writes would stop" in refusal(cluster, leader, "remove", third)
    assert takes_writes(cluster, leader)


def test_a_new_leader_does_not_count_a_member_that_it_has_never_heard() -> None:
    cluster, leader, (healthy, dead) = started(3)
    cluster.isolate(dead)
    cluster.run_for_us(S)
    cluster.boards[leader].transfer("transfer", healthy)
    cluster.run_for_us(S // 10)
    assert cluster.leader() == healthy
    assert "writes would stop" in refusal(cluster, healthy, "remove", leader)


def test_a_dead_learner_gets_no_vote_that_is_needed() -> None:
    cluster, leader, _ = started(1, spares=1)
    assert refusal(cluster, leader, "learn", 2) == ""
    cluster.crash(2)
    cluster.run_for_us(S)
    assert "pi2 does not answer" in refusal(cluster, leader, "promote", 2)
    assert takes_writes(cluster, leader)


def test_a_forced_change_ends_when_the_dead_member_is_back() -> None:
    cluster, leader, (healthy, dead) = started(3)
    cluster.crash(dead)
    cluster.run_for_us(S)
    assert refusal(cluster, leader, "remove", healthy, force=True) == ""
    assert not takes_writes(cluster, leader)
    cluster.start(dead)
    assert cluster.run_until(lambda: len(cluster.node(dead).raft.state.cluster.members) == 2)
