"""The state machine that a node starts with."""

import pytest

from raftpi.errors import DamagedData
from raftpi.node.disk.snapshots import framed
from raftpi.node.disk.startup import restore_machine
from raftpi.storage.store import NodeStorage
from raftpi.verification.sim.disk import VirtualDisk
from tests.unit.node.fake_machine import FakeMachine
from tests.unit.storage.script import batch, bootstrap_entry, open_store
from tests.unit.storage.snapshot_script import meta, noting


def with_snapshot(*pieces: bytes) -> NodeStorage:
    """Open a storage whose newest snapshot contains these bytes."""
    disk = VirtualDisk()
    disk.make_directory("/data")
    store = open_store(disk)
    store.append((batch(bootstrap_entry(), term=1),))
    snapshot = meta(1, 1)
    file = store.begin_snapshot(snapshot, False)
    for piece in pieces:
        file.write(piece)
    file.finish()
    store.append((noting(snapshot),))
    store.close()
    return open_store(disk)


def test_without_a_snapshot_the_machine_is_empty() -> None:
    disk = VirtualDisk()
    disk.make_directory("/data")
    fresh = FakeMachine([])
    assert restore_machine(fresh, open_store(disk)) is fresh


def test_with_a_snapshot_the_machine_has_its_blocks() -> None:
    machine = restore_machine(FakeMachine([]), with_snapshot(framed(b"one"), framed(b"two")))
    assert isinstance(machine, FakeMachine)
    assert machine.blocks == [b"one", b"two"]


@pytest.mark.parametrize("pieces", [(framed(b"bad"),), (framed(b"one"), b"\x09\0\0\0cut"), ()])
def test_a_snapshot_without_a_valid_state_is_damaged(pieces: tuple[bytes, ...]) -> None:
    with pytest.raises(DamagedData, match="the snapshot up to entry 1 contains no valid state"):
        restore_machine(FakeMachine([]), with_snapshot(*pieces))
