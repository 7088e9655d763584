"""Passes the commands, queries and renewals of a key with rights to the node, if they are allowed.

It decodes them with the functions of the state machine, so both see the same names.

Whether a lease may be used depends on its keys and locks. So such a request first waits for a
linearizable read: then this node leads, and has applied all that was committed when the request
arrived.
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from raftpi.command import Get, unpack_command, unpack_query
from raftpi.coordination import (
    ANY_LEASE_QUERY_START,
    ClientCommand,
    DescribeLease,
    EndLease,
    NoLease,
    is_extended,
    pack_extended_result,
    pack_lease_query,
    unpack_extended,
    unpack_lease_query,
)
from raftpi.errors import PermissionDenied, ProtocolError
from raftpi.history import (
    HISTORY_QUERY_START,
    ReadChangedKeys,
    pack_history_query,
    unpack_history_query,
)
from raftpi.kv.leases import granting_index
from raftpi.kv.validation import PUT_KEY, decoding_cost, parse_puts
from raftpi.node.interfaces import (
    NotLeader,
    OutcomeUnknown,
    QueryAnswered,
    RequestOutcome,
    RequestRejected,
)
from raftpi.node.node import Node
from raftpi.node.requests.client_requests import WAITING_LIMIT_BYTES, WAITING_LIMIT_COUNT
from raftpi.node.requests.overload import EMPTY_QUERY
from raftpi.rights import Rights, lease_of

# Clients of every release read this key to learn the current revision, for example when a watch
# begins. Without the right to read it, they get the answer to a query that never finds a key.
_REVISION_QUERY = Get(key=b"?")

# A request, its packed command or query, and the rights of its key.
Guarded = tuple[object, bytes, Rights]


@dataclass(frozen=True, slots=True)
class _LeaseUse:
    """A request that uses a lease. `command` is None for a renewal."""

    request: object
    rights: Rights
    lease: int
    command: bytes | None


class RightsGuard:
    """Checks requests, and passes them on.

    While `is_waiting`, the outcomes of the node must go through `outcomes_for_clients`. While
    `has_more`, `resume` must be called.
    """

    def __init__(self, node: Node, deny: Callable[[object, Rights, str], None]) -> None:
        """`deny(request, rights, reason)` answers a request that is not allowed."""
        self.is_waiting = False
        self.has_more = False
        self._node = node
        self._deny = deny
        self._reading_count = self._reading_bytes = 0
        self._read: deque[_LeaseUse] = deque()
        self._outcomes: list[RequestOutcome] = []

    def submit(self, commands: Sequence[Guarded], now_us: int) -> None:
        """Do what `Node.submit` does, for the commands that are allowed."""
        allowed: list[tuple[object, bytes]] = []
        puts = parse_puts([command for _, command, _ in commands])
        for (request, command, rights), put in zip(commands, puts, strict=True):
            if put is not None and put[PUT_KEY].startswith(rights.write):  # the usual case, faster
                allowed.append((request, command))
                continue
            self._node.budget.spend(decoding_cost(command))
            try:
                lease = _check_command(command, rights)
            except (PermissionDenied, ProtocolError) as error:
                self._refuse(request, rights, error)
                continue
            if lease:
                self._read_lease(_LeaseUse(request, rights, lease, command), now_us)
            else:
                allowed.append((request, command))
        if allowed:
            self._node.submit(allowed, now_us)

    def ask(self, queries: Sequence[Guarded], now_us: int) -> None:
        """Do what `Node.ask` does, for the queries that are allowed."""
        allowed: list[tuple[object, bytes]] = []
        for request, query, rights in queries:
            try:
                allowed.append((request, _checked_query(query, rights)))
            except (PermissionDenied, ProtocolError) as error:
                self._refuse(request, rights, error)
        if allowed:
            self._node.ask(allowed, now_us)

    def renew(self, request: object, lease: int, rights: Rights, now_us: int) -> None:
        """Do what `Node.renew` does, if it is allowed. It needs the same rights as the end."""
        try:
            rights.check(EndLease(lease=lease))
        except PermissionDenied as error:
            self._refuse(request, rights, error)
            return
        if lease:
            self._read_lease(_LeaseUse(request, rights, lease, None), now_us)
        else:
            self._node.renew(request, lease, now_us)

    def has_room_for_commands(self, now_us: int) -> bool:
        """Return `Node.has_room_for_commands`, with those that wait here for their lease."""
        return self._node.has_room_for_commands(self._reading_count, self._reading_bytes, now_us)

    def outcomes_for_clients(self, outcomes: Sequence[RequestOutcome]) -> list[RequestOutcome]:
        """Return the outcomes of the node without its own reads, and those that it has added."""
        found, self._outcomes = self._outcomes, []
        for outcome in outcomes:
            use = outcome.request
            if not isinstance(use, _LeaseUse):
                found.append(outcome)
                continue
            if isinstance(outcome, QueryAnswered):
                self._read.append(use)
                self.has_more = True
            else:
                assert isinstance(outcome, NotLeader | OutcomeUnknown | RequestRejected)
                self._end_reading(use)
                found.append(replace(outcome, request=use.request))
        self.is_waiting = self._reading_count > 0
        return found

    def resume(self, now_us: int) -> None:
        """Check the requests whose read is done against their leases, and pass them on."""
        for use in self._node.budget.take("check rights", self._read):
            self.has_more = bool(self._read)
            self._end_reading(use)
            # A lease that has ended has no names, and never comes back. Its command must go on,
            # because it may be a repetition whose result is stored.
            try:
                use.rights.check_lease(use.lease, self._node.lease_names(use.lease) or ())
            except PermissionDenied as error:
                self._refuse(use.request, use.rights, error)
                continue
            cluster_id = self._node.raft.state.cluster.cluster_id
            if granting_index(cluster_id, use.lease) > self._node.applied_index:
                self._answer_without_lease(use)
            elif use.command is None:
                self._node.renew(use.request, use.lease, now_us)
            else:
                self._node.submit([(use.request, use.command)], now_us)

    def _answer_without_lease(self, use: _LeaseUse) -> None:
        """Answer for a lease that is not granted yet: it may be anybody's when the command runs."""
        if use.command is None:
            self._add(RequestRejected(request=use.request, reason=f"there is no lease {use.lease}"))
        else:
            body = pack_extended_result(NoLease())
            self._add(QueryAnswered(use.request, self._node.applied_index, body))

    def _read_lease(self, use: _LeaseUse, now_us: int) -> None:
        # The node does not know these commands yet, so its own limits do not count them.
        if self._reading_count >= WAITING_LIMIT_COUNT or self._reading_bytes >= WAITING_LIMIT_BYTES:
            self._node.reject_as_overloaded(use.request, now_us)
            return
        self._reading_count += 1
        self._reading_bytes += len(use.command or b"")
        self.is_waiting = True
        self._node.describe_lease(use, pack_lease_query(DescribeLease(lease=use.lease)), now_us)

    def _end_reading(self, use: _LeaseUse) -> None:
        self._reading_count -= 1
        self._reading_bytes -= len(use.command or b"")

    def _refuse(self, request: object, rights: Rights, error: Exception) -> None:
        if isinstance(error, PermissionDenied):
            self._deny(request, rights, str(error))
        else:
            self._add(RequestRejected(request=request, reason=str(error)))

    def _add(self, outcome: RequestOutcome) -> None:
        self._outcomes.append(outcome)
        self.is_waiting = True


def _check_command(command: bytes, rights: Rights) -> int:
    """Return the lease that a command uses, or 0. Raises PermissionDenied and ProtocolError."""
    if not is_extended(command):
        rights.check(unpack_command(command)[1])
        return 0
    _, parsed = unpack_extended(command)
    if not isinstance(parsed, ClientCommand):
        raise ProtocolError("only the leader itself may append this command")
    rights.check(parsed)
    return lease_of(parsed)


def _checked_query(query: bytes, rights: Rights) -> bytes:
    """Return the query to answer. Raises PermissionDenied and ProtocolError."""
    if query.startswith(HISTORY_QUERY_START):
        wanted = unpack_history_query(query)
        if isinstance(wanted, ReadChangedKeys):  # a client does not know its own rights
            wanted = replace(wanted, prefixes=rights.write)
        rights.check(wanted)
        return pack_history_query(wanted)
    is_about_lease = query.startswith(ANY_LEASE_QUERY_START)
    parsed = unpack_lease_query(query) if is_about_lease else unpack_query(query)
    if parsed == _REVISION_QUERY and not rights.may_read(b"?") and not rights.is_empty:
        return EMPTY_QUERY
    rights.check(parsed)
    return query
