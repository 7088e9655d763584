"""The bytes of Raft's messages, entries and snapshot descriptions, for datagrams and the log file.

Numbers are unsigned and little-endian. Members and timing never change, so a configuration is only
the `cleared_doubt_id` of each member.
"""

import struct
from typing import Any

from firmware.device.settings import Settings
from raftpi.raft import messages
from raftpi.raft.configuration import Configuration, Member
from raftpi.raft.log import EntryKind, LogEntry, SnapshotMeta
from raftpi.raft.messages import AppendEntries, InstallSnapshot, Message

# Each message with its fields, and their `struct` codes. Its kind is FIRST_KIND plus its position.
# The others are never sent here: only a leader serves reads, and it never hands over.
FIRST_KIND = 16
LAYOUTS: tuple[tuple[type[Any], str, str], ...] = (
    (messages.RequestPreVote, "<III", "term last_log_index last_log_term"),
    (messages.RequestPreVoteResponse, "<IB", "term granted"),
    (messages.RequestVote, "<IIIB", "term last_log_index last_log_term leadership_transfer"),
    (messages.RequestVoteResponse, "<IB", "term granted"),
    (AppendEntries, "<IIII", "term prev_log_index prev_log_term commit_index"),
    (
        messages.AppendEntriesResponse,
        "<IBIIIII",
        "term success match_index rejected_index conflict_index conflict_term doubt_id",
    ),
    (messages.Heartbeat, "<IQII", "term round commit_index leader_commit_index"),
    (messages.HeartbeatResponse, "<IQBI", "term round disk_healthy doubt_id"),
    (InstallSnapshot, "<III", "term size_bytes offset_bytes"),
    (
        messages.InstallSnapshotResponse,
        "<IIIBI",
        "term snapshot_index offset_bytes installed doubt_id",
    ),
)
_TYPES = [layout[0] for layout in LAYOUTS]
_ENTRY = "<IIBB"  # index, term, kind, size of what follows
_SNAPSHOT = "<III"  # index, term, index of the configuration
_ENTRY_KINDS = (EntryKind.NOOP, EntryKind.COMMAND, EntryKind.CONFIGURATION)


class Codec:
    """Packs and unpacks for one member. Unpack only what a tag or a checksum has vouched for."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._doubts_format = "<" + "I" * len(settings.members)
        self._doubts_bytes = struct.calcsize(self._doubts_format)

    def first_entry(self) -> LogEntry:
        """Return the entry with which the log of every member begins."""
        configuration = self._unpack_configuration(bytes(self._doubts_bytes))
        return LogEntry(index=1, term=1, kind=EntryKind.CONFIGURATION, configuration=configuration)

    def pack_message(self, message: Message) -> tuple[int, bytes]:
        """Return the kind and the body of a message."""
        position = _TYPES.index(type(message))
        _, codes, names = LAYOUTS[position]
        body = struct.pack(codes, *[getattr(message, name) for name in names.split()])
        if isinstance(message, AppendEntries):
            body += b"".join([self.pack_entry(entry) for entry in message.entries])
        elif isinstance(message, InstallSnapshot):
            body += self.pack_snapshot(message.snapshot) + message.data
        return FIRST_KIND + position, body

    def unpack_message(self, sender: int, kind: int, body: bytes) -> Message:
        message_type, codes, names = LAYOUTS[kind - FIRST_KIND]
        fields: dict[str, Any] = {"sender": sender, "receiver": self._settings.id}
        numbers = struct.unpack_from(codes, body)
        for position, name in enumerate(names.split()):
            fields[name] = numbers[position]
        rest = body[struct.calcsize(codes) :]
        if message_type is AppendEntries:
            fields["entries"] = self.unpack_entries(rest)
        elif message_type is InstallSnapshot:
            fields["snapshot"], fields["data"] = self.unpack_snapshot(rest)
        message: Message = message_type(**fields)
        return message

    def pack_entry(self, entry: LogEntry) -> bytes:
        data = entry.command
        if entry.configuration is not None:
            data = self._pack_configuration(entry.configuration)
        return struct.pack(_ENTRY, entry.index, entry.term, entry.kind.value, len(data)) + data

    def unpack_entries(self, data: bytes) -> tuple[LogEntry, ...]:
        entries: list[LogEntry] = []
        end = 0
        while end < len(data):
            index, term, kind_value, size_bytes = struct.unpack_from(_ENTRY, data, end)
            start = end + struct.calcsize(_ENTRY)
            end = start + size_bytes
            kind = _ENTRY_KINDS[kind_value - 1]
            if kind is EntryKind.CONFIGURATION:
                configuration = self._unpack_configuration(data[start:end])
                entry = LogEntry(index=index, term=term, kind=kind, configuration=configuration)
            else:
                entry = LogEntry(index=index, term=term, kind=kind, command=data[start:end])
            entries.append(entry)
        return tuple(entries)

    def pack_snapshot(self, snapshot: SnapshotMeta) -> bytes:
        numbers = struct.pack(
            _SNAPSHOT, snapshot.index, snapshot.term, snapshot.configuration_index
        )
        return numbers + self._pack_configuration(snapshot.configuration)

    def unpack_snapshot(self, data: bytes) -> tuple[SnapshotMeta, bytes]:
        """Return the description with which `data` begins, and the bytes after it."""
        index, term, configuration_index = struct.unpack_from(_SNAPSHOT, data)
        start = struct.calcsize(_SNAPSHOT)
        end = start + self._doubts_bytes
        snapshot = SnapshotMeta(
            index=index,
            term=term,
            configuration_index=configuration_index,
            configuration=self._unpack_configuration(data[start:end]),
        )
        return snapshot, data[end:]

    def _pack_configuration(self, configuration: Configuration) -> bytes:
        doubts = [member.cleared_doubt_id for member in configuration.members]
        return struct.pack(self._doubts_format, *doubts)

    def _unpack_configuration(self, data: bytes) -> Configuration:
        members = [
            Member(replica_id=position + 1, node_id=position + 1, name="", cleared_doubt_id=doubt)
            for position, doubt in enumerate(struct.unpack(self._doubts_format, data))
        ]
        return Configuration(cluster_id=1, members=tuple(members), timing=self._settings.timing)
