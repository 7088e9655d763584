"""Packs and unpacks the payload of log entries, in the same format for the network and the disk.

The payload of a command is the client's bytes, unchanged. Only configurations are packed here.
"""

import msgpack

from raftpi.errors import ProtocolError
from raftpi.raft.configuration import Configuration, Member, Timing
from raftpi.raft.log import EntryKind, LogEntry, SnapshotMeta

KINDS: dict[int, EntryKind] = {kind.value: kind for kind in EntryKind}


def pack_payload(entry: LogEntry) -> bytes:
    """Return the payload: a command's bytes, a packed configuration, or nothing for a no-op."""
    if entry.configuration is not None:
        return pack_configuration(entry.configuration)
    return entry.command


def unpack_entry(index: int, term: int, kind_number: int, payload: bytes) -> LogEntry:
    """Return the entry with this payload. Raises ProtocolError if the payload is invalid."""
    kind = KINDS.get(kind_number)
    if kind is None:
        raise ProtocolError(f"entry {index} has the unknown kind {kind_number}")
    if kind is EntryKind.CONFIGURATION:
        configuration = unpack_configuration(payload)
        return LogEntry(index=index, term=term, kind=kind, configuration=configuration)
    if kind is EntryKind.NOOP:
        return LogEntry(index=index, term=term, kind=kind)
    return LogEntry(index=index, term=term, kind=kind, command=payload)


def pack_configuration(configuration: Configuration) -> bytes:
    """Pack a configuration as a msgpack map, so that later versions can add keys."""
    timing = configuration.timing
    fields: dict[str, object] = {
        "cluster_id": configuration.cluster_id,
        "members": [_pack_member(member) for member in configuration.members],
        "timing": [timing.heartbeat_us, timing.election_min_us, timing.election_max_us],
        "lease_reads": configuration.lease_reads,
        "machine": configuration.machine_settings,
    }
    if configuration.replaced_clusters:
        fields["replaced_clusters"] = configuration.replaced_clusters
    packed: bytes = msgpack.packb(fields)
    return packed


def unpack_configuration(data: bytes) -> Configuration:
    """Unpack a configuration. Raises ProtocolError if the data is invalid."""
    try:
        fields = msgpack.unpackb(data)
        heartbeat_us, election_min_us, election_max_us = fields["timing"]
        _check_type(int, heartbeat_us, election_min_us, election_max_us, fields["cluster_id"])
        _check_type(bytes, fields["machine"])
        lease_reads = fields.get("lease_reads", False)
        _check_type(bool, lease_reads)
        replaced_clusters = tuple(fields.get("replaced_clusters", ()))
        _check_type(int, *replaced_clusters)
        _check_type(list, fields["members"])
        members = tuple(_unpack_member(*member) for member in fields["members"])
        if len({member.replica_id for member in members}) < len(members):
            raise ProtocolError("invalid configuration: two members have the same replica id")
        return Configuration(
            cluster_id=fields["cluster_id"],
            members=members,
            timing=Timing(
                heartbeat_us=heartbeat_us,
                election_min_us=election_min_us,
                election_max_us=election_max_us,
            ),
            lease_reads=lease_reads,
            machine_settings=fields["machine"],
            replaced_clusters=replaced_clusters,
        )
    except (ValueError, TypeError, KeyError, msgpack.UnpackException) as error:
        raise ProtocolError(f"invalid configuration: {error}") from error


def pack_snapshot_meta(snapshot: SnapshotMeta) -> bytes:
    """Pack a snapshot's metadata as a msgpack map, so that later versions can add keys."""
    fields = {
        "index": snapshot.index,
        "term": snapshot.term,
        "configuration_index": snapshot.configuration_index,
        "configuration": pack_configuration(snapshot.configuration),
    }
    packed: bytes = msgpack.packb(fields)
    return packed


def unpack_snapshot_meta(data: bytes) -> SnapshotMeta:
    """Unpack a snapshot's metadata. Raises ProtocolError if the data is invalid."""
    try:
        fields = msgpack.unpackb(data)
        numbers = [fields[name] for name in ("index", "term", "configuration_index")]
        _check_type(int, *numbers)
        _check_type(bytes, fields["configuration"])
    except (ValueError, TypeError, KeyError, msgpack.UnpackException) as error:
        raise ProtocolError(f"invalid snapshot metadata: {error}") from error
    index, term, configuration_index = numbers
    if not 0 < configuration_index <= index or term < 1:
        raise ProtocolError(
            f"invalid snapshot metadata: index {index}, term {term}, "
            f"configuration at {configuration_index}"
        )
    return SnapshotMeta(
        index=index,
        term=term,
        configuration_index=configuration_index,
        configuration=unpack_configuration(fields["configuration"]),
    )


def _pack_member(member: Member) -> list[object]:
    flags = [member.voter, member.outgoing, member.joining]
    fields = [member.replica_id, member.node_id, member.name, *flags, member.replaces]
    if member.cleared_doubt_id:
        fields.append(member.cleared_doubt_id)
    return fields


def _unpack_member(
    replica_id: int,
    node_id: int,
    name: str,
    voter: bool,
    outgoing: bool = False,
    joining: bool = False,
    replaces: int = 0,
    cleared_doubt_id: int = 0,
) -> Member:
    _check_type(int, replica_id, node_id, replaces, cleared_doubt_id)
    _check_type(str, name)
    _check_type(bool, voter, outgoing, joining)
    return Member(
        replica_id=replica_id,
        node_id=node_id,
        name=name,
        voter=voter,
        outgoing=outgoing,
        joining=joining,
        replaces=replaces,
        cleared_doubt_id=cleared_doubt_id,
    )


def _check_type(kind: type, *values: object) -> None:
    for value in values:
        if type(value) is not kind:
            raise TypeError(f"expected {kind.__name__}, not {value!r}")
