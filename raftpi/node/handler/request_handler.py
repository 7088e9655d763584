"""Turns the requests of clients into calls of the node, and its outcomes into replies.

Commands, queries, watches and renewals go to the node, which returns their outcomes later. Most
other requests are answered at once. A connection's `CallerRole`, or the `Rights` of its key, decide
which requests it may make. A request that names another cluster is refused. The daemon and the
simulator both run this. The daemon adds requests about its process.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple, Protocol

from raftpi.attribution import UNKNOWN_DATE, pack_attribution
from raftpi.coordination import StateRead, Watch, is_forget
from raftpi.errors import PermissionDenied, ProtocolError
from raftpi.node import (
    CommandCommitted,
    MembershipChangeStarted,
    Node,
    NotLeader,
    OutcomeUnknown,
    QueryAnswered,
    RequestOutcome,
    StreamAnswered,
    TransferStarted,
)
from raftpi.node import RequestRejected as NodeRejected
from raftpi.node.budget import MESSAGE_COST
from raftpi.node.handler.rights_guard import Guarded, RightsGuard
from raftpi.node.handler.write_queue import WriteQueue
from raftpi.node.peers.members import MemberChange
from raftpi.node.requests.proposals import LAST_PLAIN_CODE
from raftpi.node.status import condition_of
from raftpi.raft import roles
from raftpi.raft.log import LogEntry, RaftLog
from raftpi.rights import Rights
from raftpi.status import NodeStatus, pack_status
from raftpi.transport.client_protocol import (
    COMMAND_CODE,
    WATCH_KEYS,
    WATCH_KEYS_WITH_LEASES,
    WATCH_LASTING_KEYS,
    WATCH_LOCKS,
    Addressee,
    CallerRole,
    CommandRequest,
    DiscoverReply,
    DiscoverRequest,
    EndPauseRequest,
    EntriesRequest,
    MembershipRequest,
    NotLeaderReply,
    QueryRequest,
    RejectedReply,
    RenewRequest,
    Reply,
    Request,
    StateRequest,
    StatusRequest,
    SuccessReply,
    TransferRequest,
    TrustRequest,
    UnknownOutcomeReply,
    UpgradeRequest,
    WatchRequest,
    pack_reply,
    pack_stream_reply,
    pack_success_reply,
    unpack_frequent_requests,
    unpack_reply,
    unpack_request_at,
)

# The longest time that a watch waits. Clients then ask again, so those that are gone are forgotten.
MAX_WATCH_US = 60_000_000
# No key or lock may have a longer name, whatever the cluster's settings are.
NAME_BYTES = 64 * 1024
# What it costs to make a status, see `budget.py`.
STATUS_COST = 64
# The most bytes of log entries that one reply contains.
HELD_ENTRIES_BYTES = 128 * 1024

# What a key with rights may ask besides the status and what `RightsGuard` checks. No answer has a
# key or a value.
OLD_LIBRARY = (
    "the raftpi library or CLI on this computer is older than 0.10.0, and the cluster no longer "
    "serves it. Install the cluster's release of raftpi here, and restart the program"
)
_FOR_EVERY_KEY = (DiscoverRequest, TrustRequest)

# A client's identity on the socket that received its request, and a frame for it.
PackedReply = tuple[bytes, bytes]


class ReplySocket(Protocol):
    """A socket that has received requests."""

    def send(self, replies: Sequence[PackedReply], /) -> Sequence[PackedReply]:
        """Send replies, without waiting. Return those whose client has gone."""


class CommandCaller(NamedTuple):
    """The `Caller` of a command, with what the history says about it: see `Node.submit`."""

    client_socket: ReplySocket
    identity: bytes
    request_id: int
    attribution: bytes


# Where a reply goes: the socket that received the request, the client's identity there, and the id
# of the request.
Caller = tuple[ReplySocket, bytes, int] | CommandCaller
_REQUEST_ID: Final = 2


class RequestHandler:
    """Receives requests, and returns the frames of the replies.

    `on_denied` is called with the owner of a key and the reason when it lacks a right. While
    `has_more`, the driver must call `resume`.
    """

    def __init__(
        self,
        node: Node,
        status: Callable[[int], NodeStatus],
        members: Callable[[], tuple[tuple[int, str, str, str], ...]],
    ) -> None:
        """`status(now_us)` returns the status of this node, `members()` see `DiscoverReply`."""
        self._node = node
        self._status = status
        self._members = members
        # Requests that have arrived together get the same status, with or without `access`.
        self._packed_status: dict[bool, bytes] = {}
        # See `NodeStatus.access`.
        self.access: dict[str, str] = {}
        # See `DiscoverReply.addresses`.
        self.addresses: Callable[[], tuple[tuple[str, str], ...]] = tuple
        # Returns `attribution.pack_date` of the present.
        self.date: Callable[[], bytes] = lambda: UNKNOWN_DATE
        self.malformed_count = 0
        self.guard = RightsGuard(node, self._deny)
        self.writes = WriteQueue(node, self.guard)
        self.on_denied: Callable[[str, str], None] = lambda _owner, _reason: None
        self._replies: defaultdict[ReplySocket, list[PackedReply]] = defaultdict(list)

    def receive(
        self,
        client_socket: ReplySocket,
        frames: Sequence[tuple[bytes, bytes, CallerRole | Rights, bytes]],
        now_us: int,
    ) -> None:
        """Handle frames that this socket has received. Count and drop malformed ones.

        Each has the identity of its connection, its bytes, the role, and `attribution.pack_key`.
        """
        self._packed_status.clear()
        commands: list[tuple[object, bytes]] = []
        queries: list[tuple[object, bytes]] = []
        guarded_commands: list[Guarded] = []
        guarded_queries: list[Guarded] = []
        all_parsed = unpack_frequent_requests([frame[1] for frame in frames], self._cluster_id())
        author, attribution = None, b""
        for (identity, data, role, key), parsed in zip(frames, all_parsed, strict=True):
            if parsed is None:
                self._receive_other((client_socket, identity), data, role, key, now_us)
                continue
            code, request_id, body, acts_for = parsed
            if code != COMMAND_CODE:
                if isinstance(role, Rights):
                    guarded_queries.append(((client_socket, identity, request_id), body, role))
                else:
                    queries.append(((client_socket, identity, request_id), body))
                continue
            if author != (key, acts_for):
                author, attribution = (key, acts_for), pack_attribution(self.date(), key, acts_for)
            caller = CommandCaller(client_socket, identity, request_id, attribution)
            if isinstance(role, Rights):
                guarded_commands.append((caller, body, role))
            elif body[1:2] <= LAST_PLAIN_CODE or self._may_submit(caller, role, body):
                commands.append((caller, body))
        if commands:
            self.writes.submit(commands, now_us)
        if queries:
            self._node.ask(queries, now_us)
        if guarded_commands:
            self.writes.submit_guarded(guarded_commands, now_us)
        if guarded_queries:
            self.guard.ask(guarded_queries, now_us)

    def has_more(self, now_us: int) -> bool:
        """Return whether requests that have waited here can go on."""
        return self.guard.has_more or bool(self.writes.waiting and self.writes.has_more(now_us))

    def resume(self, now_us: int) -> None:
        """Pass such requests on to the node, as far as the budget allows."""
        if self.guard.has_more:
            self.guard.resume(now_us)
        self.writes.resume(now_us)

    def _receive_other(
        self,
        connection: tuple[ReplySocket, bytes],
        data: bytes,
        role: CallerRole | Rights,
        key: bytes,
        now_us: int,
    ) -> None:
        self._node.budget.spend(MESSAGE_COST)  # it takes longer than a frequent request
        try:
            request, addressee = unpack_request_at(data, self._cluster_id())
        except ProtocolError:
            self.malformed_count += 1
            return
        caller: Caller = (*connection, request.request_id)
        if isinstance(request, CommandRequest):  # an unusual encoding must not hide its key
            caller = CommandCaller(
                *connection, request.request_id, pack_attribution(self.date(), key, b"")
            )
        if addressee is Addressee.UNNAMED:
            self._reply(caller, RejectedReply(request_id=request.request_id, reason=OLD_LIBRARY))
        elif addressee is Addressee.OTHER:
            self._refuse(caller, role, now_us)
        elif isinstance(role, Rights):
            self._receive_with_rights(caller, request, role, now_us)
        elif isinstance(request, CommandRequest):
            if self._may_submit(caller, role, request.command):
                self.writes.submit([(caller, request.command)], now_us)
        elif isinstance(request, QueryRequest):
            self._node.ask([(caller, request.query)], now_us)
        elif isinstance(request, WatchRequest | StateRequest):
            self._watch(caller, request, now_us)
        elif isinstance(request, RenewRequest):
            self._node.renew(caller, request.lease, now_us)
        elif isinstance(request, UpgradeRequest):
            if self._is_admin(caller, role, "raising the feature level"):
                self._node.raise_level(caller, now_us)
        elif isinstance(request, EndPauseRequest):
            if self._is_admin(caller, role, "ending the pause of locks"):
                self._node.end_lock_pause(caller, now_us)
        elif isinstance(request, TransferRequest):
            if self._is_admin(caller, role, "transferring leadership"):
                self._node.transfer(caller, request.target, now_us)
        elif isinstance(request, MembershipRequest):
            if self._is_admin(caller, role, "changing members"):
                change = MemberChange(
                    verb=request.verb, node_id=request.node_id, force=request.force
                )
                self._node.change_members(caller, change, now_us)
        elif isinstance(request, EntriesRequest):
            # The log also contains values that were overwritten or deleted since.
            if self._is_admin(caller, role, "reading the log"):
                self._reply(caller, self._entries(request))
        else:
            self._answer_at_once(caller, request, role, now_us)

    def _may_submit(self, caller: Caller, role: CallerRole, command: bytes) -> bool:
        """Return True if a key with this role may send the command. Reject it otherwise."""
        return not is_forget(command) or self._is_admin(caller, role, "forgetting old values")

    def _cluster_id(self) -> int | None:
        configuration = self._node.configuration
        return None if configuration is None else configuration.cluster_id

    def _refuse(self, caller: Caller, role: CallerRole | Rights, now_us: int) -> None:
        """Answer a request for another cluster with what this node says about its own."""
        if isinstance(role, Rights) and role.is_empty:
            self._deny(caller, role, f"{role.owner} has no rights")
        else:
            answer = self._discover(caller[_REQUEST_ID], now_us)
            self._reply(caller, replace(answer, is_refusal=True))

    def _receive_with_rights(
        self, caller: Caller, request: Request, rights: Rights, now_us: int
    ) -> None:
        """Handle a request of a key with rights. What is not named here is denied."""
        if rights.lost_role and isinstance(request, WatchRequest | StateRequest):
            # Other calls end with their timeout, but a watch has none.
            self._deny(caller, Rights(owner=rights.owner), f"{rights.owner} is no longer trusted")
        elif rights.is_empty:
            self._deny(caller, rights, f"{rights.owner} has no rights")
        elif isinstance(request, CommandRequest):
            self.writes.submit_guarded([(caller, request.command, rights)], now_us)
        elif isinstance(request, QueryRequest):
            self.guard.ask([(caller, request.query, rights)], now_us)
        elif isinstance(request, RenewRequest):
            self.guard.renew(caller, request.lease, rights, now_us)
        elif isinstance(request, WatchRequest | StateRequest):
            try:
                # Clients watch the empty name, which nothing has, to learn how far a node is.
                if request.prefix or not request.exact:
                    rights.check_read(request.prefix)
            except PermissionDenied as error:
                self._deny(caller, rights, str(error))
            else:
                self._watch(caller, request, now_us)
        elif isinstance(request, StatusRequest):
            self._reply(caller, success_reply(request, self._pack_status(now_us, has_role=False)))
        elif isinstance(request, _FOR_EVERY_KEY):
            self._answer_at_once(caller, request, CallerRole.ORDINARY, now_us)
        else:
            reason = f"{rights.owner} has only rights for prefixes; this needs a key with a role"
            self._deny(caller, rights, reason)

    def _deny(self, caller: Any, rights: Rights, reason: str) -> None:
        callers = (caller, *self.writes.take_repeats(caller))
        if rights.lost_role:  # it is ignored, so that the client tries the other nodes
            return
        for one in callers:
            self._reply(
                one, RejectedReply(request_id=one[_REQUEST_ID], reason=reason, is_denied=True)
            )
        self.on_denied(rights.owner, reason)

    def _watch(self, caller: Caller, request: WatchRequest | StateRequest, now_us: int) -> None:
        """Pass a watch or a read of the state on to the node, if it is valid."""
        reason = ""
        if request.kind not in (
            WATCH_KEYS,
            WATCH_LOCKS,
            WATCH_LASTING_KEYS,
            WATCH_KEYS_WITH_LEASES,
        ):
            reason = f"this node can watch keys and locks, but not kind {request.kind}"
        elif len(request.prefix) > NAME_BYTES:
            reason = f"no name has more than {NAME_BYTES} bytes, but the prefix has"
        if reason:
            self._reply(caller, RejectedReply(request_id=request.request_id, reason=reason))
            return
        is_lock, prefix, exact = request.kind == WATCH_LOCKS, request.prefix, request.exact
        is_lasting = request.kind == WATCH_LASTING_KEYS
        with_leases = request.kind == WATCH_KEYS_WITH_LEASES
        if isinstance(request, WatchRequest):
            watch = Watch(
                locks=is_lock,
                prefix=prefix,
                exact=exact,
                after=request.after,
                lease=request.lease,
                lasting=is_lasting,
                with_leases=with_leases,
            )
            wait_us = min(request.wait_ms * 1000, MAX_WATCH_US)
            self._node.watch(caller, watch, wait_us, now_us, request.more_count)
        else:
            read = StateRead(
                locks=is_lock,
                prefix=prefix,
                exact=exact,
                after_name=request.after_name,
                revision=request.revision,
                lasting=is_lasting,
                with_leases=with_leases,
            )
            self._node.read_state(caller, read, now_us)

    def take_replies(
        self, outcomes: Sequence[RequestOutcome]
    ) -> dict[ReplySocket, list[PackedReply]]:
        """Return the frames to send, by socket.

        They belong to these outcomes and to requests that were answered at once.
        """
        if self.guard.is_waiting:
            outcomes = self.guard.outcomes_for_clients(outcomes)
        if not (outcomes or self._replies):
            return self._replies
        replies, self._replies = self._replies, defaultdict(list)
        for outcome in self.writes.with_repeats(outcomes):
            caller: Any = outcome.request
            client_socket, identity, request_id = caller[:3]
            if isinstance(outcome, CommandCommitted):
                frame = pack_success_reply(
                    request_id, outcome.result, outcome.index, outcome.acks, outcome.voter_count
                )
            elif isinstance(outcome, StreamAnswered):
                frame = pack_stream_reply(request_id, outcome.body, outcome.number, outcome.is_last)
            elif isinstance(outcome, QueryAnswered):
                frame = pack_success_reply(request_id, outcome.body, outcome.index, 0, 0)
            else:
                frame = pack_reply(_reply_of(request_id, outcome))
            replies[client_socket].append((identity, frame))
        return replies

    def send_replies(self, outcomes: Sequence[RequestOutcome]) -> None:
        """Send what `take_replies` returns, and end the streams of clients that have gone."""
        for client_socket, replies in self.take_replies(outcomes).items():
            for identity, frame in client_socket.send(replies):
                caller = (client_socket, identity, unpack_reply(frame).request_id)
                self._node.watches.end(caller)

    def _reply(self, caller: Caller, reply: Reply) -> None:
        client_socket, identity = caller[:2]
        self._replies[client_socket].append((identity, pack_reply(reply)))

    def _is_admin(self, caller: Caller, role: CallerRole, what: str) -> bool:
        """Return True if the caller has an administrator's role. Reject the request otherwise."""
        if role is not CallerRole.ORDINARY:
            return True
        reason = f"{what} needs an admin key; this key has the role ordinary"
        self._reply(
            caller, RejectedReply(request_id=caller[_REQUEST_ID], reason=reason, is_denied=True)
        )
        return False

    def _answer_at_once(
        self, caller: Caller, request: Request, role: CallerRole, now_us: int
    ) -> None:
        if isinstance(request, DiscoverRequest):
            self._reply(caller, self._discover(caller[_REQUEST_ID], now_us))
        elif isinstance(request, StatusRequest):
            self._reply(caller, success_reply(request, self._pack_status(now_us, has_role=True)))

    def _pack_status(self, now_us: int, *, has_role: bool) -> bytes:
        with_access = has_role and bool(self.access)
        if with_access not in self._packed_status:
            status = self._status(now_us)
            if with_access:
                status = replace(status, access=self.access)
            self._packed_status[with_access] = pack_status(status)
            self._node.budget.spend(STATUS_COST)
        return self._packed_status[with_access]

    def _discover(self, request_id: int, now_us: int) -> DiscoverReply:
        # Not from the status, which takes long to make: clients ask often while there is no leader.
        node, configuration = self._node, self._node.configuration
        return DiscoverReply(
            request_id=request_id,
            node_id=node.node_id,
            leader=node.node_id_of(roles.expected_leader(node.raft.state)),
            commit_index=node.raft.state.commit_index,
            members=self._members(),
            alive_count=node.liveness.alive_count(configuration, now_us) if configuration else 1,
            voter_count=len(configuration.voters()) if configuration else 0,
            condition=condition_of(node).value,
            addresses=self.addresses(),
            cluster_id=configuration.cluster_id if configuration else 0,
            member_ids=tuple(one.node_id for one in configuration.members) if configuration else (),
        )

    def _entries(self, request: EntriesRequest) -> Reply:
        # Imported only when needed, which is rare, to save memory.
        from raftpi.formats.entry_codec import pack_payload
        from raftpi.transport.client_protocol import HeldLog, pack_held_log

        configuration = self._node.configuration
        log = self._node.raft.state.log
        held = HeldLog(
            cluster_id=configuration.cluster_id if configuration is not None else 0,
            first_index=log.first_index,
            last_index=log.last_index,
            entries=tuple(
                (entry.index, entry.term, pack_payload(entry))
                for entry in held_entries(log, request.first, request.last)
            ),
        )
        body = pack_held_log(held)
        self._node.budget.spend(len(held.entries), len(body))
        return success_reply(request, body)


def held_entries(
    log: RaftLog, first: int, last: int, limit_bytes: int = HELD_ENTRIES_BYTES
) -> tuple[LogEntry, ...]:
    """Return the entries from `first` to `last` that are still in memory, for the repair of a peer.

    They are limited to `limit_bytes`, but at least one is returned if there is one. They need not
    be committed: index and term identify an entry.
    """
    first = max(first, log.first_index)
    if first > min(last, log.last_index):
        return ()
    return tuple(entry for entry in log.within(first, limit_bytes) if entry.index <= last)


def success_reply(request: Request, body: bytes = b"") -> SuccessReply:
    return SuccessReply(request_id=request.request_id, body=body, index=0, acks=0, voter_count=0)


def _reply_of(request_id: int, outcome: RequestOutcome) -> Reply:
    if isinstance(outcome, NotLeader):
        return NotLeaderReply(
            request_id=request_id,
            leader=outcome.leader,
            reason=outcome.reason,
            alive_count=outcome.alive_count,
            voter_count=outcome.voter_count,
        )
    if isinstance(outcome, NodeRejected):
        return RejectedReply(request_id=request_id, reason=outcome.reason)
    if isinstance(outcome, OutcomeUnknown):
        return UnknownOutcomeReply(request_id=request_id, leader=outcome.leader)
    assert isinstance(outcome, (TransferStarted, MembershipChangeStarted))
    return SuccessReply(request_id=request_id, body=b"", index=0, acks=0, voter_count=0)
