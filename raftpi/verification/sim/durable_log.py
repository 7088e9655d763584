"""What a virtual disk durably holds of a replica's log, read from the disk's bytes.

Each batch is read once, after its sync has returned. Only indexes, terms and votes of its records
are kept. The simulator compares them with what replicas promise and with what a restart finds.
"""

from struct import Struct

from raftpi.raft.ready import HardState
from raftpi.storage.directory import FILE_HEADER_BYTES, DataDirectory
from raftpi.storage.disk import SECTOR_BYTES
from raftpi.storage.recovery import RecoveredLog
from raftpi.storage.wal_format import (
    HEADER_BYTES,
    IN_DOUBT,
    MARK_BYTES,
    START_RECORD_BYTES,
    Marks,
    Record,
    RecordKind,
    SegmentHeader,
    parse_segment_header,
    unpack_sectors,
)
from raftpi.verification.sim.disk import VirtualDisk
from raftpi.verification.sim.virtual_time import Violation

# As in `storage.wal_format`.
_MARK = Struct("<I")
_ALL_ONES = 0xFFFFFFFF
_HEADER = Struct("<BBHIQQII")
_START = Struct("<IIQ")
_VOIDS = 1


class DurableLog:
    """The log on one disk, followed from the time when the disk was empty.

    `hard_state` is the durable term and vote, `longest_index` the highest index that the log has
    ever had.

    Invariant: `_terms` are the terms of the entries after `_base_index`; everything up to
    `_snapshot_index` is also in a snapshot.
    """

    __slots__ = (
        "_base_index",
        "_corrupted",
        "_directory",
        "_disk",
        "_generation",
        "_marks",
        "_next_path",
        "_path",
        "_replaced",
        "_sector",
        "_snapshot_index",
        "_terms",
        "hard_state",
        "longest_index",
    )

    def __init__(self, disk: VirtualDisk, path: str) -> None:
        """Create an empty log; `path` is that of the data directory."""
        self.hard_state = HardState(term=0, voted_for=0)
        self.longest_index = 0
        self._disk = disk
        self._directory = DataDirectory(disk, path)
        self._base_index = 0
        self._snapshot_index = 0
        self._terms: list[int] = []
        # What the last batch has replaced, in this order: the base index before, a position in
        # `_terms`, and the terms from there on.
        self._replaced: list[tuple[int, int, list[int]]] = []
        # Index and term of the entries that were lost when the end of the log was damaged.
        self._corrupted: list[tuple[int, int]] = []
        self._marks = Marks(0, 0)
        self._begin_segment(0)

    @property
    def last_index(self) -> int:
        """The index of the last entry, or of the snapshot if no entry follows it."""
        return self._base_index + len(self._terms)

    @property
    def snapshot_index(self) -> int:
        """The last index of the newest snapshot that the log names, or 0."""
        return self._snapshot_index

    def term_at(self, index: int) -> int:
        """Return the term of the entry at `index`, or 0 if there is none."""
        position = index - self._base_index - 1
        return self._terms[position] if 0 <= position < len(self._terms) else 0

    def holds(self, index: int, term: int) -> bool:
        """Whether the entry with this index and term is in the log or in a snapshot.

        If it is, all earlier entries are as well: two logs that contain the same entry are equal up
        to it (paper 5.3).
        """
        return index <= self._snapshot_index or self.term_at(index) == term > 0

    def has_held(self, index: int, term: int) -> bool:
        """Whether the log holds this entry, or held it until its end was damaged.

        An acknowledgement from before the damage may still be on its way.
        """
        return self.holds(index, term) or (index, term) in self._corrupted

    # --- reading new batches ----------------------------------------------------------------

    def started(self) -> None:
        """Read on after a start, which continues in the last segment or in a new one."""
        generations = self._directory.generations()
        if generations and generations[-1] != self._generation:
            self._begin_segment(generations[-1])
            if not self._read_next_batch():
                raise Violation("storage", f"{self._path} is in use, and is not durable")
        while self._read_next_batch():
            pass

    def written(self) -> None:
        """Read the batches that were just synced."""
        while not self._read_next_batch():
            if not self._disk.durable(self._next_path):
                return
            # The first batch of a segment may contain only the segment header.
            self._begin_segment(self._generation + 1)
            self._read_next_batch()

    def lost_end(self, left: RecoveredLog) -> None:
        """Note that the end of the log was damaged, and that `left` remains."""
        terms = [entry.term for entry in left.entries]
        base_index = left.end.span.base_index
        for index in range(base_index + 1, self.last_index + 1):
            position = index - base_index - 1
            term = self.term_at(index)
            if position >= len(terms) or terms[position] != term:
                self._corrupted.append((index, term))
        self._base_index, self._terms = base_index, terms
        self.hard_state = left.hard_state

    def _begin_segment(self, generation: int) -> None:
        """Continue with this segment."""
        self._generation = generation
        self._path = self._directory.segment_path(generation)
        self._next_path = self._directory.segment_path(generation + 1)
        self._sector = 0

    def _read_next_batch(self) -> bool:
        """Read the next batch; return False if it is not complete, because a sector has no mark.

        Checksums are not verified here: the next start does so, and its result is compared with
        this log.
        """
        data = self._disk.durable(self._path)
        at = self._sector * SECTOR_BYTES
        if len(data) < at + SECTOR_BYTES:
            return False
        (mark,) = _MARK.unpack_from(data, at)
        if self._sector == 0:
            self._marks = Marks(mark, mark ^ _ALL_ONES)
        if mark != self._marks.first or mark == 0:
            return False
        start = FILE_HEADER_BYTES if self._sector == 0 else 0
        extent, _, end = _START.unpack_from(data, at + MARK_BYTES + start + HEADER_BYTES)
        if extent == 1:
            content: bytes | None = data[at + MARK_BYTES : at + SECTOR_BYTES]
        else:
            content = unpack_sectors(data[at : at + extent * SECTOR_BYTES], self._marks)
        if content is None:
            return False
        self._sector += extent
        self._apply_records(content, start + START_RECORD_BYTES, end)
        return True

    def _apply_records(self, content: bytes, at: int, end: int) -> None:
        """Apply the records between `at` and `end` of a batch's content."""
        last_replaced, self._replaced = self._replaced, []
        while at < end:
            kind, detail, _, length, index, term, _, _ = _HEADER.unpack_from(content, at)
            at += HEADER_BYTES + length
            if kind == RecordKind.ENTRY:
                self._terms.append(term)
            elif kind == RecordKind.HARD_STATE:
                self.hard_state = HardState(term=term, voted_for=index, in_doubt=detail == IN_DOUBT)
            elif kind == RecordKind.TRUNCATION:
                self._remove_from(index)
            elif kind == RecordKind.SNAPSHOT:
                self._apply_snapshot(index, voids=detail == _VOIDS)
            elif kind == RecordKind.SEGMENT_HEADER:
                payload = content[at - length : at]
                head = parse_segment_header(Record(kind, detail, index, term, payload), 0)
                if head.first_index > self.last_index + 1:
                    for self._base_index, position, terms in reversed(last_replaced):
                        self._terms[position:] = terms
                self._apply_segment_header(head)

    def _apply_segment_header(self, head: SegmentHeader) -> None:
        """Continue the log after the last index that the segment header names.

        A start repeats the last batch in a new segment. So this may be less than the log has, or
        more if that batch has replaced entries.
        """
        if head.first_index > self.last_index + 1:
            raise Violation("storage", f"{self._path} does not continue the log")
        self._remove_from(head.first_index)
        self.hard_state = head.hard_state

    def _apply_snapshot(self, index: int, *, voids: bool) -> None:
        if voids:
            self._replaced.append((self._base_index, 0, self._terms))
            self._terms = []
            self._base_index = index
        self._snapshot_index = max(self._snapshot_index, index)

    def _remove_from(self, index: int) -> None:
        """Remove the entries from `index` on."""
        self.longest_index = max(self.longest_index, self.last_index)
        position = max(0, index - self._base_index - 1)
        self._replaced.append((self._base_index, position, self._terms[position:]))
        del self._terms[position:]
