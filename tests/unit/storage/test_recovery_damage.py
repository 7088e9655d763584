"""Damaged data is refused with file, offset and next command, or it is harmless."""

from dataclasses import replace

import pytest

from raftpi.errors import DamagedData, RaftpiError
from raftpi.raft.ready import HardState
from raftpi.storage.store import RecoveredState
from raftpi.storage.wal_writer import LogState
from tests.unit.storage.memory_disk import MemoryDisk
from tests.unit.storage.script import (
    batch,
    bootstrap_entry,
    command,
    open_store,
    state_of,
)
from tests.unit.storage.start_outcomes import REFUSALS, is_refused_with_a_place
from tests.unit.storage.used_disks import (
    SECTOR,
    SEGMENT_BYTES,
    files,
    lived,
    newest,
    small,
    with_bytes,
)


def opened(disk: MemoryDisk) -> RecoveredState | RaftpiError:
    try:
        store = open_store(disk, segment_bytes=SEGMENT_BYTES)
    except REFUSALS as error:
        return error
    store.close()
    return store.recovered


@pytest.mark.slow
@pytest.mark.parametrize(
    "mask",
    [
        0x01,
        pytest.param(0x80, marks=pytest.mark.soak),
        pytest.param(0xFF, marks=pytest.mark.soak),
    ],
)
def test_every_byte_flipped_is_refused_or_harmless(mask: int) -> None:
    disk, state = small()
    refused = harmless = 0
    for path, length in files(disk):
        data = disk.read(path)
        for offset in range(length):
            broken = bytearray(data)
            broken[offset] ^= mask
            outcome = opened(with_bytes(disk, path, bytes(broken)))
            if isinstance(outcome, RecoveredState):
                assert state_of(outcome) == state, (path, offset)
                assert outcome.notes == ()
                harmless += 1
            else:
                assert is_refused_with_a_place(outcome, path), (path, offset, outcome)
                assert isinstance(outcome, DamagedData)
                refused += 1
    # Only data after the end of the older segment is void, and therefore harmless.
    assert refused > SEGMENT_BYTES
    assert harmless < SEGMENT_BYTES


def test_every_zeroed_sector_is_refused_or_makes_the_last_batch_torn() -> None:
    disk, state = lived()
    last = newest(disk)
    for path, length in files(disk):
        if not path.endswith(".wal"):
            continue
        data = disk.read(path)
        for sector in range(length // SECTOR):
            broken = bytearray(data)
            broken[sector * SECTOR : (sector + 1) * SECTOR] = bytes(SECTOR)
            outcome = opened(with_bytes(disk, path, bytes(broken)))
            if isinstance(outcome, RecoveredState):
                assert state_of(outcome) == state or path == last, (path, sector)
            else:
                assert is_refused_with_a_place(outcome, path)


@pytest.mark.slow
def test_every_truncated_file_is_refused_or_harmless() -> None:
    disk, state = small()
    for path, length in files(disk):
        data = disk.read(path)
        for cut in range(length):
            outcome = opened(with_bytes(disk, path, data[:cut]))
            if isinstance(outcome, RecoveredState):
                assert state_of(outcome) == state, (path, cut)
            else:
                assert is_refused_with_a_place(outcome, path), (path, cut, outcome)
    # The newest segment is never shorter than its batches state.
    assert isinstance(
        opened(with_bytes(disk, newest(disk), disk.read(newest(disk))[:-1])), DamagedData
    )


def test_every_copy_of_a_sector_at_a_wrong_place_is_refused_or_harmless() -> None:
    disk, state = small()
    path = newest(disk)
    data = disk.read(path)
    sectors = [data[start : start + SECTOR] for start in range(0, len(data), SECTOR)]
    for target, kept in enumerate(sectors):
        for source in sectors:
            if source == kept or not any(source):
                continue
            broken = [*sectors[:target], source, *sectors[target + 1 :]]
            outcome = opened(with_bytes(disk, path, b"".join(broken)))
            if isinstance(outcome, RecoveredState):
                # After the end of the log it may look like the middle of a torn batch.
                assert not any(kept)
                assert state_of(outcome) == state
                assert [finding.kind for finding in outcome.notes] == ["torn-tail"]
            else:
                assert is_refused_with_a_place(outcome, path)


def torn(disk: MemoryDisk, missing: list[int]) -> MemoryDisk:
    """Return a disk whose last batch lacks these sectors."""
    path = newest(disk)
    data = bytearray(disk.read(path))
    written = [at for at in range(len(data) // SECTOR) if any(data[at * SECTOR :][:SECTOR])]
    for sector in missing:
        at = written[sector] * SECTOR
        data[at : at + SECTOR] = bytes(SECTOR)
    return with_bytes(disk, path, bytes(data))


@pytest.mark.parametrize("missing", [[-1], [-2], [-3], [-3, -1], [-1, -2], [-2, -3]])
def test_a_torn_batch_is_removed_reported_and_saved(missing: list[int]) -> None:
    disk = MemoryDisk()
    store = open_store(disk)
    store.append((batch(bootstrap_entry(), command(2, 1), term=4, vote=9),))
    store.append((batch(command(3, 4, b"z" * 1200)),))
    store.close()
    broken = torn(disk, missing)
    path = newest(broken)
    before = broken.read(path)
    found = open_store(broken).recovered
    assert found.entries == (bootstrap_entry(), command(2, 1))
    assert found.hard_state.term == 4
    (finding,) = found.notes
    assert (finding.kind, finding.path, finding.offset) == ("torn-tail", path, SECTOR)
    copy = "/data/node/log/torn-0000000000000001-000000000512.bin"
    assert copy in finding.text
    assert broken.read(copy).rstrip(b"\0") == before[SECTOR:].rstrip(b"\0")
    # The copy survives a power cut directly after the start.
    assert broken.copy().read(copy) == broken.read(copy)
    # The old file is unchanged, but void from there on, so the next start reports nothing.
    assert broken.read(path) == before
    assert open_store(broken.killed()).recovered.notes == ()


def test_only_the_newest_copies_of_torn_batches_are_kept() -> None:
    disk = MemoryDisk()
    store = open_store(disk)
    store.append((batch(bootstrap_entry()),))
    for index in range(2, 14):
        store.append((batch(command(index, 1)),))
        store.append((batch(command(index + 1, 1, b"z" * 1200)),))
        store.close()
        disk = torn(disk, [-1])
        store = open_store(disk)
        assert [finding.kind for finding in store.recovered.notes] == ["torn-tail"]
    copies = [name for name in disk.list("/data/node/log") if name.startswith("torn-")]
    assert len(copies) == 8


def three_batches() -> MemoryDisk:
    """Return one segment: the bootstrap entry in sector 0, batches in 1 to 3 and in 4 to 6."""
    disk = MemoryDisk()
    store = open_store(disk)
    store.append((batch(bootstrap_entry()),))
    store.append((batch(command(2, 1, b"a" * 1200)),))
    store.append((batch(command(3, 1, b"b" * 1200)),))
    store.close()
    return disk


@pytest.mark.parametrize(
    ("offset", "data", "says"),
    [
        (2 * SECTOR, bytes(SECTOR), "at offset 512: .* is missing 1 of its sectors"),
        (1 * SECTOR, bytes(SECTOR), "at offset 2048: a batch begins at an unexpected offset"),
        (2 * SECTOR + 9, b"!", "at offset 596: .*payload of entry 2 .term 1. fails its checksum"),
        (5 * SECTOR + 9, b"!", "at offset 2132: .*payload of entry 3 .term 1. fails its checksum"),
        (4 * SECTOR + 9, b"!", "at offset 2052: a record's header fails"),
        (4 * SECTOR, b"!", "at offset 2048: the mark of a sector is corrupt, in the last batch"),
        (5 * SECTOR, b"!", "at offset 2560: the mark of a sector is corrupt"),
        (1 * SECTOR, b"!", "at offset 512: the mark of a sector is corrupt, and a later batch"),
        (6 * SECTOR + 500, b"!", "at offset 3572: unexpected data after the last record"),
        (7 * SECTOR + 77, b"!", "at offset 3584: the mark of a sector is corrupt"),
        (9 * SECTOR + 77, b"!", "at offset 4608: unexpected data after the end"),
        (100 * SECTOR + 1, b"!", "at offset 51200: unexpected data after the end"),
        (0, bytes(SECTOR), "at offset 4: the file header is corrupt"),
        (4, b"!", "at offset 4: the file header is corrupt"),
    ],
)
def test_corruption_is_refused_with_file_and_offset(offset: int, data: bytes, says: str) -> None:
    disk = three_batches()
    path = newest(disk)
    broken = bytearray(disk.read(path))
    broken[offset : offset + len(data)] = data
    with pytest.raises(DamagedData, match=f"{path} {says}.*run `raftpi fsck /data/node`"):
        open_store(with_bytes(disk, path, bytes(broken)))


def test_an_older_batch_at_the_place_of_the_last_is_not_taken_for_a_torn_one() -> None:
    disk = MemoryDisk()
    store = open_store(disk)
    store.append((batch(bootstrap_entry()),))
    store.append((batch(command(2, 1, b"a" * 1200)),))
    store.append((batch(term=5, vote=9),))
    store.close()
    path = newest(disk)
    data = bytearray(disk.read(path))
    data[4 * SECTOR : 5 * SECTOR] = data[SECTOR : 2 * SECTOR]
    with pytest.raises(DamagedData, match=r"offset 2048: .* sequence number 3, but found 2"):
        open_store(with_bytes(disk, path, bytes(data)))


def test_a_segment_header_that_does_not_follow_from_the_log_is_refused(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    boundary = LogState.boundary
    for change in (
        {"last_index": 1},
        {"hard_state": HardState(term=1, voted_for=9)},
        {"configuration": None},
    ):
        disk = MemoryDisk()
        store = open_store(disk, segment_bytes=SECTOR)
        store.append((batch(bootstrap_entry(), command(2, 1), term=1, vote=8),))
        with monkeypatch.context() as patch:
            patch.setattr(
                LogState,
                "boundary",
                lambda end, *place, c=change: replace(boundary(end, *place), **c),
            )
            store.append((batch(command(3, 1)),))
        store.close()
        with pytest.raises(DamagedData, match=r"2\.wal at offset 0: the segment (begins|does not)"):
            open_store(disk)


def test_corruption_in_an_older_segment_is_refused_only_before_its_end() -> None:
    disk = three_batches()
    open_store(disk).close()
    first, _ = (path for path, _ in files(disk) if path.endswith(".wal"))
    data = bytearray(disk.read(first))
    # The last batch was written again in the second segment, so it is void here.
    data[5 * SECTOR] ^= 1
    found = open_store(with_bytes(disk, first, bytes(data))).recovered
    assert len(found.entries) == 3
    data[2 * SECTOR] ^= 1
    with pytest.raises(DamagedData, match=r"0000000000000001\.wal at offset 1024"):
        open_store(with_bytes(disk, first, bytes(data)))
    with pytest.raises(DamagedData, match="the end of the file is missing"):
        open_store(with_bytes(disk, first, disk.read(first)[: 3 * SECTOR]))


@pytest.mark.parametrize("missing", [[1], [2], [1, 2]])
def test_the_first_batch_of_a_segment_is_never_torn(missing: list[int]) -> None:
    """The segment got its name after the sync of that batch, so the batch was complete."""
    disk = MemoryDisk()
    store = open_store(disk)
    store.append((batch(bootstrap_entry(), command(2, 1, b"a" * 1200), term=5, vote=9),))
    store.close()
    for _ in range(2):
        path = newest(disk)
        data = bytearray(disk.read(path))
        for sector in missing:
            data[sector * SECTOR : (sector + 1) * SECTOR] = bytes(SECTOR)
        place = (
            f"{path} at offset {missing[0] * SECTOR}: .* is missing {len(missing)} of its sectors"
        )
        with pytest.raises(DamagedData, match=place):
            open_store(with_bytes(disk, path, bytes(data)))
        # The last batch of a segment, which was written again in the next one.
        open_store(disk).close()


@pytest.mark.slow
@pytest.mark.parametrize("upkeep_every", [3, 100])
@pytest.mark.parametrize("votes_between", [0, 1, 12])
def test_a_file_that_lost_its_end_is_refused_however_full_it_was(
    votes_between: int, upkeep_every: int
) -> None:
    """Also if a batch ended exactly at the end of the file: then the next one must not be lost."""
    disk = MemoryDisk()
    store = open_store(disk, segment_bytes=8 * SECTOR)
    store.append((batch(bootstrap_entry(), term=1),))
    for turn in range(1, 40):
        index, has_entry = divmod(turn, votes_between + 1)
        if has_entry == 0:
            store.append((batch(command(1 + index, 1, b"w" * (200 * index % 1500))),))
        else:
            store.append((batch(term=1 + turn),))
        path = newest(disk)
        data = disk.read(path)
        for length in range(0, len(data), SECTOR):
            with pytest.raises(DamagedData, match=path):
                open_store(with_bytes(disk, path, data[:length]))
        if turn % upkeep_every == 0:
            while store.maintenance_is_due:
                store.do_maintenance()
    store.close()
