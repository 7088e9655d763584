"""The bytes of a log segment: sectors, records, batches and the segment header.

docs/FORMAT.md describes the format. A segment consists of 512-byte sectors, and each written sector
begins with a mark, so that it shows by itself whether it was written in this segment. A batch is
everything that is written with one sync: it is valid completely or not at all. Its content, without
the marks, is a sequence of records with checksums. Functions that read raise `DamageFound` if the
bytes are not as they were written.
"""

import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum, IntEnum
from struct import Struct
from typing import NamedTuple

from raftpi.errors import ProtocolError
from raftpi.formats.entry_codec import pack_configuration, pack_payload, unpack_configuration
from raftpi.raft.log import LogEntry, SnapshotMeta
from raftpi.raft.ready import HardState
from raftpi.storage.damage import DamageFound, DamageKind
from raftpi.storage.directory import FILE_HEADER_BYTES, SEGMENT_MAGIC, check_file_header
from raftpi.storage.disk import SECTOR_BYTES

# --- Sectors ---

MARK_BYTES = 4
CONTENT_BYTES = SECTOR_BYTES - MARK_BYTES

_SECTOR = Struct(f"<I{CONTENT_BYTES}s")
_MARK = Struct("<I")
_MARK_SOURCE = Struct("<QQ")  # replica id, generation
_ALL_ONES = 0xFFFFFFFF
_EMPTY_SECTOR = bytes(SECTOR_BYTES)


class Marks(NamedTuple):
    """The marks of a segment: `first` begins a batch's first sector, `following` all others.

    Each bit of one is inverted in the other, so corruption cannot easily turn one into the other.
    """

    first: int
    following: int


class SectorState(Enum):
    """What a sector contains, judged by its mark alone."""

    UNWRITTEN = "unwritten"  # only zeros
    FIRST = "first"
    FOLLOWING = "following"
    DAMAGED = "damaged"  # neither zeros nor a mark of this segment


def marks_of(replica_id: int, generation: int) -> Marks:
    """Return the marks of a segment. They differ if two generations are less than 2**32 apart."""
    first = zlib.crc32(_MARK_SOURCE.pack(replica_id, generation))
    if first in (0, _ALL_ONES):
        first = 1
    return Marks(first, first ^ _ALL_ONES)


def sectors_for(content_bytes: int) -> int:
    """Return the number of sectors that are needed for this much content."""
    return -(-content_bytes // CONTENT_BYTES)


def pack_sectors(content: bytes, sector_count: int, marks: Marks) -> bytes:
    """Return the sectors of a batch: its content with marks, and zeros up to the end."""
    capacity_bytes = sector_count * CONTENT_BYTES
    sectors = [
        content[start : start + CONTENT_BYTES] for start in range(0, capacity_bytes, CONTENT_BYTES)
    ]
    body = _MARK.pack(marks.following).join(sectors)
    padding = bytes(capacity_bytes - len(content))
    return b"".join((_MARK.pack(marks.first), body, padding))


def unpack_sectors(sectors: bytes, marks: Marks) -> bytes | None:
    """Return the content of a batch's sectors, or None if one of them has a wrong mark."""
    pairs = list(_SECTOR.iter_unpack(sectors))
    expected = [marks.following] * len(pairs)
    expected[0] = marks.first
    if [pair[0] for pair in pairs] != expected:
        return None
    return b"".join([pair[1] for pair in pairs])


def sector_state(data: bytes, sector: int, marks: Marks) -> SectorState:
    """Return the state of a sector of this file. After the end of the file it is unwritten."""
    found = data[sector * SECTOR_BYTES : (sector + 1) * SECTOR_BYTES]
    if found == _EMPTY_SECTOR[: len(found)]:
        return SectorState.UNWRITTEN
    if len(found) == SECTOR_BYTES:
        mark = _MARK.unpack_from(found)[0]
        if mark == marks.first:
            return SectorState.FIRST
        if mark == marks.following:
            return SectorState.FOLLOWING
    return SectorState.DAMAGED


def is_empty_from(data: bytes, sector: int) -> bool:
    """Return whether the file contains only zeros from this sector on."""
    rest = data[sector * SECTOR_BYTES :]
    return rest.count(0) == len(rest)


def file_offset(first_sector: int, content_offset: int) -> int:
    """Convert an offset in a batch's content to one in the file."""
    sector_count, rest = divmod(content_offset, CONTENT_BYTES)
    return (first_sector + sector_count) * SECTOR_BYTES + MARK_BYTES + rest


# --- Records ---


class RecordKind(IntEnum):
    """The kinds of records. A record of another kind was written by a newer raftpi."""

    BATCH_START = 1
    SEGMENT_HEADER = 2
    ENTRY = 3
    HARD_STATE = 4
    TRUNCATION = 5
    CONFIGURATION = 6
    SNAPSHOT = 7


class Record(NamedTuple):
    """A record with valid checksums. `log_index` is the field `index` of its header."""

    kind: int
    detail: int
    log_index: int
    term: int
    payload: bytes

    @property
    def size_bytes(self) -> int:
        """The size of header and payload."""
        return HEADER_BYTES + len(self.payload)


# The field `detail` of a hard state record.
NO_DOUBT, IN_DOUBT = 0, 1

# kind, detail, flags, length of the payload, index, term, crc32 of the payload
_HEADER_FIELDS = Struct("<BBHIQQI")
# The same, then the crc32 of these fields.
_HEADER = Struct("<BBHIQQII")
_CHECKSUM = Struct("<I")
HEADER_BYTES = _HEADER.size
_KNOWN_KINDS = frozenset(int(kind) for kind in RecordKind)
_KINDS_WITHOUT_PAYLOAD = frozenset({int(RecordKind.HARD_STATE), int(RecordKind.TRUNCATION)})


def add_record(
    pieces: list[bytes],
    seed: int,
    kind: int,
    detail: int,
    index: int,
    term: int,
    payload: bytes = b"",
) -> None:
    """Append a record to `pieces`, the content of a batch.

    `seed` is the segment's first mark. The checksum of the header starts from it, so that no header
    of another segment is accepted. The checksum of the payload does not: it is the same on every
    replica, so that a corrupt payload can be restored from another one.
    """
    fields = _HEADER_FIELDS.pack(kind, detail, 0, len(payload), index, term, zlib.crc32(payload))
    pieces.append(fields)
    pieces.append(_CHECKSUM.pack(zlib.crc32(fields, seed)))
    pieces.append(payload)


def add_entries(pieces: list[bytes], seed: int, entries: Iterable[LogEntry]) -> None:
    """Append the records of these log entries to `pieces`; see `add_record`."""
    kind = int(RecordKind.ENTRY)
    for entry in entries:
        payload = pack_payload(entry)
        add_record(pieces, seed, kind, entry.kind.value, entry.index, entry.term, payload)


def copy_records(pieces: list[bytes], seed: int, records: Iterable[Record]) -> None:
    """Append records that were read from another segment to `pieces`; see `add_record`."""
    for record in records:
        add_record(pieces, seed, *record)


class RecordHeader(NamedTuple):
    """A record's header with a valid checksum. `log_index` is its field `index`."""

    kind: int
    detail: int
    log_index: int
    term: int
    length: int
    payload_checksum: int

    @property
    def name(self) -> str:
        """The name of the record in messages."""
        if self.kind == RecordKind.ENTRY:
            return f"entry {self.log_index} (term {self.term})"
        return f"a record of kind {self.kind}"


def payload_fits(header: RecordHeader, payload: bytes) -> bool:
    """Return whether the payload has the length and the checksum that the header states."""
    return len(payload) == header.length and zlib.crc32(payload) == header.payload_checksum


def read_header(content: bytes, at: int, end: int, seed: int, sector: int) -> RecordHeader:
    """Return a record's header, without looking at the payload. See `read_record`."""
    kind, detail, _, length, index, term, payload_checksum, _ = _read_header_fields(
        content, at, end, seed, sector
    )
    return RecordHeader(kind, detail, index, term, length, payload_checksum)


def read_record(content: bytes, at: int, end: int, seed: int, sector: int) -> Record:
    """Return the record at offset `at` of a batch's content, which ends at offset `end`.

    `sector` is the batch's first sector. It is only needed for the offset in `DamageFound`.
    """
    kind, detail, _, length, index, term, payload_checksum, _ = _read_header_fields(
        content, at, end, seed, sector
    )
    start = at + HEADER_BYTES
    payload = content[start : start + length]
    if zlib.crc32(payload) != payload_checksum:
        what = f" of entry {index} (term {term})" if kind == RecordKind.ENTRY else ""
        raise DamageFound(
            DamageKind.PAYLOAD,
            file_offset(sector, start),
            f"a record's payload{what} fails its checksum",
        )
    return Record(kind, detail, index, term, payload)


def _read_header_fields(
    content: bytes, at: int, end: int, seed: int, sector: int
) -> tuple[int, int, int, int, int, int, int, int]:
    """Return the fields of the header at offset `at`, after checking them."""
    if at + HEADER_BYTES > end:
        raise DamageFound(
            DamageKind.HEADER,
            file_offset(sector, at),
            "a record extends beyond the end of its batch",
        )
    fields: tuple[int, int, int, int, int, int, int, int] = _HEADER.unpack_from(content, at)
    kind, _, flags, length, _, _, _, checksum = fields
    if zlib.crc32(content[at : at + _HEADER_FIELDS.size], seed) != checksum:
        raise DamageFound(
            DamageKind.HEADER, file_offset(sector, at), "a record's header fails its checksum"
        )
    if flags or kind not in _KNOWN_KINDS:
        raise DamageFound(
            DamageKind.NEWER,
            file_offset(sector, at),
            f"unknown record of kind {kind} with flags {flags:#x}",
        )
    if at + HEADER_BYTES + length > end or (length and kind in _KINDS_WITHOUT_PAYLOAD):
        raise DamageFound(
            DamageKind.HEADER,
            file_offset(sector, at),
            f"a record header states an impossible payload size of {length} bytes",
        )
    return fields


# --- Batches ---

# Number of sectors, allocated sectors, bytes of content.
_BATCH_START = Struct("<IIQ")
START_RECORD_BYTES = HEADER_BYTES + _BATCH_START.size


class BatchHeader(NamedTuple):
    """The batch start, the first record of every batch.

    `sequence` increases by one with each batch, also from one segment to the next.
    `allocated_sectors` is the length that the file had, synced, before this batch was written. If
    the file is shorter now, it has lost its end.
    """

    sequence: int
    extent_sectors: int
    allocated_sectors: int
    content_bytes: int


def pack_batch(
    pieces: list[bytes], seed: int, header: BatchHeader, *, file_header: bytes = b""
) -> bytes:
    """Return the content of a batch: the batch start, and then the records in `pieces`.

    Only the first batch of a segment begins with the file header.
    """
    content = [file_header]
    payload = _BATCH_START.pack(
        header.extent_sectors, header.allocated_sectors, header.content_bytes
    )
    add_record(content, seed, RecordKind.BATCH_START, 0, header.sequence, 0, payload)
    content += pieces
    return b"".join(content)


def read_batch_header(first_sector: bytes, sector: int, marks: Marks) -> BatchHeader:
    """Return the batch start, given the batch's first sector and the number of that sector."""
    content = first_sector[MARK_BYTES:SECTOR_BYTES]
    at = 0
    if sector == 0:
        check_file_header(content, SEGMENT_MAGIC, MARK_BYTES)
        at = FILE_HEADER_BYTES
    record = read_record(content, at, len(content), marks.first, sector)
    if record.kind != RecordKind.BATCH_START or len(record.payload) < _BATCH_START.size:
        raise DamageFound(
            DamageKind.ORDER,
            file_offset(sector, at),
            "the first record of a batch is not a batch start",
        )
    extent, allocated, content_bytes = _BATCH_START.unpack_from(record.payload)
    if not at + START_RECORD_BYTES <= content_bytes <= extent * CONTENT_BYTES or (
        sector + extent > allocated
    ):
        raise DamageFound(
            DamageKind.ORDER,
            file_offset(sector, at),
            "the sizes in a batch start contradict each other",
        )
    return BatchHeader(record.log_index, extent, allocated, content_bytes)


def read_records(
    content: bytes, sector: int, header: BatchHeader, marks: Marks
) -> tuple[Record, ...]:
    """Return the records after the batch start. `sector` is the batch's first sector."""
    seed = marks.first
    end = header.content_bytes
    at = FILE_HEADER_BYTES if sector == 0 else 0
    at += read_record(content, at, end, seed, sector).size_bytes
    records: list[Record] = []
    while at < end:
        record = read_record(content, at, end, seed, sector)
        records.append(record)
        at += record.size_bytes
    padding = content[end:]
    if padding.count(0) != len(padding):
        at = end + len(padding) - len(padding.lstrip(b"\0"))
        raise DamageFound(
            DamageKind.STRAY,
            file_offset(sector, at),
            "unexpected data after the last record of a batch",
        )
    return tuple(records)


# --- The segment header ---

# flags, replica id, cluster id, generation, first index, previous generation, previous end, term,
# vote
_SEGMENT_HEADER = Struct("<QQQQQQQQQ")
_IN_DOUBT_FLAG = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class LoggedConfiguration:
    """A configuration in the log: index and term of its entry, and its packed bytes."""

    index: int
    term: int
    payload: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class SegmentBoundary:
    """A point between two batches of the log at which a new segment can begin.

    `sequence` is the number of the next batch. `configuration` is None only if the log is empty.
    """

    previous_generation: int
    previous_end_sector: int
    sequence: int
    hard_state: HardState
    last_index: int
    configuration: LoggedConfiguration | None


@dataclass(frozen=True, slots=True, kw_only=True)
class SegmentHeader:
    """The segment header: who owns the segment, and where in the log it begins.

    The log continues here from sector `previous_end_sector` of the previous segment. Whatever
    follows there, and every segment between the two, is void.
    """

    replica_id: int
    cluster_id: int
    generation: int
    first_index: int
    previous_generation: int
    previous_end_sector: int
    hard_state: HardState


def add_segment_header(
    pieces: list[bytes],
    seed: int,
    boundary: SegmentBoundary,
    *,
    replica_id: int,
    cluster_id: int,
    generation: int,
) -> None:
    """Append the header of a segment that begins at `boundary`, and the current configuration.

    They repeat everything that later records need of older segments, except for the entries. So a
    log can begin at any segment if a snapshot contains the entries before it.
    """
    hard_state = boundary.hard_state
    payload = _SEGMENT_HEADER.pack(
        _IN_DOUBT_FLAG if hard_state.in_doubt else 0,
        replica_id,
        cluster_id,
        generation,
        boundary.last_index + 1,
        boundary.previous_generation,
        boundary.previous_end_sector,
        hard_state.term,
        hard_state.voted_for,
    )
    add_record(pieces, seed, RecordKind.SEGMENT_HEADER, 0, generation, hard_state.term, payload)
    known = boundary.configuration
    if known is not None:
        add_record(
            pieces, seed, RecordKind.CONFIGURATION, 0, known.index, known.term, known.payload
        )


def parse_segment_header(record: Record, offset: int) -> SegmentHeader:
    """Return the segment header in this record, which lies at `offset` of the file."""
    if record.kind != RecordKind.SEGMENT_HEADER or len(record.payload) < _SEGMENT_HEADER.size:
        raise DamageFound(
            DamageKind.ORDER, offset, "the segment does not begin with a segment header"
        )
    flags, replica, cluster, generation, first, previous, end, term, vote = (
        _SEGMENT_HEADER.unpack_from(record.payload)
    )
    if flags & ~_IN_DOUBT_FLAG:
        raise DamageFound(
            DamageKind.NEWER, offset, f"the segment header has the unknown flags {flags:#x}"
        )
    return SegmentHeader(
        replica_id=replica,
        cluster_id=cluster,
        generation=generation,
        first_index=first,
        previous_generation=previous,
        previous_end_sector=end,
        hard_state=HardState(term=term, voted_for=vote, in_doubt=bool(flags & _IN_DOUBT_FLAG)),
    )


def read_segment_header(first_sector: bytes) -> SegmentHeader:
    """Return the segment header from a segment's first sector, whichever replica owns it.

    The checksums are compared with the sector's own mark, not with the mark of this replica. So a
    segment of another replica is not mistaken for a damaged one.
    """
    if len(first_sector) < SECTOR_BYTES:
        raise DamageFound(
            DamageKind.SHORT, len(first_sector), "the segment ends inside its first sector"
        )
    content = first_sector[MARK_BYTES:SECTOR_BYTES]
    check_file_header(content, SEGMENT_MAGIC, MARK_BYTES)
    (mark,) = _MARK.unpack_from(first_sector)
    start = read_record(content, FILE_HEADER_BYTES, len(content), mark, 0)
    at = FILE_HEADER_BYTES + start.size_bytes
    header = parse_segment_header(
        read_record(content, at, len(content), mark, 0), file_offset(0, at)
    )
    if marks_of(header.replica_id, header.generation) != Marks(mark, mark ^ _ALL_ONES):
        raise DamageFound(
            DamageKind.MARK, 0, "the mark of the first sector does not match the segment header"
        )
    return header


# --- Snapshot records ---

_CONFIGURATION_INDEX = Struct("<Q")
# The field `detail` of a snapshot record.
_LOG_CONTINUES, _LOG_IS_VOID = 0, 1


@dataclass(frozen=True, slots=True, kw_only=True)
class LoggedSnapshot:
    """A snapshot record. The snapshot's file was synced before it was written.

    If the log ended before the snapshot's index, or had another term there, `voids` is set: then
    the whole log before this record is void, and it continues with the next index. The record
    says so itself, because its reader may not have the beginning of the log any more. The term of
    the configuration's entry is unknown: 0.
    """

    index: int
    term: int
    voids: bool
    configuration: LoggedConfiguration


def logged_snapshot(snapshot: SnapshotMeta, *, voids: bool) -> LoggedSnapshot:
    """Return the content of the record for this snapshot."""
    return LoggedSnapshot(
        index=snapshot.index,
        term=snapshot.term,
        voids=voids,
        configuration=LoggedConfiguration(
            index=snapshot.configuration_index,
            term=0,
            payload=pack_configuration(snapshot.configuration),
        ),
    )


def add_snapshot_record(pieces: list[bytes], seed: int, snapshot: LoggedSnapshot) -> None:
    """Append a snapshot record to `pieces`; see `add_record`."""
    known = snapshot.configuration
    payload = _CONFIGURATION_INDEX.pack(known.index) + known.payload
    detail = _LOG_IS_VOID if snapshot.voids else _LOG_CONTINUES
    add_record(pieces, seed, RecordKind.SNAPSHOT, detail, snapshot.index, snapshot.term, payload)


def parse_snapshot_record(record: Record, offset: int) -> LoggedSnapshot:
    """Return the content of a snapshot record, which lies at `offset` of the file."""
    configuration = record.payload[_CONFIGURATION_INDEX.size :]
    try:
        unpack_configuration(configuration)
    except ProtocolError as error:
        raise DamageFound(
            DamageKind.ORDER,
            offset,
            f"the record of the snapshot up to entry {record.log_index} cannot be read: {error}",
        ) from error
    if record.detail not in (_LOG_CONTINUES, _LOG_IS_VOID):
        raise DamageFound(
            DamageKind.NEWER,
            offset,
            f"the record of a snapshot has the unknown kind {record.detail}",
        )
    (configuration_index,) = _CONFIGURATION_INDEX.unpack_from(record.payload)
    return LoggedSnapshot(
        index=record.log_index,
        term=record.term,
        voids=record.detail == _LOG_IS_VOID,
        configuration=LoggedConfiguration(index=configuration_index, term=0, payload=configuration),
    )
