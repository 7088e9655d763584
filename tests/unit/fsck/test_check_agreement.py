"""Inspection, start and repair agree for every damaged byte of a small directory.

No repair makes a node start with less than was acknowledged.
"""

import pytest

from raftpi.errors import RaftpiError
from raftpi.fsck.check import inspect
from raftpi.fsck.reconstruct import DirectoryPayloads, collect_payloads
from raftpi.fsck.repair import repair
from raftpi.storage.store import NodeStorage
from tests.support.soak import soak_except
from tests.unit.storage.damaged_disks import OTHER_REPLICA_ID, PATH, flipped
from tests.unit.storage.memory_disk import MemoryDisk
from tests.unit.storage.script import REPLICA_ID, State, batch, bootstrap_entry, command, state_of
from tests.unit.storage.snapshot_script import open_store, past_of
from tests.unit.storage.test_snapshot_recovery import two_kept
from tests.unit.storage.used_disks import files, with_bytes

SEGMENT_BYTES = 1024
# To save time, only one in so many zeros at the end is flipped.
ZEROS_STEP = 16


def open_tiny(disk: MemoryDisk, replica_id: int = REPLICA_ID) -> NodeStorage:
    return NodeStorage.open(
        disk=disk,
        directory=PATH,
        node_id=1,
        name="pi1",
        mint_replica_id=lambda: replica_id,
        segment_bytes=SEGMENT_BYTES,
    )


def tiny(replica_id: int = REPLICA_ID) -> tuple[MemoryDisk, State]:
    """Return little data: the bootstrap entry, two commands and a vote."""
    disk = MemoryDisk()
    store = open_tiny(disk, replica_id)
    state = State()
    for step in (
        (batch(bootstrap_entry()),),
        (batch(command(2, 1, b"first")), batch(term=2, vote=7)),
        (batch(command(3, 2, b"second" * 20)),),
        (batch(term=3, vote=REPLICA_ID),),
    ):
        store.append(step)
        state = state.after(step)
    store.close()
    return disk, state


def start(disk: MemoryDisk) -> State | RaftpiError:
    try:
        store = open_tiny(disk)
    except RaftpiError as error:
        return error
    store.close()
    return state_of(store.recovered)


def check(broken: MemoryDisk, state: State, peer: DirectoryPayloads | None) -> str:
    """Return "starts", "repaired" or "refused"."""
    found = inspect(broken, PATH)
    outcome = start(broken.copy())
    if not isinstance(outcome, RaftpiError):
        assert found.verdict.starts
        assert found.exit_code == 0
        assert outcome == state
        return "starts"
    assert not found.verdict.starts
    assert found.exit_code == outcome.exit_code
    assert found.verdict.text == str(outcome)
    assert found.damages
    payloads = collect_payloads([peer], found.lost, 0) if peer is not None else {}
    report = repair(broken, PATH, payloads)
    repaired = start(broken)
    if isinstance(repaired, RaftpiError):
        assert report.after.exit_code == repaired.exit_code
        return "refused"
    assert report.after.exit_code == 0
    assert report.done
    assert repaired == state
    return "repaired"


@pytest.mark.parametrize(
    ("mask", "has_peer"),
    [
        pytest.param(0x01, True, marks=pytest.mark.slow),
        pytest.param(0x80, False, marks=pytest.mark.soak),
        pytest.param(0xFF, True, marks=pytest.mark.soak),
    ],
)
def test_every_byte_flipped(mask: int, has_peer: bool) -> None:
    disk, state = tiny()
    peer = DirectoryPayloads(tiny(OTHER_REPLICA_ID)[0], PATH) if has_peer else None
    outcomes: list[str] = []
    for path, _ in files(disk):
        for offset in offsets_of(disk.read(path), every=1 if mask == 0xFF else ZEROS_STEP):
            outcome = check(flipped(disk, path, offset, mask=mask), state, peer)
            outcomes.append(outcome)
            assert outcome != "refused" or path.endswith(".wal")
    # Headers are not restored, nor payloads without another copy.
    assert outcomes.count("repaired") > outcomes.count("refused") > 0


def offsets_of(data: bytes, *, every: int) -> list[int]:
    """Return all offsets, but of the zeros at the end only one in `every`."""
    end = len(data.rstrip(b"\0")) + 1
    return [*range(min(end, len(data))), *range(end, len(data), every)]


@pytest.mark.slow
def test_every_truncated_file() -> None:
    disk, state = tiny()
    for path, length in files(disk):
        data = disk.read(path)
        for cut in range(0, length, 7):
            check(with_bytes(disk, path, data[:cut]), state, None)


@pytest.mark.slow
def test_every_two_nearby_bytes_flipped() -> None:
    disk, state = tiny()
    peer = DirectoryPayloads(tiny(OTHER_REPLICA_ID)[0], PATH)
    for path, length in files(disk):
        for offset in range(0, length - 9, 5):
            check(flipped(disk, path, offset, offset + 9, mask=0x21), state, peer)


@pytest.mark.slow
@pytest.mark.parametrize("step", soak_except([3], [3, 1]))
def test_bytes_of_the_snapshots_flipped(step: int) -> None:
    """This is damage although the node starts, and a repair removes it."""
    disk, past = two_kept()
    for path, length in files(disk):
        if not path.endswith(".snap"):
            continue
        for offset in range(0, length, step):
            broken = flipped(disk, path, offset)
            found = inspect(broken, PATH)
            assert (found.verdict.starts, found.exit_code) == (True, 12)
            assert {place.path for place in found.damages} == {path}
            assert repair(broken, PATH, {}).after.exit_code == 0
            store = open_store(broken)
            found_past = past_of(store)
            store.close()
            assert found_past.last_index == past.last_index
            assert found_past.hard_state == past.hard_state
