"""Snapshots in a simulated cluster."""

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.raft.state import Limits
from raftpi.verification.sim.cluster import VirtualCluster


def put(number: int, key: bytes = b"", value: bytes = b"value") -> bytes:
    stamp = Stamp(session_id=9, sequence=number, first_pending=number, began_index=0)
    return pack_command(stamp, Put(key=key or b"key%d" % number, value=value))


def behind_the_compacted_log() -> tuple[VirtualCluster, int]:
    """Return a cluster, and a follower that can only catch up with a snapshot."""
    cluster = VirtualCluster(3, 1, snapshot_entry_count=10, limits=Limits(trailing_count=0))
    leader = cluster.elect()
    follower = leader % 3 + 1
    cluster.submit(leader, put(1))
    cluster.run_for_us(100_000)
    cluster.isolate(follower)
    for number in range(2, 60):
        cluster.submit(leader, put(number))
        cluster.run_for_us(5_000)
    assert cluster.node(leader).raft.state.log.first_index > 10
    return cluster, follower


def test_the_state_replaced_by_a_snapshot_is_freed_in_parts() -> None:
    cluster, follower = behind_the_compacted_log()
    node = cluster.node(follower)
    former = node.machine
    assert isinstance(former, KeyValueMachine)
    assert len(former._store) == 1
    cluster.heal()
    assert cluster.run_until(lambda: node.machine is not former)
    assert node._snapshots.unused == [former]

    assert cluster.run_until(lambda: not node._snapshots.unused, 60_000_000)
    assert len(former._store) == 0
    assert cluster.run_until(lambda: node.applied_index == cluster.live()[0].applied_index)


def test_a_follower_answers_queries_from_an_installed_snapshot() -> None:
    cluster, follower = behind_the_compacted_log()
    cluster.heal()
    node = cluster.node(follower)
    assert cluster.run_until(lambda: node.applied_index == cluster.live()[0].applied_index > 10)
    assert node.raft.state.log.first_index > 10
    for number in range(1, 60):
        assert node.machine._store.get(b"key%d" % number) is not None  # type: ignore[attr-defined]


@pytest.mark.slow
def test_a_slow_follower_catches_up_although_new_snapshots_are_due() -> None:
    """Three snapshots are due while one is being sent. None of them may restart the sending."""
    cluster = VirtualCluster(3, 1, snapshot_entry_count=10, limits=Limits(trailing_count=0))
    leader = cluster.elect()
    follower = leader % 3 + 1
    cluster.isolate(follower)
    number = 0

    def write(count: int) -> None:
        nonlocal number
        for _ in range(count):
            number += 1
            key = b"key%d" % (number % 60)
            cluster.submit(leader, put(number, key, bytes(4_000)), None)
            cluster.run_for_us(17_000)

    write(120)
    cluster.heal()
    for source, target in ((leader, follower), (follower, leader)):
        cluster.network.extra_delay_us[(source, target)] = 50_000
    before = cluster.node(leader).raft.state.snapshot
    write(300)
    after = cluster.node(leader).raft.state.snapshot
    assert before is not None
    assert after is not None
    assert after.index - before.index > 100, "snapshots went on"
    assert cluster.node(follower).raft.state.commit_index > number - 30


def test_a_snapshot_waits_for_a_slow_follower_only_for_a_limited_time() -> None:
    cluster = VirtualCluster(3, 1, snapshot_entry_count=10, limits=Limits(trailing_count=0))
    leader = cluster.elect()
    follower = leader % 3 + 1
    # It answers heartbeats, so it is alive, but it never receives large messages.
    cluster.boards[follower].device.stalled_until_us = cluster.now_us + 60_000_000
    longest = 0
    for number in range(1, 400):
        cluster.submit(leader, put(number, b"key"), None)
        cluster.run_for_us(5_000)
        log = cluster.node(leader).raft.state.log
        longest = max(longest, log.last_index - log.snapshot_index)
    assert 30 <= longest < 60


@pytest.mark.slow
def test_the_log_stays_short_in_memory_and_on_disk() -> None:
    cluster = VirtualCluster(
        3, 1, snapshot_entry_count=50, segment_bytes=4_096, limits=Limits(trailing_count=20)
    )
    leader = cluster.elect()
    sizes: list[tuple[int, int]] = []
    for number in range(1, 1_001):
        cluster.submit(leader, put(number, b"key%d" % (number % 20), bytes(100)), None)
        cluster.run_for_us(3_000)
        log = cluster.node(leader).raft.state.log
        used_bytes = cluster.boards[leader].device.disk.used_bytes
        sizes.append((log.last_index - log.snapshot_index, used_bytes))
    early, late = sizes[250:500], sizes[750:]
    assert max(count for count, _ in late) <= max(count for count, _ in early) + 10 < 200
    assert max(size for _, size in late) <= 1.1 * max(size for _, size in early) < 200_000


@pytest.mark.slow
def test_snapshots_are_made_on_a_disk_that_is_always_busy() -> None:
    """Commands arrive faster than the disk syncs, so a batch is always waiting."""
    cluster = VirtualCluster(3, 1, snapshot_entry_count=50, limits=Limits(trailing_count=20))
    leader = cluster.elect()
    longest = 0
    for number in range(1, 1_001):
        cluster.submit(leader, put(number, b"key%d" % (number % 20)), None)
        cluster.run_for_us(200)
        log = cluster.node(leader).raft.state.log
        longest = max(longest, log.last_index - log.snapshot_index)
    assert longest < 500
