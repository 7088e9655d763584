"""Members on MicroPython keep enough of their heap free, however many puts they have seen."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from firmware.client import Client
from firmware.device.replica import SNAPSHOT_ENTRY_COUNT
from firmware.device.store import MAX_KEYS
from firmware.local_cluster import WAIT_S, LocalCluster
from tests import ROOT
from tests.integration.firmware.clusters import LOSS_PERCENT, TIMING, longest_key, longest_value
from tests.support.soak import soak_size

APP = ROOT / "examples/switch/relay.py"
MIN_FREE_BYTES = 50 * 1024
# What a member holds for a moment, or because it has led. The smallest object has 16 bytes, so one
# that is kept for each put exceeds this after 160 puts.
TOLERANCE_BYTES = 2560
SOAK_PUT_COUNTS = soak_size((100, 700), full=(1000, 10_000))


def put(cluster, number):
    """Put as the command does: each time as a new client."""
    with Client(cluster.directory, timeout_s=WAIT_S) as client:
        return client.put(longest_key(number % MAX_KEYS), longest_value(number))


def put_all(cluster, numbers):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda number: put(cluster, number), numbers))


def statuses_after_put(cluster, number):
    index = put(cluster, number)
    return cluster.wait_for(
        cluster.devices, lambda status: status.applied_index >= index, "all have applied the put"
    )


def least_free_bytes(cluster):
    """Return the free heaps just before a snapshot, in rising order, as any member may lead."""
    # While a follower catches up, the leader puts its snapshot off.
    assert {status.key_count for status in statuses_after_put(cluster, 0)} == {MAX_KEYS}
    samples = [
        [status.free_heap_bytes for status in statuses_after_put(cluster, number)]
        for number in range(SNAPSHOT_ENTRY_COUNT)
    ]
    return sorted(map(min, zip(*samples, strict=True)))


@pytest.mark.parametrize(
    ("member_count", "early_count", "late_count"),
    [
        pytest.param(7, 60, 300, id="short-7", marks=pytest.mark.soak),
        pytest.param(5, *SOAK_PUT_COUNTS, id="long-5", marks=pytest.mark.soak),
        pytest.param(7, *SOAK_PUT_COUNTS, id="long-7", marks=pytest.mark.soak),
    ],
)
def test_the_free_heap_stays(built, micropython, tmp_path, member_count, early_count, late_count):
    options = {"timing": TIMING, "loss_percent": LOSS_PERCENT, "micropython": micropython}
    with LocalCluster(built, tmp_path, member_count, app=APP, **options) as cluster:
        cluster.start()
        cluster.wait_until_whole()
        put_all(cluster, range(early_count))
        early = least_free_bytes(cluster)
        put_all(cluster, range(early_count, late_count))
        late = least_free_bytes(cluster)
        cluster.check()

    print(f"free after {early_count} puts: {early}; after {late_count}: {late}")
    assert min(early + late) >= MIN_FREE_BYTES
    assert all(now >= before - TOLERANCE_BYTES for before, now in zip(early, late, strict=True))
