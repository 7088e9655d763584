"""A running node reads its files back, finds corruption in all of them, and repairs it."""

from collections.abc import Iterator
from dataclasses import replace
from random import Random

import pytest

from raftpi.errors import DamagedData, StorageFailure
from raftpi.raft.ready import HardState
from raftpi.storage.scrub import ScrubbedStore, ScrubStep
from raftpi.storage.store import NodeStorage
from raftpi.storage.wal_format import read_segment_header
from tests.unit.storage.memory_disk import MemoryDisk, PowerCut
from tests.unit.storage.script import (
    CLUSTER_ID,
    REPLICA_ID,
    batch,
    bootstrap_entry,
    command,
    extended,
)
from tests.unit.storage.snapshot_script import Past, Take, meta, noting, open_store, past_of, write

DIRECTORY = "/data/node"
LAST_INDEX = 24
LIMIT_BYTES = 1024


def used_storage(disk: MemoryDisk, *, last_index: int = LAST_INDEX) -> NodeStorage:
    """Return a storage with closed segments, an open one and two snapshots."""
    store = open_store(disk)
    store.append((batch(bootstrap_entry(), term=1, vote=REPLICA_ID),))
    for index in range(2, last_index + 1):
        made = extended if index % 2 else command
        store.append((batch(made(index, 1, b"z" * 900)),))
        if index in (8, 14):
            take(store, index)
    while store.maintenance_is_due:
        store.do_maintenance()
    return store


def take(store: NodeStorage, index: int) -> None:
    write(store, Take(meta(index, 1)))
    store.append((noting(meta(index, 1)),))


def steps(scrub: ScrubbedStore, count: int = 2000) -> Iterator[ScrubStep]:
    for _ in range(count):
        yield scrub.step(LIMIT_BYTES)


def one_pass(scrub: ScrubbedStore) -> ScrubStep:
    """Scrub until the pass ends or corruption is found."""
    return next(step for step in steps(scrub) if step.pass_ended or step.corruption)


def repair(store: NodeStorage, scrub: ScrubbedStore, last_index: int = LAST_INDEX) -> str:
    """Repair as a node does, by making the snapshot that is needed. Return the description."""
    for step in steps(scrub):
        while store.maintenance_is_due:
            store.do_maintenance()
        if step.repaired:
            return step.repaired
        if 0 < step.needed_index <= last_index:
            write(store, Take(meta(last_index, 1)))
            if all(known.index < last_index for known in store.snapshots()):
                store.append((noting(meta(last_index, 1)),))
    raise AssertionError("nothing was mended")


def corrupt(disk: MemoryDisk, path: str, offset: int, *, mask: int = 0x10) -> None:
    """Corrupt a byte on the disk alone: the page cache stays correct."""
    inode = disk.names[path]
    assert inode is not None
    inode.durable[offset] ^= mask


def without_cache(disk: MemoryDisk) -> MemoryDisk:
    """Return what a start finds on the disk."""
    return disk.crash(Random(1), 1.0)


def path_of(disk: MemoryDisk, kind: str) -> str:
    room, place = {
        "oldest segment": ("log", 0),
        "middle segment": ("log", 2),
        "open segment": ("log", -1),
        "older snapshot": ("snapshots", 0),
        "newest snapshot": ("snapshots", -1),
    }[kind]
    return f"{DIRECTORY}/{room}/{disk.list(f'{DIRECTORY}/{room}')[place]}"


def test_valid_files_are_read_completely_and_nothing_is_written() -> None:
    disk = MemoryDisk()
    scrub = ScrubbedStore(used_storage(disk))
    effects = len(disk.effects)
    for _ in range(3):
        read_bytes = 0
        for step in steps(scrub):
            assert step.read_bytes <= 65_540
            read_bytes += step.read_bytes
            if step.pass_ended:
                break
        assert (step.corruption, step.unrepaired) == ("", "")
        assert step.done_bytes == read_bytes > 0.5 * step.total_bytes
    assert len(disk.effects) == effects


def test_a_slice_is_not_larger_than_the_limit() -> None:
    disk = MemoryDisk()
    scrub = ScrubbedStore(used_storage(disk))
    sizes = [step.read_bytes for step in steps(scrub, 60)]
    assert max(sizes) == LIMIT_BYTES


@pytest.mark.slow
def test_corruption_of_any_byte_in_use_is_found() -> None:
    """The message names the file and the offset."""
    whole = MemoryDisk()
    used_storage(whole)
    ends = closed_ends(whole)
    rooms = [(DIRECTORY, ["identity"])]
    rooms += [(room, whole.list(room)) for room in (f"{DIRECTORY}/log", f"{DIRECTORY}/snapshots")]
    for path in [f"{room}/{name}" for room, names in rooms for name in names]:
        end = ends.get(path, len(whole.read(path)))
        for offset in range(0, end, 1 if end < 100 else 89):
            disk = MemoryDisk()
            scrub = ScrubbedStore(used_storage(disk))
            corrupt(disk, path, offset)
            step = one_pass(scrub)
            assert step.corruption.startswith(f"{path} at offset "), (path, offset, step.corruption)
            found = int(step.corruption.split(" at offset ")[1].split(":")[0])
            assert found <= offset + 512


def closed_ends(disk: MemoryDisk) -> dict[str, int]:
    """Return where each closed segment ends: everything after that is void."""
    log = f"{DIRECTORY}/log"
    names = disk.list(log)
    heads = [read_segment_header(disk.read(f"{log}/{name}", 0, 512)) for name in names]
    later = zip(names, heads[1:], strict=False)
    return {f"{log}/{name}": head.previous_end_sector * 512 for name, head in later}


@pytest.mark.parametrize(
    ("kind", "snapshot_index"),
    [("oldest segment", 14), ("middle segment", 24), ("open segment", 24), ("newest snapshot", 24)],
)
def test_corruption_is_repaired_by_a_snapshot_and_nothing_is_lost(
    kind: str, snapshot_index: int
) -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    scrub = ScrubbedStore(store)
    path = path_of(disk, kind)
    corrupt(disk, path, 700 if "segment" in kind else 200)
    step = one_pass(scrub)
    assert step.corruption.startswith(path)
    assert step.unrepaired == step.corruption
    # Everything in the oldest segment is in the newest snapshot, so no other one is needed.
    assert (scrub.step(LIMIT_BYTES).needed_index > 0) == (snapshot_index == LAST_INDEX)
    assert path in repair(store, scrub)
    assert one_pass(scrub).corruption == ""
    store.append((batch(command(LAST_INDEX + 1, 1)),))
    reopened = open_store(without_cache(disk))
    found = reopened.recovered
    assert past_of(reopened).snapshot == (snapshot_index, 1)
    indexes = [entry.index for entry in found.entries]
    assert indexes == list(range(snapshot_index + 1, LAST_INDEX + 2))
    assert (found.hard_state.term, found.hard_state.voted_for) == (1, REPLICA_ID)
    assert found.identity.cluster_id == CLUSTER_ID


def test_a_corrupt_older_snapshot_is_deleted() -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    path = path_of(disk, "older snapshot")
    corrupt(disk, path, 200)
    step = one_pass(ScrubbedStore(store))
    assert step.corruption.startswith(path)
    assert "a newer one exists" in step.repaired
    assert [known.index for known in store.snapshots()] == [14]
    take(store, LAST_INDEX)
    assert [known.index for known in store.snapshots()] == [24, 14]
    assert past_of(open_store(without_cache(disk))).snapshot == (24, 1)


def test_a_corrupt_newest_snapshot_is_written_again_even_without_new_entries() -> None:
    disk = MemoryDisk()
    store = used_storage(disk, last_index=14)
    scrub = ScrubbedStore(store)
    path = path_of(disk, "newest snapshot")
    corrupt(disk, path, 200)
    assert one_pass(scrub).needed_index == 14
    assert "another snapshot" in repair(store, scrub, 14)
    assert [known.index for known in store.snapshots()] == [14, 8]
    assert one_pass(scrub).corruption == ""
    assert past_of(open_store(without_cache(disk))).snapshot == (14, 1)


def test_corruption_in_an_idle_log_is_repaired_with_the_existing_snapshot() -> None:
    """The record of that snapshot is in the corrupt segment, and must not be deleted with it."""
    disk = MemoryDisk()
    store = used_storage(disk, last_index=14)
    scrub = ScrubbedStore(store)
    corrupt(disk, path_of(disk, "open segment"), 700)
    assert one_pass(scrub).needed_index in (0, 14)
    assert "replaced this part of the log" in repair(store, scrub, 0)
    hard_state = HardState(term=1, voted_for=REPLICA_ID)
    assert past_of(open_store(without_cache(disk))) == Past(hard_state, (14, 1), ())


def test_nothing_is_deleted_in_favour_of_a_corrupt_snapshot() -> None:
    disk = MemoryDisk()
    store = used_storage(disk, last_index=14)
    scrub = ScrubbedStore(store)
    corrupt(disk, path_of(disk, "open segment"), 700)
    corrupt(disk, path_of(disk, "newest snapshot"), 200)
    segments = disk.list(f"{DIRECTORY}/log")
    assert one_pass(scrub).corruption
    for step in steps(scrub, 50):
        assert step.repaired == ""
    assert step.needed_index == 14
    assert set(segments) <= set(disk.list(f"{DIRECTORY}/log"))
    assert repair(store, scrub, 14)
    assert past_of(open_store(without_cache(disk))).snapshot == (14, 1)


def test_entries_that_are_in_no_snapshot_yet_are_not_deleted() -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    scrub = ScrubbedStore(store)
    corrupt(disk, path_of(disk, "open segment"), 700)
    assert one_pass(scrub).corruption
    assert scrub.step(LIMIT_BYTES).needed_index == LAST_INDEX
    write(store, Take(meta(LAST_INDEX - 1, 1)))
    store.append((noting(meta(LAST_INDEX - 1, 1)),))
    for step in steps(scrub, 20):
        assert step.repaired == ""
        assert step.unrepaired
        assert step.needed_index == LAST_INDEX


def test_a_corrupt_identity_is_written_again() -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    corrupt(disk, f"{DIRECTORY}/identity", 20)
    step = one_pass(ScrubbedStore(store))
    assert "identity" in step.corruption
    assert "written again" in step.repaired
    assert len(open_store(without_cache(disk)).recovered.entries) == 10


def test_after_stray_bytes_at_its_end_the_log_continues_in_a_new_segment() -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    path = path_of(disk, "open segment")
    inode = disk.names[path]
    assert inode is not None
    corrupt(disk, path, len(inode.durable) - 3)
    step = one_pass(ScrubbedStore(store))
    assert step.corruption.startswith(path)
    assert "unexpected data after the end" in step.corruption
    assert "new segment" in step.repaired
    assert len(open_store(without_cache(disk)).recovered.entries) == 10


def test_a_place_that_cannot_be_read_is_repaired_like_corruption(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    scrub = ScrubbedStore(store)
    path = path_of(disk, "middle segment")
    reread = disk.reread

    def failing(name: str, offset_bytes: int, length_bytes: int) -> bytes:
        if name == path and offset_bytes <= 1500 < offset_bytes + length_bytes:
            raise StorageFailure(f"cannot read {name}: Input/output error")
        return reread(name, offset_bytes, length_bytes)

    monkeypatch.setattr(disk, "reread", failing)
    step = one_pass(scrub)
    assert step.corruption.startswith(f"{path} at offset 1024: cannot read")
    assert path in repair(store, scrub)


def test_files_that_are_deleted_during_a_pass_are_not_reported() -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    scrub = ScrubbedStore(store)
    scrub.step(LIMIT_BYTES)
    take(store, 20)
    take(store, 24)
    while store.maintenance_is_due:
        store.do_maintenance()
    assert one_pass(scrub).corruption == ""


@pytest.mark.parametrize("keep", [0.0, 1.0])
@pytest.mark.parametrize("kind", ["middle segment", "open segment", "newest snapshot"])
@pytest.mark.slow
def test_a_power_cut_during_a_repair_loses_nothing(kind: str, keep: float) -> None:
    """The corruption is still refused, or everything is recovered."""
    count = 0
    mended = 0
    while True:
        disk = MemoryDisk()
        store = used_storage(disk)
        scrub = ScrubbedStore(store)
        corrupt(disk, path_of(disk, kind), 700 if "segment" in kind else 200)
        disk.cut_after(count)
        ended = False
        try:
            assert one_pass(scrub).corruption
            repair(store, scrub)
            ended = True
        except PowerCut:
            pass
        try:
            found = open_store(disk.crash(Random(count), keep)).recovered
        except DamagedData as error:
            assert "fsck" in str(error)
        else:
            mended += 1
            last = max([found.first_index - 1, *[entry.index for entry in found.entries]])
            assert last == LAST_INDEX
            assert found.hard_state.voted_for == REPLICA_ID
        if ended:
            assert mended
            return
        count += 1


def test_after_a_failed_write_during_a_repair_nothing_can_be_appended() -> None:
    disk = MemoryDisk()
    store = used_storage(disk)
    scrub = ScrubbedStore(store)
    corrupt(disk, path_of(disk, "open segment"), 700)
    assert one_pass(scrub).corruption
    disk.fail("sync", "log/", StorageFailure("cannot sync: Input/output error"))
    with pytest.raises(StorageFailure):
        for _ in range(3):
            scrub.step(LIMIT_BYTES)
    with pytest.raises(StorageFailure, match="accepts no more writes"):
        store.append((replace(batch(command(LAST_INDEX + 1, 1)), number=7),))
