"""The data directory: names of its files, their common header, and the file `identity`.

docs/FORMAT.md lists all files and describes their bytes. Every file of the format begins with a
file header of 16 bytes, which is the same in all versions, so that every raftpi can tell a newer
file from a damaged one. The file `identity` names the node and the cluster that own the directory,
and how far the log has certainly come. It is replaced as a whole, so every flaw in it is damage.
"""

import re
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import PurePath
from struct import Struct

from raftpi.errors import DirectoryRefused
from raftpi.raft.ready import Batch
from raftpi.storage.damage import Damage, DamageFound, DamageKind, startup_error
from raftpi.storage.disk import Disk

_SEGMENT = re.compile(r"(\d{16})\.wal")
_UNFINISHED = re.compile(r"\d{16}\.new")
_TORN_COPY = re.compile(r"torn-\d+-\d+\.bin")
_BACKUP = re.compile(r"before-repair-\d+(-\d+\.bin|\.snap)")
_SNAPSHOT = re.compile(r"(\d{16})\.snap")
_RESERVE = re.compile(r"reserve")
_UNFINISHED_SNAPSHOT = re.compile(r"(\d{16})-(?:own|received)\.new")
_SET_ASIDE = re.compile(r"set-aside-([1-9]\d*)")
_UNFINISHED_SET_ASIDE = re.compile(r"set-aside-([1-9]\d*)\.unfinished")
# Exists if a file system is mounted at the data directory itself.
_LOST_AND_FOUND = "lost+found"
# Ends the names of `identity`, `log` and `snapshots` while they are prepared for a new cluster.
PREPARED = ".new-cluster"
# These belong to the board, not to the replica: see `daemon/listeners.py`.
LIMITED_KEYS = "limited-keys"
KNOWN_ADDRESSES = "known-addresses"
HEARD_REMOVALS = "heard-removals"
# This belongs to the disk: see `system/damage_record.py`.
DAMAGE_RECORD = "disk-damage"
# See `daemon/crash_count.py`.
START_COUNT = "start-count"


class DataDirectory:
    """Builds and lists the paths of a data directory's files."""

    def __init__(self, disk: Disk, path: str, suffix: str = "") -> None:
        """Read and change nothing yet. `suffix` is PREPARED for the files of a new cluster."""
        self.path = path
        self.log_path = f"{path}/log{suffix}"
        self.snapshots_path = f"{path}/snapshots{suffix}"
        self.reserve_path = f"{self.snapshots_path}/reserve"
        self.lock_path = f"{path}/lock"
        self.identity_path = f"{path}/identity{suffix}"
        self.new_identity_path = f"{path}/identity{suffix}.new"
        self.ages_path = f"{path}/lease-ages"
        self.identity_backup_path = f"{path}/before-repair-identity"
        of_board = (LIMITED_KEYS, KNOWN_ADDRESSES, HEARD_REMOVALS)
        staying = (_LOST_AND_FOUND, *of_board, DAMAGE_RECORD, START_COUNT)
        self._staying = (self.lock_path, *(f"{path}/{name}" for name in staying))
        self._disk = disk

    def segment_path(self, generation: int) -> str:
        return f"{self.log_path}/{generation:016d}.wal"

    def new_segment_path(self, generation: int) -> str:
        """Return the path of a segment until its first batch is synced."""
        return f"{self.log_path}/{generation:016d}.new"

    def torn_copy_path(self, generation: int, offset: int) -> str:
        """Return the path for a copy of a torn batch that recovery removed from a segment."""
        return f"{self.log_path}/torn-{generation:016d}-{offset:012d}.bin"

    def segment_backup_path(self, generation: int, offset: int) -> str:
        """Return the path for the original bytes of a segment that a repair changed."""
        return f"{self.log_path}/before-repair-{generation:016d}-{offset:012d}.bin"

    def snapshot_backup_path(self, index: int) -> str:
        """Return the path to which a repair moves a damaged snapshot."""
        return f"{self.snapshots_path}/before-repair-{index:016d}.snap"

    def snapshot_path(self, index: int) -> str:
        """Return the path of the snapshot whose last entry has this index."""
        return f"{self.snapshots_path}/{index:016d}.snap"

    def new_snapshot_path(self, index: int, *, received: bool) -> str:
        """Return the path of a snapshot while it is being written."""
        origin = "received" if received else "own"
        return f"{self.snapshots_path}/{index:016d}-{origin}.new"

    def generations(self) -> list[int]:
        """Return the generations of all segments in ascending order."""
        return self._numbers(self.log_path, _SEGMENT)

    def snapshot_indexes(self) -> list[int]:
        """Return the indexes of all finished snapshots in ascending order."""
        return self._numbers(self.snapshots_path, _SNAPSHOT)

    def unfinished_segments(self) -> list[str]:
        """Return the paths of segments whose creation was interrupted."""
        return self._paths(self.log_path, _UNFINISHED)

    def unfinished_snapshots(self) -> list[str]:
        """Return the paths of snapshots whose writing was interrupted."""
        return self._paths(self.snapshots_path, _UNFINISHED_SNAPSHOT)

    def unfinished_snapshot_indexes(self) -> list[int]:
        """Return the indexes of the snapshots that are being written, in ascending order."""
        return self._numbers(self.snapshots_path, _UNFINISHED_SNAPSHOT)

    def torn_copies(self) -> list[str]:
        """Return the paths of the copies of torn batches, oldest first."""
        return self._paths(self.log_path, _TORN_COPY)

    def repair_backups(self) -> list[str]:
        """Return the paths of all original data that repairs saved."""
        directories = (self.log_path, self.snapshots_path)
        paths = [path for directory in directories for path in self._paths(directory, _BACKUP)]
        identity = self.identity_backup_path
        return [identity, *paths] if self._disk.exists(identity) else paths

    @property
    def has_prepared_cluster(self) -> bool:
        """Whether a new cluster is complete, but its files do not have their final names yet.

        Then no node may start.
        """
        return self._disk.exists(f"{self.path}/identity{PREPARED}")

    def prepared_paths(self) -> list[str]:
        """Return the paths of what is prepared for a new cluster."""
        return [
            f"{self.path}/{name}"
            for name in self._names(self.path)
            if name.removesuffix(".new").endswith(PREPARED)
        ]

    def unfinished_cluster(self) -> list[str]:
        """Return the paths of the files of a new cluster that are not complete."""
        prepared = DataDirectory(self._disk, self.path, PREPARED)
        files = [
            f"{folder}/{name}"
            for folder in (prepared.log_path, prepared.snapshots_path)
            for name in self._names(folder)
        ]
        is_writing = self._disk.exists(prepared.new_identity_path)
        return [prepared.new_identity_path, *files] if is_writing else files

    def unknown_files_at_top(self) -> list[str]:
        """Return the paths next to `log/` and `snapshots/` that are not part of the format."""
        known = (
            *self._staying,
            self.identity_path,
            self.new_identity_path,
            self.identity_backup_path,
            self.ages_path,
            f"{self.ages_path}.new",
            self.log_path,
            self.snapshots_path,
            self.unfinished_set_aside(),
            *self.set_aside_paths(),
            *self.prepared_paths(),
        )
        paths = [f"{self.path}/{name}" for name in self._names(self.path)]
        return [path for path in paths if path not in known]

    def set_aside_paths(self) -> list[str]:
        """Return the paths of previous contents that `raftpi rejoin` set aside, oldest first."""
        return [f"{self.path}/set-aside-{n}" for n in self._numbers(self.path, _SET_ASIDE)]

    def unfinished_set_aside(self) -> str:
        """Return the path of the content that is being set aside, or "" if there is none."""
        paths = self._paths(self.path, _UNFINISHED_SET_ASIDE)
        return paths[0] if paths else ""

    def next_set_aside(self) -> str:
        """Return the next path for setting content aside. The suffix is removed at the end."""
        last = max(self._numbers(self.path, _SET_ASIDE), default=0)
        return f"{self.path}/set-aside-{last + 1}.unfinished"

    def names_to_set_aside(self, *, keeps_prepared: bool = False) -> list[str]:
        """Return the names of everything that is set aside: all that belongs to the replica.

        With `keeps_prepared`, the files that are prepared for a new cluster stay too.
        """
        prepared = self.prepared_paths() if keeps_prepared else ()
        kept = (*self._staying, *prepared)
        return [
            name
            for name in self._names(self.path)
            if f"{self.path}/{name}" not in kept
            and not _SET_ASIDE.fullmatch(name)
            and not _UNFINISHED_SET_ASIDE.fullmatch(name)
        ]

    def unknown_files_inside(self) -> list[str]:
        """Return the paths in `log/` and `snapshots/` that are not part of the format."""
        known = (
            (self.log_path, (_SEGMENT, _UNFINISHED, _TORN_COPY, _BACKUP)),
            (self.snapshots_path, (_SNAPSHOT, _UNFINISHED_SNAPSHOT, _RESERVE, _BACKUP)),
        )
        return [
            f"{directory}/{name}"
            for directory, patterns in known
            for name in self._names(directory)
            if not any(pattern.fullmatch(name) for pattern in patterns)
        ]

    def make(self) -> None:
        """Create the directory and its missing parents, and make their names durable.

        The nearest existing parent is synced too, because the process that created it may have
        ended before its sync.
        """
        missing: list[PurePath] = []
        path = PurePath(self.path)
        while path != path.parent and not self._disk.exists(str(path)):
            missing.append(path)
            path = path.parent
        self._disk.sync_directory(str(path.parent))
        for path in reversed(missing):
            self._disk.make_directory(str(path))
            self._disk.sync_directory(str(path.parent))

    def make_subdirectories(self) -> None:
        """Create `log/` and `snapshots/` if they are missing, and sync the directory."""
        for path in (self.log_path, self.snapshots_path):
            if not self._disk.exists(path):
                self._disk.make_directory(path)
        self._disk.sync_directory(self.path)

    def _names(self, directory: str) -> list[str]:
        return self._disk.list(directory) if self._disk.exists(directory) else []

    def _numbers(self, directory: str, pattern: re.Pattern[str]) -> list[int]:
        matches = map(pattern.fullmatch, self._names(directory))
        return sorted(int(match.group(1)) for match in matches if match)

    def _paths(self, directory: str, pattern: re.Pattern[str]) -> list[str]:
        return [f"{directory}/{name}" for name in self._names(directory) if pattern.fullmatch(name)]


# --- The file header ---

SEGMENT_MAGIC = b"raftpiWL"
IDENTITY_MAGIC = b"raftpiID"
SNAPSHOT_MAGIC = b"raftpiSN"
VERSION = 1

_FILE_HEADER_FIELDS = Struct("<8sHH")  # magic, version, 0
_CHECKSUM = Struct("<I")
FILE_HEADER_BYTES = _FILE_HEADER_FIELDS.size + _CHECKSUM.size


def make_file_header(magic: bytes) -> bytes:
    """Return the file header for a file with this magic, in the current version."""
    fields = _FILE_HEADER_FIELDS.pack(magic, VERSION, 0)
    return fields + _CHECKSUM.pack(zlib.crc32(fields))


def check_file_header(data: bytes, magic: bytes, offset: int) -> None:
    """Raise DamageFound unless `data` begins with a file header that this raftpi can read.

    `offset` is the position of `data` in its file.
    """
    if len(data) < FILE_HEADER_BYTES:
        raise DamageFound(DamageKind.SHORT, offset, "the file ends inside its header")
    fields = data[: _FILE_HEADER_FIELDS.size]
    (checksum,) = _CHECKSUM.unpack_from(data, _FILE_HEADER_FIELDS.size)
    found_magic, version, _ = _FILE_HEADER_FIELDS.unpack(fields)
    if found_magic != magic or checksum != zlib.crc32(fields):
        raise DamageFound(DamageKind.HEADER, offset, "the file header is corrupt")
    if version > VERSION:
        raise DamageFound(
            DamageKind.NEWER,
            offset,
            f"the file has format version {version}, but this raftpi reads only {VERSION}",
        )
    if version != VERSION:
        text = f"the file header states format version {version}, which does not exist"
        raise DamageFound(DamageKind.HEADER, offset, text)


# --- The file `identity` ---

_LENGTH_AND_CHECKSUM = Struct("<II")
_IDENTITY_FIELDS = Struct("<QQQQ")  # replica id, cluster id, node id, newest generation


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """The owner of a data directory: a replica of a cluster, and the node on which it runs."""

    replica_id: int
    node_id: int
    name: str
    cluster_id: int


@dataclass(frozen=True, slots=True, kw_only=True)
class IdentityFile:
    """The content of the file `identity`.

    `log/` must contain a segment of `newest_generation` or a later one, otherwise a segment is
    lost. It is 0 if there is no log yet. The cluster id is 0 until the cluster is bootstrapped.
    """

    identity: Identity
    newest_generation: int


def write_identity(disk: Disk, directory: DataDirectory, content: IdentityFile) -> None:
    """Replace the file `identity` by one with this content, and make it durable."""
    replace_file(disk, directory, directory.identity_path, pack_identity(content))


def replace_file(disk: Disk, directory: DataDirectory, path: str, data: bytes) -> None:
    """Replace a file at the top of the directory atomically, and make it durable."""
    new_path = f"{path}.new"
    if disk.exists(new_path):
        disk.remove(new_path)
    file = disk.create(new_path)
    try:
        file.write_at(0, data)
        file.sync()
    finally:
        file.close()
    disk.rename(new_path, path)
    disk.sync_directory(directory.path)


def read_identity(disk: Disk, directory: DataDirectory) -> IdentityFile | None:
    """Return the content of the file `identity`, or None if there is neither the file nor a log.

    Raises DamagedData if the file is damaged, or missing although there is a log, and NewerVersion
    if a newer raftpi wrote it.
    """
    path = directory.identity_path
    if disk.exists(path):
        try:
            return unpack_identity(disk.read(path))
        except DamageFound as found:
            raise startup_error(directory.path, path, found.damage) from None
    if directory.generations():
        text = (
            f"the file is missing, but {directory.log_path} contains a log, so the owner of the "
            "log is unknown"
        )
        damage = Damage(kind=DamageKind.MISSING, offset=0, text=text)
        raise startup_error(directory.path, path, damage)
    return None


def pack_identity(content: IdentityFile) -> bytes:
    identity = content.identity
    fields = _IDENTITY_FIELDS.pack(
        identity.replica_id, identity.cluster_id, identity.node_id, content.newest_generation
    )
    rest = fields + identity.name.encode()
    return (
        make_file_header(IDENTITY_MAGIC)
        + _LENGTH_AND_CHECKSUM.pack(len(rest), zlib.crc32(rest))
        + rest
    )


def unpack_identity(data: bytes) -> IdentityFile:
    """Return the content of the file `identity` from its bytes. Raises DamageFound."""
    check_file_header(data, IDENTITY_MAGIC, 0)
    start = FILE_HEADER_BYTES + _LENGTH_AND_CHECKSUM.size
    if len(data) < start + _IDENTITY_FIELDS.size:
        raise DamageFound(DamageKind.SHORT, len(data), "the end of the file is missing")
    length, checksum = _LENGTH_AND_CHECKSUM.unpack_from(data, FILE_HEADER_BYTES)
    rest = data[start:]
    if len(rest) != length or zlib.crc32(rest) != checksum:
        raise DamageFound(DamageKind.PAYLOAD, start, "the content of the file fails its checksum")
    replica_id, cluster_id, node_id, generation = _IDENTITY_FIELDS.unpack_from(rest)
    try:
        name = rest[_IDENTITY_FIELDS.size :].decode()
    except UnicodeDecodeError as error:
        raise DamageFound(
            DamageKind.PAYLOAD, start, "the name of the node is not valid UTF-8"
        ) from error
    return IdentityFile(
        identity=Identity(replica_id=replica_id, node_id=node_id, name=name, cluster_id=cluster_id),
        newest_generation=generation,
    )


def new_identity(node_id: int, name: str, replica_id: int) -> IdentityFile:
    """Return the identity for a new directory. `replica_id` is random."""
    if not 0 < replica_id < 1 << 64:
        raise ValueError(f"a replica id is a number from 1 to 2**64 - 1, not {replica_id}")
    identity = Identity(replica_id=replica_id, node_id=node_id, name=name, cluster_id=0)
    return IdentityFile(identity=identity, newest_generation=0)


def check_owner(directory: DataDirectory, identity: Identity, node_id: int, name: str) -> None:
    """Raise DirectoryRefused if the directory belongs to another node."""
    if (identity.node_id, identity.name) != (node_id, name):
        raise DirectoryRefused(
            f"{directory.path} belongs to node {identity.node_id} ({identity.name}), but this is "
            f"node {node_id} ({name}): correct `id`, `data` or the [[member]] list in raftpi.toml. "
            "A node must never use the data directory of another node"
        )


def bootstrapped_identity(identity: Identity, batches: Sequence[Batch]) -> Identity:
    """Return `identity` with the cluster id from the log's very first batches.

    The log must begin with the bootstrap entry or with a snapshot: both contain a configuration.
    """
    for batch in batches:
        first = batch.snapshot or (batch.entries[0] if batch.entries else None)
        if first is None:
            continue
        if first.configuration is None or first.configuration.cluster_id == 0:
            break
        return replace(identity, cluster_id=first.configuration.cluster_id)
    raise ValueError(
        "the first append to a directory must begin with the bootstrap entry or a snapshot"
    )
