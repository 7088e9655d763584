"""Repairs a data directory (`raftpi fsck --repair`), or sets its content aside (`raftpi rejoin`).

Only data that is certainly right is written, so that no promise to other nodes is forgotten:

- the file `identity`, and batches of which every byte is known, are restored: see `reconstruct`;
- a single stray byte after the end of the log is set to zero if there was never a batch;
- a corrupt snapshot that a start does not need is renamed;
- unfinished files, which were never relied on, are deleted.

All other damage stays, because only the cluster has the data. A segment is not repaired in place,
because a disk that tears whole pages could damage valid sectors: it is written to a new file, which
is synced and renamed. So after a crash the old or the repaired file is there, and the repair can be
run again. Before data is changed, the original is saved in `before-repair-…`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from raftpi.errors import DamagedData, DirectoryRefused, StorageFailure
from raftpi.fsck.check import Inspection, RepairAction, check_is_directory, inspect
from raftpi.fsck.reconstruct import restore_segment
from raftpi.fsck.segments import SegmentReport
from raftpi.storage.directory import PREPARED, DataDirectory, read_identity, write_identity
from raftpi.storage.disk import SECTOR_BYTES, Disk
from raftpi.storage.recovery import read_contents
from raftpi.storage.wal_format import RecordHeader


@dataclass(frozen=True, slots=True, kw_only=True)
class Repaired:
    """One change. `kept` is where the original was saved, or "" if it contained nothing."""

    path: str
    text: str
    kept: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairReport:
    """What was changed, and the state of the directory after it."""

    done: tuple[Repaired, ...]
    after: Inspection


def repair(disk: Disk, path: str, payloads: Mapping[RecordHeader, bytes]) -> RepairReport:
    """Lock the directory at `path` and repair it.

    `payloads` are copies of lost ones from other nodes. Each is only used if it fits its header.
    Raises DirectoryRefused if this is no data directory or it is in use, StorageFailure, NoSpace.
    """
    directory = DataDirectory(disk, path)
    check_is_directory(disk, directory)
    lock = disk.lock(directory.lock_path)
    try:
        work = _Repair(disk, directory)
        done = list(work.run(payloads))
        return RepairReport(done=tuple(done), after=work.inspection())
    finally:
        lock.release()


class _Repair:
    def __init__(self, disk: Disk, directory: DataDirectory) -> None:
        self._disk = disk
        self._directory = directory
        self._found: Inspection | None = None

    def run(self, payloads: Mapping[RecordHeader, bytes]) -> Iterator[Repaired]:
        """Repair the identity first, because the segments need it, and the snapshots last."""
        if not self._directory.unfinished_set_aside():
            yield from self._identity()
            yield from self._segments(payloads)
            yield from self._snapshots()
        yield from self._unfinished()

    def _identity(self) -> Iterator[Repaired]:
        content = self.inspection().restored_identity
        if content is None:
            return
        directory = self._directory
        kept = directory.identity_backup_path
        self._save(kept, self._disk.read(directory.identity_path))
        self._disk.sync_directory(directory.path)
        write_identity(self._disk, directory, content)
        text = "restored the file from the headers of the log files"
        yield self._done(path=directory.identity_path, text=text, kept=kept)

    def _segments(self, payloads: Mapping[RecordHeader, bytes]) -> Iterator[Repaired]:
        found = self.inspection()
        for segment in found.segments:
            yield from self._segment(segment, {**payloads, **found.payloads})

    def _segment(
        self, segment: SegmentReport, payloads: Mapping[RecordHeader, bytes]
    ) -> Iterator[Repaired]:
        survey = segment.survey
        if survey is None or not survey.damages:
            return
        data = self._disk.read(segment.path)
        restored = restore_segment(data, survey, segment.marks, payloads)
        extents = list(_changed_extents(data, restored))
        if not extents:
            return
        directory = self._directory
        done: list[Repaired] = []
        for start, end in extents:
            kept = directory.segment_backup_path(segment.generation, start)
            self._save(kept, data[start:end])
            count = (end - start) // SECTOR_BYTES
            plural = "s" if count > 1 else ""
            text = f"restored {count} sector{plural} from offset {start}"
            done.append(Repaired(path=segment.path, text=text, kept=kept))
        new_path = directory.new_segment_path(segment.generation)
        self._write(new_path, restored)
        self._disk.sync_directory(directory.log_path)
        self._disk.rename(new_path, segment.path)
        self._disk.sync_directory(directory.log_path)
        self._found = None
        yield from done

    def _snapshots(self) -> Iterator[Repaired]:
        """Rename corrupt snapshots if the node would start without them."""
        found = self.inspection()
        damaged = {
            place.path
            for place in found.damages
            if found.verdict.starts and place.remedy is RepairAction.ALONE
        }
        for report in found.snapshots:
            if report.path not in damaged:
                continue
            kept = self._directory.snapshot_backup_path(report.index)
            self._disk.rename(report.path, kept)
            self._disk.sync_directory(self._directory.snapshots_path)
            text = "corrupt, but not needed: moved away; the next snapshot replaces it"
            yield self._done(path=report.path, text=text, kept=kept)

    def _unfinished(self) -> Iterator[Repaired]:
        directory = self._directory
        paths = [*directory.unfinished_segments(), *directory.unfinished_snapshots()]
        if self._disk.exists(directory.new_identity_path):
            paths.append(directory.new_identity_path)
        for path in paths:
            self._disk.remove(path)
            self._disk.sync_directory(path.rpartition("/")[0])
            yield self._done(path=path, text="unfinished file removed", kept="")

    def inspection(self) -> Inspection:
        """Return the report on the directory as it is now."""
        if self._found is None:
            self._found = inspect(self._disk, self._directory.path)
        return self._found

    def _done(self, path: str, text: str, kept: str) -> Repaired:
        """Return this change. The last inspection is not valid any more."""
        self._found = None
        return Repaired(path=path, text=text, kept=kept)

    def _save(self, path: str, data: bytes) -> None:
        """Save data that will be changed. The caller syncs the directory."""
        self._write(path, data)

    def _write(self, path: str, data: bytes) -> None:
        if self._disk.exists(path):
            self._disk.remove(path)
        file = self._disk.create(path)
        try:
            file.write_at(0, data)
            file.sync()
        finally:
            file.close()


def _changed_extents(before: bytes, after: bytes) -> Iterator[tuple[int, int]]:
    """Yield start and end offset of each run of sectors that differ."""
    start: int | None = None
    for at in range(0, len(after) + SECTOR_BYTES, SECTOR_BYTES):
        differs = before[at : at + SECTOR_BYTES] != after[at : at + SECTOR_BYTES]
        if differs and start is None:
            start = at
        elif not differs and start is not None:
            yield start, at
            start = None


@dataclass(frozen=True, slots=True, kw_only=True)
class DirectoryState:
    """Whether a node could use a directory.

    `is_fresh`: it contains nothing that a node must remember. `fault` is why no node can start with
    it, or "". `replica_id` and `cluster_id` are those of its owner, or 0 if unknown.
    `is_only_copy`: the node is the only member of a cluster that `found_cluster` has made.
    `snapshot_index` is that of its snapshot, or 0.
    """

    is_fresh: bool
    fault: str
    replica_id: int = 0
    cluster_id: int = 0
    is_only_copy: bool = False
    snapshot_index: int = 0


def check_directory_state(disk: Disk, path: str, node_id: int) -> DirectoryState:
    """Check whether the node `node_id` could start with the directory at `path`.

    Nothing is changed. Raises DirectoryRefused if it belongs to another node, and NewerVersion if a
    newer raftpi wrote it.
    """
    directory = DataDirectory(disk, path)
    if not disk.exists(path):
        return DirectoryState(is_fresh=True, fault="")
    if directory.has_prepared_cluster:
        fault = (
            "`raftpi recover` or `raftpi restore` was interrupted, and `raftpi recover "
            "--new-cluster` finishes it"
        )
        return DirectoryState(is_fresh=False, fault=fault)
    if directory.unfinished_set_aside():
        return DirectoryState(is_fresh=False, fault="the directory is only partly set aside")
    replica_id = 0
    try:
        found = read_identity(disk, directory)
        if found is None:
            # A start would take the directory for a new one, and delete these snapshots.
            kept = directory.snapshot_indexes()
            fault = f"{directory.snapshots_path} contains snapshots without a log" if kept else ""
            return DirectoryState(is_fresh=not kept, fault=fault)
        replica_id = found.identity.replica_id
        if found.identity.node_id != node_id:
            raise DirectoryRefused(
                f"{path} belongs to node {found.identity.node_id} ({found.identity.name}), and "
                f"this is node {node_id}: correct `id` or `data` in raftpi.toml. Nothing was "
                "changed"
            )
        contents = read_contents(disk, directory, found)
    except (DamagedData, StorageFailure) as error:
        return DirectoryState(is_fresh=False, fault=str(error), replica_id=replica_id)
    snapshot, entries = contents.snapshots.snapshot, contents.snapshots.entries
    configurations = [one.configuration for one in entries if one.configuration is not None]
    if snapshot is not None:
        configurations.insert(0, snapshot.configuration)
    last = configurations[-1] if configurations else None
    return DirectoryState(
        is_fresh=contents.log is None,
        fault="",
        is_only_copy=last is not None and bool(last.replaced_clusters) and len(last.members) == 1,
        replica_id=replica_id,
        cluster_id=found.identity.cluster_id,
        snapshot_index=snapshot.index if snapshot is not None else 0,
    )


def set_aside(disk: Disk, path: str, *, keeps_prepared: bool = False) -> str:
    """Move the content of the directory at `path` into `set-aside-N`, and return that path.

    The caller has locked the directory. Everything is durable when this returns. While the content
    is moved, the name ends with `.unfinished`. Then no node starts, because it would take the rest
    for the whole directory. If this is interrupted or raises StorageFailure or NoSpace, call it
    again to continue. With `keeps_prepared`, the files that are prepared for a new cluster stay.
    """
    directory = DataDirectory(disk, path)
    if directory.has_prepared_cluster and not keeps_prepared:
        # Nobody must continue with them when only some were moved.
        disk.remove(DataDirectory(disk, path, PREPARED).identity_path)
    unfinished = directory.unfinished_set_aside()
    if not unfinished:
        unfinished = directory.next_set_aside()
        disk.make_directory(unfinished)
    # After a crash it must be known that files were moved, so this is synced first.
    disk.sync_directory(path)
    for name in directory.names_to_set_aside(keeps_prepared=keeps_prepared):
        disk.move(f"{path}/{name}", f"{unfinished}/{name}")
    disk.sync_directory(unfinished)
    disk.sync_directory(path)
    kept = unfinished.removesuffix(".unfinished")
    disk.move(unfinished, kept)
    disk.sync_directory(path)
    return kept
