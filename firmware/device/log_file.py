"""The file that holds a member's snapshot, log, term and vote.

It is a header, records, and the CRC-32 of all records. An append replaces that checksum, so a file
that was cut anywhere is noticed. littlefs makes all changes to a file durable when it is closed, or
none; `os.rename` is atomic too. It copies the last block for each append, which costs one erase.

The heap has no room for a copy of the store. So a snapshot is sent from this file, and one that
arrives is collected in a second file.
"""

import errno
import os
import struct
from binascii import crc32
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from io import BufferedReader

from firmware.device.messages import Codec
from firmware.device.settings import Settings
from raftpi.raft.log import LogEntry, SnapshotMeta
from raftpi.raft.ready import HardState

NAME = "raft.log"
FORMAT = 1
# "RPML", format, replica id, number of members, cluster id. Its own CRC-32 follows it.
_HEADER = "<4sBBB8s"
_CHECKSUM = "<I"
_CHECKSUM_BYTES = 4
# A record is its kind, the size of its body, and the body. An entry replaces all from its index on.
_RECORD = "<BH"
_RECORD_BYTES = 3
_HARD_STATE, _ENTRY, _SNAPSHOT, _IMAGE = 1, 2, 3, 4
_HARD_STATE_BODY = "<IBB"  # term, vote, in doubt
_PIECE_BYTES = 256


class ForeignLogError(ValueError):
    """The log file is intact, but is of another cluster, member or format."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Contents:
    """What a log file holds. `entries` follow the snapshot, whose bytes are `image`."""

    hard_state: HardState
    entries: Sequence[LogEntry]
    snapshot: SnapshotMeta | None = None
    image: memoryview | bytes = b""


class LogFile:
    """Reads and writes the file. A write is durable when it returns, or raises OSError.

    `record_count` is the number of records in the file, including those that later ones replace.
    """

    def __init__(self, directory: str, settings: Settings, codec: Codec) -> None:
        self.record_count = 0
        self._path = directory.rstrip("/") + "/" + NAME
        self._codec = codec
        self._checksum = self._arriving_checksum = 0
        header = struct.pack(
            _HEADER, b"RPML", FORMAT, settings.id, len(settings.members), settings.cluster
        )
        self._header = _with_checksum(header)

    def blank(self, *, in_doubt: bool) -> Contents:
        """Return the contents with which a member begins."""
        hard_state = HardState(term=1, voted_for=0, in_doubt=in_doubt)
        return Contents(hard_state=hard_state, entries=[self._codec.first_entry()])

    def recover(self, buffer: memoryview) -> Contents | None:
        """Return the contents with the image in `buffer`, or None if there is no file.

        A damaged file is replaced by a blank one in doubt. Raises ForeignLogError.
        """
        try:
            with open(self._path, "rb") as file:
                if self._is_intact(file):
                    return self._read(file, buffer)
        except OSError as error:
            if error.errno == errno.ENOENT:
                return None
            buffer[:] = bytes(len(buffer))  # it may hold a part of the image
        contents = self.blank(in_doubt=True)
        self.replace(contents)
        return contents

    def append(self, hard_state: HardState, entries: Sequence[LogEntry]) -> None:
        # One write: an exception between two would close the file, and so commit half of them.
        data = b"".join(list(self._parts(Contents(hard_state=hard_state, entries=entries))))
        with open(self._path, "r+b") as file:
            file.seek(-_CHECKSUM_BYTES, 2)
            file.write(data)

    def replace(self, contents: Contents) -> None:
        self._checksum = self.record_count = 0
        with open(self._path + ".new", "wb") as file:
            file.write(self._header)
            for part in self._parts(contents):
                file.write(part)
        os.rename(self._path + ".new", self._path)

    def read_chunk(self, offset_bytes: int, size_bytes: int) -> bytes:
        """Return a part of the snapshot's image. Raises OSError if the file has been damaged."""
        with open(self._path, "rb") as file:
            if not self._is_intact(file):
                raise OSError(errno.EIO)
            # The image is the body of the second record.
            file.seek(len(self._header))
            skipped_bytes = struct.unpack(_RECORD, file.read(_RECORD_BYTES))[1] + _RECORD_BYTES
            file.seek(skipped_bytes + offset_bytes, 1)
            return file.read(size_bytes)

    def store_chunk(self, data: bytes, *, is_first: bool) -> None:
        """Keep the next part of an image that arrives."""
        self._arriving_checksum = crc32(data, 0 if is_first else self._arriving_checksum)
        with open(self._path + ".in", "wb" if is_first else "ab") as file:
            file.write(data)

    def load_chunks(self, buffer: bytearray) -> None:
        """Read the image that has arrived. Raises OSError if it has been damaged."""
        with open(self._path + ".in", "rb") as file:
            file.readinto(buffer)
        if crc32(buffer) != self._arriving_checksum:
            raise OSError(errno.EIO)

    def _parts(self, contents: Contents) -> Iterator[memoryview | bytes]:
        for kind, body in self._records(contents):
            head = struct.pack(_RECORD, kind, len(body))
            self._checksum = crc32(body, crc32(head, self._checksum))
            self.record_count += 1
            yield head
            yield body
        yield struct.pack(_CHECKSUM, self._checksum)

    def _records(self, contents: Contents) -> Iterator[tuple[int, memoryview | bytes]]:
        if contents.snapshot is not None:
            yield _SNAPSHOT, self._codec.pack_snapshot(contents.snapshot)
            yield _IMAGE, contents.image
        for entry in contents.entries:
            yield _ENTRY, self._codec.pack_entry(entry)
        state = contents.hard_state
        yield (
            _HARD_STATE,
            struct.pack(_HARD_STATE_BODY, state.term, state.voted_for, state.in_doubt),
        )

    def _is_intact(self, file: BufferedReader) -> bool:
        end = file.seek(0, 2) - _CHECKSUM_BYTES
        file.seek(0)
        header = file.read(len(self._header))
        if end <= len(self._header) or header != _with_checksum(header[:-_CHECKSUM_BYTES]):
            return False
        if header != self._header:
            raise ForeignLogError(
                f"{self._path} is the log of another cluster, member or format. Put back the "
                "settings and firmware that wrote it, or delete it if its data is not needed"
            )
        self._checksum = 0
        for offset in range(len(header), end, _PIECE_BYTES):
            self._checksum = crc32(file.read(min(_PIECE_BYTES, end - offset)), self._checksum)
        return file.read(_CHECKSUM_BYTES) == struct.pack(_CHECKSUM, self._checksum)

    def _read(self, file: BufferedReader, buffer: memoryview) -> Contents:
        end = file.tell() - _CHECKSUM_BYTES
        file.seek(len(self._header))
        entries: list[LogEntry] = []
        snapshot = None
        image: memoryview | bytes = b""
        while file.tell() < end:
            kind, size_bytes = struct.unpack(_RECORD, file.read(_RECORD_BYTES))
            self.record_count += 1
            if kind == _HARD_STATE:
                term, voted_for, in_doubt = struct.unpack(_HARD_STATE_BODY, file.read(size_bytes))
            elif kind == _ENTRY:
                entry = self._codec.unpack_entries(file.read(size_bytes))[0]
                while entries and entries[-1].index >= entry.index:
                    entries.pop()
                entries.append(entry)
            elif kind == _SNAPSHOT:
                snapshot = self._codec.unpack_snapshot(file.read(size_bytes))[0]
            else:
                image = buffer
                file.readinto(buffer)
        hard_state = HardState(term=term, voted_for=voted_for, in_doubt=bool(in_doubt))
        return Contents(hard_state=hard_state, entries=entries, snapshot=snapshot, image=image)


def _with_checksum(data: bytes) -> bytes:
    return data + struct.pack(_CHECKSUM, crc32(data))
