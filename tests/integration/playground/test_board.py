"""Nodes of a page, with channels and databases that this test provides instead of a browser."""

from collections import deque
from collections.abc import Callable
from itertools import count
from random import Random

import pytest

from playground.python.board import Board, PeerChannels
from playground.python.page_disk import Changes
from raftpi.command import (
    List,
    Put,
    Stamp,
    Written,
    pack_command,
    pack_query,
    unpack_listing,
    unpack_result,
)
from raftpi.daemon.node_setup import SYSTEM_RANDOM
from raftpi.errors import DirectoryRefused
from raftpi.status import NodeStatus, unpack_status
from raftpi.system import clock
from raftpi.transport.client_protocol import (
    CommandRequest,
    CrashRequest,
    FaultRequest,
    NotLeaderReply,
    QueryRequest,
    Reply,
    Request,
    SuccessReply,
    unpack_reply,
)
from tests.support.request_frames import frame_for

WAIT_US = 20_000_000
# What one step takes.
STEP_US = 200
CONFIG = """
[security]
insecure_network = true
[chaos]
enabled = true
[storage]
segment_bytes = 1048576
[cluster]
value_bytes = 65536
""" + "".join(
    f'[[member]]\nid = {i}\nname = "pi{i}"\npeer = "tcp://10.0.0.{i}:7101"\n'
    f'client = "tcp://10.0.0.{i}:7201"\nstatus = "tcp://10.0.0.{i}:7301"\n'
    for i in (1, 2, 3)
)


class Crashed(Exception):
    """The node has asked to be ended."""


class JsBytes(bytes):
    def to_bytes(self) -> bytes:  # type: ignore[override]  # as a JavaScript array has it
        return bytes(self)


class Page:
    """Three nodes in virtual time.

    What they send arrives with the next step, and so does the end of a transaction.
    """

    def __init__(self) -> None:
        self.now_us = 1_000_000
        self.databases: dict[int, dict[str, bytes]] = {1: {}, 2: {}, 3: {}}
        self.boards: dict[int, Board] = {}
        self.due_us: dict[int, int] = {}
        self.statuses: dict[int, NodeStatus] = {}
        self.replies: dict[int, Reply] = {}
        self.crashes: list[tuple[int, int]] = []
        self.events: deque[Callable[[], None]] = deque()
        self.lines: list[str] = []
        # How many steps a transaction takes, and whether it is reported before (which is wrong).
        self.transaction_steps = 1
        self.reports_too_early = False
        self.numbers = count(1)

    def start(self, *node_ids: int) -> None:
        for node_id in node_ids:
            records = self.databases[node_id]
            values = [JsBytes(value) for value in records.values()]
            board = Board(node_id, CONFIG, list(records), values, PageHost(self, node_id))
            self.save(node_id, board.take_changes())
            board.begin()
            self.boards[node_id] = board
            self.due_us[node_id] = 0

    def end(self, node_id: int) -> None:
        """End a worker. Its unfinished transaction is lost."""
        del self.boards[node_id]
        self.statuses.pop(node_id, None)
        for board in self.boards.values():
            board.peer_lost(node_id)

    def save(self, node_id: int, changes: Changes) -> None:
        for key, value in changes:
            if value is None:
                self.databases[node_id].pop(key, None)
            else:
                self.databases[node_id][key] = value

    def step(self) -> None:
        self.now_us += STEP_US
        if not self.events:
            self.now_us = max(self.now_us, min(self.due_us[node_id] for node_id in self.boards))
        for _ in range(len(self.events)):
            self.events.popleft()()
        for node_id, board in list(self.boards.items()):
            if self.now_us >= self.due_us[node_id]:
                try:
                    self.due_us[node_id] = self.now_us + 1000 * board.turn()
                except Crashed:
                    self.end(node_id)

    def to(self, node_id: int, board: Board, handle: Callable[[Board], None]) -> None:
        """Pass something on to a worker, if it still runs then."""

        def arrive() -> None:
            if self.boards.get(node_id) is board:
                self.due_us[node_id] = 0
                handle(board)

        self.events.append(arrive)

    def until(self, is_reached: Callable[[], object]) -> None:
        end_us = self.now_us + WAIT_US
        while not is_reached():
            assert self.now_us < end_us, self.lines[-20:]
            self.step()

    def leader(self) -> int:
        """Return the leader once two nodes agree."""
        found: list[int] = []

        def agreed() -> bool:
            leaders = [status.leader for status in self.statuses.values()]
            found[:] = [i for i in self.boards if leaders.count(i) >= 2]
            return bool(found)

        self.until(agreed)
        return found[0]

    def send(self, node_id: int, request: Request) -> None:
        data = JsBytes(frame_for(request, max(one.cluster_id for one in self.statuses.values())))
        board = self.boards[node_id]
        self.to(node_id, board, lambda board: board.receive_request("raftpi/test", data))

    def ask(self, node_id: int, request: Request) -> Reply:
        self.send(node_id, request)
        self.until(lambda: request.request_id in self.replies or node_id not in self.boards)
        return self.replies.get(
            request.request_id,
            NotLeaderReply(request_id=0, leader=0, reason="", alive_count=0, voter_count=0),
        )

    def put(self, key: bytes, value: bytes) -> None:
        """Write a key, wherever the leader is."""
        reply = None
        while not isinstance(reply, SuccessReply):
            reply = self.ask(self.leader(), self.put_request(key, value))
        assert isinstance(unpack_result(reply.body), Written)

    def put_request(self, key: bytes, value: bytes) -> CommandRequest:
        number = next(self.numbers)
        stamp = Stamp(session_id=1, sequence=number, first_pending=number, began_index=0)
        command = pack_command(stamp, Put(key=key, value=value))
        return CommandRequest(request_id=number, command=command)

    def all(self) -> dict[bytes, bytes]:
        """Return all keys and their values."""
        found: dict[bytes, bytes] = {}
        has_more = True
        while has_more:
            query = pack_query(List(prefix=b"", after=max(found, default=b""), limit=1000))
            number = next(self.numbers)
            reply = self.ask(self.leader(), QueryRequest(request_id=number, query=query))
            if isinstance(reply, SuccessReply):
                listing = unpack_listing(reply.body)
                found |= {item.key: item.value for item in listing.items}
                has_more = listing.more
        return found


class PageHost:
    """What node-worker.js does for one worker."""

    def __init__(self, page: Page, node_id: int) -> None:
        self._page = page
        self._node_id = node_id

    def send_frame(self, node_id: int, frame: bytes) -> None:
        board, data = self._page.boards.get(node_id), JsBytes(frame)
        if board is not None:
            self._page.to(node_id, board, lambda board: board.receive_frame(self._node_id, data))

    def send_reply(self, channel: str, frame: bytes) -> None:
        assert channel == "raftpi/test"
        reply = unpack_reply(frame)
        self._page.replies[reply.request_id] = reply

    def publish(self, status: bytes) -> None:
        self._page.statuses[self._node_id] = unpack_status(status)
        for node_id, board in self._page.boards.items():
            if node_id != self._node_id:
                self._page.to(node_id, board, lambda board: board.peer_heard(self._node_id))

    def log(self, severity: str, text: str) -> None:
        self._page.lines.append(f"{severity}: {text}")

    def store(self, changes: Changes) -> None:
        page, node_id = self._page, self._node_id
        board = page.boards[node_id]
        if page.reports_too_early:
            page.to(node_id, board, lambda board: board.stored())

        def continue_for(step_count: int) -> None:
            if step_count:
                page.to(node_id, board, lambda board: continue_for(step_count - 1))
                return
            page.save(node_id, changes)
            if not page.reports_too_early:
                board.stored()

        continue_for(page.transaction_steps)

    def crash(self, down_ms: int) -> None:
        self._page.crashes.append((self._node_id, down_ms))
        raise Crashed


@pytest.fixture
def page(monkeypatch: pytest.MonkeyPatch) -> Page:
    page = Page()
    monkeypatch.setattr(clock, "now_us", lambda: page.now_us)
    monkeypatch.setattr(SYSTEM_RANDOM, "getrandbits", Random(1).getrandbits)
    page.start(1, 2, 3)
    return page


def test_three_nodes_elect_and_lose_nothing_when_the_leader_and_then_all_are_ended(
    page: Page,
) -> None:
    written = {b"%d" % number: b"%d" % (number * 7) for number in range(30)}
    items = list(written.items())
    for key, value in items[:20]:
        page.put(key, value)
    first = page.leader()
    page.end(first)
    for key, value in items[20:]:
        page.put(key, value)
    assert page.leader() != first
    for node_id in list(page.boards):
        page.end(node_id)
    page.start(1, 2, 3)
    assert page.all() == written


@pytest.mark.parametrize("reports_too_early", [False, True])
@pytest.mark.slow
def test_what_was_acknowledged_survives_the_end_of_all_workers_at_any_moment(
    page: Page, reports_too_early: bool
) -> None:
    """The second run shows that this test would find a report before the end of a transaction."""
    random = Random(1)
    page.transaction_steps = 10
    page.reports_too_early = reports_too_early
    acknowledged: set[bytes] = set()
    for _ in range(10):
        keys: dict[int, bytes] = {}
        leader = page.leader()
        for _ in range(random.randrange(50, 150)):
            key = b"%d" % next(page.numbers)
            request = page.put_request(key, b"value")
            keys[request.request_id] = key
            page.send(leader, request)
            page.step()
        replies = {number: page.replies.get(number) for number in keys}
        acknowledged |= {keys[n] for n, reply in replies.items() if isinstance(reply, SuccessReply)}
        for node_id in (1, 2, 3):
            page.end(node_id)
        page.events.clear()
        page.start(1, 2, 3)
    assert len(acknowledged) > 200
    lost = acknowledged - page.all().keys()
    assert bool(lost) == reports_too_early, len(lost)


def test_a_drill_can_crash_a_node_and_fill_its_disk(page: Page) -> None:
    leader = page.leader()
    page.ask(leader, CrashRequest(request_id=next(page.numbers), down_ms=1500))
    assert page.crashes == [(leader, 1500)]
    assert page.leader() != leader
    page.start(leader)
    page.until(lambda: leader in page.statuses)
    follower = next(i for i in page.boards if i != page.leader())
    request = FaultRequest(
        request_id=next(page.numbers), duration_ms=60_000, card_is_full=True, delay_ms=1
    )
    assert isinstance(page.ask(follower, request), SuccessReply)
    page.until(lambda: page.statuses[follower].condition == "disk_full")
    assert "card full" in page.statuses[follower].mischief
    end = FaultRequest(request_id=next(page.numbers), duration_ms=0)
    assert isinstance(page.ask(follower, end), SuccessReply)
    page.until(lambda: page.statuses[follower].condition == "running")


def test_the_database_of_another_node_is_refused(page: Page) -> None:
    page.end(2)
    page.databases[2] = page.databases[1]
    with pytest.raises(DirectoryRefused, match="node 1"):
        page.start(2)


def test_a_peer_is_connected_while_it_gives_signs_of_life() -> None:
    sent: list[tuple[int, bytes]] = []
    peers = PeerChannels(lambda node_id, frame: sent.append((node_id, frame)), timeout_us=1000)
    assert not peers.send(2, b"early", False)
    peers.heard(2, 0)
    peers.heard(3, 500)
    assert peers.send(2, b"frame", False)
    assert peers.disconnect_silent(1000) == []
    assert peers.disconnect_silent(1001) == [2]
    assert not peers.send(2, b"late", True)
    assert peers.disconnect(3)
    assert not peers.disconnect(3)
    assert sent == [(2, b"frame")]
