"""Long polls, event streams and the dashboard's tables, with the real state machine."""

import asyncio
import json
import threading
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import replace
from typing import Any

import pytest
from starlette.applications import Starlette
from starlette.testclient import TestClient
from starlette.types import Message

from raftpi.client import AsyncClient
from raftpi.command import Delete, Put
from raftpi.coordination import ExpireLeases, Forget, Lock, Transaction, Watch
from raftpi.errors import RaftpiError, Refused
from raftpi.kv.watch_buffer import BUFFER_COUNT
from raftpi.transport.client_protocol import QueryRequest, StateRequest
from raftpi.web import live_data, watches
from raftpi.web.application import end_streams, make_application
from raftpi.web.large_bodies import DOWNLOADS_BYTES, SMALL_BYTES
from raftpi.web.live_data import ROW_COUNT, LiveTable
from tests.support import fake_node
from tests.support.fake_cluster import FakeClient, FakeCluster
from tests.support.instant_loop import instantly
from tests.unit.web.asgi import scope_of


class Caller:
    """A client with one request under way."""

    def __init__(self, app: Starlette, path: str, **headers: str) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.body = b""
        self._disconnected = asyncio.Event()
        path, _, query = path.partition("?")
        named = {name.replace("_", "-").lower(): text for name, text in headers.items()}
        scope = scope_of(
            "GET", path, named, raw_path=path.encode(), query_string=query.encode(), state={}
        )
        self.request = asyncio.create_task(app(scope, self._receive, self._send))

    def disconnect(self) -> None:
        self._disconnected.set()

    def take(self) -> list[tuple[str, Any]]:
        """Return the events since the last call, as name and data, except for `position`."""
        body, self.body = self.body, b""
        events = [
            dict(line.split(": ", 1) for line in block.splitlines() if ": " in line)
            for block in body.decode().split("\n\n")
        ]
        assert all("data" in one for one in events if "id" in one)
        named = [(one["event"], json.loads(one["data"])) for one in events if "event" in one]
        return [one for one in named if one[0] != "position"]

    def last_id(self) -> str:
        """Return the id that a browser would send when it connects again."""
        # Firefox and Safari ignore the id of an event without data.
        events = [block for block in self.body.decode().split("\n\n") if "data: " in block]
        return "\n".join(events).rpartition("id: ")[2].split()[0]

    async def _receive(self) -> Message:
        await self._disconnected.wait()
        return {"type": "http.disconnect"}

    async def _send(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            self.status = message["status"]
            self.headers = {name.decode(): text.decode() for name, text in message["headers"]}
        self.body += message.get("body", b"")


def run(cluster: FakeCluster, scenario: Callable[[Starlette, FakeClient], Awaitable[None]]) -> None:
    """Run on virtual time, so that the work of the scenario uses up no timeout."""

    @instantly
    async def run_with_application() -> None:
        async with asyncio.timeout(20):
            await scenario(make_application(cluster.gateway), cluster.client)

    run_with_application()


def forget_history(client: FakeClient) -> None:
    """Write more often than a node remembers."""
    for _ in range(BUFFER_COUNT + 1):
        client.write(Put(key=b"other", value=b""))


async def settle() -> None:
    """Run the event loop until nothing can go on."""
    for _ in range(50):
        await asyncio.sleep(0)


# --- long polls ---


def test_a_long_poll_returns_when_the_key_changes(cluster: FakeCluster) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        client.write(Put(key=b"mode", value=b"eco"))
        first = Caller(app, "/v1/kv/mode?after=0")
        await first.request
        assert (first.status, first.body, first.headers["etag"]) == (200, b"eco", '"11"')
        revision = first.headers["raftpi-revision"]
        waiting = Caller(app, f"/v1/kv/mode?after={revision}&wait=30s")
        client.write(Put(key=b"mode2", value=b"other"))
        await settle()
        assert not waiting.request.done()
        client.write(Put(key=b"mode", value=b"boost"))
        await waiting.request
        assert (waiting.status, waiting.body) == (200, b"boost")
        late = Caller(app, f"/v1/kv/mode?after={revision}")
        await late.request
        assert late.body == b"boost"
        gone = Caller(app, f"/v1/kv/mode?after={late.headers['raftpi-revision']}")
        client.write(Delete(key=b"mode"))
        await gone.request
        assert (gone.status, gone.headers["raftpi-revision"]) == (404, "14")

    run(cluster, scenario)


def test_a_long_poll_ends_without_a_change(
    cluster: FakeCluster, http: TestClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert http.get("/v1/kv/absent?after=0").headers["raftpi-revision"] == "10"
    unchanged = http.get("/v1/kv/absent?after=10&wait=1s")
    assert (unchanged.status_code, unchanged.headers["raftpi-revision"]) == (304, "10")
    assert http.get("/v1/kv/k?after=1&wait=soon").status_code == 400
    assert http.get("/v1/kv/k?after=-1").status_code == 400
    cluster.client.is_stale = True
    assert http.get("/v1/kv/absent?after=10").status_code == 503


def test_a_key_that_did_not_change_is_not_returned_after_a_reset(cluster: FakeCluster) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        client.write(Put(key=b"mode", value=b"eco"))
        forget_history(client)
        waiting = Caller(app, "/v1/kv/mode?after=11")
        await settle()
        assert not waiting.request.done()
        client.write(Put(key=b"mode", value=b"boost"))
        await waiting.request
        assert waiting.body == b"boost"

    run(cluster, scenario)


def test_a_long_poll_returns_a_key_that_a_restore_has_set_back(cluster, http):
    """A restored cluster has the keys with their old revisions, a higher one, and no history."""
    cluster.client.write(Put(key=b"mode", value=b"old"))
    forget_history(cluster.client)
    # Before the restore, the client has seen other values at revision 12.
    answer = http.get("/v1/kv/mode?after=12&wait=1s")
    assert (answer.status_code, answer.content) == (200, b"old")
    assert answer.headers["etag"] == '"11"'
    assert answer.headers["raftpi-revision"] == str(cluster.client.index)
    assert http.get("/v1/kv/added?after=12&wait=1s").status_code == 404


def test_a_long_poll_after_a_revision_of_another_cluster_is_answered_at_once(cluster, http):
    cluster.client.write(Put(key=b"mode", value=b"eco"))
    for path, status in (("kv/mode", 200), ("kv/absent", 404), ("locks/door", 200)):
        answer = http.get(f"/v1/{path}?after=500&wait=1s")
        assert (answer.status_code, answer.headers["raftpi-revision"]) == (status, "11")


# --- event streams ---


@pytest.mark.parametrize(
    ("query", "last_id"), [("?after=500", ""), ("?after=5", "500"), ("", "9" * 30)]
)
def test_a_stream_after_a_revision_of_another_cluster_has_a_reset(cluster, query, last_id):
    async def scenario(app, client):
        client.write(Put(key=b"a", value=b"1"))
        stream = Caller(app, f"/v1/watch{query}", Last_Event_ID=last_id)
        await settle()
        assert stream.last_id() == "11"
        state = [{"key": "a", "value": "1", "revision": 11}]
        assert stream.take() == [("reset", {"revision": 11, "changes": state})]

    run(cluster, scenario)


def test_a_quiet_stream_tells_its_position_only_when_it_has_moved(cluster, monkeypatch):
    monkeypatch.setattr(watches, "WAIT_S", 0.01)

    async def scenario(app, client):
        stream = Caller(app, "/v1/watch?prefix=a&after=10")
        client.write(Put(key=b"other", value=b""))
        while not stream.body.endswith(b"\n:\n\n"):
            await asyncio.sleep(0.001)
        assert stream.body.decode().rstrip(":\n") == (
            'retry: 1000\nid: 10\nevent: position\ndata: {"revision":10,"changes":[]}\n\n'
            'id: 11\nevent: position\ndata: {"revision":11,"changes":[]}'
        )

    run(cluster, scenario)


def test_the_position_does_not_move_before_the_state_was_sent(cluster):
    """Otherwise a browser that connects again would continue behind a state that it never got."""

    async def scenario(app, client):
        client.is_stale = True
        client.write(Put(key=b"a", value=b"1"))
        stream = Caller(app, "/v1/watch?after=0")
        await settle()
        client.is_stale = False
        client._wake_watches()
        await settle()
        assert stream.body.index(b"event: reset") < stream.body.index(b'data: {"revision')

    run(cluster, scenario)


def test_a_stream_has_one_event_for_each_revision(cluster: FakeCluster) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        client.write(Put(key=b"room/a", value=b"1"))
        stream = Caller(app, "/v1/watch?prefix=room/")
        await settle()
        assert (stream.take(), stream.headers["content-type"]) == (
            [],
            "text/event-stream; charset=utf-8",
        )
        both = (Put(key=b"room/a", value=b"2"), Delete(key=b"room/a"))
        client.run(Transaction(operations=(Put(key=b"room/b", value=b"\xff"),), ttl_ms=2000))
        client.run(Transaction(operations=both))
        client.write(Put(key=b"garden", value=b"3"))
        client.run(ExpireLeases(term=1, leases=(12,)))
        await settle()
        assert stream.take() == [
            (
                "change",
                {
                    "revision": 12,
                    "changes": [
                        {"key": "room/b", "value": None, "value_base64": "/w==", "revision": 12}
                    ],
                },
            ),
            (
                "change",
                {"revision": 13, "changes": [{"key": "room/a", "revision": 13, "deleted": True}]},
            ),
            (
                "change",
                {
                    "revision": 15,
                    "changes": [
                        {"key": "room/b", "revision": 15, "deleted": True, "expired": True}
                    ],
                },
            ),
        ]
        stream.disconnect()
        await stream.request
        assert app.state.watches.request_count == 0

    run(cluster, scenario)


def test_a_reconnected_stream_misses_nothing(cluster: FakeCluster) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        first = Caller(app, "/v1/watch?prefix=a")
        await settle()
        # Before the first event, the browser knows already where it began.
        last_id = first.last_id()
        first.disconnect()
        await first.request
        client.write(Put(key=b"a", value=b"1"))
        second = Caller(app, "/v1/watch?prefix=a", Last_Event_ID=last_id)
        await settle()
        last_id = second.last_id()
        assert [data["changes"][0]["value"] for _, data in second.take()] == ["1"]
        client.write(Put(key=b"a", value=b"2"))
        client.write(Delete(key=b"a"))
        # The query stays the same, and the header is newer.
        third = Caller(app, "/v1/watch?prefix=a&after=0", Last_Event_ID=last_id)
        await settle()
        assert [data["revision"] for _, data in third.take()] == [12, 13]

    run(cluster, scenario)


def test_where_the_history_is_gone_the_stream_sends_the_state(cluster: FakeCluster) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        client.write(Put(key=b"a", value=b"1"))
        forget_history(client)
        old = Caller(app, "/v1/watch?after=3&prefix=a")
        begins_with_all = Caller(app, "/v1/watch?after=0&prefix=b")
        await settle()
        state = {"key": "a", "value": "1", "revision": 11}
        revision = client.index
        assert old.take() == [("reset", {"revision": revision, "changes": [state]})]
        assert begins_with_all.take() == [("reset", {"revision": revision, "changes": []})]

    run(cluster, scenario)


@pytest.mark.parametrize("path", ["/v1/kv/a", "/v1/locks/a"])
def test_a_long_poll_is_refused_only_while_the_majority_is_missing(cluster, monkeypatch, path):
    monkeypatch.setattr(watches, "RECHECK_S", 0.01)

    async def scenario(app, client):
        lease = client.run(Transaction(ttl_ms=10_000)).revision
        client.is_stale = True
        for _ in range(3):
            poll = Caller(app, f"{path}?after={lease}")
            await poll.request
            assert poll.status == 503
        client.is_stale = False
        client.write(Put(key=b"a", value=b"1"))
        client.run(Lock(name=b"a", lease=lease))
        monkeypatch.setattr(watches, "RECHECK_S", 10)
        polls = [Caller(app, f"{path}?after={lease}") for _ in range(2)]
        for poll in polls:
            await poll.request
            assert poll.status == 200

    run(cluster, scenario)


def test_a_new_stream_is_not_told_of_a_loss_of_the_majority_that_is_over(cluster):
    async def scenario(app, client):
        client.is_stale = True
        first = Caller(app, "/v1/watch?after=10")
        await settle()
        assert first.take() == [("stale", {"stale": True})]
        first.disconnect()
        await first.request
        await settle()
        client.is_stale = False
        client.write(Put(key=b"a", value=b"1"))
        second = Caller(app, "/v1/watch?after=10")
        await settle()
        assert [name for name, _ in second.take()] == ["change"]

    run(cluster, scenario)


def test_a_stream_says_when_the_cluster_has_no_majority(cluster, monkeypatch):
    monkeypatch.setattr(watches, "RECHECK_S", 0)

    async def scenario(app: Starlette, client: FakeClient) -> None:
        stream = Caller(app, "/v1/watch")
        await settle()
        client.is_stale = True
        client._wake_watches()
        await settle()
        assert stream.take() == [("stale", {"stale": True})]
        joins_later = Caller(app, "/v1/watch")
        await settle()
        assert joins_later.take() == [("stale", {"stale": True})]
        client.is_stale = False
        client.write(Put(key=b"a", value=b"1"))
        await settle()
        for one in (stream, joins_later):
            assert [name for name, _ in one.take()] == ["change", "stale"]

    run(cluster, scenario)


def test_a_stale_stream_gets_its_missed_changes_before_the_end_also_beside_another(cluster):
    async def scenario(app, client):
        shared = app.state.watches
        wanted = Watch(locks=False, prefix=b"", exact=False, after=10)
        other = Caller(app, "/v1/watch?after=10")
        await settle()
        client.is_stale = True  # but the other stream has not noticed yet
        waiting = asyncio.create_task(shared.next_changes(wanted, is_stale=True))
        await settle()
        assert not waiting.done()
        client.is_stale = False
        revision = client.write(Put(key=b"a", value=b"1")).index
        changes = await waiting
        assert (changes.is_stale, changes.revision, len(changes.events)) == (False, revision, 1)
        other.disconnect()

    run(cluster, scenario)


@pytest.mark.parametrize("after", [0, 5], ids=["a new watch", "older than the history"])
def test_requests_share_only_a_state_whose_read_began_after_they_arrived(cluster, after):
    async def scenario(app, client):
        client.write(Put(key=b"a", value=b"old"))
        forget_history(client)
        is_delivered = asyncio.Event()
        ask = client._pool.run

        async def answer_late(*arguments):
            event = await ask(*arguments)
            await is_delivered.wait()
            return event

        client._pool.run = answer_late
        first = Caller(app, f"/v1/kv/a?after={after}")
        await settle()
        client.write(Put(key=b"a", value=b"new"))
        later = [Caller(app, f"/v1/kv/a?after={after}") for _ in range(30)]
        await settle()
        is_delivered.set()
        await asyncio.gather(*(one.request for one in [first, *later]))
        assert (first.body, {one.body for one in later}) == (b"old", {b"new"})
        assert client.watch_count == 2

    run(cluster, scenario)


@pytest.mark.parametrize("after", [0, 5], ids=["a new watch", "older than the history"])
def test_a_stream_gets_a_state_that_takes_several_waits_to_read(cluster, after):
    async def scenario(app, client):
        client.write(Put(key=b"a", value=b"1"))
        forget_history(client)
        ask = client._pool.run
        page_counts = Counter()

        async def read_slowly(call, state, timeout_us):
            await asyncio.sleep(0)
            page_counts[state] += 1
            state.read = "some pages" if page_counts[state] < 3 else None
            return None if state.read else await ask(call, state, timeout_us)

        client._pool.run = read_slowly
        wanted = Watch(locks=False, prefix=b"a", exact=True, after=after)
        assert (await app.state.watches.next_changes(wanted)).has_current_state
        assert len(page_counts) == 1

    run(cluster, scenario)


def test_a_long_poll_after_0_that_gets_no_state_in_time_is_refused(cluster, monkeypatch):
    async def scenario(app, client):
        monkeypatch.setattr(client, "_advance", lambda state: None)
        poll = Caller(app, "/v1/kv/a?after=0&wait=1s")
        await poll.request
        assert poll.status == 503

    run(cluster, scenario)


def test_streams_that_wait_for_the_same_share_one_watch(cluster: FakeCluster) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        streams = [Caller(app, "/v1/watch?prefix=a") for _ in range(50)]
        await settle()
        before = client.watch_count
        for number in range(5):
            client.write(Put(key=b"a", value=b"%d" % number))
            await settle()
        assert client.watch_count - before == 5
        assert {len(stream.take()) for stream in streams} == {5}

    run(cluster, scenario)


def test_the_number_of_waiting_requests_is_limited(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watches, "REQUEST_COUNT", 3)

    async def scenario(app: Starlette, client: FakeClient) -> None:
        streams = [Caller(app, "/v1/watch") for _ in range(2)]
        poll = Caller(app, "/v1/kv/a?after=10")
        await settle()
        for path in ("/v1/watch", "/v1/kv/a?after=10", "/v1/locks/a?after=10"):
            one_too_many = Caller(app, path)
            await one_too_many.request
            assert (one_too_many.status, one_too_many.headers["retry-after"]) == (503, "1")
        poll.disconnect()
        await poll.request
        assert (await wait_for_start(Caller(app, "/v1/watch"))).status == 200
        end_streams(app)
        await asyncio.gather(*(stream.request for stream in streams))

    run(cluster, scenario)


def test_a_stream_ends_if_there_is_no_memory_for_its_event(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watches, "WAIT_S", 0.05)

    async def scenario(app: Starlette, client: FakeClient) -> None:
        taken_bytes = await app.state.downloads.take(DOWNLOADS_BYTES)
        client.write(Put(key=b"large", value=b"x" * SMALL_BYTES))
        stream = Caller(app, "/v1/watch?after=0")
        await stream.request
        assert stream.take() == []
        app.state.downloads.release(taken_bytes)
        again = Caller(app, "/v1/watch?after=0")
        while b"data: " not in again.body:
            await asyncio.sleep(0.001)

    run(cluster, scenario)


async def wait_for_start(caller: Caller) -> Caller:
    while not caller.status:
        await asyncio.sleep(0)
    return caller


def test_a_refusal_is_an_event_with_a_long_pause(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(app: Starlette, client: FakeClient) -> None:
        client.failure = Refused("too large")
        stream = Caller(app, "/v1/watch?after=5")
        await stream.request
        assert b"retry: 60000\n" in stream.body
        assert stream.take() == [("refused", {"detail": "too large"})]

    run(cluster, scenario)


# --- with the real client ---


@pytest.fixture
def node():
    """A scripted node, on which the valve is open since revision 11."""
    with closing(fake_node.FakeCluster(1)) as made:
        made.put(b"valve", b"open")
        yield made.nodes[1]


@pytest.fixture
def node_without_majority(node, monkeypatch):
    monkeypatch.setattr(watches, "WAIT_S", 1.5)  # so a new watch waits only 1 s for an election
    node.cluster.leader = 0
    node.cluster.stale = {1}
    return node


def run_on_node(cluster, node, scenario):
    async def run_with_client():
        async with asyncio.timeout(20), AsyncClient(node.endpoint) as client:
            await scenario(make_application(replace(cluster.gateway, client=client)))

    asyncio.run(run_with_client())


@pytest.mark.parametrize("path", ["/v1/watch?prefix=valve&after=11", "/v1/kv/valve?after=11"])
def test_an_idle_watch_gives_no_forgotten_value_to_a_later_request(cluster, node, path):
    async def scenario(app):
        gone = Caller(app, path)
        while not any(request.wait_ms for _, request, _ in node._watches):
            await asyncio.sleep(0.001)
        gone.disconnect()
        await gone.request
        node.cluster.put(b"valve", b"hunter2")
        while node._watches:
            await asyncio.sleep(0.001)
        await app.state.gateway.client.put(b"valve", b"closed")
        await app.state.gateway.client.submit_command(Forget(name=b"valve"))
        later = Caller(app, path)
        while b"closed" not in later.body and not later.request.done():
            await asyncio.sleep(0.001)
        assert (b"hunter2" in later.body, b"closed" in later.body) == (False, True)

    run_on_node(cluster, node, scenario)


def test_only_a_stream_that_asks_gets_the_last_known_keys(cluster, node_without_majority):
    async def scenario(app):
        stream = Caller(app, "/v1/watch?after=0&stale=true")
        plain = Caller(app, "/v1/watch?after=0")
        while b"event: reset" not in stream.body or b"event: stale" not in plain.body:
            await asyncio.sleep(0.001)
        assert b"id: " not in stream.body
        state = [{"key": "valve", "value": "open", "revision": 11}]
        assert stream.take() == [
            ("stale", {"stale": True}),
            ("reset", {"revision": 11, "changes": state, "stale": True}),
        ]
        assert plain.take() == [("stale", {"stale": True})]

        node_without_majority.cluster.leader = 1
        node_without_majority.cluster.stale = set()
        while b'"stale":false' not in plain.body:
            await asyncio.sleep(0.001)
        assert plain.take() == [
            ("reset", {"revision": 11, "changes": state}),
            ("stale", {"stale": False}),
        ]
        for caller in stream, plain:
            caller.disconnect()
            await caller.request

    run_on_node(cluster, node_without_majority, scenario)


def test_a_stream_refuses_a_misspelled_value_of_stale(cluster, node):
    async def scenario(app):
        stream = Caller(app, "/v1/watch?after=0&stale=yes")
        await stream.request
        assert stream.status == 400
        assert b"`stale` must be true or false" in stream.body

    run_on_node(cluster, node, scenario)


@pytest.fixture
def set_up_again(node):
    """Return a function that makes the node another cluster. Its valve is closed since 11."""
    with closing(fake_node.FakeCluster(0)) as other:
        other.cluster_id, other.nodes, other.alive_count = 6, {1: node}, 1
        other.put(b"valve", b"closed")
        yield lambda: node.restart(other)


def test_a_long_poll_gets_the_value_of_a_new_cluster_with_the_same_revision(
    cluster, node, set_up_again
):
    async def scenario(app):
        await Caller(app, "/v1/kv/valve?after=0").request
        poll = Caller(app, "/v1/kv/valve?after=11")
        set_up_again()
        await poll.request
        assert (poll.status, poll.body) == (200, b"closed")

    run_on_node(cluster, node, scenario)


def test_a_stream_that_lags_behind_its_shared_watch_gets_the_reset_too(node, set_up_again):
    async def run_streams():
        async with asyncio.timeout(20), AsyncClient(node.endpoint) as client:
            shared = watches.SharedWatches(client)
            wanted = Watch(locks=False, prefix=b"", exact=False, after=0)
            streams = [shared.stream(wanted), shared.stream(wanted)]
            for stream in streams:
                while b"open" not in await anext(stream):
                    pass
            set_up_again()
            for stream in streams:
                while b"event: reset" not in (text := await anext(stream)):
                    node.cluster.put(b"other", b"")
                assert b"closed" in text
                node.cluster.put(b"other", b"")

    asyncio.run(run_streams())


def test_a_long_poll_does_not_give_the_last_known_value(cluster, node_without_majority):
    async def scenario(app):
        poll = Caller(app, "/v1/kv/valve?after=0")
        await poll.request
        assert poll.status == 503
        assert b"the cluster has no quorum" in poll.body
        assert node_without_majority.asked(StateRequest) == 0

    run_on_node(cluster, node_without_majority, scenario)


def test_a_request_that_arrives_during_the_read_of_another_gets_a_confirmed_write(cluster, node):
    has_read, may_answer = threading.Event(), threading.Event()
    before_write = fake_node.FakeCluster(1)

    def lag(node, request):
        """Answer the first read late, and apply the write only when a request needs it."""
        if isinstance(request, QueryRequest) and not has_read.is_set():
            reply = node.reply(request)
            has_read.set()
            may_answer.wait(20)
            return reply
        if isinstance(request, StateRequest) and request.revision <= before_write.index:
            return before_write.nodes[1].reply(request)
        return None

    async def scenario(app):
        first = Caller(app, "/v1/kv/valve?after=0")
        assert await asyncio.to_thread(has_read.wait, 20)
        node.cluster.put(b"valve", b"closed")
        later = Caller(app, "/v1/kv/valve?after=0")
        await settle()
        may_answer.set()
        await asyncio.gather(first.request, later.request)
        assert (first.status, later.status, later.body) == (200, 200, b"closed")

    with closing(before_write):
        before_write.put(b"valve", b"open")
        node.script = lag
        run_on_node(cluster, node, scenario)


# --- the tables of the dashboard ---


def test_the_dashboard_follows_keys_and_locks(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("PAUSE_S", "LOCKS_S", "RETRY_S"):
        monkeypatch.setattr(live_data, name, 0.001)

    async def scenario(app: Starlette, client: FakeClient) -> None:
        async def next_events(dashboard: Caller, name: str) -> list[Any]:
            found: list[Any] = []
            while not found:
                await asyncio.sleep(0.002)
                found = [data for event, data in dashboard.take() if event == name]
            return found

        client.write(Put(key=b"a", value=b"x" * 1000))
        dashboard = Caller(app, "/v1/events")
        [filled] = await next_events(dashboard, "keys")
        row = {"id": 1, "key": "a", "name": "a", "value": "x" * 100 + "…", "revision": 11}
        rows = [row | {"shown": "beginning"}]
        assert filled == {"reset": True, "rows": rows, "more": False, "stale": ""}
        client.run(Transaction(operations=(Put(key=b"\xff", value=b"\xff"), Delete(key=b"a"))))
        [changed] = await next_events(dashboard, "keys")
        row = {"id": 2, "key": "%FF", "name": "\\xff", "value": "(1 byte)", "revision": 12}
        assert changed["rows"] == [row | {"shown": "size"}]
        assert changed["deleted"] == [1]
        client.run(Transaction(ttl_ms=2000))
        lease = client.machine.lease_id(client.index)
        client.run(Lock(name=b"heater", lease=lease, value=b"pi1"))
        [locked] = await next_events(dashboard, "locks")
        assert locked["rows"] == [
            {"id": 1, "name": "heater", "holder": "pi1", "token": 14, "waiting": 0}
        ]
        client.run(ExpireLeases(term=1, leases=(lease,)))
        [released] = await next_events(dashboard, "locks")
        assert released["deleted"] == [1]
        # Another one begins with the same rows, and with the last one the watch ends.
        second = Caller(app, "/v1/events")
        [filled] = await next_events(second, "keys")
        assert [one["id"] for one in filled["rows"]] == [2]
        for one in (dashboard, second):
            one.disconnect()
            await one.request
        before = client.watch_count
        client.write(Put(key=b"a", value=b"1"))
        await asyncio.sleep(0.02)
        assert client.watch_count == before

    run(cluster, scenario)


def test_a_table_keeps_the_rows_that_changed_last() -> None:
    table = LiveTable()
    table.update({b"%d" % number: {"value": number} for number in range(ROW_COUNT)})
    table.update({b"0": {"value": "new"}})
    changed = table.update({b"more": {"value": 1}, b"2": None, b"again": {"value": 2}})
    assert changed == {
        "rows": [{"id": ROW_COUNT + 1, "value": 1}, {"id": ROW_COUNT + 2, "value": 2}],
        "deleted": [3],
        "dropped": [2],
        "more": True,
        "stale": "",
    }
    rows: Any = table.document()["rows"]
    assert len(rows) == ROW_COUNT
    assert rows[-3] == {"id": 1, "value": "new"}


def test_a_table_drops_the_users_own_rows_last() -> None:
    table = LiveTable((b"home/",))
    table.update({b"home/heating": {"value": "own"}})
    table.update({b"bulk/%d" % number: {"value": number} for number in range(ROW_COUNT + 20)})
    rows: Any = table.document()["rows"]
    assert [row["value"] for row in rows] == ["own", *range(21, ROW_COUNT + 20)]


def test_the_dashboard_tries_again_after_an_error(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(live_data, "RETRY_S", 0.001)

    async def scenario(app: Starlette, client: FakeClient) -> None:
        client.failure = RaftpiError("no quorum")
        dashboard = Caller(app, "/v1/events")
        reasons = []
        while "" not in reasons:
            await asyncio.sleep(0.002)
            reasons += [data["stale"] for event, data in dashboard.take() if event == "keys"]
        assert reasons == ["The gateway cannot read them: no quorum", ""]

    run(cluster, scenario)


def test_a_changed_row_that_has_no_room_is_not_shown_as_deleted():
    table = LiveTable()
    table.fill({b"a": {}}, has_more=False)
    change = table.update({b"a": {}} | {b"%d" % number: {} for number in range(ROW_COUNT)})
    assert (change["deleted"], change["dropped"]) == ([], [1])
