"""`NodeStorage`: the data directory of a node, with its identity, log and snapshots.

docs/FORMAT.md describes the files. `recovery` decides what a start does with them, `wal_writer`
appends to the log, and `disk_space` decides which maintenance is due between batches.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from raftpi.errors import NoSpace, StorageFailure
from raftpi.raft.log import LogEntry, SnapshotMeta
from raftpi.raft.ready import Batch, HardState
from raftpi.storage.ages_file import StoredAges, read_ages, write_ages
from raftpi.storage.damage import RecoveryNote
from raftpi.storage.directory import (
    DataDirectory,
    Identity,
    IdentityFile,
    bootstrapped_identity,
    check_owner,
    new_identity,
    write_identity,
)
from raftpi.storage.disk import Disk, Lock, MeteredDisk
from raftpi.storage.disk_space import (
    MaintenanceTask,
    OutOfSpace,
    SnapshotReserve,
    StorageMaintenance,
    unused_log_bytes,
)
from raftpi.storage.recovery import (
    RecoveredLog,
    delete_leftovers,
    read_contents,
    read_owner,
    reopen_segment,
    save_torn_copy,
    torn_tail_note,
    use_reopened_segment,
)
from raftpi.storage.snapshots import SnapshotDirectory, SnapshotReader, SnapshotWriter
from raftpi.storage.wal_format import SegmentBoundary, copy_records
from raftpi.storage.wal_writer import (
    AddRecords,
    LogState,
    OpenSegment,
    delete_segments_before,
    make_segment,
)

SEGMENT_BYTES = 8 * 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class RecoveredState:
    """The content of the directory when it was opened.

    `entries` begin at `first_index`, directly after `snapshot`, or at 1 without one. `notes` are
    for the journal. `unused_log_bytes`: see `disk_space.unused_log_bytes`.
    """

    identity: Identity
    hard_state: HardState
    snapshot: SnapshotMeta | None
    entries: tuple[LogEntry, ...]
    first_index: int
    notes: tuple[RecoveryNote, ...]
    unused_log_bytes: int


@dataclass(slots=True, kw_only=True)
class WriteStats:
    """What a write cost: how many bytes were written, and how many files and directories synced."""

    written_bytes: int
    sync_count: int


class NodeStorage:
    """An open data directory. It is created by `open`.

    `append` may run in its own thread, but never twice at the same time, nor at the same time as
    `close`, `do_maintenance` or a method for snapshots.

    Invariant: a batch is written only after the sync of the previous one has returned. After a
    failure nothing is written any more. NoSpace is not such a failure, because it is raised before
    any byte of a batch is written. Log segments are deleted only after a durable batch, and only if
    the older of the two kept snapshots contains their entries.
    """

    recovered: RecoveredState

    @classmethod
    def open(
        cls,
        *,
        disk: Disk,
        directory: str,
        node_id: int,
        name: str,
        mint_replica_id: Callable[[], int],
        segment_bytes: int = SEGMENT_BYTES,
        reserve_bytes: int = 0,
    ) -> "NodeStorage":
        """Open the directory, creating it if necessary, and recover its content.

        Everything in `recovered` is durable when this returns. `mint_replica_id` is only called for
        a new directory; it must return a random number from 1 to 2**64 - 1. Space is reserved for a
        snapshot of `reserve_bytes`, or of the newest snapshot's size if that is larger.

        Raises DirectoryRefused (in use, or another node's), DamagedData, NewerVersion, NoSpace,
        StorageFailure.
        """
        paths = DataDirectory(disk, directory)
        paths.make()
        store = cls(
            MeteredDisk(disk), paths, disk.lock(paths.lock_path), segment_bytes, reserve_bytes
        )
        try:
            store._start(node_id, name, mint_replica_id)
        except BaseException:
            store.close()
            raise
        return store

    def __init__(
        self,
        disk: MeteredDisk,
        directory: DataDirectory,
        lock: Lock,
        segment_bytes: int,
        reserve_bytes: int,
    ) -> None:
        """Use `open`."""
        self._disk = disk
        self._directory = directory
        self._lock: Lock | None = lock
        self._segment_bytes = segment_bytes
        self._segment: OpenSegment | None = None
        self._reserve = SnapshotReserve(disk, directory, reserve_bytes)
        self._maintenance = StorageMaintenance(
            disk, directory, self._reserve, segment_bytes=segment_bytes
        )
        self._snapshots = SnapshotDirectory(disk, directory, (), self._reserve)
        self._failure = ""
        self._end = LogState()
        self._sequence = 1
        self._findings: list[RecoveryNote] = []
        self._actions: dict[MaintenanceTask, Callable[[], None]] = {
            MaintenanceTask.DELETE_OLD: self._delete_old_files,
            MaintenanceTask.GROW: self._grow,
            MaintenanceTask.NEXT_SEGMENT: self._begin_empty_segment,
            MaintenanceTask.IDENTITY: self._write_identity,
            MaintenanceTask.RESERVE: self._reserve.grow,
        }

    def _start(self, node_id: int, name: str, mint_replica_id: Callable[[], int]) -> None:
        """Check who owns the directory, recover its content, and make that durable."""
        directory = self._directory
        found = read_owner(self._disk, directory)
        if found is None:
            found = new_identity(node_id, name, mint_replica_id())
            write_identity(self._disk, directory, found)
        check_owner(directory, found.identity, node_id, name)
        self._identity = found.identity
        contents = read_contents(self._disk, directory, found)
        directory.make_subdirectories()
        log, snapshots = contents.log, contents.snapshots
        self._findings = delete_leftovers(self._disk, directory, snapshots)
        self._snapshots = SnapshotDirectory(self._disk, directory, snapshots.kept, self._reserve)
        self._reserve.find_existing()
        if log is not None:
            self._continue_log(log, contents.generations)
            self._delete_old_files()
            self._snapshots.update_reserve()
        while log is None and self._reserve.missing_bytes:
            self._reserve.grow()
        snapshot, entries = snapshots.snapshot, snapshots.entries
        self.recovered = RecoveredState(
            identity=self._identity,
            hard_state=self._end.hard_state,
            snapshot=snapshot,
            entries=entries,
            first_index=snapshot.index + 1 if snapshot is not None else 1,
            notes=tuple(self._findings),
            unused_log_bytes=unused_log_bytes(
                self._disk, directory, self._end.segment_starts, entries
            ),
        )

    def forget_entries(self) -> None:
        """Free the recovered entries, once the replica has taken them."""
        self.recovered = replace(self.recovered, entries=())

    def append(self, batches: Sequence[Batch]) -> WriteStats:
        """Write these batches as one, and return when they are durable.

        If the first entry's index is not after the last one of the log, the log is replaced from
        there on. A snapshot in a batch must be finished; from now on it can be used for a start. If
        the log ends before that snapshot, or has another term there, it continues after the
        snapshot. The very first batch must contain the bootstrap entry or a snapshot, which states
        the cluster.

        Raises ValueError for batches that cannot follow, and NoSpace if the disk is full; both with
        nothing written. Batches without entries still find space when others do not. Raises
        StorageFailure if the disk fails; then all later calls raise it too.
        """
        if self._failure:
            raise StorageFailure(
                f"{self._directory.path} accepts no more writes, because {self._failure}: "
                "restart the node"
            )
        if self._lock is None:
            raise StorageFailure(f"{self._directory.path} was closed: open it again")
        self._end.check(batches)
        snapshots = [batch.snapshot for batch in batches if batch.snapshot is not None]
        for snapshot in snapshots:
            self._snapshots.check(snapshot)
        bytes_before, syncs_before = self._disk.written_bytes, self._disk.sync_count
        known = (None, self._end.hard_state)
        if snapshots or any(batch.entries or batch.hard_state not in known for batch in batches):
            identity, end = self._identity, self._end.copy()
            if self._segment is None:
                self._identity = bootstrapped_identity(identity, batches)
            # If an exception ends this early, it is unknown what the disk contains.
            self._failure = "an earlier write failed"
            try:
                self._write(batches)
            except NoSpace as error:
                self._identity, self._end, self._failure = identity, end, ""
                needed = sum(entry.size_bytes() for batch in batches for entry in batch.entries)
                self._maintenance.report_no_space(error, needed)
                raise
            for snapshot in snapshots:
                self._snapshots.add(snapshot)
                self._maintenance.deletion_is_due = True
            self._failure = ""
        return self._stats_since(bytes_before, syncs_before)

    @property
    def maintenance_is_due(self) -> bool:
        """Whether `do_maintenance` has something to do. Ask after each batch."""
        return not self._failure and self._maintenance.next_task(self._segment) is not None

    def do_maintenance(self) -> WriteStats:
        """Do one maintenance task: allocate space ahead of need, or delete old files.

        Raises StorageFailure; then `append` raises it too. If the disk is full, see `out_of_space`.
        """
        task = self._maintenance.next_task(self._segment)
        bytes_before, syncs_before = self._disk.written_bytes, self._disk.sync_count
        if task is not None:
            self._failure = "allocating disk space or deleting old files failed"
            self._maintenance.run(task, self._actions)
            self._failure = ""
            self._maintenance.end_shortage(self._segment)
        return self._stats_since(bytes_before, syncs_before)

    @property
    def out_of_space(self) -> OutOfSpace | None:
        """The disk-full condition, or None if there is enough free space."""
        return self._maintenance.shortage(self._segment)

    def report_no_space(self, error: NoSpace) -> None:
        """Note that there was no space for a snapshot, not even in the reserve."""
        self._maintenance.report_no_space(error)

    def look_for_space(self) -> None:
        """Check whether the disk still is full. If not, `do_maintenance` becomes due.

        This writes nothing itself.
        """
        self._maintenance.look_for_space(self._segment)

    def begin_snapshot(self, meta: SnapshotMeta, received: bool) -> SnapshotWriter:
        """Begin to write a snapshot, made by this node or `received` from another one.

        Raises ValueError if it belongs to another cluster, NoSpace, StorageFailure.
        """
        return self._snapshots.begin(meta, self._identity, received=received)

    def open_snapshot(self, index: int) -> SnapshotReader:
        """Open a finished snapshot, whether a batch has recorded it or not.

        Raises SnapshotGone if it does not exist (any more), DamagedData, StorageFailure.
        """
        return self._snapshots.open(index, self._identity)

    def snapshots(self) -> list[SnapshotMeta]:
        """Return the snapshots that the log has recorded, newest first: at most two."""
        return list(reversed(self._snapshots.kept))

    def lease_ages(self) -> StoredAges | None:
        """Return the ages that this replica has stored last, or None if they cannot be read."""
        return read_ages(self._disk, self._directory, self._identity)

    def store_lease_ages(self, ages: StoredAges) -> None:
        """Store the ages of long leases, unless the disk is full. Raises StorageFailure."""
        write_ages(self._disk, self._directory, self._identity, ages)

    def close(self) -> None:
        """Release the directory. Everything that was appended is durable already."""
        segment, self._segment = self._segment, None
        lock, self._lock = self._lock, None
        try:
            if segment is not None:
                segment.close()
        finally:
            if lock is not None:
                lock.release()

    def _stats_since(self, bytes_before: int, syncs_before: int) -> WriteStats:
        return WriteStats(
            written_bytes=self._disk.written_bytes - bytes_before,
            sync_count=self._disk.sync_count - syncs_before,
        )

    def _write(self, batches: Sequence[Batch]) -> None:
        """Write one batch into the current segment, or as the first one of a new segment."""
        add_records = partial(self._end.add_batches, batches=batches)
        has_entries = any(batch.entries for batch in batches)
        segment = self._segment
        if segment is None:
            self._begin_segment(1, self._end.boundary(0, 0, self._sequence), add_records)
        elif (segment.is_full and has_entries) or not segment.has_reserved_space:
            self._begin_next_segment(add_records)
        else:
            segment.append(self._sequence, add_records, may_use_reserve=not has_entries)
            self._sequence += 1

    def _begin_next_segment(self, add_records: AddRecords) -> None:
        segment = self._segment
        assert segment is not None
        boundary = self._end.boundary(segment.generation, segment.end_sector, self._sequence)
        self._begin_segment(segment.generation + 1, boundary, add_records)

    def _begin_empty_segment(self) -> None:
        """Begin the next segment ahead of need, with only its header."""
        end = self._end.copy()
        try:
            self._begin_next_segment(lambda pieces, seed: None)
        except NoSpace:
            self._end = end
            raise

    def _grow(self) -> None:
        assert self._segment is not None
        self._segment.grow()

    def _begin_segment(
        self, generation: int, boundary: SegmentBoundary, add_records: AddRecords
    ) -> None:
        self._end.begin_segment(generation)
        self._make_segment(generation, boundary, add_records)

    def _make_segment(
        self, generation: int, boundary: SegmentBoundary, add_records: AddRecords
    ) -> None:
        """Create a segment, use it in place of the current one, and update the file `identity`."""
        identity, before = self._identity, self._segment
        self._segment = make_segment(
            self._disk,
            self._directory,
            boundary,
            add_records,
            replica_id=identity.replica_id,
            cluster_id=identity.cluster_id,
            generation=generation,
            segment_bytes=self._segment_bytes,
            recent_large_sectors=before.recent_large_sectors if before is not None else 0,
        )
        if before is not None:
            before.close()
        self._sequence = boundary.sequence + 1
        self._write_identity()

    def _write_identity(self) -> None:
        """Write the newest generation into the file `identity`.

        If the disk is full, this is done later: an older generation there is correct, too.
        """
        assert self._segment is not None
        generation = self._segment.generation
        content = IdentityFile(identity=self._identity, newest_generation=generation)
        try:
            write_identity(self._disk, self._directory, content)
            self._maintenance.identity_is_due = False
        except NoSpace:
            self._maintenance.identity_is_due = True

    def _continue_log(self, log: RecoveredLog, generations: tuple[int, ...]) -> None:
        """Write the log's last batch again in a new segment; then delete void segments."""
        directory = self._directory
        if self._identity.cluster_id == 0:
            self._identity = replace(self._identity, cluster_id=log.cluster_id)
            self._add_note(
                "founding-completed",
                directory.identity_path,
                0,
                f"added the id of cluster {log.cluster_id:016x}: the node had stopped after it "
                "created the log, but before it recorded the cluster here",
            )
        if log.torn is not None:
            copy = save_torn_copy(self._disk, directory, log.torn)
            self._findings.append(torn_tail_note(log.torn, copy))
        self._end = log.end
        before = log.boundary.previous_generation
        chain = [header.generation for header in log.chain if header.generation <= before]
        try:
            self._make_segment(
                log.generation, log.boundary, partial(copy_records, records=log.last_records)
            )
        except NoSpace as error:
            self._reopen_segment(log, error)
            chain = [header.generation for header in log.chain]
        for generation in generations:
            if generation not in chain:
                self._disk.remove(directory.segment_path(generation))

    def _reopen_segment(self, log: RecoveredLog, error: NoSpace) -> None:
        """Continue in the last segment, because there is no space for a new one."""
        if log.torn is not None and log.torn.damaged_offset is not None:
            raise error  # only the header of a new segment can record `in_doubt`
        self._segment = reopen_segment(
            self._disk, self._directory, log, segment_bytes=self._segment_bytes
        )
        use_reopened_segment(self._end, log)
        self._sequence = log.boundary.sequence + (log.torn is None)
        self._maintenance.report_no_space(error)
        self._write_identity()

    def _delete_old_files(self) -> None:
        """Delete the segments and snapshots that no start needs any more."""
        needed = self._end.first_needed_segment(self._snapshots.deletable_index)
        delete_segments_before(self._disk, self._directory, needed)
        self._snapshots.delete_old()
        self._maintenance.deletion_is_due = False

    def _add_note(self, kind: str, path: str, offset: int, text: str) -> None:
        self._findings.append(RecoveryNote(kind=kind, path=path, offset=offset, text=text))
