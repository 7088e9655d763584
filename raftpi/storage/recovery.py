"""Recovery: what a start reads from a data directory, what it repairs, and when it refuses.

The segment with the highest generation is the last one. Each segment header names the previous
segment and where it ends, so the headers form a chain; segments outside of it are void. If the
previous segment does not exist, the log begins there. Then a snapshot must contain the entries
before it, otherwise the start is refused.

What is read comes from the page cache and may not be durable yet. But a batch is only written after
the sync of the previous one, so this can only concern the last batch. It is therefore written
again, into a new segment that continues the log before that batch. If a torn batch follows it, it
is certainly durable, and the new segment continues after it.

`read_owner` and `read_contents` change nothing. `raftpi fsck` uses them too, so both decide alike
whether a node can start.
"""

from contextlib import suppress
from dataclasses import dataclass, replace

from raftpi.errors import DamagedData, NoSpace, ProtocolError, RaftpiError
from raftpi.formats.entry_codec import KINDS, unpack_entry
from raftpi.raft.log import EntryKind, LogEntry, SnapshotMeta
from raftpi.raft.ready import HardState
from raftpi.storage.damage import (
    Damage,
    DamageFound,
    DamageKind,
    RecoveryNote,
    startup_error,
)
from raftpi.storage.directory import DataDirectory, Identity, IdentityFile, read_identity
from raftpi.storage.disk import SECTOR_BYTES, Disk
from raftpi.storage.snapshots import KEPT_COUNT, SnapshotReader
from raftpi.storage.wal_format import (
    IN_DOUBT,
    NO_DOUBT,
    LoggedConfiguration,
    LoggedSnapshot,
    Record,
    RecordKind,
    SegmentBoundary,
    SegmentHeader,
    marks_of,
    parse_segment_header,
    parse_snapshot_record,
    read_batch_header,
    read_segment_header,
)
from raftpi.storage.wal_reader import ScannedBatch, scan_segment, wrong_sequence
from raftpi.storage.wal_writer import LogState, OpenSegment, hard_state_problem, no_space_is_failure


class LogReplay:
    """Applies the records of the log in their order, and checks that they follow from each other.

    Every method raises DamageFound if they do not. `end` is the state after the last batch.
    Invariant: `entries[i].index == end.span.base_index + 1 + i`.
    """

    def __init__(self) -> None:
        self.end = LogState()
        self.entries: list[LogEntry] = []
        self.sequence = 0

    def add_batch(self, batch: ScannedBatch, records: tuple[Record, ...] | None = None) -> None:
        """Apply a batch, or only these of its `records`."""
        offset = batch.first_sector * SECTOR_BYTES
        if batch.sequence != self.sequence + 1:
            raise _wrong_order(offset, wrong_sequence(self.sequence + 1, batch.sequence))
        self.sequence = batch.sequence
        for record in batch.records if records is None else records:
            self._apply(record, offset)

    def add_run(self, run: ScannedBatch) -> None:
        """Apply a run of batches that contain only commands."""
        entries, span = run.entries, self.end.span
        index = entries[0].index
        if index != span.last_index + 1:
            offset = run.first_sector * SECTOR_BYTES
            raise _wrong_order(
                offset, f"expected entry {span.last_index + 1}, but found entry {index}"
            )
        self.sequence = run.sequence
        self.entries += entries
        span.extend(entries)

    def begin_segment(self, batch: ScannedBatch) -> tuple[SegmentHeader, tuple[Record, ...]]:
        """Check the header of a segment, given its first batch.

        Return the header, and the records of the batch that must still be applied. If this is the
        first segment of the chain but not of the log, older segments were deleted. Then the log
        begins here, in the state that the header contains.
        """
        offset = batch.first_sector * SECTOR_BYTES
        if not batch.records:
            raise _wrong_order(offset, "the first batch of the segment is empty")
        header = parse_segment_header(batch.records[0], offset)
        if self.sequence == 0 and header.previous_generation:
            self._begin_log(header, batch)
        end = self.end
        end.begin_segment(header.generation)
        # A doubtful batch that was removed between the two segments may have set `in_doubt`.
        before = end.hard_state
        before = replace(before, in_doubt=before.in_doubt or header.hard_state.in_doubt)
        if header.first_index != end.last_index + 1 or header.hard_state != before:
            raise _wrong_order(
                offset,
                f"the segment begins at index {header.first_index}, term {header.hard_state.term}, "
                f"but the log before it ends at index {end.last_index}, "
                f"term {before.term}",
            )
        end.hard_state = before
        if not end.configurations:
            return header, batch.records[1:]
        known = end.configurations[-1]
        repeated = (RecordKind.CONFIGURATION, 0, known.index, known.term, known.payload)
        if len(batch.records) < 2 or batch.records[1] != repeated:
            raise _wrong_order(offset, "the segment does not begin with the current configuration")
        return header, batch.records[2:]

    def _begin_log(self, header: SegmentHeader, batch: ScannedBatch) -> None:
        second = batch.records[1] if len(batch.records) > 1 else None
        if second is None or second.kind != RecordKind.CONFIGURATION:
            raise _wrong_order(
                0, "the segment does not begin with a configuration, and no older segment exists"
            )
        self.sequence = batch.sequence - 1
        configuration = LoggedConfiguration(
            index=second.log_index, term=second.term, payload=second.payload
        )
        self.end.begin_after(header.first_index - 1, header.hard_state, configuration)

    def _apply(self, record: Record, offset: int) -> None:
        kind = record.kind
        if kind == RecordKind.ENTRY:
            self._apply_entry(record, offset)
        elif kind == RecordKind.HARD_STATE:
            if record.detail not in (NO_DOUBT, IN_DOUBT):
                text = f"a record of the term and the vote has the unknown kind {record.detail}"
                raise DamageFound(DamageKind.NEWER, offset, text)
            hard_state = HardState(
                term=record.term,
                voted_for=record.log_index,
                in_doubt=record.detail == IN_DOUBT,
            )
            problem = hard_state_problem(self.end.hard_state, hard_state)
            if problem:
                raise _wrong_order(offset, f"a record {problem}")
            self.end.hard_state = hard_state
        elif kind == RecordKind.TRUNCATION:
            span = self.end.span
            if span.snapshot_index < record.log_index <= span.base_index:
                # So many segments are never deleted: entries in a snapshot are not replaced.
                raise DamageFound(
                    DamageKind.MISSING,
                    0,
                    "the segment is missing, but a later one needs it, because it replaces the "
                    f"entries from {record.log_index} on",
                )
            if not span.floor_index < record.log_index <= span.last_index:
                raise _wrong_order(
                    offset,
                    f"a record replaces the log from entry {record.log_index} on, but the log "
                    f"ends at entry {span.last_index}, and entries up to {span.floor_index} cannot "
                    "be replaced",
                )
            self.end.truncate(record.log_index)
            del self.entries[record.log_index - 1 - span.base_index :]
        elif kind == RecordKind.SNAPSHOT:
            self._apply_snapshot(parse_snapshot_record(record, offset), offset)
        else:
            raise _wrong_order(offset, f"a batch contains an unexpected record of kind {kind}")

    def _apply_snapshot(self, snapshot: LoggedSnapshot, offset: int) -> None:
        if snapshot.index > self.end.last_index and not snapshot.voids:
            raise _wrong_order(
                offset,
                f"the log records a snapshot up to entry {snapshot.index}, but ends at entry "
                f"{self.end.last_index}",
            )
        if snapshot.voids:
            self.entries.clear()
        self.end.add_snapshot(snapshot)

    def _apply_entry(self, record: Record, offset: int) -> None:
        end = self.end
        if record.log_index != end.last_index + 1:
            raise _wrong_order(
                offset, f"expected entry {end.last_index + 1}, but found entry {record.log_index}"
            )
        if record.detail not in KINDS:
            raise DamageFound(
                DamageKind.NEWER,
                offset,
                f"entry {record.log_index} has the unknown kind {record.detail}",
            )
        try:
            entry = unpack_entry(record.log_index, record.term, record.detail, record.payload)
        except ProtocolError as error:
            raise _wrong_order(
                offset, f"entry {record.log_index} cannot be read: {error}"
            ) from error
        self.entries.append(entry)
        end.span.extend((entry,))
        if entry.kind is EntryKind.CONFIGURATION:
            end.configurations.append(
                LoggedConfiguration(
                    index=record.log_index, term=record.term, payload=record.payload
                )
            )


def _wrong_order(offset: int, text: str) -> DamageFound:
    return DamageFound(DamageKind.ORDER, offset, text)


@dataclass(frozen=True, slots=True, kw_only=True)
class TornTail:
    """A torn batch at the end of the log, which recovery removes.

    `damaged_offset` is set if the batch is doubtful; see `wal_reader.TornBatch`.
    """

    generation: int
    path: str
    offset: int
    data: bytes
    damaged_offset: int | None


@dataclass(frozen=True, slots=True, kw_only=True)
class RecoveredLog:
    """Everything that the log contains, and how it continues.

    `entries` are those after `end.span.base_index`. `chain` are the headers of the segments that
    count, oldest first. `missing_path` is the segment before them, if there was one.

    The log continues at `boundary` in a new segment, of this `generation`, that begins with
    `last_records`: those of the last batch, which are written again. `end`, `hard_state` and
    `entries` already include them, and `end` contains the start of the new segment.
    """

    cluster_id: int
    hard_state: HardState
    entries: tuple[LogEntry, ...]
    end: LogState
    boundary: SegmentBoundary
    last_records: tuple[Record, ...]
    generation: int
    chain: tuple[SegmentHeader, ...]
    missing_path: str
    torn: TornTail | None


def recover_log(disk: Disk, directory: DataDirectory, identity: Identity) -> RecoveredLog:
    """Read the log. There must be at least one segment.

    Raises DamagedData, NewerVersion, StorageFailure.
    """
    return _Recovery(disk, directory, identity).run()


def read_until_damage(disk: Disk, directory: DataDirectory, identity: Identity) -> LogReplay:
    """Return what a damaged log contains before the first damage. Nothing is raised."""
    recovery = _Recovery(disk, directory, identity, keeps_valid_part=True)
    with suppress(RaftpiError):
        recovery.run()
    return recovery.replay


class _Recovery:
    def __init__(
        self,
        disk: Disk,
        directory: DataDirectory,
        identity: Identity,
        *,
        keeps_valid_part: bool = False,
    ) -> None:
        self.replay = LogReplay()
        self._disk = disk
        self._directory = directory
        self._identity = identity
        self._keeps_valid_part = keeps_valid_part
        self._path = ""
        self._missing_path = ""
        self._generation = directory.generations()[-1] + 1
        self._boundary: SegmentBoundary | None = None
        self._last_records: tuple[Record, ...] = ()
        self._torn: TornTail | None = None

    def run(self) -> RecoveredLog:
        try:
            chain = self._read_chain()
            for position, header in enumerate(chain):
                later = chain[position + 1] if position + 1 < len(chain) else None
                self._add_segment(header, later)
        except DamageFound as found:
            is_missing = found.damage.kind is DamageKind.MISSING
            path = self._missing_path if is_missing else self._path
            raise startup_error(self._directory.path, path, found.damage) from None
        assert self._boundary is not None  # set by the last segment
        end = self.replay.end
        return RecoveredLog(
            cluster_id=chain[-1].cluster_id,
            hard_state=end.hard_state,
            entries=tuple(self.replay.entries),
            end=end,
            boundary=self._boundary,
            last_records=self._last_records,
            generation=self._generation,
            chain=tuple(chain),
            missing_path=self._missing_path,
            torn=self._torn,
        )

    def _read_chain(self) -> list[SegmentHeader]:
        """Return the headers of all segments that count, oldest first."""
        generation = self._directory.generations()[-1]
        headers = [self._read_header(generation)]
        while headers[-1].previous_generation:
            path = self._directory.segment_path(headers[-1].previous_generation)
            if not self._disk.exists(path):
                self._missing_path = path
                break
            headers.append(self._read_header(headers[-1].previous_generation))
        headers.reverse()
        for header in headers:
            if header.cluster_id != headers[-1].cluster_id:
                self._path = self._directory.segment_path(header.generation)
                raise _foreign(
                    f"the segment belongs to cluster {header.cluster_id:016x}, "
                    f"but the newest one to {headers[-1].cluster_id:016x}"
                )
        return headers

    def _read_header(self, generation: int) -> SegmentHeader:
        self._path = self._directory.segment_path(generation)
        header = read_segment_header(self._disk.read(self._path, 0, SECTOR_BYTES))
        check_segment_owner(
            header, generation, self._identity.replica_id, self._identity.cluster_id
        )
        return header

    def _add_segment(self, header: SegmentHeader, later: SegmentHeader | None) -> None:
        self._path = self._directory.segment_path(header.generation)
        data = self._disk.read(self._path)
        scan = scan_segment(
            data,
            marks_of(header.replica_id, header.generation),
            stated_end=later.previous_end_sector if later is not None else None,
            joins_commands=True,
        )
        if scan.damage is not None:
            if self._keeps_valid_part:
                for position, batch in enumerate(scan.batches):
                    self._add_batch(header, batch, is_first=position == 0, is_last=False)
            raise _damage_found(scan.damage)
        if scan.torn is not None:
            offset = scan.torn.first_sector * SECTOR_BYTES
            damaged = scan.torn.damaged_sector
            self._torn = TornTail(
                generation=header.generation,
                path=self._path,
                offset=offset,
                data=data[offset : scan.torn.end_sector * SECTOR_BYTES],
                damaged_offset=None if damaged is None else damaged * SECTOR_BYTES,
            )
        for position, batch in enumerate(scan.batches):
            is_last = later is None and scan.torn is None and position == len(scan.batches) - 1
            self._add_batch(header, batch, is_first=position == 0, is_last=is_last)
        if scan.torn is not None:
            end = self.replay.end
            if scan.torn.damaged_sector is not None:
                end.hard_state = replace(end.hard_state, in_doubt=True)
            self._boundary = self.replay.end.boundary(
                header.generation, scan.end_sector, self.replay.sequence + 1
            )
            self.replay.end.begin_segment(self._generation)

    def _add_batch(
        self, header: SegmentHeader, batch: ScannedBatch, *, is_first: bool, is_last: bool
    ) -> None:
        replay = self.replay
        records = batch.records
        if batch.entries:
            replay.add_run(batch)
            return
        if is_first:
            read, records = replay.begin_segment(batch)
            if read != header:
                raise DamageFound(DamageKind.ORDER, 0, "the file changed while it was read")
        if is_last:
            self._last_records = records
            self._boundary = replay.end.boundary(
                header.previous_generation if is_first else header.generation,
                header.previous_end_sector if is_first else batch.first_sector,
                batch.sequence,
            )
            if is_first:
                replay.end.segment_starts.pop()
            replay.end.begin_segment(self._generation)
        replay.add_batch(batch, records)


def check_segment_owner(
    header: SegmentHeader, generation: int, replica_id: int | None, cluster_id: int
) -> None:
    """Raise DamageFound if the segment belongs to another directory, or under another name.

    `generation` is that of the file name. `replica_id` is None and `cluster_id` 0 if it is unknown.
    """
    if replica_id not in (None, header.replica_id):
        raise _foreign(
            f"the segment belongs to replica {header.replica_id:016x}, "
            f"but the directory to {replica_id:016x}"
        )
    if cluster_id not in (0, header.cluster_id):
        raise _foreign(
            f"the segment belongs to cluster {header.cluster_id:016x}, "
            f"but the directory to {cluster_id:016x}"
        )
    if header.generation != generation:
        raise _foreign(
            f"the segment header states generation {header.generation}, "
            f"but the file name {generation}"
        )
    if header.previous_generation >= generation:
        raise _foreign(
            f"the segment header states that generation {header.previous_generation} comes "
            f"before {generation}"
        )


def _foreign(text: str) -> DamageFound:
    return DamageFound(DamageKind.FOREIGN, 0, text)


def _damage_found(damage: Damage) -> DamageFound:
    return DamageFound(damage.kind, damage.offset, damage.text)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecoveredSnapshots:
    """The snapshots that a start can use.

    `snapshot` is the one to start from, and `entries` are those of the log after it. `kept` are all
    usable ones by index; `snapshot` is the last of them. `unlogged` are the paths of snapshots
    without a record in the log, which were never relied on. `notes` describe damaged snapshots that
    are not needed.
    """

    snapshot: SnapshotMeta | None
    entries: tuple[LogEntry, ...]
    kept: tuple[SnapshotMeta, ...]
    unlogged: tuple[str, ...]
    notes: tuple[RecoveryNote, ...]


def recover_snapshots(
    disk: Disk, directory: DataDirectory, identity: Identity, log: RecoveredLog | None
) -> RecoveredSnapshots:
    """Choose the snapshot to start from: the newest one in the log whose file is valid.

    A damaged or missing snapshot is skipped if an older one, or the log alone, contains everything.
    Otherwise, or if log and snapshot contradict each other, the start is refused.

    Raises DamagedData, NewerVersion, StorageFailure.
    """
    newest_index = log.end.span.snapshot_index if log is not None else 0
    search = _SnapshotSearch(disk, directory, identity)
    search.read(newest_index)
    unlogged = tuple(
        directory.snapshot_path(index)
        for index in directory.snapshot_indexes()
        if index > newest_index
    )
    if log is None:
        return RecoveredSnapshots(snapshot=None, entries=(), kept=(), unlogged=unlogged, notes=())
    snapshot = search.kept[0] if search.kept else None
    base = log.end.span.base_index
    snapshot_index = snapshot.index if snapshot is not None else 0
    if snapshot_index < base:
        raise search.gap_error(log)
    if snapshot is not None and base < snapshot_index:
        term = log.entries[snapshot_index - base - 1].term
        if term != snapshot.term:
            raise startup_error(
                directory.path,
                directory.snapshot_path(snapshot_index),
                Damage(
                    kind=DamageKind.ORDER,
                    offset=0,
                    text=f"entry {snapshot_index} has term {snapshot.term} in the snapshot, but "
                    f"term {term} in the log",
                ),
            )
    return RecoveredSnapshots(
        snapshot=snapshot,
        entries=log.entries[snapshot_index - base :],
        kept=tuple(reversed(search.kept)),
        unlogged=unlogged,
        notes=search.notes(snapshot_index),
    )


class _SnapshotSearch:
    """Reads the snapshots from the newest to the oldest, and collects what is damaged."""

    def __init__(self, disk: Disk, directory: DataDirectory, identity: Identity) -> None:
        self.kept: list[SnapshotMeta] = []
        self._disk = disk
        self._directory = directory
        self._identity = identity
        self._damages: list[tuple[str, Damage]] = []
        self._has_newest = False

    def read(self, newest_index: int) -> None:
        """Read snapshots until two are usable.

        `newest_index` is the last entry of the newest snapshot in the log, or 0. Only the one to
        start from is verified completely.
        """
        indexes = [index for index in self._directory.snapshot_indexes() if index <= newest_index]
        if newest_index and newest_index not in indexes:
            text = "the snapshot is missing, but the log contains a record of it"
            damage = Damage(kind=DamageKind.MISSING, offset=0, text=text)
            self._damages.append((self._directory.snapshot_path(newest_index), damage))
        for index in reversed(indexes):
            try:
                reader = SnapshotReader(self._disk, self._directory, index, self._identity)
                if not self.kept:
                    reader.verify()
            except DamageFound as found:
                path = self._directory.snapshot_path(index)
                if found.damage.kind is DamageKind.NEWER:
                    raise startup_error(self._directory.path, path, found.damage) from None
                self._damages.append((path, found.damage))
                continue
            self._has_newest = self._has_newest or index == newest_index
            self.kept.append(reader.meta)
            if len(self.kept) == KEPT_COUNT:
                return

    def gap_error(self, log: RecoveredLog) -> RaftpiError:
        """Return why the log reaches back neither to a snapshot nor to its own beginning."""
        if self._damages and not self._has_newest:
            return startup_error(self._directory.path, *self._damages[0])
        first = log.end.span.base_index + 1
        damage = Damage(
            kind=DamageKind.MISSING,
            offset=0,
            text=f"the segment is missing, so the log begins at entry {first}, and no snapshot "
            "contains the entries before it",
        )
        return startup_error(self._directory.path, log.missing_path, damage)

    def notes(self, snapshot_index: int) -> tuple[RecoveryNote, ...]:
        """Return a note for each snapshot that was skipped in favour of `snapshot_index`."""
        instead = (
            f"the snapshot up to entry {snapshot_index}"
            if snapshot_index
            else "the beginning of the log"
        )
        return tuple(
            RecoveryNote(
                kind="rotten-snapshot",
                path=path,
                offset=damage.offset,
                text=f"{damage.text}. It is not needed: the node starts from {instead}",
            )
            for path, damage in self._damages
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class DirectoryContents:
    """The content of a data directory. `generations` include those of void segments."""

    generations: tuple[int, ...]
    log: RecoveredLog | None
    snapshots: RecoveredSnapshots


def read_owner(disk: Disk, directory: DataDirectory) -> IdentityFile | None:
    """Return the content of the file `identity`, or None for a new directory.

    Raises DamagedData, NewerVersion, StorageFailure.
    """
    if directory.has_prepared_cluster:
        raise DamagedData(
            f"{directory.path} is only partly replaced by that of a new cluster, because `raftpi "
            "recover` or `raftpi restore` was interrupted. To finish it, run `sudo raftpi recover "
            "--new-cluster`"
        )
    unfinished = directory.unfinished_set_aside()
    if unfinished:
        # Otherwise the files that were not moved yet would be taken for the whole directory.
        raise DamagedData(
            f"{unfinished} exists, because `raftpi rejoin` was interrupted while it moved the old "
            "data there: run `raftpi rejoin` again"
        )
    return read_identity(disk, directory)


def read_contents(disk: Disk, directory: DataDirectory, found: IdentityFile) -> DirectoryContents:
    """Read the log and the snapshots of the directory with this identity.

    Raises DamagedData, NewerVersion, StorageFailure.
    """
    generations = tuple(directory.generations())
    _check_segments(directory, found, generations)
    log = recover_log(disk, directory, found.identity) if generations else None
    snapshots = recover_snapshots(disk, directory, found.identity, log)
    return DirectoryContents(generations=generations, log=log, snapshots=snapshots)


def _check_segments(
    directory: DataDirectory, found: IdentityFile, generations: tuple[int, ...]
) -> None:
    """Raise DamageRefused if the newest segment of the log is missing."""
    newest = found.newest_generation
    if newest <= max(generations, default=0) and (generations or not found.identity.cluster_id):
        return
    path = directory.segment_path(max(newest, 1))
    text = (
        f"the segment is missing, but according to {directory.identity_path} the log contains it "
        "or a later one"
    )
    damage = Damage(kind=DamageKind.MISSING, offset=0, text=text)
    raise startup_error(directory.path, path, damage)


def reopen_segment(
    disk: Disk, directory: DataDirectory, log: RecoveredLog, *, segment_bytes: int
) -> OpenSegment:
    """Open the log's last segment after its last valid batch. Raises StorageFailure.

    This is for a start on a full disk, where no new segment can be created. Instead, the last batch
    is written over itself, and zeros over everything after it. That needs no space, and makes
    durable what may have been only in the page cache. If the power fails meanwhile, each sector is
    old or new. Old sectors are either the same, or were never acknowledged.
    """
    header = log.chain[-1]
    marks = marks_of(header.replica_id, header.generation)
    path = directory.segment_path(header.generation)
    # The boundary lies before the last batch, or after it if a torn one follows.
    is_in_last_segment = log.boundary.previous_generation == header.generation
    first = log.boundary.previous_end_sector if is_in_last_segment else 0
    data = disk.read(path, first * SECTOR_BYTES)
    kept_sectors = 0
    if log.torn is None:
        kept_sectors = read_batch_header(data[:SECTOR_BYTES], first, marks).extent_sectors
    sector_count = len(data) // SECTOR_BYTES
    kept = data[: kept_sectors * SECTOR_BYTES]
    file = disk.open(path)
    try:
        with no_space_is_failure():
            zeros = bytes((sector_count - kept_sectors) * SECTOR_BYTES)
            file.write_at(first * SECTOR_BYTES, kept + zeros)
            file.sync()
    except BaseException:
        file.close()
        raise
    return OpenSegment(
        file,
        generation=header.generation,
        marks=marks,
        end_sector=first + kept_sectors,
        allocated_sectors=first + sector_count,
        limit_sectors=max(1, segment_bytes // SECTOR_BYTES),
    )


def use_reopened_segment(end: LogState, log: RecoveredLog) -> None:
    """Replace the start of the new segment in `end` by that of the reopened one."""
    header = log.chain[-1]
    known = {generation for generation, _ in end.segment_starts}
    kept: list[tuple[int, int]] = []
    for generation, first_index in end.segment_starts:
        if generation != log.generation:
            kept.append((generation, first_index))
        elif (
            header.generation not in known and log.boundary.previous_generation != header.generation
        ):
            kept.append((header.generation, first_index))
    end.segment_starts[:] = kept


COPY_BYTES = 1 << 20
COPIES_KEPT = 8


def torn_tail_note(torn: TornTail, copy: str) -> RecoveryNote:
    """Return the note about a torn batch. `copy` is the path of its copy, or ""."""
    where = f"A copy is in {copy}" if copy else "There is no copy, because the disk is full"
    if torn.damaged_offset is None:
        text = (
            "removed an incomplete batch at the end of the log. A power cut or a kill interrupted "
            f"its write, so no other node relied on it. {where}"
        )
        return RecoveryNote(kind="torn-tail", path=torn.path, offset=torn.offset, text=text)
    text = (
        "removed an incomplete batch at the end of the log, which is corrupt at offset "
        f"{torn.damaged_offset}. Either a power cut interrupted its write, or it became corrupt "
        "after other nodes relied on it. So this node does not vote until it has received "
        f"the missing entries from a leader that the other nodes have elected. {where}"
    )
    return RecoveryNote(kind="doubtful-tail", path=torn.path, offset=torn.offset, text=text)


def save_torn_copy(disk: Disk, directory: DataDirectory, torn: TornTail) -> str:
    """Save the bytes of a torn batch, so that they can be examined. Return the path.

    At most `COPY_BYTES` are saved, and the newest `COPIES_KEPT` copies are kept. The name becomes
    durable with that of the new segment. If the disk is full there is no copy, and the result is
    "".
    """
    path = directory.torn_copy_path(torn.generation, torn.offset)
    if disk.exists(path):
        disk.remove(path)
    try:
        file = disk.create(path)
    except NoSpace:
        return ""
    try:
        file.write_at(0, torn.data[:COPY_BYTES])
        file.sync()
    except NoSpace:
        disk.remove(path)
        return ""
    finally:
        file.close()
    for old in directory.torn_copies()[:-COPIES_KEPT]:
        disk.remove(old)
    return path


def delete_leftovers(
    disk: Disk, directory: DataDirectory, snapshots: RecoveredSnapshots
) -> list[RecoveryNote]:
    """Delete files that an interrupted run left and that were never relied on.

    Return notes about them, about unknown files, and about damaged snapshots.
    """
    leftovers = (
        ("torn-creation", "an unfinished segment", directory.unfinished_segments()),
        ("torn-creation", "an unfinished snapshot", directory.unfinished_snapshots()),
        ("torn-creation", "an unfinished new cluster", directory.unfinished_cluster()),
        ("unlogged-snapshot", "a snapshot without a record in the log", snapshots.unlogged),
    )
    notes: list[RecoveryNote] = []
    for kind, what, paths in leftovers:
        for path in paths:
            text = f"removed {what}, which the node had not used yet when it stopped"
            notes.append(RecoveryNote(kind=kind, path=path, offset=0, text=text))
            disk.remove(path)
    for path in directory.unknown_files_inside():
        text = "not a file of raftpi: ignored"
        notes.append(RecoveryNote(kind="unknown-file", path=path, offset=0, text=text))
    notes.extend(snapshots.notes)
    return notes
