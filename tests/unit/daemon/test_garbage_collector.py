"""The garbage collector makes no full collections, and there are hardly any cycles."""

import gc
from collections.abc import Iterator

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.daemon.node_setup import avoid_full_collections
from raftpi.verification.sim.cluster import VirtualCluster


@pytest.fixture(autouse=True)
def pythons_thresholds() -> Iterator[None]:
    before = gc.get_threshold()
    yield
    gc.enable()
    gc.set_threshold(*before)


def test_no_full_collection_starts_by_itself() -> None:
    avoid_full_collections()
    before = gc.get_stats()
    kept = [[number] for number in range(200_000)]
    after = gc.get_stats()
    assert after[1]["collections"] > before[1]["collections"]
    assert after[2]["collections"] == before[2]["collections"]
    assert len(kept) == 200_000


def cyclic_objects_after(put_count: int) -> int:
    """Return how many objects only the collector can free after this many committed puts."""
    gc.collect()
    cluster = VirtualCluster(3, 1, keep_sent=False, snapshot_entry_count=50)
    leader = cluster.elect()
    gc.collect()
    gc.disable()
    for number in range(1, put_count + 1):
        stamp = Stamp(session_id=9, sequence=number, first_pending=number, began_index=0)
        cluster.submit(leader, pack_command(stamp, Put(key=b"key", value=b"value")), None)
        cluster.run_for_us(3_000)
    assert cluster.node(leader).applied_index > put_count
    found = gc.collect()
    gc.enable()
    return found


@pytest.mark.slow
def test_replication_and_snapshots_leave_no_cycles() -> None:
    few, many = cyclic_objects_after(100), cyclic_objects_after(400)
    assert many < few + 33
