"""Snapshot files: their format, writing, reading, and which of them are kept.

docs/FORMAT.md describes the bytes. What a snapshot contains is up to the node; here it is only
divided into blocks with checksums. A file is written under a temporary name, synced and renamed, so
one with its final name is complete, and every flaw in it is corruption.

A snapshot is only used once the log contains a record of it. The newest two of these are kept, and
the log goes back to the older one, so that a node can start from either.
"""

import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from struct import Struct

from raftpi.errors import DamagedData, NoSpace, ProtocolError, RaftpiError
from raftpi.formats.entry_codec import pack_snapshot_meta, unpack_snapshot_meta
from raftpi.raft.log import SnapshotMeta
from raftpi.storage.damage import Damage, DamageFound, DamageKind
from raftpi.storage.directory import (
    FILE_HEADER_BYTES,
    SNAPSHOT_MAGIC,
    DataDirectory,
    Identity,
    check_file_header,
    make_file_header,
)
from raftpi.storage.disk import Disk, File
from raftpi.storage.disk_space import SLICE_BYTES, SnapshotReserve
from raftpi.system.paths import quoted

BLOCK_BYTES = 64 * 1024
CHECKSUM = Struct("<I")
STORED_BLOCK_BYTES = BLOCK_BYTES + CHECKSUM.size

_LENGTH_AND_CHECKSUM = Struct("<II")
_OWNER = Struct("<QQ")  # replica id, cluster id
_BLOCK_SEED = Struct("<IQ")  # checksum of the header, number of the block
_FOOTER_FIELDS = Struct("<QI")  # bytes of payload, checksum of all bytes before the footer
FOOTER_BYTES = _FOOTER_FIELDS.size + CHECKSUM.size
HEADER_PREFIX_BYTES = FILE_HEADER_BYTES + _LENGTH_AND_CHECKSUM.size


@dataclass(frozen=True, slots=True, kw_only=True)
class SnapshotHeader:
    """The replica and the cluster that a snapshot file belongs to, and its metadata."""

    replica_id: int
    cluster_id: int
    meta: SnapshotMeta


def pack_header(header: SnapshotHeader) -> bytes:
    """Return the file header and the snapshot header."""
    rest = _OWNER.pack(header.replica_id, header.cluster_id) + pack_snapshot_meta(header.meta)
    return (
        make_file_header(SNAPSHOT_MAGIC)
        + _LENGTH_AND_CHECKSUM.pack(len(rest), zlib.crc32(rest))
        + rest
    )


def header_size(start: bytes) -> int:
    """Return the size of what `pack_header` packed, given its first `HEADER_PREFIX_BYTES`."""
    check_file_header(start, SNAPSHOT_MAGIC, 0)
    if len(start) < HEADER_PREFIX_BYTES:
        raise DamageFound(DamageKind.SHORT, len(start), "the snapshot ends inside its header")
    return HEADER_PREFIX_BYTES + int(_LENGTH_AND_CHECKSUM.unpack_from(start, FILE_HEADER_BYTES)[0])


def unpack_header(data: bytes) -> SnapshotHeader:
    """Return the header from the first `header_size` bytes of a file. Raises DamageFound."""
    if len(data) < header_size(data):
        raise DamageFound(DamageKind.SHORT, len(data), "the snapshot ends inside its header")
    rest = data[HEADER_PREFIX_BYTES:]
    if zlib.crc32(rest) != checksum_seed(data) or len(rest) < _OWNER.size:
        raise DamageFound(
            DamageKind.HEADER, HEADER_PREFIX_BYTES, "the snapshot header fails its checksum"
        )
    replica_id, cluster_id = _OWNER.unpack_from(rest)
    try:
        meta = unpack_snapshot_meta(rest[_OWNER.size :])
    except ProtocolError as error:
        raise DamageFound(DamageKind.HEADER, HEADER_PREFIX_BYTES, str(error)) from error
    return SnapshotHeader(replica_id=replica_id, cluster_id=cluster_id, meta=meta)


def checksum_seed(header: bytes) -> int:
    """Return the header's checksum, from which the checksums of the blocks start."""
    return int(_LENGTH_AND_CHECKSUM.unpack_from(header, FILE_HEADER_BYTES)[1])


def block_checksum(block: bytes | memoryview, number: int, seed: int) -> int:
    """Return the checksum of a block. `number` counts from 0.

    It starts from the header's checksum and the number, so that no block is mistaken for another.
    """
    return zlib.crc32(block, zlib.crc32(_BLOCK_SEED.pack(seed, number)))


def pack_footer(payload_bytes: int, checksum: int) -> bytes:
    """Return the end of the file. `checksum` is that of all bytes before it."""
    extent = _FOOTER_FIELDS.pack(payload_bytes, checksum)
    return extent + CHECKSUM.pack(zlib.crc32(extent))


def unpack_footer(data: bytes, offset: int) -> tuple[int, int]:
    """Return the size of the payload, and the checksum of all bytes before the footer.

    `offset` is the position of the footer. Raises DamageFound.
    """
    if len(data) != FOOTER_BYTES or zlib.crc32(data[: _FOOTER_FIELDS.size]) != int(
        CHECKSUM.unpack_from(data, _FOOTER_FIELDS.size)[0]
    ):
        raise DamageFound(
            DamageKind.HEADER, offset, "the footer of the snapshot is missing or corrupt"
        )
    payload_bytes, checksum = _FOOTER_FIELDS.unpack_from(data)
    return payload_bytes, checksum


def stored_size(payload_bytes: int) -> int:
    """Return how many bytes of the file a payload takes, with the checksums of its blocks."""
    return payload_bytes + -(-payload_bytes // BLOCK_BYTES) * CHECKSUM.size


class SnapshotWriter:
    """Writes a snapshot file from its first byte to its final name.

    If the disk is full, it continues in the reserve. Invariant: the file has its final name only
    when all of it is durable. Every method except `discard` raises NoSpace or StorageFailure if the
    disk fails; then the writer can only be discarded.
    """

    def __init__(
        self,
        disk: Disk,
        directory: DataDirectory,
        header: SnapshotHeader,
        path: str,
        finished: dict[int, SnapshotMeta],
        reserve: SnapshotReserve,
    ) -> None:
        """Create the file at `path`. `finished` are the snapshots that have their final names."""
        self.meta = header.meta
        self.size_bytes = 0
        self._disk = disk
        self._directory = directory
        self._path = path
        self._finished = finished
        self._reserve = reserve
        self._is_in_reserve = False
        packed = pack_header(header)
        self._seed = checksum_seed(packed)
        self._rest = bytearray()
        self._block_count = 0
        self._checksum = 0
        self._end = 0
        if disk.exists(path):
            disk.remove(path)
        self._file: File | None = None
        try:
            try:
                self._file = disk.create(path)
            except NoSpace as error:
                self._continue_in_reserve(error)
            self._put(packed)
        except BaseException:
            self.discard()
            raise

    def write(self, data: bytes) -> None:
        """Append data to the payload without syncing it.

        Raises ValueError if the snapshot is finished or discarded.
        """
        self._open_file()
        self.size_bytes += len(data)
        rest = self._rest
        rest += data
        at = 0
        while len(rest) - at >= BLOCK_BYTES:
            self._put_block(bytes(rest[at : at + BLOCK_BYTES]))
            at += BLOCK_BYTES
        del rest[:at]

    def sync(self) -> None:
        """Make all complete blocks durable, so that `finish` takes less time."""
        self._open_file().sync()

    def finish(self) -> None:
        """Complete the file, give it its final name, and make both durable.

        If the same snapshot is finished already, keep that file, because it may be in use. Raises
        ValueError if the snapshot is finished or discarded.
        """
        self._open_file()
        if self._finished.get(self.meta.index) == self.meta:
            self.discard()
            return
        if self._rest:
            self._put_block(bytes(self._rest))
            self._rest.clear()
        self._put(pack_footer(self.size_bytes, self._checksum))
        file = self._open_file()
        if self._is_in_reserve:
            file.truncate(self._end)
        file.sync()
        self._disk.rename(self._path, self._directory.snapshot_path(self.meta.index))
        self._file = None
        file.close()
        if self._is_in_reserve:
            self._reserve.mark_renamed()
        self._reserve.set_snapshot_size(self._end)
        self._disk.sync_directory(self._directory.snapshots_path)
        self._finished[self.meta.index] = self.meta

    def discard(self) -> None:
        """Delete the file, unless it is finished or discarded already."""
        file, self._file = self._file, None
        if file is None:
            return
        file.close()
        if self._is_in_reserve:
            self._reserve.release()
        else:
            self._disk.remove(self._path)

    def _open_file(self) -> File:
        if self._file is None:
            raise ValueError(f"{self._path} is finished or discarded already")
        return self._file

    def _put_block(self, block: bytes) -> None:
        checksum = block_checksum(block, self._block_count, self._seed)
        self._block_count += 1
        self._put(block + CHECKSUM.pack(checksum))

    def _put(self, data: bytes) -> None:
        try:
            self._open_file().write_at(self._end, data)
        except NoSpace as error:
            self._continue_in_reserve(error)
            self._open_file().write_at(self._end, data)
        self._end += len(data)
        self._checksum = zlib.crc32(data, self._checksum)

    def _continue_in_reserve(self, error: NoSpace) -> None:
        """Copy what was written into the reserve and continue there, or raise `error`."""
        file = None if self._is_in_reserve else self._reserve.open_for_snapshot()
        if file is None:
            raise error
        before, self._file = self._file, file
        self._is_in_reserve = True
        at = 0
        while at < self._end:
            data = self._disk.read(self._path, at, min(SLICE_BYTES, self._end - at))
            file.write_at(at, data)
            at += len(data)
        if before is not None:
            before.close()
            self._disk.remove(self._path)
        self._path = self._directory.reserve_path


VERIFIED_BLOCKS = 16  # how many blocks `verify` reads at a time


class SnapshotGone(RaftpiError):
    """The snapshot was deleted because newer ones exist. Ask for a newer one."""


class SnapshotReader:
    """Reads a finished snapshot. It does not keep the file open."""

    def __init__(
        self,
        disk: Disk,
        directory: DataDirectory,
        index: int,
        identity: Identity,
        *,
        read: Callable[[str, int, int], bytes] | None = None,
    ) -> None:
        """Read header and footer. `read` replaces `Disk.read` if it is given.

        Raises DamageFound, and the errors of `Disk`.
        """
        self.path = directory.snapshot_path(index)
        self._disk = disk
        self._read = disk.read if read is None else read
        self._directory = directory
        length = disk.size(self.path)
        size = header_size(self._read(self.path, 0, HEADER_PREFIX_BYTES))
        if size > length:
            raise DamageFound(DamageKind.SHORT, length, "the snapshot ends inside its header")
        self._header = self._read(self.path, 0, size)
        header = unpack_header(self._header)
        _check_owner(header.replica_id, header.cluster_id, identity)
        if header.meta.index != index:
            raise _foreign(
                f"the snapshot header states entry {header.meta.index} as the last one, "
                f"but the file name {index}"
            )
        self._footer_offset = max(size, length - FOOTER_BYTES)
        footer = self._read(self.path, self._footer_offset, FOOTER_BYTES)
        payload_bytes, self._checksum = unpack_footer(footer, self._footer_offset)
        if size + stored_size(payload_bytes) != self._footer_offset:
            raise DamageFound(
                DamageKind.SHORT,
                self._footer_offset,
                f"the footer of the snapshot states {payload_bytes} bytes of payload, "
                "but the size of the file does not match",
            )
        self.meta: SnapshotMeta = header.meta
        self.size_bytes: int = payload_bytes

    def read(self, offset_bytes: int, length_bytes: int) -> bytes:
        """Return at most `length_bytes` of the payload, after comparing checksums.

        Raises DamagedData if the file is corrupt, SnapshotGone if it was deleted, StorageFailure,
        and ValueError if `offset_bytes` is not in the payload.
        """
        if not 0 <= offset_bytes <= self.size_bytes or length_bytes < 0:
            raise ValueError(
                f"cannot read {length_bytes} bytes at offset {offset_bytes} of {self.path}, "
                f"which has {self.size_bytes}"
            )
        end = min(offset_bytes + length_bytes, self.size_bytes)
        if end == offset_bytes:
            return b""
        if not self._disk.exists(self.path):
            raise SnapshotGone(f"{self.path} was deleted: ask for a newer snapshot")
        first = offset_bytes // BLOCK_BYTES
        count = -(-end // BLOCK_BYTES) - first
        try:
            payload = b"".join(self._checked(first, self._stored(first, count)))
        except DamageFound as found:
            raise DamagedData(
                f"{self.path} at offset {found.damage.offset}: {found.damage.text}. It cannot be "
                f"sent to other nodes: run `raftpi fsck {quoted(self._directory.path)}`"
            ) from None
        return payload[offset_bytes - first * BLOCK_BYTES : end - first * BLOCK_BYTES]

    def verify(self) -> None:
        """Read the whole file, and raise DamageFound unless every byte is valid."""
        for _ in self.verify_slices(VERIFIED_BLOCKS):
            pass

    def verify_slices(self, block_count: int) -> Iterator[int]:
        """Verify the file, so many blocks at a time. Yield the size of each slice in bytes.

        Raises DamageFound.
        """
        file_checksum = zlib.crc32(self._header)
        for first in range(0, -(-self.size_bytes // BLOCK_BYTES), block_count):
            stored = self._stored(first, block_count)
            self._checked(first, stored)
            file_checksum = zlib.crc32(stored, file_checksum)
            yield len(stored)
        if file_checksum != self._checksum:
            raise DamageFound(
                DamageKind.PAYLOAD, self._footer_offset, "the snapshot fails its checksum"
            )

    def find_damage(self) -> list[Damage]:
        """Return all damage that `verify` could find: every corrupt block."""
        found: list[Damage] = []
        file_checksum = zlib.crc32(self._header)
        for number in range(-(-self.size_bytes // BLOCK_BYTES)):
            try:
                stored = self._stored(number, 1)
                file_checksum = zlib.crc32(stored, file_checksum)
                self._checked(number, stored)
            except DamageFound as damaged:
                found.append(damaged.damage)
        if file_checksum != self._checksum and not found:
            text = "the snapshot fails its checksum"
            offset = self._footer_offset
            found.append(Damage(kind=DamageKind.PAYLOAD, offset=offset, text=text))
        return found

    def _stored(self, first: int, count: int) -> bytes:
        """Return blocks as they are stored, with their checksums."""
        start = len(self._header) + first * STORED_BLOCK_BYTES
        length = min(count * STORED_BLOCK_BYTES, self._footer_offset - start)
        stored = self._read(self.path, start, length)
        if len(stored) != length:
            raise DamageFound(
                DamageKind.SHORT, start + len(stored), "the end of the snapshot is missing"
            )
        return stored

    def _checked(self, first: int, stored: bytes) -> list[memoryview]:
        """Return the payload of stored blocks, after comparing their checksums."""
        view = memoryview(stored)
        seed = checksum_seed(self._header)
        blocks: list[memoryview] = []
        for position, at in enumerate(range(0, len(stored), STORED_BLOCK_BYTES)):
            end = min(at + STORED_BLOCK_BYTES, len(stored)) - CHECKSUM.size
            block = view[at:end]
            if (
                block_checksum(block, first + position, seed)
                != CHECKSUM.unpack_from(stored, end)[0]
            ):
                raise DamageFound(
                    DamageKind.PAYLOAD,
                    len(self._header) + first * STORED_BLOCK_BYTES + at,
                    f"block {first + position} of the snapshot fails its checksum",
                )
            blocks.append(block)
        return blocks


def _check_owner(replica_id: int, cluster_id: int, identity: Identity) -> None:
    if replica_id != identity.replica_id:
        raise _foreign(
            f"the snapshot belongs to replica {replica_id:016x}, "
            f"but the directory to {identity.replica_id:016x}"
        )
    if identity.cluster_id not in (0, cluster_id):
        raise _foreign(
            f"the snapshot belongs to cluster {cluster_id:016x}, "
            f"but the directory to {identity.cluster_id:016x}"
        )


def _foreign(text: str) -> DamageFound:
    return DamageFound(DamageKind.FOREIGN, 0, text)


KEPT_COUNT = 2


class SnapshotDirectory:
    """The snapshots of a data directory.

    `kept` are those with a record in the log, by index. Invariant: their files are complete and
    durable.
    """

    def __init__(
        self,
        disk: Disk,
        directory: DataDirectory,
        kept: tuple[SnapshotMeta, ...] = (),
        reserve: SnapshotReserve | None = None,
    ) -> None:
        """`kept` are the snapshots that recovery found."""
        self.kept = kept
        self._disk = disk
        self._directory = directory
        self._reserve = reserve if reserve is not None else SnapshotReserve(disk, directory)
        self._finished = {meta.index: meta for meta in kept}
        # The last one that was damaged, and whether the only snapshot was read back from the disk.
        self._damaged: SnapshotMeta | None = None
        self._newest_was_verified = False

    @property
    def deletable_index(self) -> int:
        """No start needs the log's entries up to this index. 0 if all are needed."""
        is_enough = len(self.kept) == KEPT_COUNT or (
            self._newest_was_verified and len(self.kept) == 1
        )
        return self.kept[0].index if is_enough else 0

    def begin(self, meta: SnapshotMeta, identity: Identity, *, received: bool) -> SnapshotWriter:
        """Begin to write a snapshot. Raises ValueError if it belongs to another cluster."""
        cluster_id = meta.configuration.cluster_id
        if identity.cluster_id not in (0, cluster_id):
            raise ValueError(
                f"the snapshot up to entry {meta.index} belongs to cluster {cluster_id:016x}, "
                f"but the directory to {identity.cluster_id:016x}"
            )
        return SnapshotWriter(
            self._disk,
            self._directory,
            SnapshotHeader(replica_id=identity.replica_id, cluster_id=cluster_id, meta=meta),
            self._directory.new_snapshot_path(meta.index, received=received),
            self._finished,
            self._reserve,
        )

    def open(self, index: int, identity: Identity) -> SnapshotReader:
        """Open a finished snapshot, whether the log contains a record of it or not.

        Raises SnapshotGone if it does not exist, DamagedData, StorageFailure.
        """
        path = self._directory.snapshot_path(index)
        if index not in self._finished:
            raise SnapshotGone(f"{path} does not exist, or was deleted: ask for a newer snapshot")
        try:
            return SnapshotReader(self._disk, self._directory, index, identity)
        except DamageFound as found:
            raise DamagedData(
                f"{path} at offset {found.damage.offset}: {found.damage.text}; "
                f"run `raftpi fsck {quoted(self._directory.path)}`"
            ) from None

    def check(self, meta: SnapshotMeta) -> None:
        """Raise ValueError unless this snapshot is finished, so that the log can record it."""
        if self._finished.get(meta.index) != meta:
            raise ValueError(f"the snapshot up to entry {meta.index} is not finished")

    def add(self, meta: SnapshotMeta) -> None:
        """Keep this snapshot: the log contains a durable record of it."""
        others = (known for known in self.kept if known.index != meta.index)
        ordered = sorted((*others, meta), key=lambda known: known.index)
        self.kept = tuple(ordered[-KEPT_COUNT:])
        self._newest_was_verified = False

    def mark_damaged(self, index: int) -> None:
        """Do not use this snapshot until it was written again and recorded in the log."""
        self._damaged = self._finished.pop(index, None)
        self.kept = tuple(known for known in self.kept if known.index != index)

    def rewritten(self) -> SnapshotMeta | None:
        """Return the last damaged snapshot if it was written again, but not recorded yet."""
        meta = self._damaged
        is_back = meta is not None and self._finished.get(meta.index) == meta
        return meta if is_back and meta not in self.kept else None

    def keep_only_newest(self) -> None:
        """Keep only the newest snapshot, which was just read back from the disk.

        Older snapshots and the log's entries up to it can be deleted.
        """
        self.kept = self.kept[-1:]
        self._newest_was_verified = True

    def update_reserve(self) -> None:
        """Tell the reserve how large the newest snapshot is."""
        if self.kept:
            newest = self._directory.snapshot_path(self.kept[-1].index)
            self._reserve.set_snapshot_size(self._disk.size(newest))

    def delete_old(self) -> None:
        """Delete snapshots that are older than those kept, or make one of them the reserve."""
        kept = [meta.index for meta in self.kept]
        removed = [
            index
            for index in self._directory.snapshot_indexes()
            if index not in kept and index < max(kept, default=0)
        ]
        for index in removed:
            self._finished.pop(index, None)
            path = self._directory.snapshot_path(index)
            if not self._reserve.reuse(path):
                self._disk.remove(path)
        if removed:
            self._disk.sync_directory(self._directory.snapshots_path)
