"""What a watch asks the nodes, and how it continues when its node fails.

Any node serves a watch from what it has applied. The watch knows up to which revision it has seen
everything, so another node can continue where the last one has stopped. The functions are calls as
`caller.py` describes them. A watch that waits asks for a stream of replies: see `streams.py`.

A node cannot tell that it lags. So before a watch gives a state as current, or ends a stale time,
it makes a linearizable read, and waits for that revision: see "Watches" in docs/RAFT.md.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from enum import Enum, auto
from itertools import groupby
from operator import attrgetter

from raftpi.client.core.caller import FOREVER_US, Caller, Steps
from raftpi.client.core.debugging import debug
from raftpi.client.core.known_nodes import MEMBERS_PERIOD_US
from raftpi.client.core.retries import ReadCall, checked, refusal_of
from raftpi.client.core.streams import Stream
from raftpi.command import Get
from raftpi.coordination import (
    COORDINATION_LEVEL,
    KeyChange,
    LockState,
    StatePage,
    Watched,
    unpack_state_page,
    unpack_watched,
)
from raftpi.errors import PermissionDenied, Refused, Timeout
from raftpi.frozen import frozen_dataclass
from raftpi.status import NodeStatus, unpack_status
from raftpi.transport.client_protocol import (
    WATCH_KEYS,
    WATCH_LOCKS,
    DiscoverReply,
    DiscoverRequest,
    RejectedReply,
    Reply,
    Request,
    StateRequest,
    StatusRequest,
    SuccessReply,
    WatchRequest,
)

# Without changes, a node answers after this time. If no answer comes within the second time after
# that, another node is asked. The limits for answers are those of a cable: see link.py.
WAIT_US = 10_000_000
ANSWER_US = 1_000_000
# A call with a timeout ends when the answer without changes has arrived: this long before it.
MARGIN_US = 100_000
# A search for a node ends after this time. Members that were not given to the client are only asked
# in the second part of it, so that the program decides who serves its watches.
SEARCH_US = 300_000
GIVEN_FIRST_US = 100_000
# The pause between two searches grows from the first time to the second.
PAUSE_US, MAX_PAUSE_US = 5_000, 500_000
# The watch reports that it is stale if no node can serve it for this long.
STALE_AFTER_US = 1_000_000
# Programs expect the keys in the first event, so a new watch waits this long for an election.
ELECTION_US = 5_000_000
# A call with a timeout stops waiting for it this long before its end, to read the last known keys.
LAST_KNOWN_US = 500_000


@frozen_dataclass(kw_only=True)
class WatchEvent:
    """All changes of one revision, such as those of a transaction.

    `revision`: give it to `watch` as `after` to continue after this event.
    `changes`: the keys that have changed. A deleted key has the value None.
    `locks`: the locks that have changed, for `watch_locks`.
    `is_reset`: the event has all keys with the prefix, as they are at `revision`. Forget all others
    that you know. They are current, unless `is_stale` says that they are only the last known ones.
    `is_stale`: no node with a majority answers, so there may be newer changes. When this is over,
    the missed changes follow and then an event without any, or else a reset.
    """

    revision: int
    changes: tuple[KeyChange, ...] = ()
    locks: tuple[LockState, ...] = ()
    is_reset: bool = False
    is_stale: bool = False


class Freshness(Enum):
    """What the events of a watch have said about the majority."""

    FOLLOWING = auto()
    STALE = auto()  # the last event has `is_stale`
    CATCHING_UP = auto()  # some of the missed changes have followed that event


class WatchState:
    """How far a watch has got, and which node serves it.

    Invariant: everything up to `after` was returned or is in `events`. `after` is None until the
    watch has begun. With `needs_state`, the next event must have the whole state. If that has more
    than `state_limit_bytes`, the watch is refused; 0 means no limit.

    A call with a short timeout makes no progress if it gives up its request. So it waits for the
    answer until `least_us` after its beginning, or as long as a slow network needs for it. It
    leaves a state that is partly read in `read`.

    The replies in `stream` continue at `after`. Without `wants_stream`, each reply is asked for.

    `current_revision` is the result of a linearizable read, or 0. The watch must reach it before it
    gives the state or ends a stale time. `revision_read_count` is how many such reads have begun.
    """

    def __init__(
        self, *, locks: bool, prefix: bytes, exact: bool, after: int | None, lease: int = 0
    ) -> None:
        """`prefix`, `exact` and `after`: see `Client.watch`. `lease`: see `coordination.Watch`."""
        self.kind = WATCH_LOCKS if locks else WATCH_KEYS
        self.prefix = prefix
        self.exact = bool(exact)
        self.lease = lease
        self.after = after
        self.needs_state = after == 0
        self.state_limit_bytes = 0
        self.wait_us = WAIT_US  # after this time, the node answers also without changes
        self.answer_us = ANSWER_US  # how long an answer may take besides
        self.least_us = 0
        self.events: deque[WatchEvent] = deque()
        self.read: _StateRead | None = None
        self.wants_stream = True
        self.stream: Stream | None = None
        self.callers: list[Caller] = []  # that wait for an event; only the first one asks
        self.endpoint = ""  # of the node that serves it
        self.searched_after = -1  # for which revision this node was found
        self.answered_us = 0
        self.failing_since_us = 0
        self.freshness = Freshness.FOLLOWING
        self.current_revision = 0
        self.revision_read_count = 0
        self.waits_for_election = True  # until the first event
        self.wants_last_known = True
        self.has_begun = False
        self.is_closed = False
        self.wake: Callable[[], None] = _do_nothing
        checked(self.request(0, 0))

    def request(self, after: int, wait_us: int) -> WatchRequest:
        """Return the request for the changes after a revision. Its id is set when it is sent."""
        return WatchRequest(
            request_id=0,
            kind=self.kind,
            prefix=self.prefix,
            exact=self.exact,
            after=after,
            wait_ms=wait_us // 1000,
            lease=self.lease,
        )

    @property
    def is_stale(self) -> bool:
        """Whether a stale time has begun, and the event that ends it is not made yet."""
        return self.freshness is not Freshness.FOLLOWING

    @property
    def needs_revision(self) -> bool:
        """Whether the watch cannot go on without a linearizable read."""
        return (self.needs_state or self.is_stale) and not self.current_revision

    def add_mark(self, event: WatchEvent) -> None:
        """Add a reset, or an event that begins or ends a stale time."""
        self.events.append(event)
        self.after = event.revision
        self.freshness = Freshness.STALE if event.is_stale else Freshness.FOLLOWING
        self.current_revision = 0
        self.waits_for_election = False

    def leave_node(self) -> None:
        """Let the watch search again. The next node may be of a cluster with other revisions."""
        self.endpoint = ""
        self.current_revision = 0

    def is_over(self) -> bool:
        """Return whether the watch was closed."""
        return self.is_closed

    def end_stream(self) -> bool:
        """Give up the stream and its unread replies. Return False if there is none."""
        stream, self.stream = self.stream, None
        if stream is not None:
            stream.end()
        return stream is not None

    def begin_after(self, revision: int) -> None:
        """Let the watch begin, unless another call has been faster."""
        if self.after is None:
            self.after = revision

    def position(self) -> int:
        """Return the revision where to continue."""
        assert self.after is not None, "`start` comes first"
        return self.after


# --- calls ------------------------------------------------------------------------------------


def current_revision(caller: Caller, timeout_us: int) -> Steps[int]:
    """Return a revision that no change which anybody knows now is above."""
    reply, _ = yield from caller.ask_leader(revision_call(), max(0, timeout_us))
    return reply.index


def revision_call() -> ReadCall:
    """Return a query. Any one will do: its reply names the index at which it was answered."""
    return ReadCall(Get(key=b"?"))


def start(caller: Caller, state: WatchState, timeout_us: int) -> Steps[None]:
    """Let the watch begin after all changes up to now, unless it has a revision already."""
    if state.after is None:
        state.begin_after((yield from current_revision(caller, timeout_us)))


def next_event(
    caller: Caller, state: WatchState, timeout_us: int | None
) -> Steps[WatchEvent | None]:
    """Return the next event, or None if there is none in time or the watch was closed.

    If the call is given up, no event is lost. Raises Refused if no node can serve the watch.
    The timeout begins again once when a node for the first state is found, so that the wait for an
    election does not use up the time to read that state.
    """
    is_first_state = state.needs_state and state.waits_for_election
    end_us = caller.deadline_us(timeout_us)
    until_us = max(end_us, caller.deadline_us(state.least_us))
    state.callers.append(caller)
    try:
        while state.callers[0] is not caller:
            if not _goes_on(caller, state, end_us):
                return None
            yield end_us
        state.wake = caller.wake
        while not state.events and _goes_on(caller, state, until_us):
            is_searching = not state.endpoint or state.needs_revision
            if is_searching or state.needs_state:
                state.end_stream()
            if is_searching:
                yield from _find_node(caller, state, end_us, until_us)
                if is_first_state and state.endpoint:
                    is_first_state = False
                    end_us = caller.deadline_us(timeout_us)
                    until_us = max(end_us, until_us)
            elif state.needs_state:
                yield from _read_state(caller, state, until_us)
            elif state.is_stale:
                yield from _catch_up(caller, state, until_us)
            elif (stream := state.stream) and stream.serves(caller.streams, end_us):
                yield from _read_stream(caller, state, stream, until_us)
                continue  # its replies may be old, so they do not count as asking a node
            else:
                yield from _wait(caller, state, end_us, until_us)
            # A node that was just found is asked once, even if the time is over.
            if caller.now_us() >= end_us and not (is_searching and state.endpoint):
                break
        return state.events.popleft() if state.events and not state.is_closed else None
    finally:
        if state.callers[0] is caller:
            state.wake = _do_nothing
        state.callers.remove(caller)
        for following in state.callers[:1]:
            following.wake()


def read_locks(
    caller: Caller, prefix: bytes, timeout_us: int, *, exact: bool = False, fail_fast: bool = False
) -> Steps[list[LockState]]:
    """Return all locks as they are now, sorted by name. Raises Timeout.

    With `fail_fast`, it gives up at the first stale event.
    """
    until_us = caller.now_us() + timeout_us
    state = WatchState(locks=True, prefix=prefix, exact=exact, after=0)
    state.waits_for_election = False
    state.wants_last_known = False
    # Unlike the watch's own read, this one raises an error that says why there is no majority.
    state.current_revision = yield from current_revision(caller, timeout_us)
    state.after = state.current_revision
    while True:
        event = yield from next_event(caller, state, max(0, until_us - caller.now_us()))
        if event is None or (fail_fast and event.is_stale):
            raise Timeout("no node could answer in time (a read, so nothing changed)")
        # An earlier event only says that the nodes have stopped answering.
        if event.is_reset:
            return list(event.locks)


def _do_nothing() -> None:
    pass


def _goes_on(caller: Caller, state: WatchState, until_us: int) -> bool:
    return not state.is_closed and not caller.is_closing() and caller.now_us() < until_us


# --- one node ---------------------------------------------------------------------------------


def _wait(caller: Caller, state: WatchState, end_us: int, until_us: int) -> Steps[None]:
    """Let the node wait for changes until `end_us`, and wait for its answer until `until_us`."""
    state.end_stream()
    caller.end_streams()
    caller.follow_members()
    now_us = caller.now_us()
    left_us = end_us - now_us
    wait_us = min(left_us - MARGIN_US if left_us > 2 * MARGIN_US else left_us, state.wait_us)
    if wait_us <= 0 or not state.wants_stream:
        yield from _follow(caller, state, max(0, wait_us), until_us)
        return
    request = replace(state.request(state.position(), wait_us), request_id=caller.next_id())
    stream = state.stream = caller.streams.open(state.endpoint, request, now_us)
    caller.send(state.endpoint, stream.request, now_us)
    yield from _read_stream(caller, state, stream, until_us)


def _read_stream(caller: Caller, state: WatchState, stream: Stream, until_us: int) -> Steps[None]:
    """Take the replies that the stream has, or wait for the next one. Raises Refused."""
    limits = _limits_us(caller, state, max(0, stream.ends_us - caller.now_us()), until_us)
    stream.on_news = caller.stream_has_news
    try:
        while not stream.has_news() and (limit_us := next(limits, 0)):
            yield from _replies(caller, limit_us, lambda: stream.has_news() or state.is_closed)
    finally:
        stream.on_news = None
        if not stream.received_count:  # a request that is not sent yet ends with its call
            state.end_stream()
    if stream.rejection is not None:
        raise refusal_of(stream.rejection)
    if stream.bodies:
        state.answered_us, state.has_begun = caller.now_us(), True
    elif stream.is_lost or not stream.has_news():
        _note_no_answer(caller, state, until_us, is_lost=stream.is_lost)
    try:
        for body in stream.take_bodies():
            _take(state, unpack_watched(body))
    except BaseException:  # such as KeyboardInterrupt: the next reply would leave a gap
        state.end_stream()
        raise


def _replies(
    caller: Caller, until_us: int, is_over: Callable[[], bool]
) -> Steps[list[tuple[str, Reply | None]]]:
    """Return `Caller.replies`. Meanwhile, learn of the nodes that could continue the watch."""
    replies, latest = (yield from caller.replies(until_us, is_over)), caller.nodes.latest
    for endpoint, reply in replies:
        if isinstance(reply, DiscoverReply):
            caller.nodes.learn(endpoint, reply)
    is_idle = not replies and not is_over()
    if caller.nodes.newcomers or (is_idle and caller.now_us() >= latest.idle_question_us):
        latest.idle_question_us = caller.deadline_us(MEMBERS_PERIOD_US)
        caller.follow_members()
    return replies


def _limits_us(caller: Caller, state: WatchState, wait_us: int, until_us: int) -> Iterator[int]:
    """Yield until when to wait for an answer, as long as it may still come.

    The node answers after `wait_us` at the latest. It is left earlier if its process has stopped.
    """
    limit_us = min(caller.now_us() + state.answer_us, until_us)
    due_us = min(caller.now_us() + wait_us + state.answer_us, until_us)
    while True:
        limit_us = max(limit_us, caller.limit_us(state.endpoint, due_us))
        if not state.least_us:
            limit_us = min(limit_us, until_us)
        if not _goes_on(caller, state, limit_us):
            return
        yield limit_us


def _follow(caller: Caller, state: WatchState, wait_us: int, until_us: int) -> Steps[None]:
    """Receive the changes that the node knows, or wait for the next one."""
    watched = yield from ask_changes(caller, state, state.position(), wait_us, until_us)
    if watched is not None:
        _take(state, watched)


def _catch_up(caller: Caller, state: WatchState, until_us: int) -> Steps[None]:
    """Receive changes that a stale watch has missed. After the last ones, end the stale time."""
    yield from _follow(caller, state, 0, until_us)
    if state.events:
        state.freshness = Freshness.CATCHING_UP
    if not state.needs_revision and state.position() >= state.current_revision:
        state.add_mark(WatchEvent(revision=state.position()))


def _take(state: WatchState, watched: Watched) -> None:
    """Continue with an answer that begins at the position of the watch."""
    if watched.is_reset and state.searched_after == state.position():
        # It gets no further until it has the state. Only a new cluster has a lower revision.
        state.needs_state, state.after = True, min(state.position(), watched.revision)
        state.leave_node()
    elif watched.is_reset:  # perhaps another node knows the changes
        state.leave_node()
    elif watched.revision >= state.position():
        state.events += _events(watched)
        state.after = watched.revision
        state.waits_for_election = False
    else:  # it is behind
        state.leave_node()
    if watched.is_stale:
        state.leave_node()


def _events(watched: Watched) -> list[WatchEvent]:
    """Return one event for each revision with changes."""
    by_revision = attrgetter("revision")
    return [
        *(
            WatchEvent(revision=revision, changes=tuple(changes))
            for revision, changes in groupby(watched.keys, by_revision)
        ),
        *(
            WatchEvent(revision=revision, locks=tuple(locks))
            for revision, locks in groupby(watched.locks, by_revision)
        ),
    ]


def _read_state(caller: Caller, state: WatchState, until_us: int) -> Steps[None]:
    """Read a further part of all keys or locks. After the last one, the next event has them."""
    read = state.read = state.read or _StateRead(max(state.position(), state.current_revision))
    try:
        can_go_on = yield from read.go_on(caller, state, until_us)
    except Refused:
        state.read = None
        raise
    if not can_go_on:
        state.read = None  # the next turn begins again
    elif read.is_complete:
        state.add_mark(read.event())
        state.needs_state, state.read = False, None


class PagedRead:
    """Reads all keys or locks from the node of a watch as they are at one `revision`.

    They come in pages, and each page may have a newer revision than those before. Then the changes
    in between follow for the names that were read already. So `take` is called for each name in
    their order, and perhaps again later: its last call for a name counts.
    """

    def __init__(self, revision: int, take: Callable[[KeyChange | LockState], None]) -> None:
        """`revision` is the lowest one that is wanted."""
        self.revision = revision
        self._take = take
        self._size_bytes = 0
        # The last page has the names after `_earlier` up to `_read_to`, at `_page_revision`.
        self._earlier = self._read_to = b""
        self._page_revision = 0
        self._has_more = True

    @property
    def is_complete(self) -> bool:
        return not self._has_more and self.revision >= self._page_revision

    def go_on(self, caller: Caller, state: WatchState, until_us: int) -> Steps[bool]:
        """Make the next request. If the call is given up or its time is over, nothing is lost.

        Return False if the node does not answer, or does not know the changes in between any more.
        """
        if self.revision >= self._page_revision:
            page = yield from ask_page(caller, state, self._read_to, self.revision, until_us)
            if page is not None:
                self._take_page(page, state.state_limit_bytes)
        else:
            watched = yield from ask_changes(caller, state, self.revision, 0, until_us)
            if watched is not None and watched.is_reset:
                return False
            if watched is not None:
                self._take_changes(watched)
        return state.endpoint != ""

    def _take_page(self, page: StatePage, limit_bytes: int) -> None:
        self._size_bytes += sum(len(key.key) + len(key.value or b"") for key in page.keys)
        if 0 < limit_bytes < self._size_bytes:
            raise Refused(
                f"these keys and their values have more than {limit_bytes} bytes; "
                "watch a longer prefix"
            )
        if not self._read_to:
            self.revision = page.revision
        self._earlier, self._page_revision = self._read_to, page.revision
        for item in _items(page):
            self._read_to = _name(item)
            self._take(item)
        self._has_more = page.has_more and self._read_to != self._earlier

    def _take_changes(self, watched: Watched) -> None:
        for change in _items(watched):
            name = _name(change)
            is_read = name <= self._read_to or not self._has_more
            if name <= self._earlier or (is_read and change.revision > self._page_revision):
                self._take(change)
        self.revision = watched.revision


class _StateRead(PagedRead):
    """Collects what it reads, for the event with `is_reset`."""

    def __init__(self, revision: int) -> None:
        found: dict[bytes, KeyChange | LockState] = {}
        super().__init__(revision, lambda item: found.__setitem__(_name(item), item))
        self._found = found

    def event(self) -> WatchEvent:
        items = [item for _, item in sorted(self._found.items()) if _exists(item)]
        return WatchEvent(
            revision=self.revision,
            changes=tuple(item for item in items if isinstance(item, KeyChange)),
            locks=tuple(item for item in items if isinstance(item, LockState)),
            is_reset=True,
        )


def _items(answer: StatePage | Watched) -> tuple[KeyChange | LockState, ...]:
    """Return the keys or locks in an answer. It has only one of the two."""
    return answer.keys or answer.locks


def _name(item: KeyChange | LockState) -> bytes:
    return item.key if isinstance(item, KeyChange) else item.name


def _exists(item: KeyChange | LockState) -> bool:
    """Return whether a key has a value, or a lock has a holder or somebody waits for it."""
    if isinstance(item, KeyChange):
        return item.value is not None
    return item.token > 0 or item.waiting_count > 0


def ask_changes(
    caller: Caller, state: WatchState, after: int, wait_us: int, until_us: int
) -> Steps[Watched | None]:
    """Return the changes after a revision, or None if the node of the watch does not answer."""
    request = state.request(after, wait_us)
    reply = yield from _ask(caller, state, request, wait_us, until_us)
    return None if reply is None else unpack_watched(reply.body)


def ask_page(
    caller: Caller, state: WatchState, after_name: bytes, revision: int, until_us: int
) -> Steps[StatePage | None]:
    """Return a page at this revision or a newer one, or None if the node does not send it."""
    request = StateRequest(
        request_id=0,
        kind=state.kind,
        prefix=state.prefix,
        exact=state.exact,
        after_name=after_name,
        revision=revision,
    )
    reply = yield from _ask(caller, state, request, 0, until_us)
    return None if reply is None else unpack_state_page(reply.body)


def _ask(
    caller: Caller,
    state: WatchState,
    request: Request,
    wait_us: int,
    until_us: int,
) -> Steps[SuccessReply | None]:
    """Return the reply of the node that serves the watch, or None if it gives none in time.

    Raises Refused.
    """
    caller.follow_members()
    now_us = caller.now_us()
    request = replace(request, request_id=caller.next_id())
    caller.send(state.endpoint, request, now_us)
    limits = _limits_us(caller, state, wait_us, until_us)
    is_lost = False
    while not is_lost and (limit_us := next(limits, 0)):
        for endpoint, reply in (yield from _replies(caller, limit_us, state.is_over)):
            if endpoint != state.endpoint:
                continue
            if isinstance(reply, SuccessReply) and reply.request_id == request.request_id:
                state.answered_us, state.has_begun = caller.now_us(), True
                return reply
            if isinstance(reply, RejectedReply) and reply.request_id == request.request_id:
                raise refusal_of(reply)
            is_lost |= reply is None or reply.request_id == request.request_id
    _note_no_answer(caller, state, until_us, is_lost=is_lost)
    return None


def _note_no_answer(caller: Caller, state: WatchState, until_us: int, *, is_lost: bool) -> None:
    """Leave the node that has not answered, unless only the time of the call is over."""
    now_us = caller.now_us()
    is_silent = now_us > state.answered_us + state.wait_us + ANSWER_US
    if is_lost or now_us < until_us or is_silent:
        if is_lost or is_silent:
            debug("retries", "trying other nodes: %s does not serve a watch", state.endpoint)
        state.leave_node()


# --- the search for a node --------------------------------------------------------------------


def _find_node(caller: Caller, state: WatchState, end_us: int, until_us: int) -> Steps[None]:
    """Find a node that can serve the watch, or create the event that says that there is none.

    Before that, the watch receives the changes that a node without a quorum still knows. No further
    search begins after `end_us`. Raises Refused if all nodes that answer run an older release.
    """
    began_us = caller.now_us()
    state.failing_since_us = state.failing_since_us or began_us
    state.endpoint = ""
    state.read = None  # the next node may not know the revision of its pages
    has_answer = False
    pause_us = PAUSE_US
    while _goes_on(caller, state, until_us):
        search = _Search(caller, state)
        yield from search.run(until_us)
        state.searched_after = state.position()
        has_answer |= search.has_answer
        stale_us = _stale_us(state, began_us, end_us, has_answer=has_answer)
        state.endpoint = search.found
        if state.endpoint and state.needs_revision:
            yield from _read_revision(caller, state, stale_us, until_us)
        if state.endpoint:
            state.failing_since_us = 0
            return
        if state.has_begun and caller.nodes.are_all(caller.without_rights):
            raise PermissionDenied("no node accepts this key any more")
        if search.newer and not state.is_stale and not state.needs_state:
            state.endpoint = search.newer
            yield from _follow(caller, state, 0, until_us)
            state.leave_node()
            if state.events:
                return
        if caller.now_us() >= stale_us:
            if not state.has_begun:
                yield from search.refuse_older_releases(until_us)
            yield from _become_stale(caller, state, search.found or search.newer)
            return
        resume_us = min(end_us, stale_us, caller.now_us() + pause_us)
        while _goes_on(caller, state, resume_us):
            yield resume_us
        if caller.now_us() >= end_us:
            return
        pause_us = min(2 * pause_us, MAX_PAUSE_US)


def _stale_us(state: WatchState, began_us: int, end_us: int, *, has_answer: bool) -> int:
    """Return when a search from `began_us` to `end_us` reports that there is no majority.

    `has_answer`: a node runs, so an election may be under way.
    """
    if state.freshness is Freshness.STALE:
        return FOREVER_US
    earliest_us = state.failing_since_us + STALE_AFTER_US
    if not (state.needs_state and state.waits_for_election and has_answer):
        return earliest_us
    latest_us = state.failing_since_us + ELECTION_US
    if end_us - began_us > STALE_AFTER_US:  # a program that waits so long expects an event
        latest_us = min(latest_us, end_us - LAST_KNOWN_US)
    return max(earliest_us, latest_us)


def _read_revision(caller: Caller, state: WatchState, stale_us: int, until_us: int) -> Steps[None]:
    """Set `current_revision` by a linearizable read on the node of the watch, or leave that node.

    The leader is not asked, because the client may reach only this node.
    """
    state.revision_read_count += 1
    until_us = min(until_us, max(stale_us, caller.now_us() + SEARCH_US))
    reply = yield from _ask(caller, state, revision_call().request(0), state.wait_us, until_us)
    if reply is None or caller.nodes.latest.has_seen_later(reply.index):
        state.leave_node()
    else:
        state.current_revision = reply.index


def _become_stale(caller: Caller, state: WatchState, endpoint: str) -> Steps[None]:
    """Add the stale event. If the state is needed, it has what the node at `endpoint` knows.

    The watch still needs the state then, so a program that skips this event misses nothing.
    """
    event = None
    state.leave_node()
    if endpoint and state.needs_state and state.wants_last_known:
        state.endpoint = endpoint
        event = yield from _read_last_known(caller, state)
        state.leave_node()
    state.add_mark(replace(event or WatchEvent(revision=state.position()), is_stale=True))


def _read_last_known(caller: Caller, state: WatchState) -> Steps[WatchEvent | None]:
    """Return the state of the watch's node, or None if it has not been current since its start.

    No later call tries again, so the read goes on as long as the node answers.
    """
    until_us = FOREVER_US
    reply = yield from _ask(caller, state, StatusRequest(request_id=0), 0, until_us)
    if reply is None:
        return None
    status = unpack_status(reply.body)
    # Nodes before 0.8.0 send only the second field, which is unknown on a former leader.
    if not status.has_caught_up and status.caught_up_us_ago < 0:
        return None
    read = _StateRead(max(state.position(), status.applied_index))
    while _goes_on(caller, state, until_us) and (yield from read.go_on(caller, state, until_us)):
        if read.is_complete:
            return read.event()
    return None


class _Search:
    """Asks the nodes once how far they are.

    `found` is the endpoint of a node that can serve the watch: one that knows all changes, or if
    there is none, one that knows the state. `newer` has no quorum, but knows more than the watch,
    and most of all such nodes. Both may be "". `has_answer`: a node that knows watches has replied.
    """

    def __init__(self, caller: Caller, state: WatchState) -> None:
        self._caller = caller
        self._state = state
        self._asked: set[str] = set()
        self._waiting: dict[int, str] = {}
        self._discovered: set[str] = set()
        self._newer_revision = 0
        self._knows_state = ""
        self.found = ""
        self.newer = ""
        self.has_answer = False

    def run(self, until_us: int) -> Steps[None]:
        """Ask the nodes that were given to the client, then all others."""
        caller, state = self._caller, self._state
        others_us, due_us = caller.now_us() + GIVEN_FIRST_US, caller.now_us() + SEARCH_US
        self._ask(caller.nodes.given)
        while not self.found:
            limit_us = min(until_us, caller.extended_us(self._waiting.values(), due_us))
            if not _goes_on(caller, state, limit_us):
                break
            is_late = self._caller.now_us() >= others_us
            if is_late or not self._waiting:
                self._ask(caller.nodes.endpoints())
                if not self._waiting:
                    break
            wake_us = limit_us if is_late else min(limit_us, others_us)
            for endpoint, reply in (yield from caller.replies(wake_us, state.is_over)):
                self._receive(endpoint, reply)
        self.found = self.found or self._knows_state

    def refuse_older_releases(self, until_us: int) -> Steps[None]:
        """Raise Refused if the nodes that answer know only feature level 1, and so no watches.

        A later one may also leave the probe waiting, for example as a leader without a quorum.
        """
        caller = self._caller
        suspects = [] if self.has_answer else sorted(self._discovered & {*self._waiting.values()})
        until_us = min(until_us, caller.extended_us(suspects, caller.now_us() + SEARCH_US))
        asked: set[int] = set()
        for endpoint in suspects:
            request = StatusRequest(request_id=caller.next_id())
            asked.add(request.request_id)
            caller.send(endpoint, request, caller.now_us())
        statuses: list[NodeStatus] = []
        while len(statuses) < len(asked) and (replies := (yield from caller.replies(until_us))):
            for _, reply in replies:
                if isinstance(reply, SuccessReply) and reply.request_id in asked:
                    statuses.append(unpack_status(reply.body))
        if statuses and all(status.known_level < COORDINATION_LEVEL for status in statuses):
            listed = ", ".join(sorted(status.name for status in statuses))
            raise Refused(f"watches need a newer release of raftpi than that on {listed}")

    def _ask(self, endpoints: Iterable[str]) -> None:
        new = [endpoint for endpoint in endpoints if endpoint not in self._asked]
        self._asked.update(new)
        self._caller.random.shuffle(new)
        state = self._state
        for endpoint in new:
            # This comes first, because the answer to the probe may end the search.
            who = DiscoverRequest(request_id=self._caller.next_id())
            self._caller.send(endpoint, who, self._caller.now_us())
            probe = replace(state.request(state.position(), 0), request_id=self._caller.next_id())
            # A stale watch must not report that it goes on if its right is gone. Otherwise only
            # the revision matters here: no change belongs to the empty name.
            if not (state.is_stale and state.has_begun):
                probe = replace(probe, prefix=b"", exact=True)
            self._waiting[probe.request_id] = endpoint
            self._caller.send(endpoint, probe, self._caller.now_us())

    def _receive(self, endpoint: str, reply: Reply | None) -> None:
        if reply is None:
            self._waiting = {id_: one for id_, one in self._waiting.items() if one != endpoint}
        elif (
            isinstance(reply, RejectedReply)
            and reply.is_denied
            and reply.request_id in self._waiting
        ):
            raise refusal_of(reply)  # the key was removed
        elif isinstance(reply, DiscoverReply):
            self._caller.nodes.learn(endpoint, reply)
            self._discovered.add(endpoint)
        elif self._waiting.pop(reply.request_id, None):
            self.has_answer = True
            if isinstance(reply, SuccessReply):
                self._judge(endpoint, unpack_watched(reply.body))

    def _judge(self, endpoint: str, watched: Watched) -> None:
        state = self._state
        if self._caller.nodes.latest.has_seen_later(watched.revision):
            return
        if watched.is_reset and state.needs_state:  # a new cluster has lower revisions
            state.after = min(state.position(), watched.revision)
        is_usable = watched.is_reset or watched.revision >= state.position()
        is_news = state.needs_state or watched.revision > state.position()
        if is_usable and not watched.is_stale:
            if watched.is_reset and not state.needs_state:
                self._knows_state = endpoint
            else:
                self.found = self.found or endpoint
        elif is_usable and is_news and watched.revision >= self._newer_revision:
            self.newer = endpoint
            self._newer_revision = watched.revision
