"""`SnapshotReader` returns what was written, and finds every flaw in the file."""

from pathlib import Path
from random import Random

import pytest

from raftpi.errors import DamagedData, NewerVersion
from raftpi.storage.damage import DamageFound
from raftpi.storage.directory import Identity
from raftpi.storage.disk import Disk
from raftpi.storage.real_disk import RealDisk
from raftpi.storage.snapshots import (
    BLOCK_BYTES,
    HEADER_PREFIX_BYTES,
    SnapshotGone,
    SnapshotReader,
    header_size,
)
from raftpi.storage.store import NodeStorage
from tests.unit.storage.memory_disk import MemoryDisk
from tests.unit.storage.script import (
    CLUSTER_ID,
    NAME,
    NODE_ID,
    REPLICA_ID,
    batch,
    bootstrap_entry,
    open_store,
)
from tests.unit.storage.snapshot_script import Take, meta, noting, payload, write
from tests.unit.storage.used_disks import with_bytes

DIRECTORY = "/data/node"
PATH = "/data/node/snapshots/0000000000000001.snap"
IDENTITY = Identity(replica_id=REPLICA_ID, node_id=NODE_ID, name=NAME, cluster_id=CLUSTER_ID)


def founded(disk: Disk, directory: str = DIRECTORY) -> NodeStorage:
    store = open_store(disk, directory)
    store.append((batch(bootstrap_entry(), term=1),))
    return store


def whole(disk: Disk, store: NodeStorage) -> bytes:
    reader = store.open_snapshot(1)
    reader.verify()
    return reader.read(0, reader.size_bytes)


@pytest.mark.parametrize(
    "size_bytes", [0, 1, BLOCK_BYTES - 1, BLOCK_BYTES, BLOCK_BYTES + 1, 20 * BLOCK_BYTES + 77]
)
def test_data_can_be_written_and_read_in_pieces_of_any_size(size_bytes: int) -> None:
    random = Random(size_bytes)
    data = random.randbytes(size_bytes)
    disk = MemoryDisk()
    store = founded(disk)
    file = store.begin_snapshot(meta(1, 1), received=False)
    at = 0
    while at < size_bytes:
        piece = random.choice([1, 1000, BLOCK_BYTES, 200_000])
        file.write(data[at : at + piece])
        at = min(at + piece, size_bytes)
        assert file.size_bytes == at
    file.sync()
    file.finish()
    reader = store.open_snapshot(1)
    assert (reader.meta, reader.size_bytes) == (meta(1, 1), size_bytes)
    assert whole(disk, store) == data
    for _ in range(50):
        start = random.randrange(size_bytes + 1)
        length = random.choice([0, 1, 5000, BLOCK_BYTES, 300_000])
        assert reader.read(start, length) == data[start : start + length]
    for start, length in ((-1, 1), (0, -1), (size_bytes + 1, 1)):
        with pytest.raises(ValueError, match="cannot read"):
            reader.read(start, length)


def test_a_snapshot_on_a_real_disk(tmp_path: Path) -> None:
    disk = RealDisk()
    directory = str(tmp_path / "node")
    store = founded(disk, directory)
    write(store, Take(meta(1, 1), size_bytes=200_000))
    store.append((noting(meta(1, 1)),))
    store.close()
    store = open_store(disk, directory)
    assert store.recovered.snapshot == meta(1, 1)
    assert store.recovered.entries == ()
    assert whole(disk, store) == payload(meta(1, 1), 200_000)
    store.close()


def small() -> tuple[MemoryDisk, bytes]:
    """Return a disk with a snapshot of three blocks, and the bytes of its file."""
    disk = MemoryDisk()
    store = founded(disk)
    file = store.begin_snapshot(meta(1, 1), received=False)
    file.write(b"a" * BLOCK_BYTES + b"b" * BLOCK_BYTES + b"c" * 100)
    file.finish()
    store.append((noting(meta(1, 1)),))
    store.close()
    return disk, disk.read(PATH)


def damage_offset(disk: MemoryDisk, data: bytes) -> int:
    """Return the offset of the damage that a start finds in a snapshot with these bytes."""
    broken = with_bytes(disk, PATH, data)
    store = open_store(broken)
    (finding,) = store.recovered.notes
    assert (finding.kind, finding.path) == ("rotten-snapshot", PATH)
    assert store.recovered.snapshot is None
    assert store.recovered.entries == (bootstrap_entry(),)
    with pytest.raises(SnapshotGone):
        store.open_snapshot(1)
    return finding.offset


@pytest.mark.slow
def test_every_flipped_byte_is_found_with_its_offset() -> None:
    disk, data = small()
    head = header_size(data)
    starts = [0, HEADER_PREFIX_BYTES, head, head + BLOCK_BYTES + 4, head + 2 * BLOCK_BYTES + 8]
    footer = len(data) - 16
    interesting = [*range(head + 3), *range(head + 2 * BLOCK_BYTES, len(data))]
    for offset in [*interesting, *range(head, len(data), 4093)]:
        broken = bytearray(data)
        broken[offset] ^= 0x10
        found = damage_offset(disk, bytes(broken))
        if offset >= footer:
            assert found == footer
        elif offset >= HEADER_PREFIX_BYTES:
            assert found == max(start for start in starts if start <= offset)
        else:
            assert found <= len(data)


@pytest.mark.slow
def test_every_other_length_is_found() -> None:
    disk, data = small()
    head = header_size(data)
    for length in [*range(head + 40), *range(len(data) - 140, len(data)), 2 * BLOCK_BYTES]:
        damage_offset(disk, data[:length])
    for tail in (b"\0", bytes(16), data[-16:], bytes(BLOCK_BYTES)):
        damage_offset(disk, data + tail)


def test_a_block_at_the_place_of_another_is_found() -> None:
    disk, data = small()
    head = header_size(data)
    stored = BLOCK_BYTES + 4
    first, second = data[head : head + stored], data[head + stored : head + 2 * stored]
    assert damage_offset(disk, data[:head] + second + first + data[head + 2 * stored :]) == head
    assert (
        damage_offset(disk, data[:head] + first + first + data[head + 2 * stored :])
        == head + stored
    )


def test_corrupt_data_is_never_returned() -> None:
    disk, data = small()
    store = open_store(disk)
    reader = store.open_snapshot(1)
    inode = disk.names[PATH]
    assert inode is not None
    inode.cached[header_size(data) + BLOCK_BYTES + 9] ^= 1
    assert reader.read(0, BLOCK_BYTES) == b"a" * BLOCK_BYTES
    place = header_size(data) + BLOCK_BYTES + 4
    for start, length in ((BLOCK_BYTES - 1, 2), (BLOCK_BYTES + 700, 1), (0, 1 << 20)):
        with pytest.raises(DamagedData, match=f"{PATH} at offset {place}: block 1 .*raftpi fsck"):
            reader.read(start, length)
    del inode.cached[-1]
    with pytest.raises(DamagedData, match=f"{PATH} at offset .*raftpi fsck /data/node"):
        store.open_snapshot(1)


@pytest.mark.parametrize(
    ("replica_id", "cluster_id", "index"),
    [(1, CLUSTER_ID, 1), (REPLICA_ID, 1, 1), (REPLICA_ID, CLUSTER_ID, 2)],
)
def test_a_snapshot_of_another_owner_or_index_is_found(
    replica_id: int, cluster_id: int, index: int
) -> None:
    disk, data = small()
    path = f"/data/node/snapshots/{index:016d}.snap"
    other = with_bytes(disk, path, data)
    owner = Identity(replica_id=replica_id, node_id=1, name=NAME, cluster_id=cluster_id)
    store = open_store(disk)
    with pytest.raises(DamageFound, match=r"the snapshot (belongs|header states entry 1)"):
        SnapshotReader(other, store._directory, index, owner)


def test_a_newer_version_is_not_reported_as_damage(monkeypatch: pytest.MonkeyPatch) -> None:
    disk, data = small()
    monkeypatch.setattr("raftpi.storage.directory.VERSION", 2)
    newer, made = small()
    monkeypatch.undo()
    assert newer.exists(PATH)
    assert made[16:] == data[16:]
    with pytest.raises(NewerVersion, match=f"{PATH} at offset 0: the file has format version 2"):
        open_store(with_bytes(disk, PATH, made))
