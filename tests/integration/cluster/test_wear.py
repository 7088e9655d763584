"""How much real daemons write to their disks, and how much they report."""

import time
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.daemon.measurements import REFRESH_US, UNKNOWN, kernel_written_bytes
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import WearSpan
from tests.integration.cluster.waiting import status_of, wait_until_whole
from tests.support.soak import soak_size
from tests.support.waiting import wait_until

PUT_COUNT = 20
VALUE_BYTES = 256
# A node that has just reported its counts updates them after this time.
REFRESHED_S = REFRESH_US / 1e6 + 0.2


def pass_time(duration_s: float) -> None:
    """Wait for a time in which nothing should happen."""
    end_s = time.monotonic() + duration_s
    wait_until(lambda: time.monotonic() >= end_s, "the time is over", duration_s + 20)


def traces(cluster: LocalCluster, node_id: int) -> dict[str, tuple[int, ...]]:
    """Return everything that a write would change: the kernel's count, the files, the status."""
    pid = cluster.pid(node_id)
    kernel_bytes = kernel_written_bytes(Path(f"/proc/{pid}/io"))
    assert kernel_bytes != UNKNOWN
    found: dict[str, tuple[int, ...]] = {"written by the kernel": (kernel_bytes,)}
    data = Path(cluster.node(node_id).data)
    for path in [data, *data.rglob("*")]:
        stat = path.stat()
        found[str(path)] = (stat.st_size, stat.st_mtime_ns, stat.st_ino)
    status = status_of(cluster, node_id)
    assert status is not None
    found["counted by the node"] = tuple(status.wear.since_start[1:])
    found["syncs"] = (status.sync.count, status.sync.written_bytes)
    found["term"] = (status.term,)
    return found


def stay_idle(cluster: LocalCluster, duration_s: float) -> None:
    """Check that no node writes anything for this time."""
    wait_until_whole(cluster)
    pass_time(REFRESHED_S)
    before = {node.id: traces(cluster, node.id) for node in cluster.nodes}
    pass_time(duration_s)
    for node in cluster.nodes:
        assert traces(cluster, node.id) == before[node.id]


@pytest.mark.slow
@pytest.mark.alone  # a daemon that stalls for 150 ms causes an election
def test_an_idle_cluster_keeps_its_leader_and_writes_nothing(three: LocalCluster) -> None:
    with Client(three.endpoints()) as client:
        client.put("before", "the silence")
    stay_idle(three, 3)


@pytest.mark.soak
def test_an_idle_cluster_writes_no_byte_for_a_long_time(steady: LocalCluster) -> None:
    with Client(steady.endpoints()) as client:
        client.put("before", "the silence")
    stay_idle(steady, soak_size(70, full=600))


@pytest.mark.slow
def test_the_status_reports_the_written_bytes_of_puts(steady: LocalCluster) -> None:
    wait_until_whole(steady)
    pass_time(REFRESHED_S)
    before = {status.id: status for status in steady.statuses()}
    with Client(steady.endpoints()) as client:
        for number in range(PUT_COUNT):
            client.put(f"k{number}", b"v" * VALUE_BYTES)
    wait_until_whole(steady)
    pass_time(REFRESHED_S)
    statuses = steady.statuses()
    assert len(statuses) == len(before)
    for status in statuses:
        wear, was = status.wear.since_start, before[status.id].wear.since_start
        cost = WearSpan(*(now - then for now, then in zip(wear, was, strict=True)))
        assert PUT_COUNT * VALUE_BYTES < cost.acknowledged_bytes < 2 * PUT_COUNT * VALUE_BYTES
        assert cost.handed_bytes > cost.acknowledged_bytes
        assert cost.page_bytes >= cost.handed_bytes >= 512 * cost.batch_count
        # A follower may receive two entries with one message.
        assert PUT_COUNT // 2 <= cost.batch_count <= PUT_COUNT + 2
        assert cost.sync_count >= cost.batch_count
        assert sum(status.sync.histogram) == wear.batch_count
        assert status.sync.sum_us > before[status.id].sync.sum_us
        assert wear.kernel_bytes == kernel_written_bytes(Path(f"/proc/{status.pid}/io"))
        assert status.wear.last_hour == status.wear.last_day == wear


@pytest.mark.slow
def test_a_restart_resets_the_counts_and_counts_no_reads(three: LocalCluster) -> None:
    leader = wait_until_whole(three)
    with Client(three.endpoints()) as client:
        for number in range(PUT_COUNT):
            client.put(f"k{number}", b"v" * VALUE_BYTES)
    wait_until_whole(three)
    follower = next(node.id for node in three.nodes if node.id != leader)
    three.stop(follower)
    three.start_node(follower)
    wait_until_whole(three)
    pass_time(REFRESHED_S)
    status = status_of(three, follower)
    assert status is not None
    wear = status.wear.since_start
    assert status.applied_index >= PUT_COUNT
    assert wear.acknowledged_bytes == 0
    # Recovery has created a segment filled with zeros.
    assert wear.handed_bytes > 100_000
    assert wear.over_us < 60_000_000
