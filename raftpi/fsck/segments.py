"""Finds all damage in the segments of a log, where recovery stops at the first.

The first damage of a segment is found by the same scan that recovery uses. Then the survey
continues after it. If the start of a damaged batch can be read, it states the size of the batch,
and the headers of its records state what must be where. So it is known exactly which payloads are
lost, and by their checksums whether a copy is the right one. If the start cannot be read, the
survey continues at the next sector that begins a batch.

A header with a single wrong byte can be repaired: see `repair_record`. Nothing on the disk is
changed here.
"""

import zlib
from dataclasses import dataclass, replace
from enum import Enum
from functools import cache

from raftpi.errors import StorageFailure
from raftpi.raft.log import EntryKind
from raftpi.raft.ready import HardState
from raftpi.storage.damage import Damage, DamageFound, DamageKind
from raftpi.storage.directory import (
    FILE_HEADER_BYTES,
    SEGMENT_MAGIC,
    DataDirectory,
    make_file_header,
)
from raftpi.storage.disk import SECTOR_BYTES, Disk
from raftpi.storage.recovery import check_segment_owner
from raftpi.storage.wal_format import (
    HEADER_BYTES,
    IN_DOUBT,
    MARK_BYTES,
    START_RECORD_BYTES,
    BatchHeader,
    Marks,
    RecordHeader,
    RecordKind,
    SectorState,
    SegmentHeader,
    file_offset,
    marks_of,
    payload_fits,
    read_batch_header,
    read_header,
    read_segment_header,
    sector_state,
)
from raftpi.storage.wal_reader import ScannedBatch, TornBatch, scan_segment

_CHECKSUM_BYTES = 4
_SUMMED_BYTES = HEADER_BYTES - _CHECKSUM_BYTES


def repair_record(content: bytearray, at: int, end: int, seed: int) -> bool:
    """Repair the record at offset `at` of a batch's content, if one byte of its header is wrong.

    Return whether it was repaired; otherwise the content is unchanged. `end` and `seed`: see
    `wal_format.read_record`.

    No two changes of one byte in so short a header have the same effect on a CRC-32, so the
    difference of the checksums shows which byte is wrong, if it is only one. If more are wrong, the
    difference fits no byte, or with a chance of about one in several hundred thousand a wrong one.
    So the result is only accepted if the payload has the length and the checksum that the repaired
    header states. A header without a payload (hard state, truncation) is not repaired: the result
    would be a guess at something that was promised to other nodes.
    """
    if at + HEADER_BYTES > end:
        return False
    found = bytes(content[at : at + HEADER_BYTES])
    checksum = int.from_bytes(found[_SUMMED_BYTES:], "little")
    syndrome = zlib.crc32(found[:_SUMMED_BYTES], seed) ^ checksum
    if syndrome == 0:
        return _repair_batch_start(content, at, end, seed)
    header = bytearray(found)
    if not _correct_byte(header, _SUMMED_BYTES, syndrome):
        # One byte of the checksum itself may be wrong.
        masks = syndrome.to_bytes(_CHECKSUM_BYTES, "little")
        if len(masks) - masks.count(0) != 1:
            return False
        for place, mask in enumerate(masks, _SUMMED_BYTES):
            header[place] ^= mask
    repaired = bytes(content[:at]) + bytes(header) + bytes(content[at + HEADER_BYTES :])
    try:
        found_header = read_header(repaired, at, end, seed, 0)
    except DamageFound:
        return False
    start = at + HEADER_BYTES
    if not found_header.length or not payload_fits(
        found_header, repaired[start : start + found_header.length]
    ):
        return False
    content[at : at + HEADER_BYTES] = header
    return True


def _repair_batch_start(content: bytearray, at: int, end: int, seed: int) -> bool:
    """Repair the payload of a batch start, if its header is valid and one byte is wrong.

    This contains no promise, and reading the batch shows whether the result is right.
    """
    try:
        header = read_header(bytes(content), at, end, seed, 0)
    except DamageFound:
        return False
    if header.kind != RecordKind.BATCH_START:
        return False
    start = at + HEADER_BYTES
    payload = content[start : start + header.length]
    syndrome = zlib.crc32(payload) ^ header.payload_checksum
    if syndrome == 0 or not _correct_byte(payload, len(payload), syndrome):
        return False
    content[start : start + header.length] = payload
    return True


def _correct_byte(data: bytearray, count: int, syndrome: int) -> bool:
    """Correct the one byte of the first `count` that explains this difference of the checksums."""
    error = _byte_errors(count).get(syndrome)
    if error is None:
        return False
    place, mask = error
    data[place] ^= mask
    return True


@cache
def _byte_errors(count: int) -> dict[int, tuple[int, int]]:
    """Return position and mask of every one-byte error, by its effect on the CRC-32."""
    zeros = bytes(count)
    whole = zlib.crc32(zeros)
    errors: dict[int, tuple[int, int]] = {}
    for place in range(count):
        for mask in range(1, 256):
            wrong = bytearray(zeros)
            wrong[place] = mask
            errors[zlib.crc32(wrong) ^ whole] = (place, mask)
    return errors


# The first bytes of a sector with a stray byte must differ from both marks in so many bits.
STRAY_DISTANCE_BITS = 8
_FILE_HEADER = make_file_header(SEGMENT_MAGIC)


@dataclass(frozen=True, slots=True)
class FoundRecord:
    """A record with a valid header. `at` is the offset of its payload in the batch's content."""

    header: RecordHeader
    at: int
    is_valid: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class DamagedBatch:
    """A damaged batch whose start is valid, or could be repaired.

    `content` is what was found, without the marks of the sectors; the segment's file header and all
    headers that can be repaired are repaired in it. `records` are those after the batch start. If
    `is_restorable` is set, all headers are valid and no sector contradicts the size of the batch.
    Then the payloads are all that is needed to restore every byte.
    """

    first_sector: int
    start: BatchHeader
    content: bytes
    records: tuple[FoundRecord, ...]
    is_restorable: bool
    damages: tuple[Damage, ...]

    @property
    def end_sector(self) -> int:
        """The sector at which the next batch begins."""
        return self.first_sector + self.start.extent_sectors

    @property
    def lost(self) -> tuple[FoundRecord, ...]:
        """The records whose payload is corrupt."""
        return tuple(record for record in self.records if not record.is_valid)

    def payload(self, record: FoundRecord) -> bytes:
        """Return the payload of a record as it was found."""
        return self.content[record.at : record.at + record.header.length]


@dataclass(frozen=True, slots=True, kw_only=True)
class SegmentSurvey:
    """Everything that was found in a segment, in the order of the file.

    `end_sector` is the end of the last batch that could be read. `stray_offset` is set if all
    damage after it is this single byte, and there was never a batch: see `_find_stray_byte`.
    """

    batches: tuple[ScannedBatch, ...]
    damaged_batches: tuple[DamagedBatch, ...]
    damages: tuple[Damage, ...]
    torn: TornBatch | None
    end_sector: int
    stray_offset: int | None


def survey_segment(
    data: bytes, marks: Marks, *, stated_end: int | None, joins_commands: bool = False
) -> SegmentSurvey:
    """Survey a segment. `stated_end` and `joins_commands`: see `wal_reader.scan_segment`."""
    batches: list[ScannedBatch] = []
    damaged_batches: list[DamagedBatch] = []
    damages: list[Damage] = []
    sector = 0
    before: int | None = None
    torn: TornBatch | None = None
    while True:
        scan = scan_segment(
            data,
            marks,
            stated_end=stated_end,
            first_sector=sector,
            sequence_before=before,
            joins_commands=joins_commands,
        )
        batches += scan.batches
        sector, torn = scan.end_sector, scan.torn
        before = scan.batches[-1].sequence if scan.batches else before
        if scan.damage is None:
            break
        damages.append(scan.damage)
        if scan.damage.kind in (DamageKind.NEWER, DamageKind.SHORT):
            break
        damaged = _damaged_batch_at(data, sector, marks, before)
        if damaged is not None:
            damaged_batches.append(damaged)
            known = scan.damage.offset
            damages += [damage for damage in damaged.damages if damage.offset != known]
            sector, before = damaged.end_sector, damaged.start.sequence
        else:
            found = _next_start(data, sector, marks, before or 0)
            if found is None:
                break
            sector, before = found, None
        if stated_end is not None and sector >= stated_end:
            break
    stray = _find_stray_byte(data, sector, marks) if damages and stated_end is None else None
    return SegmentSurvey(
        batches=tuple(batches),
        damaged_batches=tuple(damaged_batches),
        damages=tuple(damages),
        torn=torn,
        end_sector=sector,
        stray_offset=stray,
    )


def read_damaged_header(first_sector: bytes, marks: Marks) -> SegmentHeader:
    """Return a segment's header, after repairing it if that is possible. Raises DamageFound."""
    try:
        return read_segment_header(first_sector)
    except DamageFound as found:
        if len(first_sector) < SECTOR_BYTES or found.damage.kind is DamageKind.NEWER:
            raise
    content = _repaired_start(first_sector, 0, marks)
    repair_record(content, FILE_HEADER_BYTES + START_RECORD_BYTES, len(content), marks.first)
    return read_segment_header(marks.first.to_bytes(MARK_BYTES, "little") + bytes(content))


def _repaired_start(first_sector: bytes, sector: int, marks: Marks) -> bytearray:
    """Return the content of a batch's first sector, with file header and batch start repaired."""
    content = bytearray(first_sector[MARK_BYTES:])
    at = 0
    if sector == 0:
        # The file header is the same in all segments, so nothing is lost if it is corrupt.
        content[:FILE_HEADER_BYTES] = _FILE_HEADER
        at = FILE_HEADER_BYTES
    repair_record(content, at, len(content), marks.first)
    return content


def _damaged_batch_at(
    data: bytes, sector: int, marks: Marks, before: int | None
) -> DamagedBatch | None:
    """Return the damaged batch at `sector`.

    Return None if its start cannot be read, or does not follow the batch with the number `before`.
    """
    first = data[sector * SECTOR_BYTES : (sector + 1) * SECTOR_BYTES]
    if len(first) < SECTOR_BYTES:
        return None
    repaired = _repaired_start(first, sector, marks)
    try:
        start = read_batch_header(first[:MARK_BYTES] + bytes(repaired), sector, marks)
    except DamageFound:
        return None
    end = sector + start.extent_sectors
    if end * SECTOR_BYTES > len(data) or (before is not None and start.sequence != before + 1):
        return None
    damages, is_restorable = _sector_damages(data, sector, end, marks)
    content = repaired + b"".join(
        data[at * SECTOR_BYTES + MARK_BYTES : (at + 1) * SECTOR_BYTES]
        for at in range(sector + 1, end)
    )
    records, record_damages, are_headers_whole = _records(content, sector, start, marks)
    return DamagedBatch(
        first_sector=sector,
        start=start,
        content=bytes(content),
        records=records,
        is_restorable=is_restorable and are_headers_whole,
        damages=(*damages, *record_damages),
    )


def _sector_damages(
    data: bytes, first: int, end: int, marks: Marks
) -> tuple[tuple[Damage, ...], bool]:
    """Return the damaged marks of a batch's sectors, and whether the marks fit the batch.

    They do not fit if a valid mark is at the wrong place.
    """
    damages: list[Damage] = []
    is_restorable = True
    for sector in range(first, end):
        state = sector_state(data, sector, marks)
        expected = SectorState.FIRST if sector == first else SectorState.FOLLOWING
        if state is expected:
            continue
        if state is SectorState.DAMAGED:
            text = "the mark of a sector is corrupt"
        elif state is SectorState.UNWRITTEN:
            text = "a sector of a batch contains only zeros"
        else:
            text = "a sector has the mark of another place in a batch"
            is_restorable = False
        damages.append(Damage(kind=DamageKind.MARK, offset=sector * SECTOR_BYTES, text=text))
    return tuple(damages), is_restorable


def _records(
    content: bytearray, sector: int, start: BatchHeader, marks: Marks
) -> tuple[tuple[FoundRecord, ...], list[Damage], bool]:
    """Return the records of a batch, the damage in them, and whether all headers are valid.

    Headers that can be repaired are repaired in `content`, and count as valid. At the first other
    one, the records end.
    """
    end = start.content_bytes
    at = START_RECORD_BYTES + (FILE_HEADER_BYTES if sector == 0 else 0)
    records: list[FoundRecord] = []
    damages: list[Damage] = []
    while at < end:
        try:
            piece = bytes(content[at : at + HEADER_BYTES])
            header = read_header(piece, 0, end - at, marks.first, 0)
        except DamageFound as found:
            place = file_offset(sector, at)
            damages.append(Damage(kind=found.damage.kind, offset=place, text=found.damage.text))
            if repair_record(content, at, end, marks.first):
                continue
            return tuple(records), damages, False
        at += HEADER_BYTES
        is_valid = payload_fits(header, bytes(content[at : at + header.length]))
        if not is_valid:
            text = f"the payload of {header.name} fails its checksum"
            place = file_offset(sector, at)
            damages.append(Damage(kind=DamageKind.PAYLOAD, offset=place, text=text))
        records.append(FoundRecord(header, at, is_valid))
        at += header.length
    padding = bytes(content[end:])
    if padding.count(0) != len(padding):
        at = end + len(padding) - len(padding.lstrip(b"\0"))
        text = "unexpected data after the last record of a batch"
        damages.append(Damage(kind=DamageKind.STRAY, offset=file_offset(sector, at), text=text))
    return tuple(records), damages, True


def _next_start(data: bytes, sector: int, marks: Marks, before: int) -> int | None:
    """Return the next sector with the start of a batch whose number is higher than `before`."""
    for later in range(sector + 1, len(data) // SECTOR_BYTES):
        if sector_state(data, later, marks) is not SectorState.FIRST:
            continue
        try:
            start = read_batch_header(
                data[later * SECTOR_BYTES : (later + 1) * SECTOR_BYTES], later, marks
            )
        except DamageFound:
            continue
        if start.sequence > before:
            return later
    return None


def _find_stray_byte(data: bytes, sector: int, marks: Marks) -> int | None:
    """Return the offset of the only byte from `sector` on that is not zero.

    Return None if there are more, or if a batch may have been there. Every sector of a batch begins
    with one of two marks. If the first four bytes differ from both in many bits, and the rest is
    zero, then the sector was never written, or it was lost completely. A start cannot notice such a
    loss: with zeros in this place it would take them for the end of the log, as always. So setting
    the byte to zero assumes no more of the disk than every start does: that a written sector does
    not become zeros.
    """
    rest = data[sector * SECTOR_BYTES :]
    if len(rest) - rest.count(0) != 1:
        return None
    offset = len(data) - len(rest.lstrip(b"\0"))
    start = offset // SECTOR_BYTES * SECTOR_BYTES
    if start + SECTOR_BYTES > len(data):
        return None
    mark = int.from_bytes(data[start : start + MARK_BYTES], "little")
    distance = min((mark ^ known).bit_count() for known in marks)
    return offset if distance >= STRAY_DISTANCE_BITS else None


class FileUse(Enum):
    """Whether a start uses a file."""

    COUNTS = "counts"  # used
    VOID = "void"  # not used: a start deletes it without reading it
    UNKNOWN = "unknown"  # the segment header that decides this cannot be read


@dataclass(frozen=True, slots=True, kw_only=True)
class SegmentReport:
    """The report on one segment.

    `first_index` and `last_index` are 0 if it contains no entries. `end_offset` is the end of its
    last batch. `configurations` are the different ones in it, packed. If the disk did not return
    the data, `failure` says why. `survey` is None for a void or unreadable segment, and contains no
    `batches`: they are counted and dropped to save memory.
    """

    path: str
    generation: int
    size_bytes: int
    standing: FileUse
    marks: Marks
    batch_count: int = 0
    first_index: int = 0
    last_index: int = 0
    hard_state: HardState | None = None
    end_offset: int = 0
    stated_end: int | None = None
    survey: SegmentSurvey | None = None
    configurations: tuple[bytes, ...] = ()
    damages: tuple[Damage, ...] = ()
    failure: str = ""


def inspect_log(
    disk: Disk, directory: DataDirectory, replica_id: int, cluster_id: int
) -> tuple[SegmentReport, ...]:
    """Return a report on every segment, oldest first.

    `replica_id` and `cluster_id` are 0 if they are unknown.
    """
    return _LogInspection(disk, directory, replica_id, cluster_id).run()


class _LogInspection:
    """Reads the segments from the newest to the oldest.

    Recovery follows the same chain of headers. After a header that cannot be read, it is unknown
    which segments belong to the log, but they are surveyed too.

    `_expected` is the previous generation according to the last segment that was read: 0 for none,
    None if it is unknown. `_stated_end` is the sector where that previous segment ends.
    """

    def __init__(
        self, disk: Disk, directory: DataDirectory, replica_id: int, cluster_id: int
    ) -> None:
        self._disk = disk
        self._directory = directory
        self._replica_id = replica_id
        self._cluster_id = cluster_id
        self._expected: int | None = None
        self._stated_end: int | None = None
        self._is_certain = True

    def run(self) -> tuple[SegmentReport, ...]:
        generations = self._directory.generations()
        reports = [
            self._look(generation, is_newest=generation == generations[-1])
            for generation in reversed(generations)
        ]
        return tuple(reversed(reports))

    def _look(self, generation: int, *, is_newest: bool) -> SegmentReport:
        path = self._directory.segment_path(generation)
        marks = marks_of(self._replica_id, generation)
        try:
            data = self._disk.read(path)
        except StorageFailure as failure:
            is_void = not is_newest and self._expected not in (None, generation)
            if not is_void:
                self._lose_track()
            return SegmentReport(
                path=path,
                generation=generation,
                size_bytes=0,
                standing=FileUse.VOID if is_void else FileUse.UNKNOWN,
                marks=marks,
                failure=str(failure),
            )
        if not is_newest and self._expected not in (None, generation):
            return SegmentReport(
                path=path,
                generation=generation,
                size_bytes=len(data),
                standing=FileUse.VOID,
                marks=marks,
            )
        return self._read(path, generation, data, marks, is_newest=is_newest)

    def _read(
        self, path: str, generation: int, data: bytes, marks: Marks, *, is_newest: bool
    ) -> SegmentReport:
        standing = FileUse.COUNTS if self._is_certain else FileUse.UNKNOWN
        try:
            header = read_damaged_header(data[:SECTOR_BYTES], marks)
            check_segment_owner(header, generation, self._replica_id or None, self._cluster_id)
        except DamageFound as found:
            self._lose_track()
            survey = None
            damages: tuple[Damage, ...] = (found.damage,)
            if self._replica_id and found.damage.kind is not DamageKind.FOREIGN:
                # The marks are known without the header, so the batches can be read.
                survey = survey_segment(data, marks, stated_end=None, joins_commands=True)
                first = found.damage.offset
                damages += tuple(one for one in survey.damages if one.offset not in (0, first))
            return _report(path, generation, data, standing, marks, None, survey, damages, None)
        marks = marks_of(header.replica_id, header.generation)
        stated_end = self._stated_end
        survey = survey_segment(data, marks, stated_end=stated_end, joins_commands=True)
        self._expected = header.previous_generation
        self._stated_end = header.previous_end_sector if self._expected else None
        return _report(
            path, generation, data, standing, marks, header, survey, survey.damages, stated_end
        )

    def _lose_track(self) -> None:
        """Note that no header states which segment comes before."""
        self._expected = None
        self._stated_end = None
        self._is_certain = False


def _report(
    path: str,
    generation: int,
    data: bytes,
    standing: FileUse,
    marks: Marks,
    header: SegmentHeader | None,
    survey: SegmentSurvey | None,
    damages: tuple[Damage, ...],
    stated_end: int | None,
) -> SegmentReport:
    headers = _headers(survey) if survey is not None else []
    indexes = [header.log_index for header in headers if header.kind == RecordKind.ENTRY]
    batch_count = 0
    if survey is not None:
        indexes += [entry.index for batch in survey.batches for entry in batch.entries]
        batch_count = sum(batch.batch_count for batch in survey.batches)
        batch_count += len(survey.damaged_batches)
    states = [header for header in headers if header.kind == RecordKind.HARD_STATE]
    hard_state = header.hard_state if header is not None else None
    if states:
        last = states[-1]
        in_doubt = last.detail == IN_DOUBT
        hard_state = HardState(term=last.term, voted_for=last.log_index, in_doubt=in_doubt)
    return SegmentReport(
        path=path,
        generation=generation,
        size_bytes=len(data),
        standing=standing,
        marks=marks,
        batch_count=batch_count,
        first_index=min(indexes, default=0),
        last_index=max(indexes, default=0),
        hard_state=hard_state,
        end_offset=survey.end_sector * SECTOR_BYTES if survey is not None else 0,
        stated_end=stated_end,
        survey=replace(survey, batches=()) if survey is not None else None,
        configurations=_configurations(survey) if survey is not None else (),
        damages=damages,
    )


def _configurations(survey: SegmentSurvey) -> tuple[bytes, ...]:
    """Return the different configurations in valid batches, in the order of the file."""
    found = [
        record.payload
        for batch in survey.batches
        for record in batch.records
        if record.kind == RecordKind.CONFIGURATION
        or (record.kind, record.detail) == (RecordKind.ENTRY, EntryKind.CONFIGURATION.value)
    ]
    return tuple(dict.fromkeys(found))


def _headers(survey: SegmentSurvey) -> list[RecordHeader]:
    """Return the headers of all records in the order of the file, except for runs of commands."""
    placed = [
        (batch.first_sector, [RecordHeader(*record[:4], 0, 0) for record in batch.records])
        for batch in survey.batches
    ]
    placed += [
        (damaged.first_sector, [record.header for record in damaged.records])
        for damaged in survey.damaged_batches
    ]
    return [header for _, headers in sorted(placed) for header in headers]
