"""Disk jobs, on a storage that only records its calls, and their turn beside the log."""

import pytest

from raftpi.errors import NoSpace
from raftpi.node.disk.disk_jobs import (
    SYNC_EVERY_BYTES,
    WRITES_IN_A_ROW,
    DiskJobRunner,
    WriteFairness,
    read_payload,
)
from raftpi.node.interfaces import (
    BeginSnapshot,
    CheckFreeSpace,
    DiscardSnapshot,
    DiskJob,
    FinishSnapshot,
    ReadChunk,
    ScrubSlice,
    SnapshotOrigin,
    WriteSnapshot,
)
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.ready import ChunkWanted
from raftpi.storage.scrub import ScrubStep
from tests.unit.raft.bench import configuration

PAYLOAD = bytes(range(256)) * 1_000
TOO_MUCH = b"too much"
META = SnapshotMeta(index=7, term=2, configuration_index=1, configuration=configuration(3))


class NotedFile:
    """Stands in for an unfinished and for a complete snapshot file."""

    def __init__(self, name: str, notes: list[str]) -> None:
        self.meta = META
        self.size_bytes = len(PAYLOAD)
        self._name = name
        self._notes = notes

    def write(self, data: bytes) -> None:
        if data == TOO_MUCH:
            raise NoSpace("no room")
        self._notes.append(f"{self._name} write {len(data)}")

    def sync(self) -> None:
        self._notes.append(f"{self._name} sync")

    def finish(self) -> None:
        self._notes.append(f"{self._name} finish")

    def discard(self) -> None:
        self._notes.append(f"{self._name} discard")

    def read(self, offset_bytes: int, length_bytes: int) -> bytes:
        return PAYLOAD[offset_bytes : offset_bytes + length_bytes]


class NotedStore:
    """Stands in for a storage with one complete snapshot."""

    # For the purger, which these tests do not run.
    _disk = _directory = None

    def __init__(self) -> None:
        self.notes: list[str] = []

    def begin_snapshot(self, meta: SnapshotMeta, *, received: bool) -> NotedFile:
        name = "received" if received else "own"
        self.notes.append(f"{name} begin {meta.index}")
        return NotedFile(name, self.notes)

    def open_snapshot(self, index: int) -> NotedFile:
        assert index == META.index
        return NotedFile("read", self.notes)

    def snapshots(self) -> list[SnapshotMeta]:
        return [META]

    def look_for_space(self) -> None:
        self.notes.append("look for space")

    def report_no_space(self, error: NoSpace) -> None:
        self.notes.append(f"met {error}")


def run(*jobs: DiskJob) -> list[str]:
    """Return the calls of the storage."""
    store = NotedStore()
    runner = DiskJobRunner(store)
    for job in jobs:
        assert runner.run(job).job is job
    return store.notes


def begin(origin: SnapshotOrigin) -> BeginSnapshot:
    return BeginSnapshot(origin=origin, snapshot=META)


def write(origin: SnapshotOrigin, count: int) -> WriteSnapshot:
    return WriteSnapshot(origin=origin, data=bytes(count))


def test_a_snapshot_is_begun_written_and_finished() -> None:
    finish = FinishSnapshot(origin=SnapshotOrigin.OWN, snapshot=META)
    assert run(begin(SnapshotOrigin.OWN), write(SnapshotOrigin.OWN, 5), finish) == [
        "own begin 7",
        "own write 5",
        "own finish",
    ]


def test_a_large_snapshot_is_synced_in_parts() -> None:
    half = SYNC_EVERY_BYTES // 2
    notes = run(begin(SnapshotOrigin.OWN), *[write(SnapshotOrigin.OWN, half) for _ in range(5)])
    assert [note for note in notes if "sync" in note] == ["own sync"] * 2
    assert notes[3] == "own sync", "after the second write"


def test_own_and_received_snapshots_are_independent() -> None:
    half = SYNC_EVERY_BYTES // 2
    notes = run(
        begin(SnapshotOrigin.OWN),
        begin(SnapshotOrigin.RECEIVED),
        write(SnapshotOrigin.OWN, half),
        write(SnapshotOrigin.RECEIVED, half),
        DiscardSnapshot(origin=SnapshotOrigin.RECEIVED),
        FinishSnapshot(origin=SnapshotOrigin.OWN, snapshot=META),
    )
    assert notes[2:] == [
        f"own write {half}",
        f"received write {half}",
        "received discard",
        "own finish",
    ]


def test_a_new_snapshot_discards_the_unfinished_one() -> None:
    notes = run(begin(SnapshotOrigin.RECEIVED), begin(SnapshotOrigin.RECEIVED))
    assert notes == ["received begin 7", "received discard", "received begin 7"]


def test_discarding_without_a_snapshot_does_nothing() -> None:
    assert run(DiscardSnapshot(origin=SnapshotOrigin.OWN)) == []


@pytest.mark.parametrize(
    ("offset_bytes", "expected"),
    [(0, PAYLOAD[:1_000]), (255_500, PAYLOAD[255_500:]), (256_000, b""), (300_000, b"")],
)
def test_a_chunk_ends_with_the_snapshot(offset_bytes: int, expected: bytes) -> None:
    wanted = ChunkWanted(peer=2, snapshot_index=7, offset_bytes=offset_bytes)
    done = DiskJobRunner(NotedStore()).run(ReadChunk(wanted=wanted, length_bytes=1_000))
    assert done.chunk is not None
    assert (done.chunk.snapshot, done.chunk.size_bytes) == (META, len(PAYLOAD))
    assert done.chunk.data == expected


def test_a_chunk_of_a_deleted_snapshot_has_no_data() -> None:
    wanted = ChunkWanted(peer=2, snapshot_index=6, offset_bytes=0)
    done = DiskJobRunner(NotedStore()).run(ReadChunk(wanted=wanted, length_bytes=1_000))
    assert done.chunk is not None
    assert done.chunk.snapshot is None


def test_the_payload_is_read_in_pieces() -> None:
    pieces = list(read_payload(NotedFile("read", [])))
    assert len(pieces) > 1
    assert b"".join(pieces) == PAYLOAD


def test_a_scrub_slice_is_read_by_the_scrubber() -> None:
    class NotedScrub:
        def step(self, limit_bytes: int) -> ScrubStep:
            return ScrubStep(read_bytes=limit_bytes)

    job = ScrubSlice(limit_bytes=512)
    done = DiskJobRunner(NotedStore(), NotedScrub()).run(job)
    assert (done.job, done.scrub) == (job, ScrubStep(read_bytes=512))
    assert DiskJobRunner(NotedStore()).run(job).scrub == ScrubStep()


def test_a_snapshot_is_discarded_if_the_disk_is_full() -> None:
    store = NotedStore()
    runner = DiskJobRunner(store)
    jobs: tuple[DiskJob, ...] = (
        BeginSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=META),
        WriteSnapshot(origin=SnapshotOrigin.RECEIVED, data=TOO_MUCH),
        WriteSnapshot(origin=SnapshotOrigin.RECEIVED, data=b"more"),
        FinishSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=META),
    )
    assert [runner.run(job).no_space for job in jobs] == [False, True, True, True]
    assert store.notes == ["received begin 7", "received discard", "met no room"]
    assert not runner.run(jobs[0]).no_space


def test_the_storage_checks_for_free_space() -> None:
    assert run(CheckFreeSpace()) == ["look for space"]


def test_the_log_has_priority_over_jobs() -> None:
    turns = WriteFairness()
    assert turns.is_log_turn(has_batches=True, has_other_work=True)
    assert not turns.is_log_turn(has_batches=False, has_other_work=True)


def test_a_waiting_job_runs_after_a_few_writes() -> None:
    turns = WriteFairness()
    for _ in range(3):
        for _ in range(WRITES_IN_A_ROW):
            assert turns.is_log_turn(has_batches=True, has_other_work=True)
        assert not turns.is_log_turn(has_batches=True, has_other_work=True)


def test_writes_without_a_waiting_job_do_not_count() -> None:
    turns = WriteFairness()
    for _ in range(3 * WRITES_IN_A_ROW):
        assert turns.is_log_turn(has_batches=True, has_other_work=False)
    assert turns.is_log_turn(has_batches=True, has_other_work=True)
