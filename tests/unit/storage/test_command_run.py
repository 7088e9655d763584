"""The fast path for commands, `read_command_run`, agrees with the plain path, `_read_batch`."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftpi.raft.ready import Batch
from raftpi.storage import wal_reader
from raftpi.storage.damage import Damage, DamageFound
from raftpi.storage.directory import DataDirectory, Identity
from raftpi.storage.disk import SECTOR_BYTES
from raftpi.storage.recovery import LogReplay, RecoveredLog, recover_log
from raftpi.storage.wal_format import (
    START_RECORD_BYTES,
    BatchHeader,
    Marks,
    copy_records,
    marks_of,
    pack_batch,
    pack_sectors,
)
from raftpi.storage.wal_reader import ScannedBatch, SegmentScan, read_command_run, scan_segment
from tests.unit.storage.memory_disk import MemoryDisk
from tests.unit.storage.script import (
    CLUSTER_ID,
    NAME,
    NODE_ID,
    REPLICA_ID,
    batch,
    bootstrap_entry,
    changed,
    command,
    extended,
    open_store,
)

MARKS = marks_of(REPLICA_ID, 1)
IDENTITY = Identity(replica_id=REPLICA_ID, node_id=NODE_ID, name=NAME, cluster_id=CLUSTER_ID)


def written_disk() -> MemoryDisk:
    """Commands, one or several per batch, short and long, between all other kinds of records."""
    disk = MemoryDisk()
    store = open_store(disk, segment_bytes=64 * SECTOR_BYTES)
    store.append([batch(bootstrap_entry(), term=1)])
    for index in range(2, 8):
        made = extended if index == 4 else command
        store.append([batch(made(index, 1, b"x" * 200 * index))])
    store.append([batch(command(8, 1), command(9, 1))])
    store.append([batch(changed(10, 1, b"y"))])
    store.append([batch(command(11, 1))])
    store.append([batch(command(12, 1))])
    store.append([batch(command(9, 2), term=2, vote=REPLICA_ID)])
    for index in range(10, 60):
        store.append([batch(command(index, 2 + index // 30))])
    store.close()
    return disk


DISK = written_disk()
PATHS = DataDirectory(DISK, "/data/node")
SEGMENT = DISK.read(PATHS.segment_path(1))


def scan(data: bytes, *, joins_commands: bool, stated_end: int | None = None) -> SegmentScan:
    return scan_segment(data, MARKS, stated_end=stated_end, joins_commands=joins_commands)


PLAIN = scan(SEGMENT, joins_commands=False).batches


def recovered() -> RecoveredLog:
    return recover_log(DISK, PATHS, IDENTITY)


def test_a_log_is_recovered_as_by_the_plain_path(monkeypatch: pytest.MonkeyPatch) -> None:
    fast = recovered()
    monkeypatch.setattr(wal_reader, "read_command_run", lambda *arguments: None)
    plain = recovered()
    assert len(fast.entries) == 59
    assert fast.end.__dict__.keys() == plain.end.__dict__.keys()
    for name in ("entries", "hard_state", "boundary", "last_records", "chain", "torn"):
        assert getattr(fast, name) == getattr(plain, name), name
    for index in range(60):
        assert fast.end.span.term_at(index) == plain.end.span.term_at(index)


def test_the_last_batch_of_a_run_is_left_to_the_plain_path() -> None:
    fast = scan(SEGMENT, joins_commands=True).batches
    assert [len(one.entries) for one in fast][:3] == [0, 6, 0]
    assert sum(one.batch_count for one in fast) == len(PLAIN)
    assert fast[-1] == PLAIN[-1]
    assert not fast[-1].entries
    assert len(fast) < len(PLAIN)


def test_the_plain_path_only_reads_the_batches_outside_of_runs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    sectors: list[int] = []
    read_batch_header = wal_reader.read_batch_header

    def noted(data: bytes, sector: int, marks: Marks) -> object:
        sectors.append(sector)
        return read_batch_header(data, sector, marks)

    monkeypatch.setattr(wal_reader, "read_batch_header", noted)
    fast = scan(SEGMENT, joins_commands=True).batches
    assert sectors == [one.first_sector for one in fast if not one.entries]
    assert len(sectors) < len(PLAIN) // 4


def test_a_run_does_not_continue_after_the_stated_end() -> None:
    end = PLAIN[4].end_sector
    found = scan(SEGMENT, joins_commands=True, stated_end=end)
    assert (found.end_sector, found.damage, found.batches[-1]) == (end, None, PLAIN[4])


def test_a_run_begins_with_the_next_sequence_number() -> None:
    first = PLAIN[1].first_sector
    assert read_command_run(SEGMENT, first, MARKS, 1, None) is not None
    assert read_command_run(SEGMENT, first, MARKS, 2, None) is None


def test_where_no_batch_with_commands_begins_there_is_no_run() -> None:
    end = PLAIN[-1].end_sector
    middle = PLAIN[2].first_sector + 1
    for sector in (0, middle, end, len(SEGMENT) // SECTOR_BYTES):
        for before in range(4):
            assert read_command_run(SEGMENT, sector, MARKS, before, None) is None
    for known in PLAIN:
        other = marks_of(REPLICA_ID, 2)
        assert (
            read_command_run(SEGMENT, known.first_sector, other, known.sequence - 1, None) is None
        )


@pytest.mark.parametrize("flip", [0x01, 0x60, 0x80])
def test_a_run_ends_before_a_batch_with_a_flipped_bit(flip: int) -> None:
    first, last = PLAIN[1], PLAIN[4]
    for at in range(first.first_sector * SECTOR_BYTES, last.end_sector * SECTOR_BYTES):
        data = bytearray(SEGMENT)
        data[at] ^= flip
        run = read_command_run(bytes(data), first.first_sector, MARKS, 1, None)
        assert run is None or run.end_sector * SECTOR_BYTES <= at, at


def test_in_a_file_that_lost_its_end_there_is_no_run() -> None:
    first = PLAIN[1].first_sector
    for length in range(first * SECTOR_BYTES, len(SEGMENT), 100):
        assert read_command_run(SEGMENT[:length], first, MARKS, 1, None) is None


def test_a_flipped_bit_is_found_as_by_the_plain_path() -> None:
    for at in range(0, len(SEGMENT), 29):
        data = bytearray(SEGMENT)
        data[at] ^= 0x10
        fast, plain = (scan(bytes(data), joins_commands=joins) for joins in (True, False))
        assert (fast.end_sector, fast.torn, fast.damage) == (
            plain.end_sector,
            plain.torn,
            plain.damage,
        )


# --- Random segments: complete, torn and damaged ---

Step = tuple[str, list[int]]
COMMAND_BYTES = st.sampled_from([0, 1, 40, 430, 470, 900, 1500])
# Mostly commands, as in a real log, so that there are runs.
STEPS = st.lists(
    st.tuples(
        st.sampled_from(["commands"] * 9 + ["extended"] * 3 + ["replace", "configuration", "vote"]),
        st.lists(COMMAND_BYTES, min_size=1, max_size=3),
    ),
    min_size=4,
    max_size=9,
)


def segment_of(steps: list[Step]) -> bytes:
    """A segment with one batch for each step."""
    disk = MemoryDisk()
    store = open_store(disk, segment_bytes=128 * SECTOR_BYTES)
    store.append([batch(bootstrap_entry(), term=1)])
    last, term = 1, 1
    for kind, sizes in steps:
        if kind == "vote":
            term += 1
            store.append([batch(term=term, vote=REPLICA_ID)])
            continue
        first = max(2, last) if kind == "replace" else last + 1
        written: Batch = batch(changed(first, term, b"x"))
        if kind != "configuration":
            made = extended if kind == "extended" else command
            indexes = enumerate(sizes, first)
            written = batch(*(made(index, term, b"v" * size) for index, size in indexes))
        store.append([written])
        last = written.entries[-1].index
    store.close()
    return disk.read("/data/node/log/0000000000000001.wal")


def forge(data: bytearray, one: ScannedBatch, field: str) -> None:
    """Replace a batch by one with valid checksums, but with a wrong value in this field."""
    pieces: list[bytes] = []
    added = int(field == "index")
    records = (record._replace(log_index=record.log_index + added) for record in one.records)
    copy_records(pieces, MARKS.first, records)
    extent = one.end_sector - one.first_sector
    allocated = {"allocated": len(data) // SECTOR_BYTES + 1, "end": one.end_sector - 1}
    header = BatchHeader(
        sequence=one.sequence + int(field == "sequence"),
        extent_sectors=extent,
        allocated_sectors=allocated.get(field, one.end_sector),
        content_bytes=START_RECORD_BYTES + sum(map(len, pieces)),
    )
    sectors = pack_sectors(pack_batch(pieces, MARKS.first, header), extent, MARKS)
    data[one.first_sector * SECTOR_BYTES : one.end_sector * SECTOR_BYTES] = sectors


def outcome_of(data: bytes, *, joins_commands: bool) -> tuple[object, ...]:
    """What a segment contains, how it ends, and whether its batches follow from each other."""
    found = scan(data, joins_commands=joins_commands)
    replay = LogReplay()
    damage: Damage | None = None
    try:
        for position, one in enumerate(found.batches):
            if one.entries:
                replay.add_run(one)
            else:
                replay.add_batch(one, replay.begin_segment(one)[1] if position == 0 else None)
    except DamageFound as error:
        damage = error.damage
    end = replay.end
    terms = [end.span.term_at(index) for index in range(end.last_index + 2)]
    state = (end.hard_state, end.configurations, terms, replay.sequence)
    return (found.end_sector, found.torn, found.damage, replay.entries, state, damage)


@pytest.mark.parametrize(
    "change", ["complete", "torn", "flipped", "lost", "moved", "short", "forged"]
)
@settings(derandomize=True, max_examples=25)
@given(steps=STEPS, choices=st.data())
@pytest.mark.slow
def test_both_paths_agree_on_complete_torn_and_damaged_batches(
    change: str, steps: list[Step], choices: st.DataObject
) -> None:
    data = bytearray(segment_of(steps))
    end = -(-len(data.rstrip(b"\0")) // SECTOR_BYTES)
    batches = scan(bytes(data), joins_commands=False).batches
    last = batches[-1]
    sectors = st.integers(0, end - 1)
    if change == "torn":
        torn = choices.draw(st.sets(st.integers(last.first_sector, last.end_sector - 1)))
        for sector in torn:
            data[sector * SECTOR_BYTES : (sector + 1) * SECTOR_BYTES] = bytes(SECTOR_BYTES)
    elif change == "flipped":
        # Mostly in the headers of the batch and of its first record.
        start = choices.draw(st.sampled_from(batches)).first_sector * SECTOR_BYTES
        data[start + choices.draw(st.integers(0, 120))] ^= choices.draw(st.integers(1, 255))
    elif change == "lost":
        at = choices.draw(sectors) * SECTOR_BYTES
        data[at : at + SECTOR_BYTES] = bytes(SECTOR_BYTES)
    elif change == "moved":
        at, source = choices.draw(sectors) * SECTOR_BYTES, choices.draw(sectors) * SECTOR_BYTES
        data[at : at + SECTOR_BYTES] = data[source : source + SECTOR_BYTES]
    elif change == "short":
        del data[choices.draw(st.integers(0, len(data))) :]
    elif change == "forged":
        field = choices.draw(st.sampled_from(["index", "sequence", "allocated", "end"]))
        forge(data, choices.draw(st.sampled_from(batches[1:])), field)
    fast, plain = (outcome_of(bytes(data), joins_commands=joins) for joins in (True, False))
    assert fast == plain
