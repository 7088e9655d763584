"""Receiving a snapshot from the leader in chunks."""

import pytest

from raftpi.errors import ProtocolError
from raftpi.node.budget import TURN_COST, Budget
from raftpi.node.disk.snapshots import SnapshotReceiver, framed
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
from raftpi.raft.messages import InstallSnapshot
from tests.unit.node.fake_machine import FakeMachine
from tests.unit.raft.bench import configuration

PAYLOAD = framed(b"one") + framed(b"two")
MACHINE = FakeMachine([])


def meta(index: int = 9) -> SnapshotMeta:
    return SnapshotMeta(index=index, term=2, configuration_index=1, configuration=configuration(3))


def chunk(
    offset: int, length: int = 5, *, index: int = 9, data: bytes = PAYLOAD
) -> InstallSnapshot:
    return InstallSnapshot(
        sender=2,
        receiver=1,
        term=2,
        size_bytes=len(data),
        offset_bytes=offset,
        snapshot=meta(index),
        data=data[offset : offset + length],
    )


def all_done(receiver: SnapshotReceiver, jobs: list[DiskJob]) -> bool:
    return [receiver.job_done(JobDone(job=job, chunk=None)) for job in jobs][-1]


def test_the_chunks_are_written_and_the_state_is_restored() -> None:
    receiver = SnapshotReceiver(Budget())
    jobs, answer = receiver.take(chunk(0), MACHINE)
    assert jobs == [
        BeginSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=meta()),
        WriteSnapshot(origin=SnapshotOrigin.RECEIVED, data=PAYLOAD[:5]),
    ]
    assert not answer
    assert receiver.is_disk_busy
    assert not all_done(receiver, jobs)
    assert not receiver.is_disk_busy
    jobs, answer = receiver.take(chunk(5, 99), MACHINE)
    assert jobs[-1] == FinishSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=meta())
    assert all_done(receiver, jobs)
    machine = receiver.finish()
    assert isinstance(machine, FakeMachine)
    assert machine.blocks == [b"one", b"two"]
    assert receiver.snapshot is None


@pytest.mark.parametrize("offset", [0, 9])
def test_a_wrong_chunk_is_answered_with_the_expected_offset(offset: int) -> None:
    receiver = SnapshotReceiver(Budget())
    jobs, _ = receiver.take(chunk(0), MACHINE)
    all_done(receiver, jobs)
    assert receiver.take(chunk(offset), MACHINE) == ([], True)
    assert receiver.offset_bytes == 5


def test_a_repeated_chunk_is_not_acknowledged_twice() -> None:
    receiver = SnapshotReceiver(Budget())
    receiver.take(chunk(0), MACHINE)
    assert receiver.take(chunk(0), MACHINE) == ([], False)


def test_a_snapshot_must_begin_with_its_first_chunk() -> None:
    receiver = SnapshotReceiver(Budget())
    assert receiver.take(chunk(5), MACHINE) == ([], True)
    assert receiver.offset_bytes == 0
    assert receiver.snapshot is None


def test_a_new_snapshot_replaces_the_incomplete_one() -> None:
    receiver = SnapshotReceiver(Budget())
    first, _ = receiver.take(chunk(0), MACHINE)
    second, _ = receiver.take(chunk(0, 99, index=12), MACHINE)
    assert second[0] == BeginSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=meta(12))
    assert not all_done(receiver, first)
    assert all_done(receiver, second)


def test_a_late_job_of_an_abandoned_snapshot_does_not_complete_the_new_one() -> None:
    receiver = SnapshotReceiver(Budget())
    first, _ = receiver.take(chunk(0, 99), MACHINE)
    receiver.take(chunk(0, index=12), MACHINE)
    assert not all_done(receiver, first)


def test_a_malformed_snapshot_is_an_error_and_can_be_abandoned() -> None:
    receiver = SnapshotReceiver(Budget())
    with pytest.raises(ProtocolError):
        receiver.take(chunk(0, 99, data=framed(b"bad")), MACHINE)
    assert receiver.abandon() == [DiscardSnapshot(origin=SnapshotOrigin.RECEIVED)]
    assert receiver.abandon() == []
    with pytest.raises(ProtocolError, match="ends inside a block"):
        receiver.take(chunk(0, 99, data=PAYLOAD[:-1]), MACHINE)


def test_without_a_snapshot_nothing_can_be_finished() -> None:
    with pytest.raises(ProtocolError, match="no snapshot is being received"):
        SnapshotReceiver(Budget()).finish()


@pytest.mark.parametrize("last_block", [b"two", b"bad"])
def test_a_chunk_is_neither_written_nor_acknowledged_before_it_is_restored(last_block):
    budget = Budget()
    receiver = SnapshotReceiver(budget)
    whole = chunk(0, 99, data=framed(b"one") + framed(last_block))
    budget.spend(TURN_COST)
    assert receiver.take(whole, MACHINE) == ([], False)
    assert receiver.take(whole, MACHINE) == ([], False)
    budget.end_turn()
    if last_block == b"two":
        assert all_done(receiver, receiver.restore())
        assert receiver.finish().blocks == [b"one", b"two"]
        assert not receiver.unused
        return
    with pytest.raises(ProtocolError):
        receiver.restore()
    assert receiver.abandon() == [DiscardSnapshot(origin=SnapshotOrigin.RECEIVED)]
    assert receiver.restore() == []
    assert [one.blocks for one in receiver.unused] == [[b"one"]]
