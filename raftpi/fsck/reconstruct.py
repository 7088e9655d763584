"""Restores damaged data to exactly the bytes that were written.

A damaged batch is restored if its start and all record headers are valid. Then every byte is known:
the marks follow from the segment, the padding is zeros, and a payload is right if it has the length
and the checksum in its header. A copy of the payload may come from another node's log, or from a
void part of this one: entries with the same index and term are the same (Log Matching, paper 5.3).
So the result is not a guess, and needs no majority.

The file `identity` is restored from the segments; see `restore_identity`.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Protocol

from raftpi.errors import DamagedData, DirectoryRefused, NewerVersion, ProtocolError, StorageFailure
from raftpi.formats.entry_codec import unpack_configuration
from raftpi.fsck.segments import (
    DamagedBatch,
    SegmentReport,
    SegmentSurvey,
    read_damaged_header,
    survey_segment,
)
from raftpi.storage.damage import DamageFound
from raftpi.storage.directory import (
    DataDirectory,
    Identity,
    IdentityFile,
    pack_identity,
    read_identity,
)
from raftpi.storage.disk import SECTOR_BYTES, Disk
from raftpi.storage.wal_format import (
    Marks,
    RecordHeader,
    RecordKind,
    marks_of,
    pack_sectors,
    payload_fits,
    read_segment_header,
)
from raftpi.storage.wal_reader import scan_segment

# A segment repeats the current configuration with the same payload as its entry.
_SAME_PAYLOAD_KINDS = (RecordKind.ENTRY, RecordKind.CONFIGURATION)


class PayloadSource(Protocol):
    """A place that may have copies of lost payloads."""

    @property
    def name(self) -> str:
        """The name of the source in messages."""

    def find(
        self, wanted: Collection[RecordHeader], cluster_id: int, /
    ) -> dict[RecordHeader, bytes]:
        """Return the payloads that are there. The caller compares their checksums."""


class DirectoryPayloads:
    """The payloads in the segments of a data directory, which may be damaged or in use."""

    def __init__(self, disk: Disk, path: str) -> None:
        self.name = path
        self._disk = disk
        self._directory = DataDirectory(disk, path)
        self._replica_id = 0

    def find(self, wanted: Collection[RecordHeader], cluster_id: int) -> dict[RecordHeader, bytes]:
        """Return the payloads that are there and valid. `cluster_id` 0 stands for any cluster.

        Raises DirectoryRefused if the directory has no log or belongs to another cluster, and
        StorageFailure.
        """
        if not self._directory.generations():
            raise DirectoryRefused(
                f"{self.name} contains no log; use a data directory of another node"
            )
        with suppress(DamagedData, NewerVersion):
            # This is only needed for segments whose header is corrupt too.
            identity = read_identity(self._disk, self._directory)
            self._replica_id = identity.identity.replica_id if identity is not None else 0
        found: dict[RecordHeader, bytes] = {}
        missing: dict[tuple[int, int], set[RecordHeader]] = {}
        for want in wanted:
            missing.setdefault((want.log_index, want.length), set()).add(want)
        for generation in self._directory.generations():
            if not missing:
                break
            for header, payload in self._records(generation, cluster_id):
                place = (header.log_index, header.length)
                for want in missing.get(place, ()):
                    if _may_match(want, header) and payload_fits(want, payload):
                        found[want] = payload
                if place in missing:
                    missing[place] -= found.keys()
                    if not missing[place]:
                        del missing[place]
        return found

    def _records(self, generation: int, cluster_id: int) -> Iterator[tuple[RecordHeader, bytes]]:
        """Yield the valid records of a segment, also void ones."""
        path = self._directory.segment_path(generation)
        data = self._disk.read(path)
        marks = marks_of(self._replica_id, generation)
        try:
            segment_header = read_damaged_header(data[:SECTOR_BYTES], marks)
        except DamageFound:
            return  # it is unknown which cluster it belongs to
        if cluster_id not in (0, segment_header.cluster_id):
            raise DirectoryRefused(
                f"{path} belongs to cluster {segment_header.cluster_id:016x}, "
                f"but the damaged log to {cluster_id:016x}: "
                "use a data directory of the same cluster"
            )
        marks = marks_of(segment_header.replica_id, segment_header.generation)
        survey = survey_segment(data, marks, stated_end=None)
        for batch in survey.batches:
            for record in batch.records:
                header = RecordHeader(*record[:4], len(record.payload), 0)
                yield header, record.payload
        for damaged in survey.damaged_batches:
            for found in damaged.records:
                if found.is_valid:
                    yield found.header, damaged.payload(found)


def collect_payloads(
    sources: Iterable[PayloadSource], wanted: Collection[RecordHeader], cluster_id: int
) -> dict[RecordHeader, bytes]:
    """Return the payloads that the sources have. Each is only asked for what is missing."""
    found: dict[RecordHeader, bytes] = {}
    for source in sources:
        missing = [header for header in wanted if header not in found]
        if missing:
            answers = source.find(missing, cluster_id)
            found |= {h: p for h, p in answers.items() if payload_fits(h, p)}
    return found


def _may_match(wanted: RecordHeader, header: RecordHeader) -> bool:
    """Return whether a record with the same index and length may have the same payload."""
    if wanted.kind == header.kind:
        return wanted.term == header.term
    return wanted.kind in _SAME_PAYLOAD_KINDS and header.kind in _SAME_PAYLOAD_KINDS


def restore_segment(
    data: bytes, survey: SegmentSurvey, marks: Marks, payloads: Mapping[RecordHeader, bytes]
) -> bytes:
    """Return the segment's bytes with everything restored that can be.

    `payloads` are copies of lost ones. Each is only used if it fits its header.
    """
    restored = bytearray(data)
    are_all_whole = True
    for damaged in survey.damaged_batches:
        sectors = _restore_batch(data, damaged, marks, payloads)
        if sectors is None:
            are_all_whole = False
        else:
            restored[damaged.first_sector * SECTOR_BYTES : damaged.end_sector * SECTOR_BYTES] = (
                sectors
            )
    if survey.stray_offset is not None and are_all_whole:
        candidate = bytearray(restored)
        candidate[survey.stray_offset] = 0
        if scan_segment(bytes(candidate), marks, stated_end=None).damage is None:
            restored = candidate
    return bytes(restored)


def _restore_batch(
    data: bytes, damaged: DamagedBatch, marks: Marks, payloads: Mapping[RecordHeader, bytes]
) -> bytes | None:
    """Return the sectors of the batch as they were written, or None if not all is known."""
    if not damaged.is_restorable:
        return None
    content = bytearray(damaged.content[: damaged.start.content_bytes])
    for record in damaged.lost:
        payload = payloads.get(record.header)
        if payload is None or not payload_fits(record.header, payload):
            return None
        content[record.at : record.at + record.header.length] = payload
    extent = damaged.start.extent_sectors
    sectors = pack_sectors(bytes(content), extent, marks)
    whole = data[: damaged.first_sector * SECTOR_BYTES] + sectors
    allocated = damaged.start.allocated_sectors * SECTOR_BYTES
    scan = scan_segment(
        whole + bytes(max(0, allocated - len(whole))),
        marks,
        stated_end=damaged.end_sector,
        first_sector=damaged.first_sector,
    )
    return sectors if scan.damage is None else None


# An error in the checksum or in the data that it covers: never in both.
DIFFERENCE_BYTES = 4
# The file `identity` is updated some time after a new segment was created.
BEHIND_COUNT = 4


def restore_identity(
    disk: Disk, directory: DataDirectory, segments: tuple[SegmentReport, ...]
) -> IdentityFile | None:
    """Return the content of the damaged file `identity`, or None if it is not certain.

    Replica and cluster are in the segment headers, the node's id and name in the log's
    configuration, and the newest generation follows from the segments. The result must differ from
    the damaged file in a few adjacent bytes only. So a log that has lost its end, or a directory
    that was assembled from two, does not get an identity that fits it.
    """
    try:
        if not disk.exists(directory.identity_path):
            return None
        found = disk.read(directory.identity_path)
        headers = [
            read_segment_header(disk.read(segment.path, 0, SECTOR_BYTES)) for segment in segments
        ]
    except (DamageFound, StorageFailure):
        return None
    owners = {(header.replica_id, header.cluster_id) for header in headers}
    if len(owners) != 1:
        return None
    [(replica_id, cluster_id)] = owners
    newest = max(header.generation for header in headers)
    for node_id, name in _nodes_of(segments, replica_id):
        for generation in range(newest, max(newest - BEHIND_COUNT, -1), -1):
            for known_cluster in (cluster_id, 0):
                candidate = IdentityFile(
                    identity=Identity(
                        replica_id=replica_id,
                        node_id=node_id,
                        name=name,
                        cluster_id=known_cluster,
                    ),
                    newest_generation=generation,
                )
                if _is_similar(found, pack_identity(candidate)):
                    return candidate
    return None


def _nodes_of(segments: tuple[SegmentReport, ...], replica_id: int) -> Iterator[tuple[int, str]]:
    """Yield id and name of this replica's node in each configuration, newest first."""
    seen: set[tuple[int, str]] = set()
    for segment in reversed(segments):
        for payload in reversed(segment.configurations):
            try:
                member = unpack_configuration(payload).member(replica_id)
            except ProtocolError:
                continue
            if member is not None and (member.node_id, member.name) not in seen:
                seen.add((member.node_id, member.name))
                yield member.node_id, member.name


def _is_similar(found: bytes, candidate: bytes) -> bool:
    """Return whether the two differ only in a few adjacent bytes."""
    if len(found) != len(candidate):
        return False
    places = [at for at, (a, b) in enumerate(zip(found, candidate, strict=True)) if a != b]
    return not places or places[-1] - places[0] < DIFFERENCE_BYTES
