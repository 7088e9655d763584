"""What the storage does when the disk is full, and how it avoids that.

Space is allocated before it is needed, as maintenance between batches. So the disk is found to be
full during maintenance, and never in the middle of a batch. From then on entries are refused, but
terms and votes can still be written into space that the log keeps for them. `SnapshotReserve` keeps
space for one snapshot, because only a new snapshot allows old segments to be deleted. Nothing that
needs space is tried again until `look_for_space` finds enough of it.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum

from raftpi.errors import NoSpace
from raftpi.raft.log import LogEntry
from raftpi.storage.directory import DataDirectory
from raftpi.storage.disk import Disk, File
from raftpi.storage.wal_writer import OpenSegment


@dataclass(frozen=True, slots=True, kw_only=True)
class OutOfSpace:
    """The disk is full, so no entries are accepted.

    `text` says which operation failed. `free_bytes` are left on the file system, and `wanted_bytes`
    are needed before entries are accepted again. `accepts_votes` says whether a term or a vote can
    still be written.
    """

    text: str
    free_bytes: int
    wanted_bytes: int
    accepts_votes: bool


SLICE_BYTES = 512 * 1024
# A reserve that is too small is made larger than the newest snapshot by a quarter of its size.
MARGIN_DIVISOR = 4


class SnapshotReserve:
    """The file `snapshots/reserve`, which keeps space for one snapshot.

    It is filled with zeros, so that its blocks are really allocated. If the disk is full, a
    snapshot is written over it, and the file is renamed to the snapshot's name at the end. So no
    other program can take the space in between. This needs a file system that writes in place. A
    snapshot that is no longer needed becomes the next reserve.

    With `minimum_bytes` 0 there is no reserve. Invariant: `size_bytes` of the file are allocated,
    or it is 0 while the file is missing or in use.
    """

    def __init__(self, disk: Disk, directory: DataDirectory, minimum_bytes: int = 0) -> None:
        """Change nothing yet; see `find_existing`."""
        self.size_bytes = 0
        self._disk = disk
        self._directory = directory
        self._minimum_bytes = minimum_bytes
        self._needed_bytes = minimum_bytes
        self._is_in_use = False

    def find_existing(self) -> None:
        """Use the reserve that an earlier run left, if there is one."""
        path = self._directory.reserve_path
        if self._disk.exists(path):
            self.size_bytes = self._disk.size(path)

    def set_snapshot_size(self, snapshot_bytes: int) -> None:
        """Adapt the wanted size to that of the newest snapshot."""
        if self._minimum_bytes:
            self._needed_bytes = max(self._minimum_bytes, snapshot_bytes)

    @property
    def is_in_use(self) -> bool:
        """Whether a snapshot is being written over the file."""
        return self._is_in_use

    @property
    def missing_bytes(self) -> int:
        """How much must still be written until one snapshot has enough space."""
        if self._is_in_use or self.size_bytes >= self._needed_bytes:
            return 0
        return self._wanted_bytes - self.size_bytes

    def grow(self) -> None:
        """Write the next `SLICE_BYTES` of what is missing. Raises NoSpace, with nothing changed."""
        path = self._directory.reserve_path
        count = min(SLICE_BYTES, self.missing_bytes)
        free_bytes = self._disk.free_bytes(self._directory.path)
        if free_bytes < count:
            raise NoSpace(f"cannot reserve {count} bytes in {path}: only {free_bytes} are free")
        is_new = not self._disk.exists(path)
        file = self._disk.create(path) if is_new else self._disk.open(path)
        try:
            file.write_at(self.size_bytes, bytes(count))
            file.sync()
        finally:
            file.close()
        if is_new:
            self._disk.sync_directory(self._directory.snapshots_path)
        self.size_bytes += count

    def open_for_snapshot(self) -> File | None:
        """Open the file to write a snapshot over it. Return None if it is missing or in use."""
        if not self.size_bytes:
            return None
        file = self._disk.open(self._directory.reserve_path)
        self.size_bytes = 0
        self._is_in_use = True
        return file

    def release(self) -> None:
        """Take the file back, because the snapshot in it was discarded."""
        self._is_in_use = False
        self.size_bytes = self._disk.size(self._directory.reserve_path)

    def mark_renamed(self) -> None:
        """Note that the file is a finished snapshot now, so that a new reserve is needed."""
        self._is_in_use = False

    def reuse(self, path: str) -> bool:
        """Make the file at `path`, which is no longer needed, the reserve if there is none.

        Return False if the file was not used; then the caller must delete it. The caller syncs the
        directory.
        """
        if not self._minimum_bytes or self._is_in_use or self.size_bytes:
            return False
        self._disk.rename(path, self._directory.reserve_path)
        self.size_bytes = self._disk.size(self._directory.reserve_path)
        return True

    @property
    def _wanted_bytes(self) -> int:
        if self._needed_bytes == self._minimum_bytes:
            return self._minimum_bytes
        return self._needed_bytes + self._needed_bytes // MARGIN_DIVISOR


# After the disk was full, this much must be free in addition to the missing part of the reserve:
# the space that is allocated ahead next, and as much again, so that the disk is not full again at
# once. Two segments are enough if they are smaller.
SPARE_BYTES = 1024 * 1024
SPARE_SEGMENTS = 2


class MaintenanceTask(Enum):
    DELETE_OLD = "delete old"  # segments and snapshots that no start needs any more
    GROW = "grow"  # allocate more space in the current segment
    NEXT_SEGMENT = "next segment"
    IDENTITY = "identity"  # write the newest generation into the file `identity`
    RESERVE = "reserve"


class StorageMaintenance:
    """Decides which maintenance is due, and whether the disk is full.

    Maintenance is done in short tasks, so that a new batch does not wait long. Invariant: while the
    disk is full, the only task is to delete old files, until `look_for_space` finds enough space.
    The disk counts as full until all tasks that need space were done.
    """

    def __init__(
        self, disk: Disk, directory: DataDirectory, reserve: SnapshotReserve, *, segment_bytes: int
    ) -> None:
        self.reserve = reserve
        self.deletion_is_due = False
        self.identity_is_due = False
        self._disk = disk
        self._directory = directory
        self._spare_bytes = min(SPARE_BYTES, SPARE_SEGMENTS * segment_bytes)
        self._text = ""
        self._needed_bytes = 0
        self._is_retrying = False

    def shortage(self, segment: OpenSegment | None) -> OutOfSpace | None:
        """Return the disk-full condition, or None if there is enough space."""
        if not self._text:
            return None
        return OutOfSpace(
            text=self._text,
            free_bytes=self._disk.free_bytes(self._directory.path),
            wanted_bytes=self._wanted_bytes,
            accepts_votes=segment is not None and segment.has_reserved_space,
        )

    def report_no_space(self, error: NoSpace, needed_bytes: int = 0) -> None:
        """Note that the disk is full. `needed_bytes` is the size of the refused entries."""
        self._text = str(error)
        self._is_retrying = False
        self._needed_bytes = needed_bytes

    def next_task(self, segment: OpenSegment | None) -> MaintenanceTask | None:
        """Return the task that is due now, or None."""
        if self.deletion_is_due:
            return MaintenanceTask.DELETE_OLD
        if self._text and not self._is_retrying:
            return None
        if segment is not None and segment.needs_space:
            return MaintenanceTask.GROW if segment.can_grow else MaintenanceTask.NEXT_SEGMENT
        if self.identity_is_due:
            return MaintenanceTask.IDENTITY
        return MaintenanceTask.RESERVE if self.reserve.missing_bytes else None

    def run(
        self, task: MaintenanceTask, actions: dict[MaintenanceTask, Callable[[], None]]
    ) -> None:
        """Run the action for this task. Raises StorageFailure."""
        try:
            actions[task]()
        except NoSpace as error:
            self.report_no_space(error)

    def look_for_space(self, segment: OpenSegment | None) -> None:
        """Check how much space is free. If it is enough, the refused tasks become due again.

        If no byte is free, the disk counts as full even if no write was refused yet.
        """
        free_bytes = self._disk.free_bytes(self._directory.path)
        if self._text and free_bytes >= self._wanted_bytes:
            self._is_retrying = True
        elif not (self._text or free_bytes):
            self.report_no_space(
                NoSpace(f"the file system of {self._directory.path} has no free space")
            )
        self.end_shortage(segment)

    def end_shortage(self, segment: OpenSegment | None) -> None:
        """Note that the disk is no longer full, if no task needs space any more."""
        if self._is_retrying and self.next_task(segment) is None:
            self._text = ""
            self._is_retrying = False

    @property
    def _wanted_bytes(self) -> int:
        return self.reserve.missing_bytes + self._spare_bytes + 2 * self._needed_bytes


def unused_log_bytes(
    disk: Disk,
    directory: DataDirectory,
    segment_starts: Sequence[tuple[int, int]],
    entries: Sequence[LogEntry],
) -> int:
    """Return how many bytes of the log's segments are not used by entries.

    Every start begins a segment, with zeros written ahead. So many starts with few writes leave
    many nearly empty segments, which can only be deleted after a new snapshot. That is why this
    counts when the node decides whether a snapshot is due.

    Only segments that contain nothing but `entries` are counted: those after the newest snapshot.
    `segment_starts` are generation and first index of the log's segments, in ascending order.
    Raises StorageFailure.
    """
    if not entries:
        return 0
    first_index = entries[0].index
    counted = [start for start in segment_starts if start[1] >= first_index]
    if not counted:
        return 0
    file_bytes = sum(disk.size(directory.segment_path(generation)) for generation, _ in counted)
    contained = entries[counted[0][1] - first_index :]
    return max(0, file_bytes - sum(entry.size_bytes() for entry in contained))
