"""Injected faults of one node: how the cluster handles them, and how they end."""

import os
import signal
import time
from collections.abc import Callable

import pytest

from raftpi.client import Client
from raftpi.errors import Refused
from raftpi.health.status_led import NEEDS_PERSON, led_state
from raftpi.local_cluster.cluster import LocalCluster, StopResult
from raftpi.status import NodeStatus
from tests.integration.cluster.waiting import status_of, wait_for_journal, wait_until_whole
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

# Long enough to observe the fault on a busy machine.
DRILL_MS = 3000
CARD_DELAY_MS = 250


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Return three nodes that allow fault injection."""
    cluster = make_cluster(3, chaos=True)
    cluster.start()
    wait_until_whole(cluster)
    return cluster


def status(cluster: LocalCluster, node_id: int) -> NodeStatus:
    found = status_of(cluster, node_id)
    assert found is not None, f"pi{node_id} answers"
    return found


def follower_of(leader: int) -> int:
    return leader % 3 + 1


def wait_for_the_end(cluster: LocalCluster, node_id: int, began_s: float) -> None:
    """Wait until the faults end by themselves, and check that they do not end early."""
    wait_until(lambda: not status(cluster, node_id).mischief, "the drill is over")
    assert time.monotonic() - began_s >= DRILL_MS / 1000


def test_a_crashed_leader_comes_back_as_the_same_process(
    cluster: LocalCluster,
) -> None:
    leader = wait_until_whole(cluster)
    pid = cluster.pid(leader)
    with Client(cluster.endpoints()) as client:
        client.put("before", "it")
        began_s = time.monotonic()
        client.crash(leader, down_ms=DRILL_MS)
        assert status_of(cluster, leader) is None
        client.put("during", "it")
        wait_until(lambda: status_of(cluster, leader) is not None, "it is back")
        assert time.monotonic() - began_s >= DRILL_MS / 1000
        wait_until_whole(cluster)
        assert [entry.key for entry in client.list()] == [b"before", b"during"]
    assert cluster.pid(leader) == pid == status(cluster, leader).pid
    said = cluster.log(leader).read_text(encoding="utf-8")
    assert "crashes for 3 s on request" in said
    assert "stop" not in said


def test_a_crashed_node_can_be_stopped(cluster: LocalCluster) -> None:
    pid = cluster.pid(1)
    assert pid is not None
    with Client(cluster.endpoints()) as client:
        for node_id in (1, 2):
            client.crash(node_id, down_ms=600_000)
    # SIGHUP makes a daemon reload its keys, but a crashed one has nothing to reload.
    os.kill(pid, signal.SIGHUP)
    assert cluster.is_running(1)
    began_s = time.monotonic()
    assert cluster.stop(1) is StopResult.CLEANLY
    assert cluster.exit_code(1) in (0, None)
    assert cluster.kill(2)
    assert time.monotonic() - began_s < 5
    assert not cluster.is_running(1)
    assert not cluster.is_running(2)


def test_a_crash_without_a_duration_ends_by_itself(cluster: LocalCluster) -> None:
    with Client(cluster.endpoints()) as client:
        client.crash(3, down_ms=0)
    wait_until_whole(cluster)


def test_only_crashes_that_nobody_has_requested_count(cluster: LocalCluster) -> None:
    def crash_counts() -> list[int]:
        wait_until_whole(cluster)
        return [status(cluster, node_id).crash_count for node_id in (1, 2, 3)]

    os.kill(status(cluster, 1).pid, signal.SIGKILL)
    wait_until(lambda: not cluster.is_running(1), "it has ended")
    cluster.kill(2)
    cluster.start()
    assert crash_counts() == [1, 0, 0]
    with Client(cluster.endpoints()) as client:
        for node_id in (1, 2, 3):
            client.crash(node_id, down_ms=1)
    assert crash_counts() == [1, 0, 0]


def test_a_leader_with_a_full_disk_transfers_its_leadership_until_the_drill_ends(
    cluster: LocalCluster,
) -> None:
    leader = wait_until_whole(cluster)
    with Client(cluster.endpoints()) as client:
        began_s = time.monotonic()
        client.chaos(leader, card_is_full=True, duration_ms=DRILL_MS)
        wait_until(lambda: status(cluster, leader).condition == "disk_full", "it is full")
        wait_until(lambda: status(cluster, leader).role == "follower", "another leads")
        for number in range(10):
            client.put(f"key{number}", "x" * 900)
        found = status(cluster, leader)
        assert found.mischief == "card full"
        assert "0 bytes are free" in found.needs_person
        assert led_state(found, age_us=0, connected=True) == NEEDS_PERSON
        assert found.durable_index < status(cluster, found.leader).commit_index
        wait_for_the_end(cluster, leader, began_s)
        wait_until(lambda: status(cluster, leader).condition == "running", "it has room")
    wait_until_whole(cluster)
    wait_for_journal(cluster, leader, "has space on the disk again")


def test_a_slow_disk_is_visible_and_delays_no_other_node(
    cluster: LocalCluster,
) -> None:
    slow = follower_of(wait_until_whole(cluster))
    assert status(cluster, slow).sync.max_us < CARD_DELAY_MS * 1000
    with Client(cluster.endpoints()) as client:
        began_s = time.monotonic()
        client.chaos(slow, card_delay_ms=CARD_DELAY_MS, duration_ms=DRILL_MS)
        took_s = []
        for number in range(10):
            put_s = time.monotonic()
            client.put(f"key{number}", "value")
            took_s.append(time.monotonic() - put_s)
        assert sorted(took_s)[5] < CARD_DELAY_MS / 1000, "a quorum does not wait for it"
        wait_until(lambda: status(cluster, slow).sync.max_us >= CARD_DELAY_MS * 1000, "it shows")
        assert status(cluster, slow).mischief == f"card {CARD_DELAY_MS} ms slower"
        wait_for_the_end(cluster, slow, began_s)
    wait_until_whole(cluster)


def test_a_leader_with_a_slow_disk_transfers_its_leadership(
    cluster: LocalCluster,
) -> None:
    leader = wait_until_whole(cluster)
    with Client(cluster.endpoints()) as client:
        client.chaos(leader, card_delay_ms=60_000, duration_ms=60_000)
        began_s = time.monotonic()
        client.put("while", "it writes")
        wait_until(lambda: status(cluster, leader).role == "follower", "another leads")
        assert status(cluster, leader).sync.pending_us > 0
        client.chaos(leader, duration_ms=0)
        wait_until(lambda: status(cluster, leader).sync.pending_us == 0, "its card writes")
        assert time.monotonic() - began_s < 60
    wait_until_whole(cluster)


def test_writes_succeed_although_messages_are_lost(cluster: LocalCluster) -> None:
    lossy = follower_of(wait_until_whole(cluster))
    with Client(cluster.endpoints(), timeout_s=20) as client:
        began_s = time.monotonic()
        client.chaos(lossy, loss_percent=40, duration_ms=DRILL_MS)
        for number in range(20):
            client.put(f"key{number:02}", "value")
        assert "40 %" in status(cluster, lossy).mischief
        wait_for_the_end(cluster, lossy, began_s)
        assert len(client.list()) == 20
    wait_until_whole(cluster)


@pytest.mark.alone  # a daemon that stalls for 150 ms causes an election
def test_an_isolated_node_returns_without_a_new_term(
    cluster: LocalCluster,
) -> None:
    leader = wait_until_whole(cluster)
    rogue = follower_of(leader)
    others = [node_id for node_id in (1, 2, 3) if node_id != rogue]
    before = status(cluster, rogue)
    assert before.chaos
    with Client(cluster.endpoints()) as client:
        began_s = time.monotonic()
        client.chaos(rogue, blocked_in=others, blocked_out=others, duration_ms=DRILL_MS)
        wait_until(
            lambda: status(cluster, rogue).pre_vote_count >= before.pre_vote_count + 5, "it asks"
        )
        assert status(cluster, rogue).mischief.startswith("cut off from pi")
        wait_for_the_end(cluster, rogue, began_s)
    assert wait_until_whole(cluster) == leader
    assert status(cluster, rogue).term == before.term


def test_a_node_rejects_faults_unless_its_configuration_allows_them(three: LocalCluster) -> None:
    with Client(three.endpoints()) as client:
        with pytest.raises(Refused, match=r"chaos\.enabled"):
            client.crash(1, down_ms=50)
        with pytest.raises(Refused, match=r"chaos\.enabled"):
            client.chaos(1, card_is_full=True, duration_ms=50)
        assert len(client.status()) == 3
        assert not any(found.chaos or found.mischief for found in client.status())
