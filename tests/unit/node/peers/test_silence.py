"""What a node says about members that it does not hear, and when."""

import pytest

from raftpi.node.events import cut_off, member_heard_again, members_silent
from raftpi.node.status import status_of
from raftpi.raft.configuration import PROFILES
from raftpi.verification.sim.cluster import VirtualCluster

S = 1_000_000


def new_cluster(count: int, **options: int) -> VirtualCluster:
    """Return a cluster whose leader sends few heartbeats, because these tests last minutes."""
    return VirtualCluster(count, keep_sent=False, timing=PROFILES["wifi"], **options)


def lines(cluster: VirtualCluster, node_id: int, *words: str) -> list[str]:
    """Return the lines of a node's journal that contain one of `words`."""
    words = words or ("has not heard", "hears", "is cut off")
    journal = cluster.boards[node_id].journal
    return [line.split(" ", 1)[1] for line in journal if any(word in line for word in words)]


def silent(cluster: VirtualCluster, node_id: int) -> tuple[tuple[str, ...], int, int]:
    """Return the silent members, the seconds of their silence, and how many more may fail."""
    now_us = cluster.boards[node_id].local_us()
    status = status_of(cluster.node(node_id), name="", now_us=now_us)
    return status.silent, status.silent_us // S, status.spare_count


def others(cluster: VirtualCluster, node_id: int) -> list[int]:
    return [one for one in cluster.boards if one != node_id]


def test_the_leader_reports_a_silent_member_after_a_minute_and_its_return() -> None:
    cluster = new_cluster(3, seed=1)
    leader = cluster.elect()
    cluster.run_for_us(2 * S)
    lost, other = others(cluster, leader)
    assert silent(cluster, leader) == ((), 0, 1)
    cluster.crash(lost)
    cluster.run_for_us(59 * S)
    assert (silent(cluster, leader), lines(cluster, leader)) == (((), 0, 0), [])
    cluster.run_for_us(2 * S)
    assert silent(cluster, leader) == ((f"pi{lost}",), 61, 0)
    report = (
        f"has not heard pi{lost} for a minute. Writes continue, but stop if one more board fails. "
        "`sudo raftpi doctor` looks for the cause"
    )
    assert lines(cluster, leader) == [report]
    assert silent(cluster, other) == ((), 0, -1)

    cluster.run_for_us(239 * S)
    cluster.start(lost)
    cluster.run_for_us(2 * S)
    assert lines(cluster, leader) == [report, f"hears pi{lost} again, after 5 min"]
    assert silent(cluster, leader) == ((), 0, 1)
    assert lines(cluster, other) == []


@pytest.mark.slow
def test_each_leader_reports_a_silence_once_and_counts_from_its_election() -> None:
    cluster = new_cluster(5, seed=2)
    first = cluster.elect()
    lost, second, *_ = others(cluster, first)
    cluster.crash(lost)
    cluster.run_for_us(70 * S)
    for target, wait_s in ((second, 50), (first, 70), (second, 70), (first, 70)):
        cluster.boards[cluster.leader()].transfer("transfer", target)
        cluster.run_for_us(8 * S)
        assert cluster.leader() == target
        assert silent(cluster, target) == ((), 0, 1)
        cluster.run_for_us(wait_s * S)
    for node_id in (first, second):
        assert lines(cluster, node_id) == [
            f"has not heard pi{lost} for a minute. One more board may fail before writes stop. "
            "`sudo raftpi doctor` looks for the cause"
        ]


def test_a_new_leader_tells_all_that_it_knows_of_a_silence_as_a_lower_bound() -> None:
    cluster = new_cluster(3, seed=1, feature_level=2)  # so that followers hear each other
    first = cluster.elect()
    cluster.run_for_us(10 * S)
    lost, second = others(cluster, first)
    cluster.crash(lost)
    cluster.run_for_us(70 * S)
    assert not cluster.node(first).silence.is_lower_bound
    cluster.boards[first].transfer("transfer", second)
    cluster.run_for_us(70 * S)
    assert 140 <= silent(cluster, second)[1] <= 146
    now_us = cluster.boards[second].local_us()
    assert status_of(cluster.node(second), name="", now_us=now_us).silent_at_least
    cluster.start(lost)
    cluster.run_for_us(2 * S)
    assert "again, after at least" in lines(cluster, second)[-1]


def test_a_learner_is_reported_but_may_fail() -> None:
    cluster = new_cluster(3, seed=3, spares=1)
    leader = cluster.elect()
    cluster.run_for_us(2 * S)
    cluster.boards[leader].change_members("learn", "learn", 4)
    cluster.run_for_us(S)
    cluster.crash(4)
    cluster.run_for_us(62 * S)
    assert silent(cluster, leader)[0] == ("pi4",)
    assert silent(cluster, leader)[2] == 1
    assert len(lines(cluster, leader)) == 1


def test_a_node_that_is_cut_off_names_those_that_it_does_not_hear() -> None:
    cluster = new_cluster(3, seed=4)
    cluster.elect()
    cluster.run_for_us(2 * S)
    cluster.isolate(1)
    cluster.run_for_us(9 * S)
    assert lines(cluster, 1, "is cut off") == []
    cluster.run_for_us(300 * S)
    (line,) = lines(cluster, 1)
    assert line.startswith("is cut off: it has not heard pi2 and pi3 for 1")
    assert "refuses all writes" in line
    assert silent(cluster, 1)[0] == ("pi2", "pi3")
    cluster.heal()
    cluster.run_for_us(5 * S)
    assert lines(cluster, 1, "cut off") == [line, "is no longer cut off"]
    assert silent(cluster, 1)[0] == ()


def test_one_board_left_of_three_says_so_after_its_restart_too() -> None:
    cluster = new_cluster(3, seed=5)
    leader = cluster.elect()
    cluster.run_for_us(2 * S)
    for node_id in others(cluster, leader):
        cluster.crash(node_id)
    cluster.run_for_us(15 * S)
    assert len(lines(cluster, leader, "is cut off")) == 1
    cluster.crash(leader)
    cluster.start(leader)
    cluster.run_for_us(15 * S)
    assert len(lines(cluster, leader, "is cut off")) == 2


def test_a_board_that_was_suspended_blames_nobody() -> None:
    cluster = new_cluster(3, seed=6)
    leader = cluster.elect()
    cluster.run_for_us(2 * S)
    for node_id in (leader, *others(cluster, leader)):
        before = lines(cluster, node_id)
        cluster.suspend(node_id)
        cluster.run_for_us(100 * S)
        cluster.boards[node_id].resume(has_lost_frames=True)
        cluster.run_for_us(5 * S)
        assert lines(cluster, node_id) == before


def test_a_removed_node_blames_nobody() -> None:
    cluster = new_cluster(3, seed=7)
    leader = cluster.elect()
    cluster.run_for_us(2 * S)
    removed = others(cluster, leader)[0]
    cluster.boards[leader].change_members("remove", "remove", removed)
    cluster.run_for_us(100 * S)
    assert lines(cluster, removed) == lines(cluster, leader) == []


@pytest.mark.parametrize(
    ("silent_s", "text"),
    [(61, "61 s"), (125, "2.1 min"), (7_300, "2 h"), (864_000, "10 days")],
)
def test_a_silence_is_told_in_a_suitable_unit(silent_s: int, text: str) -> None:
    assert member_heard_again("pi3", silent_s * S).text == f"hears pi3 again, after {text}"


def test_several_names_are_joined() -> None:
    assert "heard pi1, pi2 and pi3 for" in members_silent(("pi1", "pi2", "pi3"), 2).text
    assert "2 more boards may fail" in members_silent(("pi1",), 2).text
    assert "heard pi1 for 12 s" in cut_off(("pi1",), 12 * S).text
