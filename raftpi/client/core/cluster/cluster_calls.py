"""The status of the cluster, its members and leader, and requests to single nodes.

`survey` and `timeline` ask all nodes at once. They learn the members from the first node that
answers, and do not wait long for the others. The functions are calls as `routing/caller.py`
describes them. They raise the exceptions that `Client` documents.
"""

from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import replace

from raftpi.client.core.routing.caller import FOREVER_US, Caller, Steps
from raftpi.client.core.routing.connection_events import REPLACED
from raftpi.client.core.routing.known_nodes import (
    Address,
    KnownNodes,
    no_reply_problem,
    parse_endpoints,
)
from raftpi.client.core.routing.leader_requests import (
    MembershipCall,
    PlainCall,
    ReadCall,
    TransferCall,
    checked,
    refusal_of,
)
from raftpi.client.core.routing.own_cluster import FOREIGN_REASONS
from raftpi.client.core.routing.retries import HEDGE_US
from raftpi.client.core.turns import WAITING_PERCENT
from raftpi.command import Delete, Get, Stamp, pack_command
from raftpi.errors import ProtocolError, Refused, Timeout, Unavailable, UsageError
from raftpi.formats.fixed_texts import WRITES_WOULD_STOP
from raftpi.status import EntryTimes, NodeStatus, Offline, unpack_status, unpack_times
from raftpi.system.durations import plain_number
from raftpi.transport import client_protocol
from raftpi.transport.client_protocol import (
    CommandRequest,
    CrashRequest,
    DiscoverReply,
    DiscoverRequest,
    EndPauseRequest,
    EntriesRequest,
    EntryTimesRequest,
    HeldLog,
    IdentifyRequest,
    NotLeaderReply,
    Reply,
    Request,
    StatusRequest,
    SuccessReply,
    UpgradeRequest,
    unpack_held_log,
)

# How long to wait for further answers after the first one, on a cable: see routing/link.py.
MORE_ANSWERS_US = 500_000
# A member that another one has heard within this time probably runs. It gets as long to answer,
# because its network may be much slower than that of the first.
HEARD_US = 1_500_000
PAUSE_POLL_US = 20_000
UNFIT_POLL_US = 100_000


def survey(
    caller: Caller, timeout_us: int, silence_us: int | None = None, others_us: int | None = None
) -> Steps[list[NodeStatus | Offline]]:
    """Return the status of every member, sorted by id; `Offline` for those that do not answer.

    See `Client.survey` for the times, and for boards that are no members.
    """
    until_us = caller.now_us() + timeout_us
    running = _Survey(caller, caller.deadline_us(silence_us), others_us)
    yield from running.ask_in_order(
        caller.deadline_us(min(timeout_us, silence_us or timeout_us) // 4)
    )
    running.ask_all()
    while limit_us := running.limit_us(until_us):
        for endpoint, reply in (yield from caller.replies(limit_us)):
            running.receive(endpoint, reply)
    removed = _removed(caller.nodes, running.statuses.values())
    return [
        replace(one, reason=caller.reasons.get(one.endpoint, ""))
        if isinstance(one, Offline) and one.endpoint not in running.open
        else one
        for one in _all_members(caller.nodes, running.statuses)
        if isinstance(one, NodeStatus) or one.id not in removed
    ]


def _removed(nodes: KnownNodes, statuses: Collection[NodeStatus]) -> set[int]:
    """Return the ids of the known boards that are no members."""
    own = [one for one in statuses if not _is_foreign(nodes, one)]
    return nodes.latest.removed.update(nodes.members, own)


def _is_foreign(nodes: KnownNodes, status: NodeStatus) -> bool:
    """Return whether a node belongs to another cluster than that of the client."""
    choice = nodes.latest.own.choice
    return status.cluster_id != 0 and not choice.includes(status.cluster_id)


def status(caller: Caller, timeout_us: int) -> Steps[list[NodeStatus]]:
    """Return the statuses of the members that answer, sorted by id."""
    found = yield from survey(caller, timeout_us)
    return [one for one in found if isinstance(one, NodeStatus)]


def _limit_us(caller: Caller, endpoints: Collection[str], due_us: int, until_us: int) -> int:
    """Return until when to wait for the answers of these nodes, or 0 if that is over."""
    limit_us = min(until_us, caller.extended_us(endpoints, due_us))
    return limit_us if endpoints and caller.now_us() < limit_us and not caller.is_closing() else 0


class _Survey:
    """A survey under way. `open` holds the endpoints that may still answer."""

    def __init__(self, caller: Caller, first_due_us: int, others_us: int | None) -> None:
        self._caller = caller
        self._asked: set[str] = set()
        self._request_ids: set[int] = set()
        self._first_due_us = first_due_us
        self._others_us = others_us
        self._first_answer_us = FOREVER_US
        self.open: set[str] = set()
        self.statuses: dict[int, NodeStatus] = {}

    def limit_us(self, until_us: int) -> int:
        """Return until when to wait for further replies, or 0 if the survey is over."""
        caller = self._caller
        if self.open or not caller.is_checking_address():
            return _limit_us(caller, self.open, self._due_us(), until_us)
        until_us = min(until_us, caller.deadline_us(PAUSE_POLL_US))
        return _limit_us(caller, self._asked, self._due_us(), until_us)

    def _due_us(self) -> int:
        """Return until when the missing answers may take on a cable."""
        if not self.statuses:
            return self._first_due_us
        if self._others_us is not None:
            return self._first_answer_us + self._others_us
        # While the others have a leader, an answer without one may be that of a replaced board.
        answered = {one.id for one in self.statuses.values() if one.leader} or self.statuses
        is_heard = any(
            peer.id not in answered and 0 <= peer.heard_us_ago < HEARD_US
            for status in self.statuses.values()
            for peer in status.peers
        )
        return self._first_answer_us + (HEARD_US if is_heard else MORE_ANSWERS_US)

    def ask_in_order(self, until_us: int) -> Steps[None]:
        """Give each endpoint a head start, as a call does, if the answer chooses the cluster."""
        caller = self._caller
        if caller.epoch.was_used or caller.nodes.latest.own.choice.cluster_id:
            return
        for endpoint in caller.nodes.given[:-1]:
            if endpoint not in self._asked and caller.now_us() < until_us:
                self._ask([endpoint])
                limit_us = min(until_us, caller.now_us() + HEDGE_US)
                for sender, reply in (yield from caller.replies(limit_us)):
                    self.receive(sender, reply)

    def ask_all(self) -> None:
        """Ask every known endpoint that was not asked yet."""
        self._ask(self._caller.nodes.endpoints())

    def _ask(self, endpoints: Collection[str]) -> None:
        for endpoint in endpoints:
            if endpoint in self._asked:
                continue
            self._asked.add(endpoint)
            self.open.add(endpoint)
            for kind in (DiscoverRequest, StatusRequest):
                request_id = self._caller.next_id()
                self._request_ids.add(request_id)
                self._caller.send(endpoint, kind(request_id=request_id), self._caller.now_us())

    def receive(self, endpoint: str, reply: Reply | None) -> None:
        """Handle a reply, or None for an endpoint that gives none."""
        if reply is not None and reply.request_id not in self._request_ids:
            return  # a late reply to an earlier call
        if isinstance(reply, DiscoverReply):
            self._caller.nodes.learn(endpoint, reply)
            self.ask_all()
            return
        if reply is None and self._caller.reasons.get(endpoint) in FOREIGN_REASONS:
            return  # its status follows
        self.open.discard(endpoint)
        if reply is None:
            if self._caller.reasons.get(endpoint) == REPLACED:
                self._asked.discard(endpoint)
            self.ask_all()  # the node may have another address now
        status = _status_in(reply) if isinstance(reply, SuccessReply) else None
        if status is not None and self._is_wanted(endpoint, status):
            self.statuses[status.id] = status
            self._first_answer_us = min(self._first_answer_us, self._caller.now_us())

    def _is_wanted(self, endpoint: str, status: NodeStatus) -> bool:
        """Return whether this status is that of the board with its id.

        A replaced board may answer too, at the former endpoint. A node of another cluster is shown
        so that the owner learns of it, but never for an own board that is somewhere else.
        """
        nodes = self._caller.nodes
        is_in_place = endpoint == nodes.endpoint_of(status.id)
        other = self.statuses.get(status.id)
        if _is_foreign(nodes, status):
            is_stranger = endpoint in nodes.given and status.id not in nodes.latest.reported
            return other is None and (is_in_place or is_stranger)
        return other is None or is_in_place or _is_foreign(nodes, other)


def timeline(caller: Caller, index: int, timeout_us: int) -> Steps[tuple[EntryTimes, ...]]:
    """Return what each member still knows of entry `index`, sorted by id.

    The times are relative to the moment of the return. A node is asked only after it has answered a
    first question, because the connection is open then. Its answer is assumed to be from the middle
    between request and reply; `doubt_us` is half of that time.
    """
    checked(EntryTimesRequest(request_id=0, index=index))
    until_us = caller.now_us() + timeout_us
    running = _Timeline(caller, index)
    running.ask_new_endpoints()
    while limit_us := _limit_us(caller, running.open, running.due_us, until_us):
        for endpoint, reply in (yield from caller.replies(limit_us)):
            running.receive(endpoint, reply)
    now_us = caller.now_us()
    return tuple(
        _aged(times, now_us - answered_us)
        for _, (answered_us, times) in sorted(running.found.items())
    )


class _Timeline:
    """A timeline under way. `open` holds the endpoints that may still answer.

    `found` has for each node id when it answered, and its times then.
    """

    def __init__(self, caller: Caller, index: int) -> None:
        self._caller = caller
        self._index = index
        self._known: set[str] = set()
        self._asked_us: dict[int, int] = {}
        self.due_us = FOREVER_US
        self.open: set[str] = set()
        self.found: dict[int, tuple[int, EntryTimes]] = {}

    def ask_new_endpoints(self) -> None:
        """Ask every known endpoint who it is, unless it was asked before."""
        for endpoint in self._caller.nodes.endpoints():
            if endpoint not in self._known:
                self._known.add(endpoint)
                self.open.add(endpoint)
                question = DiscoverRequest(request_id=self._caller.next_id())
                self._caller.send(endpoint, question, self._caller.now_us())

    def receive(self, endpoint: str, reply: Reply | None) -> None:
        """Handle a reply, or None for an endpoint that gives none."""
        now_us = self._caller.now_us()
        if isinstance(reply, DiscoverReply):
            self._caller.nodes.learn(endpoint, reply)
            request_id = self._caller.next_id()
            self._asked_us[request_id] = now_us
            question = EntryTimesRequest(request_id=request_id, index=self._index)
            self._caller.send(endpoint, question, now_us)
            self.ask_new_endpoints()
            return
        if _must_ask_again(self._caller, endpoint, reply):
            self._known.discard(endpoint)
            self.ask_new_endpoints()
            return
        if reply is not None:
            if not isinstance(reply, SuccessReply) or reply.request_id not in self._asked_us:
                return  # a late reply to an earlier call
            half_us = (now_us - self._asked_us[reply.request_id] + 1) // 2
            self.due_us = min(self.due_us, now_us + MORE_ANSWERS_US)
            if reply.body:
                with suppress(ProtocolError):
                    times = replace(unpack_times(reply.body), doubt_us=half_us)
                    self.found[times.id] = (now_us - half_us, times)
        self.open.discard(endpoint)


def members(caller: Caller, timeout_us: int) -> Steps[list[Address]]:
    """Return every member, sorted by id. Raises Unavailable if no node answers."""
    until_us = caller.now_us() + timeout_us
    first = yield from _learn_members(caller, until_us)
    search = _LeaderSearch(caller, first)
    due_us = caller.deadline_us(MORE_ANSWERS_US)
    while limit_us := _limit_us(caller, search.open, due_us, until_us):
        for endpoint, reply in (yield from caller.replies(limit_us)):
            search.receive(endpoint, reply)
    removed = _removed(caller.nodes, search.statuses)
    return [one for _, one in sorted(caller.nodes.members.items()) if one.node_id not in removed]


class _LeaderSearch:
    """Gets the status of the leader. `open` has the request id for each endpoint that may answer.

    The node that answers first may have been removed, and then knows no leader, or a former one.
    """

    def __init__(self, caller: Caller, first: DiscoverReply) -> None:
        self._caller = caller
        self._asked = {caller.nodes.endpoint_of(first.node_id)}
        self._leaders: set[str] = set()
        self.open: dict[str, int] = {}
        self.statuses: list[NodeStatus] = []
        if first.leader:
            self._ask_leader(first.leader)
        if not self.open:
            self._ask_who_leads()

    def receive(self, endpoint: str, reply: Reply | None) -> None:
        """Handle a reply, or None for an endpoint that gives none."""
        if endpoint not in self.open or (reply and reply.request_id != self.open[endpoint]):
            return
        del self.open[endpoint]
        if _must_ask_again(self._caller, endpoint, reply):
            self._asked.discard(endpoint)
            self._leaders.discard(endpoint)
        elif isinstance(reply, DiscoverReply):
            self._caller.nodes.learn(endpoint, reply)
            self._ask_leader(reply.leader)
        elif isinstance(reply, SuccessReply) and (status := self._own_status_in(reply)):
            self.statuses.append(status)
            if status.role == "leader":
                self.open.clear()
                return
            self._ask_leader(status.leader)
        self._ask_who_leads()

    def _own_status_in(self, reply: SuccessReply) -> NodeStatus | None:
        status = _status_in(reply)
        return None if status is None or _is_foreign(self._caller.nodes, status) else status

    def _ask_leader(self, node_id: int) -> None:
        endpoint = self._caller.nodes.endpoint_of(node_id)
        if endpoint and endpoint not in self._leaders:
            self._leaders.add(endpoint)
            self._send(endpoint, StatusRequest(request_id=self._caller.next_id()))

    def _ask_who_leads(self) -> None:
        for endpoint in self._caller.nodes.endpoints():
            if endpoint not in self._asked:
                self._send(endpoint, DiscoverRequest(request_id=self._caller.next_id()))

    def _send(self, endpoint: str, request: Request) -> None:
        self._asked.add(endpoint)
        self.open[endpoint] = request.request_id
        self._caller.send(endpoint, request, self._caller.now_us())


def await_any_node(caller: Caller, timeout_us: int) -> Steps[None]:
    """Return as soon as a node has answered. Raises Unavailable."""
    yield from _learn_members(caller, caller.now_us() + timeout_us)


def transfer(caller: Caller, node: int | str | None, timeout_us: int) -> Steps[None]:
    """Transfer leadership to a node, or to the follower with the most up-to-date log.

    Wait for a target that only needs time, for example to apply its log after a restart.
    """
    if node is not None:
        timeout_us = yield from _time_left_after_looking(caller, node, timeout_us)

    def can_succeed(working: Collection[NodeStatus], full: Collection[int]) -> bool:
        if node is not None:
            return caller.nodes.resolve(node) not in full
        # If the leader has changed meanwhile, another transfer could undo that.
        leader, voters = caller.nodes.leader, [one for one in working if one.standing == "voter"]
        is_same = all(one.leader in (0, leader) for one in voters)
        return is_same and any(one.id != leader for one in voters)

    yield from _ask_until_fit(caller, TransferCall(node, caller.nodes), can_succeed, timeout_us)


def change_members(
    caller: Caller, verb: str, node: int | str, force: bool, timeout_us: int
) -> Steps[None]:
    """Change the membership of one node. Wait for voters that only need time."""
    timeout_us = yield from _time_left_after_looking(caller, node, timeout_us)

    def can_succeed(working: Collection[NodeStatus], _: Collection[int]) -> bool:
        voters = {peer.id for one in working for peer in one.peers if peer.voter}
        voters |= {one.id for one in working if one.standing == "voter"}
        changed = {caller.nodes.resolve(node)}
        voters = voters | changed if verb == "promote" else voters - changed
        return 2 * sum(one.id in voters for one in working) > len(voters)

    call = MembershipCall(verb, node, caller.nodes, force=force)
    yield from _ask_until_fit(caller, call, can_succeed, timeout_us)


def _ask_until_fit(
    caller: Caller,
    call: TransferCall | MembershipCall,
    can_succeed: Callable[[Collection[NodeStatus], Collection[int]], bool],
    timeout_us: int,
) -> Steps[None]:
    """Repeat a call while the leader refuses it because of nodes that may only need time.

    A leader cannot tell a node that still applies its log from one with a full disk, but the nodes
    can. `can_succeed` gets the statuses of those with free space, and the ids of those without.
    """
    # Not above: other calls do not need the algorithm, whose import takes long on a Zero.
    from raftpi.raft.leadership_transfer import NO_TARGET, UNFIT_TARGET

    until_us = caller.deadline_us(timeout_us)
    last_us = caller.deadline_us(timeout_us * WAITING_PERCENT // 100)
    while True:
        began_us = caller.now_us()
        try:
            yield from caller.ask_leader(call, timeout_us)
            break
        except Refused as refusal:
            # The last attempt needs time for its answer, or its outcome would be unknown.
            end_us = last_us - (caller.now_us() - began_us)
            texts = (NO_TARGET, UNFIT_TARGET, WRITES_WOULD_STOP)
            if caller.now_us() >= end_us or not any(text in str(refusal) for text in texts):
                raise
            next_us = min(end_us, caller.deadline_us(UNFIT_POLL_US))
            while caller.now_us() < next_us and not caller.is_closing():
                yield next_us
            statuses = yield from status(caller, max(0, end_us - caller.now_us()))
            full = {one.id for one in statuses if one.condition == "disk_full"}
            if not can_succeed([one for one in statuses if one.id not in full], full):
                raise
        timeout_us = max(0, until_us - caller.now_us())


def _time_left_after_looking(caller: Caller, node: int | str, timeout_us: int) -> Steps[int]:
    until_us = caller.now_us() + timeout_us
    yield from _look_for(caller, node, until_us)
    # In whole milliseconds, because errors name this time.
    return max(0, -(-(until_us - caller.now_us()) // 1000) * 1000)


def finish_upgrade(caller: Caller, timeout_us: int) -> Steps[int]:
    """Put the highest feature level in force that all members know. Return the level."""
    until_us = caller.now_us() + timeout_us
    call = PlainCall(lambda request_id: UpgradeRequest(request_id=request_id))
    yield from caller.ask_leader(call, max(0, until_us - caller.now_us()))
    return (yield from _leader_status(caller, until_us)).level


def end_lock_pause(caller: Caller, timeout_us: int) -> Steps[bool]:
    """Let a restored or recovered cluster grant locks now. Return whether there was a pause."""
    until_us = caller.now_us() + timeout_us
    was_paused = False
    while True:
        leader = yield from leader_status(caller, max(0, until_us - caller.now_us()))
        if leader.lock_pause_us == 0:
            return was_paused
        if leader.lock_pause_us > 0:
            was_paused = True
            call = PlainCall(lambda request_id: EndPauseRequest(request_id=request_id))
            yield from caller.ask_leader(call, max(0, until_us - caller.now_us()))
        if caller.now_us() >= until_us:
            raise Timeout("the pause has not ended yet: try again")
        yield min(until_us, caller.now_us() + PAUSE_POLL_US)


def leader_status(caller: Caller, timeout_us: int) -> Steps[NodeStatus]:
    """Return the status of the leader, once it has applied all that is committed."""
    until_us = caller.now_us() + timeout_us
    yield from caller.ask_leader(ReadCall(Get(key=b"?")), timeout_us)
    return (yield from _leader_status(caller, until_us))


def _leader_status(caller: Caller, until_us: int) -> Steps[NodeStatus]:
    request = StatusRequest(request_id=0)
    left_us = until_us - caller.now_us()
    reply = yield from ask_node(caller, caller.nodes.leader, request, left_us)
    return unpack_status(reply.body)


def identify(caller: Caller, node: int | str, duration_us: int, timeout_us: int) -> Steps[None]:
    """Flash the status LED of a board white."""
    request = IdentifyRequest(request_id=0, duration_ms=duration_us // 1000)
    yield from ask_node(caller, node, request, timeout_us)


def refusal(caller: Caller, node: int | str, timeout_us: int) -> Steps[str]:
    """Return why this node rejects writes now, or "" if it accepts them.

    It is sent a write that changes nothing.
    """
    stamp = Stamp(caller.new_session_id(), 1, 1, 0)
    command = pack_command(stamp, Delete(key=b"?", revision=1 << 62))
    try:
        request = CommandRequest(request_id=0, command=command)
        yield from ask_node(caller, node, request, timeout_us)
    except _NotLeader as not_leader:
        reply = not_leader.reply
        return f"{reply.reason} ({reply.alive_count}/{reply.voter_count})"
    return ""


def crash(caller: Caller, node: int | str, down_ms: int, timeout_us: int) -> Steps[None]:
    """Kill the process of one node. Return when it is dead."""
    until_us = caller.now_us() + timeout_us
    # This opens the connection. Afterwards its end means that the process has died.
    yield from ask_node(caller, node, StatusRequest(request_id=0), timeout_us)
    with suppress(Unavailable):
        request = CrashRequest(request_id=0, down_ms=down_ms)
        yield from ask_node(caller, node, request, until_us - caller.now_us())


def held_log(
    caller: Caller, endpoint: str, first: int, last: int, timeout_us: int
) -> Steps[HeldLog]:
    """Return the log entries that the node at an endpoint has in memory."""
    [where] = parse_endpoints([endpoint])
    until_us = caller.now_us() + timeout_us
    request = EntriesRequest(request_id=0, first=first, last=last)
    reply = yield from _ask(caller, "the node", where, request, until_us, timeout_us)
    return unpack_held_log(reply.body)


def ask_node(
    caller: Caller, node: int | str, request: Request, timeout_us: int
) -> Steps[SuccessReply]:
    """Send a request to one node and return its reply. The request gets an id of its own.

    Raises UsageError if there is no such node, Refused if it rejects the request, Unavailable if
    there is no connection to it, and Timeout if it does not answer.
    """
    until_us = caller.now_us() + timeout_us
    if not caller.nodes.members:
        yield from _learn_members(caller, until_us)
    yield from _look_for(caller, node, until_us)
    node_id = caller.nodes.resolve(node)
    endpoint = caller.nodes.endpoint_of(node_id)
    if not caller.epoch.cluster_id:  # only nodes without data have answered, and a read may follow
        yield from _learn_cluster(caller, endpoint, until_us)
    try:
        return (yield from _ask(caller, f"node {node_id}", endpoint, request, until_us, timeout_us))
    except _NotLeader:
        raise
    except Unavailable:
        # Since the members were learned, the node may have moved to another address.
        caller.nodes.mark_silent(endpoint)
        with suppress(Unavailable):
            yield from _learn_members(caller, until_us)
        moved = caller.nodes.endpoint_of(node_id)
        if moved in ("", endpoint):
            raise
    return (yield from _ask(caller, f"node {node_id}", moved, request, until_us, timeout_us))


def _learn_cluster(caller: Caller, endpoint: str, until_us: int) -> Steps[None]:
    """Ask a node for its cluster, and wait until it has answered or failed."""
    caller.send(endpoint, DiscoverRequest(request_id=caller.next_id()), caller.now_us())
    while replies := (yield from caller.replies(until_us)):
        if any(where == endpoint for where, _ in replies):
            return


class _NotLeader(Unavailable):
    """The node is not the leader, or cannot do it now."""

    def __init__(self, name: str, reply: NotLeaderReply) -> None:
        super().__init__(f"{name} cannot do it now: {reply.reason}")
        self.reply = reply

    def __reduce__(self) -> tuple[object, ...]:
        return Unavailable, self.args  # pickle would call the constructor with the message alone


def _ask(
    caller: Caller,
    name: str,
    endpoint: str,
    request: Request,
    until_us: int,
    timeout_us: int,
) -> Steps[SuccessReply]:
    request = checked(replace(request, request_id=caller.next_id()))
    caller.follow_cluster()
    caller.send(endpoint, request, caller.now_us())
    while replies := (yield from caller.replies(until_us)):
        for where, reply in replies:
            if where != endpoint:
                continue
            if _must_ask_again(caller, endpoint, reply):
                caller.send(endpoint, request, caller.now_us())
                continue
            is_foreign = reply is None and caller.reasons.get(endpoint) in FOREIGN_REASONS
            if is_foreign and isinstance(request, client_protocol.FOR_ANY_CLUSTER):
                continue  # that is the late answer to who leads
            if reply is None:
                reason = caller.reasons.get(endpoint)
                why = f": {reason}" if reason else ""
                raise Unavailable(
                    f"no connection to {name} at {endpoint}{why}", missing="connection"
                )
            if reply.request_id != request.request_id:
                continue
            if isinstance(reply, client_protocol.RejectedReply):
                raise refusal_of(reply, f"{name} rejects the request: ")
            if isinstance(reply, NotLeaderReply):
                raise _NotLeader(name, reply)
            if not isinstance(reply, SuccessReply):
                raise Unavailable(f"{name} sent an answer to another request")
            return reply
    timeout_s = plain_number(timeout_us / 1e6)
    raise Timeout(f"{name} at {endpoint} did not answer within {timeout_s} s")


def _look_for(caller: Caller, node: int | str, until_us: int) -> Steps[None]:
    """Ask for the members again if this node is not among those that are known: it may be new."""
    try:
        if caller.nodes.members:
            caller.nodes.resolve(node)
    except UsageError:
        with suppress(Unavailable):
            yield from _learn_members(caller, until_us)


def _learn_members(caller: Caller, until_us: int) -> Steps[DiscoverReply]:
    awaited: dict[str, int] = {}  # the id of the request to each endpoint
    request_ids: set[int] = set()

    def ask(endpoint: str) -> None:
        awaited[endpoint] = caller.next_id()
        request_ids.add(awaited[endpoint])
        caller.send(endpoint, DiscoverRequest(request_id=awaited[endpoint]), caller.now_us())

    for endpoint in caller.nodes.endpoints():
        ask(endpoint)
    while awaited and (replies := (yield from caller.replies(until_us))):
        for endpoint, reply in replies:
            if isinstance(reply, DiscoverReply):
                caller.nodes.learn(endpoint, reply)
                if reply.request_id in request_ids:  # not a late reply to an earlier call
                    return reply
            elif _must_ask_again(caller, endpoint, reply):
                ask(endpoint)
            elif reply is None or reply.request_id == awaited.get(endpoint):
                awaited.pop(endpoint, None)
    raise no_reply_problem(caller.nodes.endpoints(), (), caller.reasons)


def _must_ask_again(caller: Caller, endpoint: str, reply: Reply | None) -> bool:
    """Return True, once, if a reply is missing only because the client replaces the connection."""
    if reply is not None or caller.reasons.get(endpoint) != REPLACED:
        return False
    del caller.reasons[endpoint]
    return True


def _status_in(answer: SuccessReply) -> NodeStatus | None:
    try:
        return unpack_status(answer.body)
    except ProtocolError:
        return None


def _all_members(nodes: KnownNodes, statuses: dict[int, NodeStatus]) -> list[NodeStatus | Offline]:
    if not nodes.members and not statuses:
        return [Offline(id=0, name="", endpoint=endpoint) for endpoint in nodes.given]
    found: dict[int, NodeStatus | Offline] = {
        address.node_id: Offline(id=address.node_id, name=address.name, endpoint=address.endpoint)
        for address in nodes.members.values()
    }
    found.update(statuses)
    return [found[node_id] for node_id in sorted(found)]


def _aged(times: EntryTimes, by_us: int) -> EntryTimes:
    """Return the same times, seen from `by_us` microseconds later."""

    def older(ago_us: int) -> int:
        return ago_us + by_us if ago_us >= 0 else ago_us

    return replace(
        times,
        received_us_ago=older(times.received_us_ago),
        durable_us_ago=older(times.durable_us_ago),
        committed_us_ago=older(times.committed_us_ago),
        applied_us_ago=older(times.applied_us_ago),
    )
