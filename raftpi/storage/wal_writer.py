"""Writes the log: appends batches to a segment, begins new segments, and deletes old ones.

A segment is created under a temporary name, with its first batch and zeros after it. It is synced,
renamed, and its directory synced, so a segment with its final name always has a valid header. After
that, a batch is written over zeros and takes one sync. The zeros are written ahead of need and
synced before they are used, so a full disk never interrupts a batch.

`LogState` is what must be known of the log so far to append to it: term and vote, the indexes and
terms of its entries, and the configurations.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from raftpi.errors import NoSpace, StorageFailure
from raftpi.formats.entry_codec import pack_payload
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.raft.ready import Batch, HardState
from raftpi.storage.directory import (
    FILE_HEADER_BYTES,
    SEGMENT_MAGIC,
    DataDirectory,
    make_file_header,
)
from raftpi.storage.disk import SECTOR_BYTES, Disk, File
from raftpi.storage.wal_format import (
    IN_DOUBT,
    NO_DOUBT,
    START_RECORD_BYTES,
    BatchHeader,
    LoggedConfiguration,
    LoggedSnapshot,
    Marks,
    RecordKind,
    SegmentBoundary,
    add_entries,
    add_record,
    add_segment_header,
    add_snapshot_record,
    logged_snapshot,
    marks_of,
    pack_batch,
    pack_sectors,
    sectors_for,
)

# A segment grows by multiples of this.
CHUNK_SECTORS = 512
# A batch of more sectors than this is large. Space is allocated for several large batches at once,
# because otherwise each of them would wait for an additional sync.
LARGE_SECTORS = 32
LARGE_AHEAD_COUNT = 6
LARGE_AHEAD_SECTORS = 2048
# More space is allocated when fewer free sectors than this are left, besides the reserved ones.
LOW_WATER_SECTORS = 128
# The last sectors of a segment are only for batches without entries.
RESERVED_SECTORS = 128
# In a small segment the low-water mark and the reserved space are an eighth of its sectors each.
SMALL_SEGMENT_DIVISOR = 8

# Appends the records of a batch to the list; see `wal_format.add_record` for the seed.
AddRecords = Callable[[list[bytes], int], None]


class OpenSegment:
    """A segment to which batches are appended.

    The last part of its space is reserved for batches without entries, so that a term or a vote can
    be written even if the disk is full. Invariant: the sectors from `end_sector` to
    `_allocated_sectors` are durable zeros. Every batch begins in space that an earlier batch
    recorded as allocated, so it is always noticed if the file loses its end.
    """

    def __init__(
        self,
        file: File,
        *,
        generation: int,
        marks: Marks,
        end_sector: int,
        allocated_sectors: int,
        limit_sectors: int,
        header_sectors: int = 0,
        recent_large_sectors: int = 0,
    ) -> None:
        """See `make_segment` and `recovery.reopen_segment`.

        `header_sectors` is the size of the segment header, or 0 if unknown. `recent_large_sectors`:
        see `append`.
        """
        self.generation = generation
        self.end_sector = end_sector
        self._file = file
        self._marks = marks
        self._allocated_sectors = allocated_sectors
        # The allocated sectors according to the last batch.
        self._recorded_sectors = allocated_sectors
        self._limit_sectors = limit_sectors
        self._reserved_sectors = _reserved_sectors(limit_sectors)
        self._minimum_free_sectors = _minimum_free_sectors(limit_sectors)
        self._header_sectors = header_sectors
        self.recent_large_sectors = recent_large_sectors

    @property
    def is_full(self) -> bool:
        """Whether the next batch with entries must go into a new segment."""
        return self.end_sector + self._reserved_sectors >= self._limit_sectors

    @property
    def needs_space(self) -> bool:
        """Whether more space should be allocated, here or in the next segment.

        Never directly after the segment header: a new segment would not have more space.
        """
        ahead = self._minimum_free_sectors + min(self.recent_large_sectors, LARGE_AHEAD_SECTORS)
        is_short = self._allocated_sectors - self.end_sector < ahead
        return is_short and self.end_sector > self._header_sectors

    @property
    def can_grow(self) -> bool:
        """Whether more space can be allocated here, instead of in the next segment."""
        return self._allocated_sectors < self._limit_sectors and self.has_reserved_space

    @property
    def has_reserved_space(self) -> bool:
        """Whether a term or a vote can be written here without allocating space.

        If not, the next batch must go into a new segment, whatever it contains.
        """
        return self.end_sector < self._recorded_sectors

    def append(self, sequence: int, add_records: AddRecords, *, may_use_reserve: bool) -> None:
        """Write a batch, and return when it is durable.

        Raises NoSpace if there is no space for it. Then nothing of it was written, and the file
        contains only zeros after `_allocated_sectors`.
        """
        seed = self._marks.first
        pieces: list[bytes] = []
        add_records(pieces, seed)
        content_bytes = START_RECORD_BYTES + sum(map(len, pieces))
        extent = sectors_for(content_bytes)
        end_sector = self.end_sector + extent
        # The size of the last large batch; it shrinks while smaller ones follow.
        large = extent if extent > LARGE_SECTORS else 0
        self.recent_large_sectors = max(large, self.recent_large_sectors * 3 // 4)
        reserved = 0 if may_use_reserve else self._reserved_sectors
        if end_sector + reserved > self._allocated_sectors:
            self._allocate(end_sector)
        header = BatchHeader(sequence, extent, self._allocated_sectors, content_bytes)
        content = pack_batch(pieces, seed, header)
        with no_space_is_failure():
            offset = self.end_sector * SECTOR_BYTES
            self._file.overwrite(offset, pack_sectors(content, extent, self._marks))
        self.end_sector = end_sector
        self._recorded_sectors = header.allocated_sectors

    def grow(self) -> None:
        """Allocate space ahead of need. Raises NoSpace, with nothing changed."""
        self._allocate(self.end_sector)

    def close(self) -> None:
        self._file.close()

    def _allocate(self, needed_sectors: int) -> None:
        """Append zeros, so that at least `needed_sectors` are allocated, and sync them."""
        target = _file_sectors(needed_sectors, self._limit_sectors, self.recent_large_sectors)
        added_bytes = (target - self._allocated_sectors) * SECTOR_BYTES
        self._file.write_at(self._allocated_sectors * SECTOR_BYTES, bytes(added_bytes))
        self._file.sync()
        self._allocated_sectors = target


def make_segment(
    disk: Disk,
    directory: DataDirectory,
    boundary: SegmentBoundary,
    add_records: AddRecords,
    *,
    replica_id: int,
    cluster_id: int,
    generation: int,
    segment_bytes: int,
    recent_large_sectors: int = 0,
) -> OpenSegment:
    """Create the segment that begins at `boundary`, with these records in its first batch.

    It is durable when this returns. Raises NoSpace before the segment has its name; then no file is
    left.
    """
    marks = marks_of(replica_id, generation)
    pieces: list[bytes] = []
    add_segment_header(
        pieces,
        marks.first,
        boundary,
        replica_id=replica_id,
        cluster_id=cluster_id,
        generation=generation,
    )
    header_sectors = sectors_for(FILE_HEADER_BYTES + START_RECORD_BYTES + sum(map(len, pieces)))
    add_records(pieces, marks.first)
    content_bytes = FILE_HEADER_BYTES + START_RECORD_BYTES + sum(map(len, pieces))
    extent = sectors_for(content_bytes)
    limit = max(1, segment_bytes // SECTOR_BYTES)
    allocated = _file_sectors(extent, limit, recent_large_sectors)
    header = BatchHeader(boundary.sequence, extent, allocated, content_bytes)
    content = pack_batch(pieces, marks.first, header, file_header=make_file_header(SEGMENT_MAGIC))
    path = directory.new_segment_path(generation)
    file = _create_replacing(disk, path)
    try:
        file.write_at(0, pack_sectors(content, extent, marks))
        if allocated > extent:
            file.write_at(extent * SECTOR_BYTES, bytes((allocated - extent) * SECTOR_BYTES))
        file.sync()
        disk.rename(path, directory.segment_path(generation))
        with no_space_is_failure():
            disk.sync_directory(directory.log_path)
    except NoSpace:
        file.close()
        disk.remove(path)
        raise
    except BaseException:
        file.close()
        raise
    return OpenSegment(
        file,
        generation=generation,
        marks=marks,
        end_sector=extent,
        allocated_sectors=allocated,
        limit_sectors=limit,
        header_sectors=header_sectors,
        recent_large_sectors=recent_large_sectors,
    )


def _create_replacing(disk: Disk, path: str) -> File:
    """Create an empty file, in place of one that a crash may have left."""
    if disk.exists(path):
        disk.remove(path)
    return disk.create(path)


@contextmanager
def no_space_is_failure() -> Iterator[None]:
    """Raise StorageFailure instead of NoSpace, where a batch is written into allocated space.

    If there is no space all the same, it is unknown what was written.
    """
    try:
        yield
    except NoSpace as error:
        raise StorageFailure(
            f"a write into allocated space failed for lack of space: {error}"
        ) from error


def _reserved_sectors(limit_sectors: int) -> int:
    """Return how many of a segment's sectors are reserved for batches without entries."""
    return min(RESERVED_SECTORS, limit_sectors // SMALL_SEGMENT_DIVISOR)


def _minimum_free_sectors(limit_sectors: int) -> int:
    """Return how many sectors should at least be free after a batch."""
    return _reserved_sectors(limit_sectors) + min(
        LOW_WATER_SECTORS, limit_sectors // SMALL_SEGMENT_DIVISOR
    )


def _file_sectors(needed_sectors: int, limit_sectors: int, recent_large_sectors: int) -> int:
    """Return the length to which a segment is allocated if it needs so many sectors.

    This is a multiple of `CHUNK_SECTORS`, but at most the segment's limit, unless more is needed.
    """
    large = min(LARGE_AHEAD_COUNT * recent_large_sectors, LARGE_AHEAD_SECTORS)
    wanted = needed_sectors + _minimum_free_sectors(limit_sectors) + large
    ahead = -(-wanted // CHUNK_SECTORS) * CHUNK_SECTORS
    return max(needed_sectors + _reserved_sectors(limit_sectors), min(ahead, limit_sectors))


class LogRange:
    """The indexes of the log's entries, and their terms.

    The log contains the entries after `base_index`, up to `last_index`. `snapshot_index` is the
    last entry of the newest snapshot in the log, or 0. Entries in a snapshot are committed, so
    nothing up to `floor_index`, the higher of `base_index` and `snapshot_index`, is ever replaced.

    Terms are stored as the first index of each term. Invariant: they are known from `base_index` or
    `snapshot_index` on, up to `last_index`.
    """

    __slots__ = ("_terms", "base_index", "floor_index", "last_index", "snapshot_index")

    def __init__(self, base_index: int = 0) -> None:
        """Begin an empty log after `base_index`."""
        self.base_index = base_index
        self.floor_index = base_index
        self.last_index = base_index
        self.snapshot_index = 0
        self._terms: list[tuple[int, int]] = []  # first index, term

    def copy(self) -> "LogRange":
        other = LogRange(self.base_index)
        other.floor_index = self.floor_index
        other.last_index = self.last_index
        other.snapshot_index = self.snapshot_index
        other._terms = self._terms[:]
        return other

    def term_at(self, index: int) -> int:
        """Return the term of the entry at `index`, or 0 if it is unknown."""
        if index > self.last_index:
            return 0
        count = bisect_right(self._terms, index, key=_first_index)
        return self._terms[count - 1][1] if count else 0

    def extend(self, entries: Sequence[LogEntry]) -> None:
        """Append these entries. Terms never decrease along a log."""
        term = self._terms[-1][1] if self._terms else 0
        if not entries[0].term == term == entries[-1].term:
            for entry in entries:
                if entry.term != term:
                    term = entry.term
                    self._terms.append((entry.index, term))
        self.last_index = entries[-1].index

    def truncate(self, index: int) -> None:
        """Remove the entries from `index` on."""
        self.last_index = index - 1
        while self._terms and self._terms[-1][0] >= index:
            self._terms.pop()

    def contradicts(self, index: int, term: int) -> bool:
        """Return whether the log ends before a snapshot's last entry, or has another term there."""
        return index > self.last_index or (index > self.floor_index and self.term_at(index) != term)

    def add_snapshot(self, index: int, term: int, *, voids: bool) -> None:
        """Note a snapshot. If it `voids` the log, the log continues after the snapshot."""
        if voids:
            self.base_index = index
            self.last_index = index
            self._terms = [(index, term)]
        self.snapshot_index = max(self.snapshot_index, index)
        self.floor_index = max(self.base_index, self.snapshot_index)
        known = bisect_right(self._terms, self.snapshot_index, key=_first_index)
        del self._terms[: max(0, known - 1)]


def _first_index(term: tuple[int, int]) -> int:
    return term[0]


class LogState:
    """The state at the end of the log, after its last batch.

    `configurations` are the one at the beginning of the log, or at the newest snapshot, and all
    later ones, by index. The last one is current.

    `segment_starts` are generation and first index of the segments at which the log could begin if
    all older ones were deleted, because no later record replaces an entry before that index.
    Invariant: their indexes never decrease.
    """

    def __init__(self) -> None:
        """Begin with an empty log."""
        self.hard_state = HardState(term=0, voted_for=0)
        self.span = LogRange()
        self.configurations: list[LoggedConfiguration] = []
        self.segment_starts: list[tuple[int, int]] = []

    @property
    def last_index(self) -> int:
        """The index of the last entry, or of the snapshot if no entry follows it."""
        return self.span.last_index

    def copy(self) -> "LogState":
        other = LogState()
        other.hard_state = self.hard_state
        other.span = self.span.copy()
        other.configurations = self.configurations[:]
        other.segment_starts = self.segment_starts[:]
        return other

    def begin_after(
        self, index: int, hard_state: HardState, configuration: LoggedConfiguration
    ) -> None:
        """Begin a log whose entries up to `index` were deleted, with the state at that point."""
        self.hard_state = hard_state
        self.span = LogRange(index)
        self.configurations = [configuration]

    def truncate(self, index: int) -> None:
        """Remove the entries from `index` on."""
        self.span.truncate(index)
        while self.configurations and self.configurations[-1].index >= index:
            self.configurations.pop()
        self._forget_segment_starts(index)

    def add_snapshot(self, snapshot: LoggedSnapshot) -> None:
        """Apply a snapshot record."""
        self.span.add_snapshot(snapshot.index, snapshot.term, voids=snapshot.voids)
        known = self.configurations
        if snapshot.voids:
            known[:] = [snapshot.configuration]
            self._forget_segment_starts(snapshot.index + 1)
        while len(known) > 1 and known[1].index <= self.span.snapshot_index:
            del known[0]

    def begin_segment(self, generation: int) -> None:
        """Note that a segment begins here."""
        self.segment_starts.append((generation, self.last_index + 1))

    def first_needed_segment(self, index: int) -> int:
        """Return the latest segment at which the log can begin without the entries up to `index`.

        Older segments are forgotten. Return 0 if there is no such segment.
        """
        while len(self.segment_starts) > 1 and self.segment_starts[1][1] <= index + 1:
            del self.segment_starts[0]
        usable = self.segment_starts and self.segment_starts[0][1] <= index + 1
        return self.segment_starts[0][0] if usable else 0

    def boundary(self, generation: int, end_sector: int, sequence: int) -> SegmentBoundary:
        """Return this point of the log, which is the end of the segment `generation`."""
        return SegmentBoundary(
            previous_generation=generation,
            previous_end_sector=end_sector,
            sequence=sequence,
            hard_state=self.hard_state,
            last_index=self.last_index,
            configuration=self.configurations[-1] if self.configurations else None,
        )

    def check(self, batches: Sequence[Batch]) -> None:
        """Raise ValueError if these batches cannot follow. That is a bug of the caller."""
        # Several batches must also follow from each other. A single one needs no copy.
        is_single = len(batches) == 1 and batches[0].snapshot is None
        span = self.span if is_single else self.span.copy()
        hard_state = self.hard_state
        for batch in batches:
            if batch.snapshot is not None:
                index, term = batch.snapshot.index, batch.snapshot.term
                span.add_snapshot(index, term, voids=span.contradicts(index, term))
            if batch.entries:
                first = batch.entries[0].index
                if not span.floor_index < first <= span.last_index + 1:
                    raise ValueError(
                        f"batch {batch.number} begins at entry {first}, but the log ends at entry "
                        f"{span.last_index}, and entries up to {span.floor_index} cannot be "
                        "replaced"
                    )
                for expected, entry in enumerate(batch.entries, first):
                    if entry.index != expected:
                        raise ValueError(
                            f"batch {batch.number} has entry {entry.index} instead of {expected}"
                        )
                if not is_single:
                    span.truncate(first)
                    span.extend(batch.entries)
            if batch.hard_state is not None:
                problem = hard_state_problem(hard_state, batch.hard_state)
                if problem:
                    raise ValueError(f"batch {batch.number} {problem}")
                hard_state = batch.hard_state

    def add_batches(self, pieces: list[bytes], seed: int, batches: Sequence[Batch]) -> None:
        """Append the records of these batches, which were checked, to `pieces`, and apply them."""
        hard_state = self.hard_state
        for batch in batches:
            entries = batch.entries
            if batch.snapshot is not None:
                index, term = batch.snapshot.index, batch.snapshot.term
                snapshot = logged_snapshot(batch.snapshot, voids=self.span.contradicts(index, term))
                self.add_snapshot(snapshot)
                add_snapshot_record(pieces, seed, snapshot)
            if entries:
                if entries[0].index <= self.last_index:
                    self.truncate(entries[0].index)
                    add_record(pieces, seed, RecordKind.TRUNCATION, 0, entries[0].index, 0)
                add_entries(pieces, seed, entries)
                for entry in entries:
                    if entry.kind is EntryKind.CONFIGURATION:
                        payload = pack_payload(entry)
                        self.configurations.append(
                            LoggedConfiguration(index=entry.index, term=entry.term, payload=payload)
                        )
                self.span.extend(entries)
            hard_state = batch.hard_state or hard_state
        if hard_state != self.hard_state:
            self.hard_state = hard_state
            add_record(
                pieces,
                seed,
                RecordKind.HARD_STATE,
                IN_DOUBT if hard_state.in_doubt else NO_DOUBT,
                hard_state.voted_for,
                hard_state.term,
            )

    def _forget_segment_starts(self, index: int) -> None:
        while self.segment_starts and self.segment_starts[-1][1] > index:
            self.segment_starts.pop()


def hard_state_problem(before: HardState, after: HardState) -> str:
    """Return why `after` cannot follow `before` as hard state, or "" if it can."""
    if after.term < before.term:
        return f"lowers the term from {before.term} to {after.term}"
    if after.term == before.term and before.voted_for not in (0, after.voted_for):
        return (
            f"changes the vote in term {after.term} "
            f"from {before.voted_for:016x} to {after.voted_for:016x}"
        )
    return ""


def delete_segments_before(disk: Disk, directory: DataDirectory, generation: int) -> None:
    """Delete the segments older than `generation`, the first one that is needed.

    The newest of them is deleted first, and this is synced before the others are deleted. So after
    a crash at any point, the log either is complete or begins at `generation`. Segments before a
    gap are void, and the next start deletes them.
    """
    older = [found for found in reversed(directory.generations()) if found < generation]
    for position, old in enumerate(older):
        disk.remove(directory.segment_path(old))
        if position == 0:
            disk.sync_directory(directory.log_path)
    if len(older) > 1:
        disk.sync_directory(directory.log_path)
