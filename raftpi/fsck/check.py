"""Inspects a data directory for `raftpi fsck`: all damage, what it means, and how to repair it.

Whether a node would start is decided by the same code as at a start: see `check_start`. That stops
at the first damage, but the inspection continues through all other files. Nothing is changed and no
lock is taken. If a node is using the directory, data that is being written may look torn.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum

from raftpi.errors import DamagedData, DirectoryRefused, NewerVersion, RaftpiError, StorageFailure
from raftpi.fsck.newer_level import check_stored_level
from raftpi.fsck.reconstruct import DirectoryPayloads, collect_payloads, restore_identity
from raftpi.fsck.segments import DamagedBatch, FileUse, SegmentReport, SegmentSurvey, inspect_log
from raftpi.storage.damage import Damage, DamageFound, DamageKind, DamageRefused, RecoveryNote
from raftpi.storage.directory import DataDirectory, Identity, IdentityFile
from raftpi.storage.disk import SECTOR_BYTES, Disk
from raftpi.storage.recovery import DirectoryContents, read_contents, read_owner
from raftpi.storage.snapshots import KEPT_COUNT, SnapshotReader
from raftpi.storage.wal_format import RecordHeader, RecordKind, payload_fits
from raftpi.system.paths import quoted

# Payloads of these kinds can be restored from another node's log.
RESTORABLE_KINDS = (RecordKind.ENTRY, RecordKind.CONFIGURATION)


class RepairAction(Enum):
    """What repairs a damaged place."""

    ALONE = "repair"  # `fsck --repair`
    PEER = "repair-from-peer"  # `fsck --repair --from PEER`
    AFTER_LOG = "repair-log-first"  # whether it is needed is known after the log is repaired
    REJOIN = "rejoin"  # only the cluster has the data: `raftpi rejoin`
    NEWER = "install-newer"  # not damaged, but written by a newer raftpi

    def command(self, directory: str) -> str:
        """Return the command to run next for this directory."""
        if self is RepairAction.ALONE:
            return f"raftpi fsck --repair {quoted(directory)}"
        if self is RepairAction.PEER:
            return f"raftpi fsck --repair --from PEER {quoted(directory)}"
        if self is RepairAction.AFTER_LOG:
            return f"raftpi fsck {quoted(directory)}"
        if self is RepairAction.REJOIN:
            return "raftpi rejoin"
        return "install the newer version of raftpi again"


def repair_action_for(
    damage: Damage, survey: SegmentSurvey, payloads: Mapping[RecordHeader, bytes]
) -> RepairAction:
    """Return what repairs this damage of a segment.

    `payloads` are copies of lost ones in the same directory.
    """
    for damaged in survey.damaged_batches:
        if damaged.first_sector <= damage.offset // SECTOR_BYTES < damaged.end_sector:
            return _action_for_batch(damaged, payloads)
    if survey.stray_offset is None or damage.offset // SECTOR_BYTES < survey.end_sector:
        return RepairAction.REJOIN
    actions = [_action_for_batch(damaged, payloads) for damaged in survey.damaged_batches]
    for worst in (RepairAction.REJOIN, RepairAction.PEER):
        if worst in actions:
            return worst
    return RepairAction.ALONE


def _action_for_batch(
    damaged: DamagedBatch, payloads: Mapping[RecordHeader, bytes]
) -> RepairAction:
    if not damaged.is_restorable:
        return RepairAction.REJOIN
    headers = [record.header for record in damaged.lost]
    missing = [
        header
        for header in headers
        if header not in payloads or not payload_fits(header, payloads[header])
    ]
    if not missing:
        return RepairAction.ALONE
    if all(header.kind in RESTORABLE_KINDS for header in missing):
        return RepairAction.PEER
    return RepairAction.REJOIN


_SEGMENT_MEANINGS = {
    DamageKind.MARK: "the node may have confirmed the lost data to others",
    DamageKind.HEADER: "the lost entries, term or vote are unknown, and the node may have "
    "confirmed them to others",
    DamageKind.PAYLOAD: "the node may have confirmed this entry, but no longer has it",
    DamageKind.STRAY: "there may have been a batch at this place",
    DamageKind.ORDER: "data between intact batches is missing or misplaced, and the node "
    "may have confirmed it to others",
    DamageKind.SHORT: "batches after the end of the file may be missing",
    DamageKind.MISSING: "the node may have confirmed data in this file to others",
    DamageKind.FOREIGN: "the file belongs to another node, and this node's own file is missing",
    DamageKind.NEWER: "this version of raftpi cannot read the rest",
}


def meaning_of(path: str, damage: Damage, *, starts: bool) -> str:
    """Return what the damage means for the node. `starts`: the node starts all the same."""
    if path.endswith(".snap"):
        if starts:
            return "the node does not need this snapshot now, but has one copy less"
        return "the data up to this snapshot is incomplete, and the log may not contain it any more"
    if path.endswith("identity"):
        return "the owner of the directory and the end of its log are unknown"
    return _SEGMENT_MEANINGS[damage.kind]


@dataclass(frozen=True, slots=True, kw_only=True)
class StartCheck:
    """Whether a node would start with a directory.

    If not, it ends with `exit_code` and the message `text`, and `path` and `damage` are the damaged
    place, if there is one. `found` is the content of the file `identity`, or None if it does not
    exist or cannot be read. `contents` are what a start continues from, without the entries.
    """

    exit_code: int
    text: str
    found: IdentityFile | None = None
    contents: DirectoryContents | None = None
    path: str = ""
    damage: Damage | None = None

    @property
    def starts(self) -> bool:
        return self.exit_code == 0


def check_start(disk: Disk, directory: DataDirectory) -> StartCheck:
    """Check whether a node would start with this directory. Nothing is changed."""
    found: IdentityFile | None = None
    contents: DirectoryContents | None = None
    try:
        found = read_owner(disk, directory)
        contents = read_contents(disk, directory, found) if found is not None else None
        if found is not None and contents is not None:
            check_stored_level(disk, directory, found.identity, contents)
    except RaftpiError as error:
        at = error if isinstance(error, DamageRefused) else None
        return StartCheck(
            exit_code=error.exit_code,
            text=str(error),
            found=found,
            contents=_without_entries(contents) if contents is not None else None,
            path=at.path if at is not None else "",
            damage=at.damage if at is not None else None,
        )
    if contents is not None:
        contents = _without_entries(contents)
    return StartCheck(exit_code=0, text=_describe_start(contents), found=found, contents=contents)


def _without_entries(contents: DirectoryContents) -> DirectoryContents:
    """Drop the entries, which take more memory than everything else."""
    log = contents.log
    return replace(
        contents,
        log=replace(log, entries=(), last_records=()) if log is not None else None,
        snapshots=replace(contents.snapshots, entries=()),
    )


def _describe_start(contents: DirectoryContents | None) -> str:
    """Return how the node starts."""
    if contents is None:
        return "the node starts with an empty directory"
    torn = contents.log.torn if contents.log is not None else None
    if torn is None:
        return "the node starts"
    where = f"{torn.path} at offset {torn.offset}"
    if torn.damaged_offset is None:
        return f"the node starts and removes an incomplete write: {where}"
    return (
        f"the node starts and removes an incomplete or corrupt write: {where}. It has no vote "
        "until it has received the missing entries from the leader"
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class SnapshotReport:
    """The report on one snapshot. `is_newest`: a start uses this one."""

    path: str
    index: int
    size_bytes: int
    standing: FileUse
    is_newest: bool = False
    damages: tuple[Damage, ...] = ()
    failure: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class DamagedPlace:
    """A damaged place, what it means for the node, and what repairs it."""

    path: str
    damage: Damage
    meaning: str
    remedy: RepairAction


@dataclass(frozen=True, slots=True, kw_only=True)
class Inspection:
    """The report on a whole directory.

    `owner` comes from the file `identity`, or else from the segments. `payloads` are copies of lost
    payloads in other places of the directory. `files` are path and description of the files that
    contain no state. `failures` are the errors of files that could not be read.
    """

    path: str
    verdict: StartCheck
    owner: Identity | None
    identity: IdentityFile | None
    restored_identity: IdentityFile | None
    segments: tuple[SegmentReport, ...]
    snapshots: tuple[SnapshotReport, ...]
    files: tuple[tuple[str, str], ...]
    payloads: dict[RecordHeader, bytes]
    damages: tuple[DamagedPlace, ...]
    notes: tuple[RecoveryNote, ...]
    failures: tuple[str, ...]

    @property
    def exit_code(self) -> int:
        """0 if there is no damage; otherwise that of the start if it fails, or of the damage."""
        if not self.verdict.starts:
            return self.verdict.exit_code
        if self.failures:
            return StorageFailure.exit_code
        kinds = {place.damage.kind for place in self.damages}
        if DamageKind.NEWER in kinds:
            return NewerVersion.exit_code
        return DamagedData.exit_code if kinds else 0

    @property
    def lost(self) -> tuple[RecordHeader, ...]:
        """The records whose payload is lost, and of which the directory has no other copy."""
        return tuple(
            record.header
            for segment in self.segments
            if segment.survey is not None
            for damaged in segment.survey.damaged_batches
            for record in damaged.lost
            if record.header not in self.payloads
        )


def inspect(disk: Disk, path: str) -> Inspection:
    """Inspect the directory at `path`. Raises DirectoryRefused if it is not a data directory."""
    directory = DataDirectory(disk, path)
    check_is_directory(disk, directory)
    return _Inspector(disk, directory).run()


def check_is_directory(disk: Disk, directory: DataDirectory) -> None:
    """Raise DirectoryRefused unless this is a data directory."""
    path = directory.path
    if not disk.exists(path):
        raise DirectoryRefused(f"there is no {path}; use a data directory like /var/lib/raftpi")
    known = (
        directory.identity_path,
        directory.lock_path,
        directory.log_path,
        directory.new_identity_path,
    )
    is_replaced = directory.has_prepared_cluster or directory.unfinished_set_aside()
    if not any(map(disk.exists, known)) and not is_replaced:
        raise DirectoryRefused(
            f"{path} is not a data directory: it has no lock, no identity and no log; "
            "use the directory `data` of raftpi.toml, like /var/lib/raftpi"
        )


class _Inspector:
    """Inspects a directory part by part."""

    def __init__(self, disk: Disk, directory: DataDirectory) -> None:
        self._disk = disk
        self._directory = directory
        self._verdict = check_start(disk, directory)
        self._damages: list[DamagedPlace] = []
        self._notes: list[RecoveryNote] = []
        self._failures: list[str] = []

    def run(self) -> Inspection:
        found = self._verdict.found
        replica_id = found.identity.replica_id if found is not None else 0
        cluster_id = found.identity.cluster_id if found is not None else 0
        segments = inspect_log(self._disk, self._directory, replica_id, cluster_id)
        restored = None
        if found is None:
            restored = restore_identity(self._disk, self._directory, segments)
            self._add_identity(restored)
        owner = found or restored
        payloads = self._find_copies(segments)
        for segment in segments:
            self._add_segment(segment, payloads)
        snapshots = self._add_snapshots(owner.identity if owner is not None else None)
        self._add_start_check(segments, payloads)
        return Inspection(
            path=self._directory.path,
            verdict=self._verdict,
            owner=owner.identity if owner is not None else None,
            identity=found,
            restored_identity=restored,
            segments=segments,
            snapshots=snapshots,
            files=self._files(),
            payloads=payloads,
            damages=tuple(self._damages),
            notes=tuple(self._notes),
            failures=tuple(self._failures),
        )

    def _add_identity(self, restored: IdentityFile | None) -> None:
        """Report a damaged identity. If it is damaged, the start fails because of it."""
        verdict = self._verdict
        if verdict.damage is not None and verdict.path == self._directory.identity_path:
            remedy = RepairAction.ALONE if restored is not None else RepairAction.REJOIN
            self._add_damage(verdict.path, verdict.damage, remedy)

    def _find_copies(self, segments: tuple[SegmentReport, ...]) -> dict[RecordHeader, bytes]:
        """Return the lost payloads of which this directory has another copy."""
        surveys = [segment.survey for segment in segments if segment.survey is not None]
        lost = [
            record.header
            for survey in surveys
            for damaged in survey.damaged_batches
            if damaged.is_restorable
            for record in damaged.lost
        ]
        if not lost:
            return {}
        source = DirectoryPayloads(self._disk, self._directory.path)
        try:
            return collect_payloads([source], lost, 0)
        except StorageFailure as failure:
            self._failures.append(str(failure))
            return {}

    def _add_segment(self, segment: SegmentReport, payloads: dict[RecordHeader, bytes]) -> None:
        if segment.failure:
            self._failures.append(segment.failure)
        survey = segment.survey
        for damage in segment.damages:
            remedy = RepairAction.REJOIN
            if damage.kind is DamageKind.NEWER:
                remedy = RepairAction.NEWER
            elif survey is not None:
                remedy = repair_action_for(damage, survey, payloads)
            self._add_damage(segment.path, damage, remedy)
        if survey is not None and survey.torn is not None and not self._verdict.starts:
            # If the node starts, the start check describes this batch.
            text = "incomplete write at the end of the log: the next start removes it"
            offset = survey.end_sector * SECTOR_BYTES
            self._add_note("torn-tail", segment.path, offset, text)

    def _add_snapshots(self, owner: Identity | None) -> tuple[SnapshotReport, ...]:
        contents = self._verdict.contents
        kept = contents.snapshots.kept if contents is not None else ()
        newest = kept[-1].index if kept else 0
        newest_logged = 0
        if contents is not None and contents.log is not None:
            newest_logged = contents.log.end.span.snapshot_index
        reports = []
        for index in self._directory.snapshot_indexes():
            report = self._read_snapshot(index, owner)
            if contents is None:
                standing = FileUse.UNKNOWN
            elif index > newest_logged:
                standing = FileUse.VOID
                text = "the log does not mention this snapshot: the next start removes it"
                self._add_note("unlogged-snapshot", report.path, 0, text)
            elif len(kept) == KEPT_COUNT and index < kept[0].index:
                standing = FileUse.VOID
                self._add_note("old-snapshot", report.path, 0, "two newer ones are kept")
            else:
                standing = FileUse.COUNTS
            report = SnapshotReport(
                path=report.path,
                index=index,
                size_bytes=report.size_bytes,
                standing=standing,
                is_newest=index == newest,
                damages=report.damages,
                failure=report.failure,
            )
            reports.append(report)
            if report.failure:
                self._failures.append(report.failure)
            self._add_snapshot(report)
        return tuple(reports)

    def _read_snapshot(self, index: int, owner: Identity | None) -> SnapshotReport:
        """Read a snapshot completely. Whether a start uses it is decided by the caller."""
        path = self._directory.snapshot_path(index)
        standing = FileUse.UNKNOWN
        size_bytes = 0
        damages: tuple[Damage, ...] = ()
        failure = ""
        try:
            size_bytes = self._disk.size(path)
            if owner is not None:
                reader = SnapshotReader(self._disk, self._directory, index, owner)
                damages = tuple(reader.find_damage())
        except DamageFound as found:
            damages = (found.damage,)
        except StorageFailure as error:
            failure = str(error)
        return SnapshotReport(
            path=path,
            index=index,
            size_bytes=size_bytes,
            standing=standing,
            damages=damages,
            failure=failure,
        )

    def _add_snapshot(self, report: SnapshotReport) -> None:
        if report.standing is FileUse.VOID:
            if report.damages:
                self._add_note(
                    "rotten-snapshot", report.path, report.damages[0].offset, "not needed"
                )
            return
        for damage in report.damages:
            if damage.kind is DamageKind.NEWER:
                remedy = RepairAction.NEWER
            elif self._verdict.starts:
                remedy = RepairAction.ALONE
            elif report.standing is FileUse.UNKNOWN and not self._stops_start(report.path):
                remedy = RepairAction.AFTER_LOG
            else:
                remedy = RepairAction.REJOIN
            self._add_damage(report.path, damage, remedy)

    def _stops_start(self, path: str) -> bool:
        """Return whether the start fails because of this file."""
        return self._verdict.path == path

    def _add_start_check(
        self, segments: tuple[SegmentReport, ...], payloads: dict[RecordHeader, bytes]
    ) -> None:
        """Report the damage that only the start has found, before all other damage."""
        verdict = self._verdict
        if verdict.damage is None:
            contents = verdict.contents
            for note in contents.snapshots.notes if contents is not None else ():
                known = {place.path for place in self._damages}
                if note.path not in known:
                    self._notes.append(note)
            return
        for place in self._damages:
            if (place.path, place.damage.offset) == (verdict.path, verdict.damage.offset):
                return
        remedy = RepairAction.REJOIN
        for segment in segments:
            if segment.path == verdict.path and segment.survey is not None:
                remedy = repair_action_for(verdict.damage, segment.survey, payloads)
        others, self._damages = self._damages, []
        self._add_damage(verdict.path, verdict.damage, remedy)
        self._damages += others

    def _files(self) -> tuple[tuple[str, str], ...]:
        """Return path and description of the files that contain no state."""
        directory = self._directory
        unfinished = directory.unfinished_set_aside()
        groups = (
            ("unfinished: the next start removes it", [*directory.unfinished_segments()]),
            ("unfinished: the next start removes it", directory.unfinished_snapshots()),
            ("unfinished: the next start writes it again", [directory.new_identity_path]),
            ("copy of an incomplete write", directory.torn_copies()),
            ("copy of data that a repair has changed", directory.repair_backups()),
            ("space reserved for a snapshot on a full disk", [directory.reserve_path]),
            (
                "old data, set aside by raftpi rejoin, recover or restore; not checked",
                directory.set_aside_paths(),
            ),
            (
                "prepared by raftpi recover or raftpi restore, which were interrupted",
                directory.prepared_paths(),
            ),
            (
                "old data; raftpi rejoin has not finished moving it",
                [unfinished] if unfinished else [],
            ),
            ("not a file of raftpi: ignored", directory.unknown_files_inside()),
            ("not a file of raftpi: ignored", directory.unknown_files_at_top()),
        )
        return tuple(
            (path, what) for what, paths in groups for path in paths if self._disk.exists(path)
        )

    def _add_damage(self, path: str, damage: Damage, remedy: RepairAction) -> None:
        meaning = meaning_of(path, damage, starts=self._verdict.starts)
        place = DamagedPlace(path=path, damage=damage, meaning=meaning, remedy=remedy)
        self._damages.append(place)

    def _add_note(self, kind: str, path: str, offset: int, text: str) -> None:
        self._notes.append(RecoveryNote(kind=kind, path=path, offset=offset, text=text))
