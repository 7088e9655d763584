"""The only file of these tests that imports internal modules of raftpi.

After a move or a rename in raftpi, change it here. The names on the left side of the tables below
belong to the tests and stay.
"""

import argparse
from collections.abc import Callable, Container, Iterable, Sequence
from dataclasses import fields
from pathlib import Path
from typing import Any, get_args

from prometheus_client.core import Metric

from installer.facts import access
from installer.prepare import rebuild
from raftpi.attribution import pack_attribution, pack_date, pack_key, unpack_attribution
from raftpi.cli.arguments import build
from raftpi.cli.commands.status import StatusView, WearView
from raftpi.cli.connection import ClusterEndpoints, NodeEndpoint
from raftpi.config.file import check_text
from raftpi.config.removed_file import RemovedTokens
from raftpi.config.schema import KEYS
from raftpi.coordination import is_extended
from raftpi.formats.entry_codec import pack_payload, unpack_entry
from raftpi.fsck.held_state import read_held_state
from raftpi.history import (
    KINDS,
    ChangeKind,
    ReadChangedKeys,
    ReadHistory,
    pack_changed_keys,
    pack_history_page,
    pack_history_query,
    unpack_changed_keys,
    unpack_history_page,
    unpack_history_query,
)
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.kv.validation import MachineSettings, pack_settings, unpack_settings
from raftpi.raft.bootstrap import cluster_id_of, settings_digest
from raftpi.raft.configuration import Configuration, Member, Timing
from raftpi.raft.log import EntryKind, LogEntry, SnapshotMeta
from raftpi.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Heartbeat,
    HeartbeatResponse,
    Hello,
    InstallSnapshot,
    InstallSnapshotResponse,
    LinkProbe,
    MemberReport,
    RequestPreVote,
    RequestPreVoteResponse,
    RequestReadIndex,
    RequestReadIndexResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from raftpi.status import NodeStatus
from raftpi.storage.real_disk import RealDisk
from raftpi.transport.client_protocol import (
    Addressee,
    CommandRequest,
    CrashRequest,
    DiscoverReply,
    DiscoverRequest,
    EndPauseRequest,
    EntriesRequest,
    EntryTimesRequest,
    FaultRequest,
    HeldLog,
    IdentifyRequest,
    MembershipRequest,
    NotLeaderReply,
    QueryRequest,
    RejectedReply,
    RemovalsRequest,
    RenewRequest,
    Reply,
    Request,
    StateRequest,
    StatusRequest,
    StreamReply,
    SuccessReply,
    TransferRequest,
    TrustRequest,
    UnknownOutcomeReply,
    UpgradeRequest,
    WatchRequest,
    pack_held_log,
    pack_reply,
    pack_request,
    pack_stream_reply,
    pack_success_reply,
    unpack_frequent_requests,
    unpack_held_log,
    unpack_reply,
    unpack_request,
    unpack_request_at,
    with_cluster_id,
)
from raftpi.transport.peer_protocol import (
    ClusterNotice,
    CommitNotice,
    FrameMessage,
    FramePacker,
    RemovalNotice,
    pack_frame,
    unpack_frame,
)
from raftpi.web.application import ENDPOINTS
from raftpi.web.endpoint import description
from raftpi.web.metrics import node_metrics
from tests.deployment.installer.boards import three

BETWEEN_NODES: dict[str, type] = {
    "request pre-vote": RequestPreVote,
    "request pre-vote response": RequestPreVoteResponse,
    "request vote": RequestVote,
    "request vote response": RequestVoteResponse,
    "append entries": AppendEntries,
    "append entries response": AppendEntriesResponse,
    "heartbeat": Heartbeat,
    "heartbeat response": HeartbeatResponse,
    "timeout now": TimeoutNow,
    "hello": Hello,
    "install snapshot": InstallSnapshot,
    "install snapshot response": InstallSnapshotResponse,
    "request read index": RequestReadIndex,
    "request read index response": RequestReadIndexResponse,
    "member report": MemberReport,
    "cluster notice": ClusterNotice,
    "commit notice": CommitNotice,
    "removal notice": RemovalNotice,
    "link probe": LinkProbe,
}
REQUESTS: dict[str, type] = {
    "discover": DiscoverRequest,
    "submit": CommandRequest,
    "ask": QueryRequest,
    "ask status": StatusRequest,
    "transfer": TransferRequest,
    "chaos": FaultRequest,
    "identify": IdentifyRequest,
    "change members": MembershipRequest,
    "ask entries": EntriesRequest,
    "crash": CrashRequest,
    "ask timeline": EntryTimesRequest,
    "watch": WatchRequest,
    "ask state": StateRequest,
    "renew": RenewRequest,
    "finish upgrade": UpgradeRequest,
    "ask for trusted keys": TrustRequest,
    "end pause": EndPauseRequest,
    "ask for removals": RemovalsRequest,
}
REPLIES: dict[str, type] = {
    "discovery": DiscoverReply,
    "answer": SuccessReply,
    "refused": RejectedReply,
    "redirect": NotLeaderReply,
    "uncertain": UnknownOutcomeReply,
    "stream": StreamReply,
}
# Every class that is sent as a frame, whether the tables above have it or not.
FRAMES: tuple[type, ...] = get_args(FrameMessage | Request | Reply)
PARTS: dict[str, type] = {
    "entry": LogEntry,
    "configuration": Configuration,
    "member": Member,
    "timing": Timing,
    "snapshot": SnapshotMeta,
    "part of a log": HeldLog,
    "machine settings": MachineSettings,
    "read history": ReadHistory,
    "read changed keys": ReadChangedKeys,
}
ENTRY_KINDS = {
    "no-op": EntryKind.NOOP,
    "command": EntryKind.COMMAND,
    "configuration": EntryKind.CONFIGURATION,
    "command of level 2": EntryKind.EXTENDED,
}


def make(kind: str, /, **values: object) -> Any:
    """Return an instance of one of the classes above, with values in the order of its fields."""
    made = {**BETWEEN_NODES, **REQUESTS, **REPLIES, **PARTS}[kind]
    names = [field.name for field in fields(made) if field.init]
    return made(**dict(zip(names, values.values(), strict=False)))


# --- bytes ----------------------------------------------------------------------------------

CLUSTER_ID = 0x0123_4567_89AB_CDEF


def _pack_message(message: tuple[int, Any]) -> set[bytes]:
    return {pack_frame(*message), FramePacker().pack(*message)}


def _unpack_message(data: bytes) -> tuple[int, Any]:
    frame = unpack_frame(data)
    return frame.cluster_id, frame.message


def _pack_with_cluster_id(request: Any) -> set[bytes]:
    return {with_cluster_id(pack_request(request), CLUSTER_ID)}


def _unpack_in_cluster(data: bytes) -> Any:
    request, addressee = unpack_request_at(data, CLUSTER_ID)
    return request if addressee is Addressee.OWN else None


def _pack_for_somebody(sample: tuple[Any, bytes]) -> set[bytes]:
    request, acts_for = sample
    return {with_cluster_id(pack_request(request), CLUSTER_ID, acts_for)}


def _unpack_for_somebody(data: bytes) -> tuple[Any, bytes]:
    [(*_, acts_for)] = unpack_frequent_requests([data], CLUSTER_ID)
    return _unpack_in_cluster(data), acts_for


def _attribution(
    time_s: int | None, is_synchronised: bool, key: str, is_admin: bool, acts_for: str
) -> bytes:
    date = pack_date(time_s or 0, is_synchronised)
    return pack_attribution(date, pack_key(key, is_admin), acts_for.encode())


def _unpack_attribution(data: bytes) -> Any:
    time_s, is_synchronised, author = unpack_attribution(data)
    return time_s, is_synchronised, author.key, author.is_admin, author.acts_for


def _pack_history_page(sample: Any) -> set[bytes]:
    (revision, complete_after, limit_bytes, has_more), key_row, forget = sample
    key, present, value, changes = key_row
    by = _attribution(1_763_000_000, True, "anna", True, "")
    rows = [(at, KINDS.index(ChangeKind(kind)), by, old) for at, kind, old in changes]
    packed = pack_history_page(
        revision=revision,
        complete_after=complete_after,
        transaction_bytes=limit_bytes,
        keys=[(key, present, False, value, rows)],
        forgets=[(*forget, by)],
        has_more=has_more,
    )
    return {packed}


def _unpack_history_page(data: bytes) -> Any:
    page = unpack_history_page(data)
    [key], [forget] = page.keys, page.forgotten
    changes = tuple((one.revision, one.kind.value, one.old_value) for one in key.changes)
    return (
        (page.revision, page.complete_after, page.transaction_bytes, page.has_more),
        (key.key, key.revision, key.changes[-1].value, changes),
        (forget.name, forget.is_prefix, forget.revision),
    )


def _pack_reply(reply: Any) -> set[bytes]:
    packed = {pack_reply(reply)}
    if isinstance(reply, SuccessReply):
        packed.add(pack_success_reply(*(getattr(reply, field.name) for field in fields(reply))))
    if isinstance(reply, StreamReply):
        packed.add(pack_stream_reply(*(getattr(reply, field.name) for field in fields(reply))))
    return packed


def _pack_entry(entry: Any) -> set[bytes]:
    return {bytes([entry.kind.value]) + pack_payload(entry)}


def _unpack_entry(data: bytes) -> Any:
    return unpack_entry(1, 1, data[0], data[1:])


# For each kind of data: every function that packs it, and the one that unpacks it. A message
# between nodes comes with its cluster id, the payload of a log entry behind its kind's number.
CODECS: dict[str, tuple[Callable[[Any], set[bytes]], Callable[[bytes], Any]]] = {
    "messages between nodes": (_pack_message, _unpack_message),
    "requests": (lambda request: {pack_request(request)}, unpack_request),
    "requests for a cluster": (_pack_with_cluster_id, _unpack_in_cluster),
    "requests for somebody": (_pack_for_somebody, _unpack_for_somebody),
    "replies": (_pack_reply, unpack_reply),
    "parts of a log": (lambda held: {pack_held_log(held)}, unpack_held_log),
    "log entries": (_pack_entry, _unpack_entry),
    "machine settings": (lambda settings: {pack_settings(settings)}, unpack_settings),
    "attributions": (lambda fields: {_attribution(*fields)}, _unpack_attribution),
    "queries for the history": (lambda query: {pack_history_query(query)}, unpack_history_query),
    "pages of the history": (_pack_history_page, _unpack_history_page),
    "changed keys": (lambda keys: {pack_changed_keys(keys)}, unpack_changed_keys),
}


def founding(founders: tuple[tuple[int, str], ...], configuration: Any) -> dict[str, int]:
    """Return the numbers on which the first nodes must agree to create a cluster."""
    digest = settings_digest(
        founders,
        configuration.timing,
        configuration.machine_settings,
        configuration.lease_reads,
    )
    return {"settings": digest, "cluster": cluster_id_of(list(configuration.members), digest)}


def applied(commands: Iterable[bytes]) -> tuple[list[bytes], list[bytes]]:
    """Return the results of these commands, and the blocks of a snapshot after the last one."""
    machine = KeyValueMachine()
    results = [
        machine.apply_extended(index, 1, one) if is_extended(one) else machine.apply(index, one)
        for index, one in enumerate(commands, start=1)
    ]
    view = machine.view()
    return results, list(iter(lambda: view.next_block(1 << 16), b""))


def stored_ttls_ms(directory: str) -> dict[int, int]:
    """Return the time to live of each lease in the data directory of a stopped node."""
    _, machine = read_held_state(RealDisk(), directory)
    return {lease: ttl_us // 1000 for lease, ttl_us in machine.lease_ttls().items()}


def removed_on(home: Path) -> Container[str]:
    """Return the public keys and hashes of tokens that the node with this directory refuses."""
    return RemovedTokens(trusted=home / "trusted.toml", runtime=home / "run", data=home / "data")


def rebuilt_inventory(text: str) -> tuple[dict[str, Any], set[str]]:
    """Return the variables by host, and the removed keys, of boards with this inventory.json."""
    boards = three(texts={"inventory.json": text})
    return rebuild.hosts(boards), access.removed_identities(boards)


# --- command line, HTTP, configuration ------------------------------------------------------


def command_line() -> argparse.ArgumentParser:
    """Return the parser of the whole `raftpi` command."""
    return build()


def status_json(statuses: Sequence[NodeStatus]) -> dict[str, object]:
    """Return the JSON of `raftpi status`, without and with `--wear`. Node 99 does not answer."""
    silent = NodeEndpoint(id=99, name="pi99", client="tcp://127.0.0.1:1")
    view = StatusView(statuses, ClusterEndpoints(nodes=(silent,), complete=True))
    return {"status": view.nodes(), "wear": WearView(statuses).nodes()}


def openapi() -> Any:
    """Return the document at /openapi.json."""
    return description(ENDPOINTS, key_bytes=1024)


def metrics(status: NodeStatus) -> list[Metric]:
    """Return the metrics of a node with this status."""
    return list(node_metrics(status))


def configuration_keys() -> dict[str, dict[str, object]]:
    """Return every key of raftpi.toml with its values. `default` is None if it is required."""
    return {
        f"{key.section}.{key.name}": {
            "type": key.kind.value,
            "minimum": key.minimum,
            "maximum": key.maximum,
            "words": key.choices or key.schemes,
            "default": key.default,
        }
        for key in KEYS
    }


def check_configuration(text: str) -> None:
    """Read the text of a raftpi.toml. Raises ConfigurationError."""
    check_text(text, "raftpi.toml")
