"""When a node makes a snapshot, and how."""

from raftpi.node.disk.snapshots import SnapshotMaker, framed
from raftpi.node.interfaces import (
    BeginSnapshot,
    DiscardSnapshot,
    DiskJob,
    FinishSnapshot,
    JobDone,
    SnapshotOrigin,
    WriteSnapshot,
)
from raftpi.raft.log import SnapshotMeta
from tests.unit.node.fake_machine import FakeMachine
from tests.unit.raft.bench import configuration

META = SnapshotMeta(index=9, term=2, configuration_index=1, configuration=configuration(3))


def due_maker() -> SnapshotMaker:
    maker = SnapshotMaker(entry_limit_count=10, log_limit_bytes=1000)
    maker.applied(10, 50)
    return maker


def done(job: DiskJob) -> JobDone:
    return JobDone(job=job, chunk=None)


def test_a_snapshot_is_due_after_a_number_of_entries_or_bytes() -> None:
    maker = SnapshotMaker(entry_limit_count=10, log_limit_bytes=1000)
    assert not maker.is_due()
    maker.applied(9, 999)
    assert not maker.is_due()
    maker.applied(0, 1)
    assert maker.is_due()
    assert due_maker().is_due()


def test_unused_space_in_the_log_counts_until_the_next_snapshot() -> None:
    maker = SnapshotMaker(entry_limit_count=10, log_limit_bytes=1000)
    maker.add_unused_log_bytes(990)
    assert not maker.is_due()
    maker.applied(1, 10)
    assert maker.is_due()
    maker.begin(FakeMachine([]), META)
    maker.abandon()
    maker.job_done(done(DiscardSnapshot(origin=SnapshotOrigin.OWN)))
    maker.applied(1, 10)
    assert not maker.is_due()


def test_a_large_state_waits_for_a_longer_log() -> None:
    maker = SnapshotMaker(entry_limit_count=10, log_limit_bytes=1000)
    jobs = maker.begin(FakeMachine([b"x" * 8_000]), META)
    while jobs:
        jobs, _ = maker.job_done(done(jobs[0]))
    maker.applied(50, 3_999)
    assert not maker.is_due()
    maker.applied(0, 1)
    assert maker.is_due()


def test_the_number_of_entries_after_a_large_state_is_limited() -> None:
    maker = SnapshotMaker(entry_limit_count=10, log_limit_bytes=1000)
    jobs = maker.begin(FakeMachine([b"x" * 8_000]), META)
    while jobs:
        jobs, _ = maker.job_done(done(jobs[0]))
    maker.applied(249, 0)
    assert not maker.is_due()
    maker.applied(1, 0)
    assert maker.is_due()


def test_each_block_is_made_after_the_previous_one_was_written() -> None:
    maker, machine = due_maker(), FakeMachine([b"one", b"two"])
    (job,) = maker.begin(machine, META)
    assert job == BeginSnapshot(origin=SnapshotOrigin.OWN, snapshot=META)
    assert not maker.is_due()
    seen: list[DiskJob] = []
    snapshot = None
    while snapshot is None:
        jobs, snapshot = maker.job_done(done(job))
        if jobs:
            (job,) = jobs
            seen.append(job)
    assert seen == [
        WriteSnapshot(origin=SnapshotOrigin.OWN, data=framed(b"one")),
        WriteSnapshot(origin=SnapshotOrigin.OWN, data=framed(b"two")),
        FinishSnapshot(origin=SnapshotOrigin.OWN, snapshot=META),
    ]
    assert snapshot == META
    assert machine.views[0].is_closed
    assert not maker.is_due()
    maker.request()
    assert maker.is_due()


def test_an_abandoned_snapshot_is_discarded_before_the_next_one_begins() -> None:
    maker, machine = due_maker(), FakeMachine([b"one"])
    (job,) = maker.begin(machine, META)
    (discard,) = maker.abandon()
    assert discard == DiscardSnapshot(origin=SnapshotOrigin.OWN)
    assert machine.views[0].is_closed
    maker.applied(10, 50)
    assert not maker.is_due()
    assert maker.job_done(done(job)) == ([], None)
    assert maker.job_done(done(discard)) == ([], None)
    assert maker.is_due()
    assert maker.abandon() == []


def test_a_requested_snapshot_is_due_once_after_any_number_of_entries() -> None:
    maker, machine = SnapshotMaker(entry_limit_count=10, log_limit_bytes=100), FakeMachine([])
    assert not maker.is_due()
    maker.request()
    assert maker.is_due()
    maker.begin(machine, META)
    assert not maker.is_due()
    maker.abandon()
    maker.job_done(done(DiscardSnapshot(origin=SnapshotOrigin.OWN)))
    assert not maker.is_due()


def test_the_log_waits_for_a_snapshot_when_it_takes_too_much_memory() -> None:
    maker = SnapshotMaker(entry_limit_count=10, log_limit_bytes=1000, memory_limit_bytes=2000)
    maker.applied(1, 5000)
    assert maker.is_due()
    assert maker.is_overdue()
    assert not maker.is_log_too_long()  # the snapshot could not begin if it waited for others
    jobs = maker.begin(FakeMachine([b"x"]), META)
    assert maker.is_log_too_long()
    while jobs:
        jobs, _ = maker.job_done(done(jobs[0]))
    assert not maker.is_log_too_long()
    maker.applied(1, 999)
    assert not maker.is_overdue()
    maker.applied(1, 1)
    assert maker.is_overdue()
