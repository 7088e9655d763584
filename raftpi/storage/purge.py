"""Removes from a running node's files what was there before a log entry, for `raftpi forget`.

The steps are those with which the scrub replaces a corrupt segment: the log continues in a new
segment, a snapshot that reaches up to that segment is read back from the disk, and only then older
segments and snapshots are deleted, and the copies of torn batches of those segments. The node must
finish or discard an older snapshot that it is writing or receiving. At last the reserve is zeroed,
since it may be an old snapshot. Each step follows from the files, so the work goes on after a
crash. Nothing else is touched, such as data that a restore or a repair has set aside.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from raftpi.errors import NoSpace, StorageFailure
from raftpi.storage.damage import DamageFound
from raftpi.storage.disk_space import SLICE_BYTES
from raftpi.storage.scrub import ScrubbedStore
from raftpi.storage.snapshots import SnapshotReader
from raftpi.storage.store import NodeStorage


@dataclass(frozen=True, slots=True, kw_only=True)
class PurgeStep:
    """The result of one step. Without any of the first three fields, the work must wait.

    `needed_index`: the node must make a snapshot that reaches at least to this entry.
    `corruption` describes a new snapshot that could not be read back, or is "".
    """

    is_done: bool = False
    can_go_on: bool = False
    needed_index: int = 0
    corruption: str = ""

    @property
    def is_waiting(self) -> bool:
        """Whether the work waits for the node, or for free space."""
        return not (self.is_done or self.can_go_on)


class Purger:
    """Does the work in short steps. Call it only where `append` is called, like the scrub."""

    def __init__(self, store: NodeStorage) -> None:
        self._store = store
        self._log = ScrubbedStore(store)
        # The index of the snapshot that is being read back, and its remaining slices.
        self._verification: tuple[int, Iterator[int]] | None = None
        self._zeroed_bytes = 0

    def step(self, index: int) -> PurgeStep:
        """Go on removing all entries up to `index`, and all snapshots from before it.

        Raises StorageFailure if a write fails; then `append` raises that too.
        """
        store = self._store
        if store._segment is None or store._failure:
            return PurgeStep()
        # The entries that a snapshot from the leader has voided may have any earlier value.
        last_old_index = max(index, store._end.span.base_index)
        try:
            if self._has_older_files(index, last_old_index):
                self._zeroed_bytes = 0
                return self._replace_files(last_old_index)
            if any(one < index for one in store._directory.unfinished_snapshot_indexes()):
                return PurgeStep()
            self._delete_torn_copies()
            return self._zero_reserve()
        except NoSpace:
            return PurgeStep()
        except StorageFailure:
            store._failure = store._failure or "the removal of forgotten values failed"
            raise

    def _has_older_files(self, index: int, last_old_index: int) -> bool:
        directory = self._store._directory
        first_indexes = dict(self._log.segment_starts)
        has_older_entries = first_indexes.get(directory.generations()[0], 0) <= last_old_index
        return has_older_entries or any(one < index for one in directory.snapshot_indexes())

    def _replace_files(self, index: int) -> PurgeStep:
        log = self._log
        later = [first_index for _, first_index in log.segment_starts if first_index > index]
        if not later:
            if self._store._end.last_index < index:  # a leader can apply what it has not written
                return PurgeStep()
            log.begin_segment()
            return PurgeStep(can_go_on=True)
        log.record_rewritten()
        needed_index = later[0] - 1
        if not log.kept or log.kept[-1].index < needed_index:
            return PurgeStep(needed_index=needed_index)
        newest = log.kept[-1].index
        if self._verification is None or self._verification[0] != newest:
            self._verification = newest, self._slices_of(newest)
        try:
            if next(self._verification[1], None) is not None:
                return PurgeStep(can_go_on=True)
        except (DamageFound, StorageFailure) as error:
            self._verification = None
            log.mark_damaged(newest)
            path = self._store._directory.snapshot_path(newest)
            return PurgeStep(needed_index=needed_index, corruption=f"{path}: {error}")
        self._verification = None
        log.delete_up_to_newest()
        return PurgeStep(can_go_on=True)

    def _delete_torn_copies(self) -> None:
        disk, directory = self._store._disk, self._store._directory
        first_kept = directory.torn_copy_path(directory.generations()[0], 0)
        for path in directory.torn_copies():
            if path < first_kept:
                disk.remove(path)
                disk.sync_directory(directory.log_path)

    def _slices_of(self, index: int) -> Iterator[int]:
        disk, directory = self._store._disk, self._store._directory
        reader = SnapshotReader(disk, directory, index, self._log.identity, read=disk.reread)
        yield from reader.verify_slices(block_count=1)

    def _zero_reserve(self) -> PurgeStep:
        """Check the next slice of the reserve. Only one that has data is written."""
        store, offset_bytes = self._store, self._zeroed_bytes
        if store._reserve.is_in_use:
            self._zeroed_bytes = 0
            return PurgeStep()
        if offset_bytes >= store._reserve.size_bytes:
            self._zeroed_bytes = 0
            return PurgeStep(is_done=True)
        path = store._directory.reserve_path
        length_bytes = min(SLICE_BYTES, store._reserve.size_bytes - offset_bytes)
        if not self._is_zeroed(path, offset_bytes, length_bytes):
            file = store._disk.open(path)
            try:
                file.write_at(offset_bytes, bytes(length_bytes))
                file.sync()
            finally:
                file.close()
        self._zeroed_bytes += length_bytes
        return PurgeStep(can_go_on=True)

    def _is_zeroed(self, path: str, offset_bytes: int, length_bytes: int) -> bool:
        try:
            return self._store._disk.reread(path, offset_bytes, length_bytes) == bytes(length_bytes)
        except StorageFailure:  # a sector that cannot be read is written again
            return False
