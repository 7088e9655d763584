"""When files are read back to verify them, and how corruption is reported and repaired."""

from typing import Any

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.node import Node
from raftpi.node.disk.disk_jobs import (
    CORRUPTION_PAUSE_US,
    FIRST_DELAY_DIVISOR,
    MIN_PAUSE_US,
    NEVER_US,
    SLICE_BYTES,
    SNAPSHOT_RETRY_US,
    ScrubSchedule,
)
from raftpi.node.status import status_of
from raftpi.raft.state import Limits
from raftpi.storage.scrub import ScrubStep
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.node_driver import DIRECTORY, CodeUnderTest

PASS_US = 86_400_000_000
TOTAL_BYTES = 64 * SLICE_BYTES
START_US = 5_000_000


def under_way() -> ScrubSchedule:
    """Return a schedule whose first job has been taken."""
    scrubbing = ScrubSchedule(PASS_US, START_US)
    assert scrubbing.take_job(START_US + PASS_US // FIRST_DELAY_DIVISOR)
    return scrubbing


def read(read_bytes: int = SLICE_BYTES, **more: Any) -> ScrubStep:
    return ScrubStep(read_bytes=read_bytes, total_bytes=TOTAL_BYTES, **more)


# --- schedule -------------------------------------------------------------------------------------


def test_slices_are_spread_evenly_over_a_pass() -> None:
    scrubbing, now_us = under_way(), START_US + PASS_US // FIRST_DELAY_DIVISOR
    for _ in range(10):
        assert scrubbing.done(read(), now_us) == []
        assert scrubbing.due_us == now_us + PASS_US // 64
        assert scrubbing.take_job(scrubbing.due_us - 1) == ()
        now_us = scrubbing.due_us
        (job,) = scrubbing.take_job(now_us)
        assert job.limit_bytes == SLICE_BYTES


def test_one_slice_at_a_time() -> None:
    scrubbing = under_way()
    assert scrubbing.due_us == NEVER_US
    assert scrubbing.take_job(START_US + PASS_US) == ()


def test_the_next_pass_does_not_begin_early() -> None:
    scrubbing, now_us = under_way(), START_US + PASS_US // 2
    scrubbing.done(read(0, pass_ended=True), now_us)
    assert scrubbing.due_us == START_US + PASS_US
    status = scrubbing.status(now_us + 7)
    assert (status.pass_count, status.passed_us_ago) == (1, 7)


def test_there_is_a_pause_after_each_slice_on_a_slow_disk() -> None:
    scrubbing = ScrubSchedule(1_000_000, START_US)
    scrubbing.take_job(START_US + 1_000_000)
    scrubbing.done(read(1), START_US + 1_000_000)
    assert scrubbing.due_us == START_US + 1_000_000 + MIN_PAUSE_US


def test_a_disabled_scrub_is_never_due() -> None:
    scrubbing = ScrubSchedule(0, START_US)
    assert scrubbing.take_job(1 << 61) == ()
    assert scrubbing.status(START_US).pass_us == 0


def test_after_corruption_the_next_slice_comes_soon() -> None:
    scrubbing = under_way()
    scrubbing.done(read(corruption="x", unrepaired="x"), START_US)
    assert scrubbing.due_us == START_US + CORRUPTION_PAUSE_US
    scrubbing.done(read(unrepaired="x", is_verifying=True), START_US)
    assert scrubbing.due_us == START_US + MIN_PAUSE_US


def test_without_a_log_there_is_a_pause_between_slices() -> None:
    scrubbing = under_way()
    scrubbing.done(ScrubStep(), START_US)
    assert scrubbing.due_us == START_US + CORRUPTION_PAUSE_US


def test_a_node_that_only_waits_for_its_disk_has_no_deadline() -> None:
    """A candidate writes its vote, and a slice is being read, so nothing is due."""
    cluster = VirtualCluster(1, 1, code=CodeUnderTest(node=ScrubbingNode))
    cluster.elect()
    node = cluster.node(1)
    node.scrubbing.due_us = NEVER_US
    node.raft.next_deadline_us = lambda: None  # type: ignore[method-assign]  # of that moment
    assert node.next_deadline_us() is None
    node.scrubbing.due_us = 77
    assert node.next_deadline_us() == 77


# --- findings -------------------------------------------------------------------------------------


def test_corruption_is_reported_and_stays_in_the_status_until_it_is_repaired() -> None:
    scrubbing = under_way()
    (event,) = scrubbing.done(
        read(corruption="a.wal at offset 7: rot", unrepaired="a.wal"), START_US
    )
    assert event.severity == "error"
    assert "a.wal at offset 7" in event.text
    assert scrubbing.corruption == "a.wal"
    (event,) = scrubbing.done(read(repaired="a.wal; a snapshot has replaced it"), START_US)
    assert event.severity == "warning"
    assert "a.wal; a snapshot has replaced it" in event.text
    assert scrubbing.corruption == ""
    assert scrubbing.status(START_US).rot_count == 1
    assert "a.wal at offset 7" in scrubbing.status(START_US).last_rot


def test_a_snapshot_is_only_requested_if_it_helps_and_not_too_often() -> None:
    scrubbing = under_way()
    scrubbing.done(read(unrepaired="x", needed_index=40), START_US)
    assert not scrubbing.wants_snapshot(39, START_US)
    assert scrubbing.wants_snapshot(40, START_US)
    assert not scrubbing.wants_snapshot(41, START_US + SNAPSHOT_RETRY_US - 1)
    assert scrubbing.wants_snapshot(41, START_US + SNAPSHOT_RETRY_US)
    scrubbing.done(read(), START_US)
    assert not scrubbing.wants_snapshot(99, START_US + 9 * SNAPSHOT_RETRY_US)


# --- a cluster --------------------------------------------------------------------------------


class ScrubbingNode(Node):
    """A node that reads its files back every second."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options, scrub_pass_us=1_000_000)


def put(number: int) -> bytes:
    stamp = Stamp(session_id=9, sequence=number, first_pending=number, began_index=0)
    return pack_command(stamp, Put(key=b"key%d" % number, value=bytes(200)))


def written(count: int = 60) -> tuple[VirtualCluster, int, int]:
    """Return a cluster with logs of several segments, its leader and a follower."""
    cluster = VirtualCluster(
        3,
        1,
        code=CodeUnderTest(node=ScrubbingNode),
        segment_bytes=4_096,
        snapshot_entry_count=25,
        limits=Limits(trailing_count=10),
    )
    leader = cluster.elect()
    for number in range(1, count + 1):
        cluster.submit(leader, put(number), None)
        cluster.run_for_us(5_000)
    return cluster, leader, leader % 3 + 1


def a_file(cluster: VirtualCluster, node_id: int, room: str, place: int) -> str:
    disk = cluster.boards[node_id].device.disk
    room = f"{DIRECTORY}/{room}"
    names = [name for name in disk.list(room) if name.endswith((".wal", ".snap"))]
    return f"{room}/{names[place]}"


@pytest.mark.parametrize(
    ("room", "place", "offset"),
    [("log", 0, 700), ("log", -1, 700), ("log", 0, 3), ("snapshots", -1, 300)],
)
@pytest.mark.parametrize("is_leader", [False, True])
@pytest.mark.slow
def test_corruption_is_repaired_while_the_node_runs(
    room: str, place: int, offset: int, is_leader: bool
) -> None:
    cluster, leader, follower = written()
    ill = leader if is_leader else follower
    path = a_file(cluster, ill, room, place)
    cluster.boards[ill].device.disk.flip_bits(path, offset, 0x20)
    node = cluster.node(ill)
    assert cluster.run_until(lambda: node.scrubbing.status(0).rot_count > 0, 60_000_000)
    assert path in node.scrubbing.status(0).last_rot
    assert cluster.run_until(lambda: not node.scrubbing.corruption, 60_000_000)
    cluster.submit(leader, put(61), None)
    cluster.run_for_us(500_000)
    cluster.crash(ill)
    cluster.start(ill)
    assert cluster.run_until(lambda: cluster.node(ill).applied_index >= 62, 10_000_000)
    assert not cluster.node(ill).scrubbing.corruption


def test_corruption_that_cannot_be_repaired_needs_manual_action() -> None:
    """Without a quorum no snapshot can replace the corrupted entries, as they are not committed."""
    cluster, leader, follower = written()
    other = follower % 3 + 1
    cluster.isolate(leader)
    for number in range(61, 64):
        cluster.submit(leader, put(number), None)
    cluster.run_for_us(300_000)
    node = cluster.node(leader)
    path = a_file(cluster, leader, "log", -1)
    # The last written sector contains the entries that are not committed.
    disk = cluster.boards[leader].device.disk
    end = len(disk.read(path).rstrip(b"\0"))
    disk.flip_bits(path, end - 40, 0x20)
    assert cluster.run_until(lambda: bool(node.scrubbing.corruption), 60_000_000)
    cluster.run_for_us(5_000_000)
    snapshots = disk.list(f"{DIRECTORY}/snapshots")
    cluster.run_for_us(5_000_000)
    status = status_of(node, name="x", now_us=0)
    assert path in status.needs_person
    assert "fsck --repair --from" in status.needs_person
    assert disk.list(f"{DIRECTORY}/snapshots") == snapshots, "useless snapshots are not made"
    cluster.heal()
    assert cluster.run_until(lambda: not node.scrubbing.corruption, 90_000_000)
    assert status_of(node, name="x", now_us=0).needs_person == ""
    assert cluster.node(other).applied_index == node.applied_index


def test_a_scrub_writes_nothing_in_an_idle_cluster() -> None:
    cluster, _, _ = written()
    cluster.run_for_us(3_000_000)
    disks = [board.device.disk for board in cluster.boards.values()]
    effects = [disk.effect_count for disk in disks]
    passes = [cluster.node(i).scrubbing.status(0).pass_count for i in cluster.boards]
    cluster.run_for_us(20_000_000)
    assert [disk.effect_count for disk in disks] == effects
    for node_id, before in zip(cluster.boards, passes, strict=True):
        assert cluster.node(node_id).scrubbing.status(0).pass_count >= before + 10
