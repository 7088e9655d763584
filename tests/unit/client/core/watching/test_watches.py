"""Watches, with scripted nodes: every change once and in order, whatever happens to the nodes."""

import asyncio
import threading
from collections.abc import Iterator, Sequence

import pytest

from raftpi.client import AsyncClient, Client, Delete, KeyChange, Put, WatchEvent
from raftpi.client.core.watching import watch_state
from raftpi.coordination import Transaction, Watched, pack_watched
from raftpi.errors import Unavailable, UsageError
from raftpi.transport.client_protocol import (
    QueryRequest,
    Reply,
    Request,
    StateRequest,
    SuccessReply,
    WatchRequest,
)
from tests.support.fake_node import SILENCE, FakeCluster, FakeNode
from tests.support.waiting import wait_until
from tests.unit.client.async_adapter import MakeClient


def put(revision: int, key: bytes, value: bytes = b"v") -> KeyChange:
    return KeyChange(key=key, value=value, revision=revision)


def next_events(watch: Iterator[WatchEvent], count: int) -> list[WatchEvent]:
    return [next(watch) for _ in range(count)]


def test_changes_come_in_order_and_together_with_others_of_their_revision(
    cluster: FakeCluster, client: Client
) -> None:
    watch = client.watch("a/")
    first = client.put("a/1", "v")
    client.put("b/1", "v")
    second = client.transaction([Put(key=b"a/2", value=b"v"), Delete(key=b"a/1")])
    lease = client.put("a/3", "v", ttl_s=10)
    cluster.expire(lease)
    assert next_events(watch, 4) == [
        WatchEvent(revision=first, changes=(put(first, b"a/1"),)),
        WatchEvent(
            revision=second,
            changes=(KeyChange(key=b"a/1", value=None, revision=second), put(second, b"a/2")),
        ),
        WatchEvent(revision=lease, changes=(put(lease, b"a/3"),)),
        WatchEvent(
            revision=lease + 1,
            changes=(KeyChange(key=b"a/3", value=None, revision=lease + 1, is_expired=True),),
        ),
    ]
    assert watch.wait(0.05) is None


@pytest.mark.parametrize("after", [-1, 1 << 64, True, "5"])
def test_a_revision_that_cannot_exist_is_refused(after: int, client: Client) -> None:
    with pytest.raises(UsageError, match="whole number"):
        client.watch("a/", after=after)


def test_a_watch_can_begin_with_the_state_or_after_a_revision(
    cluster: FakeCluster, client: Client
) -> None:
    revisions = [cluster.put(b"a%d" % number, b"v") for number in range(3)]
    last = cluster.put(b"b", b"v")
    everything = next(iter(client.watch("a", after=0)))
    assert everything == WatchEvent(
        revision=last,
        changes=tuple(put(revision, b"a%d" % n) for n, revision in enumerate(revisions)),
        is_reset=True,
    )
    rest = next_events(iter(client.watch("a", after=revisions[0])), 2)
    assert [event.revision for event in rest] == revisions[1:]
    exact = client.watch("a", after=revisions[0], exact=True)
    changed = cluster.put(b"a", b"v")
    assert next(iter(exact)).revision == changed


def test_a_waiting_watch_returns_a_change_at_once(cluster: FakeCluster, client: Client) -> None:
    watch = client.watch("a")
    found: list[WatchEvent] = []
    thread = threading.Thread(target=lambda: found.append(next(iter(watch))))
    thread.start()
    wait_until(lambda: any(node.asked(WatchRequest) > 1 for node in cluster.nodes.values()))
    revision = cluster.put(b"a", b"v")
    thread.join()
    assert found == [WatchEvent(revision=revision, changes=(put(revision, b"a"),))]


def test_closing_a_watch_or_its_client_ends_the_iteration(
    cluster: FakeCluster, make_client: MakeClient
) -> None:
    with make_client(cluster.endpoints) as client:
        watches = [client.watch("a"), client.watch("b")]
        threads = [threading.Thread(target=lambda w=w: list(w)) for w in watches]  # type: ignore[misc]
        for thread in threads:
            thread.start()
        wait_until(lambda: all(watch._state.readers.callers for watch in watches))
        watches[0].close()
        threads[0].join()
        assert list(watches[0]) == []
    threads[1].join()


def test_a_watch_needs_no_thread_and_no_request_while_nobody_reads_it(
    cluster: FakeCluster,
) -> None:
    with Client(cluster.endpoints) as client:
        count = threading.active_count()
        watches = [client.watch(str(number)) for number in range(100)]
        assert threading.active_count() == count
        assert sum(node.asked(WatchRequest) for node in cluster.nodes.values()) == 0
        cluster.put(b"99", b"v")
        assert next(watches[99]).changes[0].key == b"99"


def test_a_cancelled_task_misses_nothing(cluster: FakeCluster) -> None:
    async def scenario() -> list[int]:
        revisions: list[int] = []
        async with AsyncClient(cluster.endpoints) as client:
            watch = await client.watch("k")
            writer = asyncio.create_task(asyncio.to_thread(write))
            while len(revisions) < 300:
                try:
                    async with asyncio.timeout(0.02):
                        async for event in watch:
                            revisions.append(event.revision)  # noqa: PERF401
                except TimeoutError:
                    pass
            await writer
        return revisions

    written: list[int] = []

    def write() -> None:
        for _ in range(300):
            written.append(cluster.put(b"k", b"v"))  # noqa: PERF401

    assert asyncio.run(scenario()) == written


# --- failing nodes ---------------------------------------------------------------------------


def test_nothing_is_lost_and_nothing_comes_twice_when_nodes_fail(
    cluster: FakeCluster, client: Client
) -> None:
    watch = iter(client.watch("k"))
    written: list[int] = []

    def write() -> None:
        for number in range(600):
            written.append(cluster.put(b"k%d" % (number % 7), b"v"))
            if number == 200:
                cluster.nodes[1].stop()
            if number == 400:
                cluster.nodes[2].stop()

    thread = threading.Thread(target=write)
    thread.start()
    seen = [event.revision for event in next_events(watch, 600)]
    thread.join()
    assert seen == written


def serving(cluster: FakeCluster) -> FakeNode:
    """Return the node where the last watch waits."""
    return max(cluster.nodes.values(), key=lambda node: node.asked(WatchRequest))


def test_a_silent_node_is_left(
    cluster: FakeCluster, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watch_state, "WAIT_US", 100_000)
    monkeypatch.setattr(watch_state, "ANSWER_US", 100_000)
    watch = iter(client.watch("k"))
    first = cluster.put(b"k", b"1")
    assert next(watch).revision == first
    serving(cluster).script = lambda node, request: SILENCE
    second = cluster.put(b"k", b"2")
    assert next(watch).revision == second


def test_a_node_that_is_behind_is_left(cluster: FakeCluster, client: Client) -> None:
    def answer_late(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, WatchRequest):
            return None
        body = pack_watched(Watched(revision=11))
        return SuccessReply(
            request_id=request.request_id, body=body, index=11, acks=0, voter_count=0
        )

    for _ in range(5):
        cluster.put(b"k", b"v")
    cluster.nodes[1].script = cluster.nodes[2].script = answer_late
    watch = client.watch("k")
    revision = cluster.put(b"k", b"v")
    assert next(iter(watch)).revision == revision


def test_a_node_that_has_forgotten_the_changes_is_left(
    cluster: FakeCluster, client: Client
) -> None:
    def has_restarted(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, WatchRequest):
            return None
        body = pack_watched(Watched(revision=cluster.index, is_reset=True))
        return SuccessReply(
            request_id=request.request_id, body=body, index=cluster.index, acks=0, voter_count=0
        )

    watch = iter(client.watch("k"))
    for _ in range(10):
        revision = cluster.put(b"k", b"v")
        assert next(watch).revision == revision
        node = serving(cluster)
        cluster.put(b"k", b"v")
        for other in cluster.nodes.values():
            other.script = has_restarted if other is node else None
        assert not next(watch).is_reset
    for node in cluster.nodes.values():
        node.script = has_restarted
    cluster.put(b"k", b"last")
    [change] = next(watch).changes
    assert change.value == b"last"


def test_without_a_quorum_the_watch_is_stale_until_that_is_over(
    cluster: FakeCluster, client: Client
) -> None:
    watch = iter(client.watch("k"))
    cluster.stale = {1, 2, 3}
    known = cluster.put(b"k", b"known to these nodes")
    assert next(watch).revision == known
    assert next(watch) == WatchEvent(revision=known, is_stale=True)
    cluster.stale = {1, 3}
    assert next(watch) == WatchEvent(revision=known)
    revision = cluster.put(b"k", b"v")
    assert next(watch).revision == revision


def test_a_watch_is_not_stale_while_one_node_has_contact_to_a_leader(
    cluster: FakeCluster, client: Client
) -> None:
    cluster.stale = {1, 2}
    watch = client.watch("k", after=0)
    assert next(iter(watch)).is_reset
    assert watch.wait(1.5) is None


def test_without_any_node_the_watch_is_stale(cluster: FakeCluster, client: Client) -> None:
    watch = client.watch("k")
    for node in cluster.nodes.values():
        node.stop()
    assert next(iter(watch)).is_stale
    assert watch.wait(0.2) is None


# --- the whole state -------------------------------------------------------------------------


@pytest.fixture
def short_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in ("watch_buffer", "store", "state_machine"):
        monkeypatch.setattr(f"raftpi.kv.{module}.ANSWER_ITEMS", 3)
    monkeypatch.setattr("raftpi.kv.watch_buffer.BUFFER_COUNT", 20)


@pytest.mark.usefixtures("short_pages")
def test_the_state_after_a_reset_is_that_of_one_revision(
    cluster: FakeCluster, client: Client
) -> None:
    state: dict[bytes, bytes] = {}
    states: dict[int, dict[bytes, bytes]] = {}

    def change(number: int) -> None:
        """Change keys that were read already, and others. Remember the state after it."""
        key = b"k%02d" % (number * 7 % 20)
        operations: Sequence[Put | Delete] = (
            [Delete(key=key)] if number % 3 else [Put(key=key, value=b"%d" % number)]
        )
        cluster.run(Transaction(operations=(*operations, Put(key=b"k%02d" % number, value=b"n"))))
        for operation in (*operations, Put(key=b"k%02d" % number, value=b"n")):
            if isinstance(operation, Put):
                state[operation.key] = operation.value
            else:
                state.pop(operation.key, None)
        states[cluster.index] = state.copy()

    def change_between_pages(node: FakeNode, request: Request) -> None:
        if isinstance(request, StateRequest):
            for _ in range(3):
                numbers.append(len(numbers))
                change(numbers[-1] % 30)

    numbers: list[int] = []
    for number in range(30):
        change(number)
    for node in cluster.nodes.values():
        node.script = change_between_pages  # type: ignore[assignment]
    [event] = next_events(iter(client.watch("k", after=12)), 1)
    assert event.is_reset
    assert {change.key: change.value for change in event.changes} == states[event.revision]
    assert len(numbers) > 9


@pytest.mark.usefixtures("short_pages")
def test_locks_are_read_in_pages_too(cluster: FakeCluster, client: Client) -> None:
    locks = [client.lock(f"lock {number}", 30) for number in range(10)]
    for lock in locks:
        lock.acquire()
    assert [state.token for state in client.locks("lock ")] == [lock.token for lock in locks]
    events = client.watch_locks("lock 7", after=0)
    assert [state.name for state in next(iter(events)).locks] == [b"lock 7"]
    locks[7].release()
    assert [state.token for state in next(iter(events)).locks] == [0]


# --- short waits, and the beginning ----------------------------------------------------------


def test_a_wait_of_no_time_asks(cluster: FakeCluster, client: Client) -> None:
    watch = client.watch("k")
    for _ in range(3):
        revision = cluster.put(b"k", b"v")
        assert watch.wait(0) == WatchEvent(revision=revision, changes=(put(revision, b"k"),))
        assert watch.wait(0) is None


@pytest.mark.usefixtures("short_pages")
def test_short_waits_finish_a_large_state(cluster: FakeCluster, client: Client) -> None:
    keys = cluster.fill(30)
    watch = client.watch("k", after=0)
    assert watch.wait(0) is None
    changed = cluster.put(keys[0], b"changed after it was read")
    [event] = [event for _ in range(10) if (event := watch.wait(0))]
    assert (event.is_reset, event.revision) == (True, changed)
    assert [change.key for change in event.changes] == keys
    assert event.changes[0].revision == changed
    assert sum(node.asked(StateRequest) for node in cluster.nodes.values()) == 10


def test_threads_that_share_a_watch_get_each_event_once(
    cluster: FakeCluster, client: Client
) -> None:
    watch, seen = client.watch("k"), []

    def read() -> None:
        for event in watch:
            seen.append(event.revision)  # noqa: PERF401

    threads = [threading.Thread(target=read) for _ in range(3)]
    for thread in threads:
        thread.start()
    written = []
    for _ in range(10):
        written.append(cluster.put(b"k", b"v"))
        wait_until(lambda: written[-1] in seen)
    watch.close()
    for thread in threads:
        thread.join()
    assert seen == written


@pytest.mark.parametrize("has_leader", [True, False])
def test_an_asynchronous_watch_begins_before_the_next_calls(
    cluster: FakeCluster, has_leader: bool
) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            cluster.leader = int(has_leader)
            watch = client.watch("k")
            asyncio.get_running_loop().call_later(0.05, setattr, cluster, "leader", 1)
            written = await asyncio.gather(*(client.put(f"k{n}", "v") for n in range(5)))
            assert [(await watch.wait(0)).revision for _ in written] == sorted(written)

    asyncio.run(scenario())


def test_an_asynchronous_watch_begins_without_any_call(cluster: FakeCluster) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            watch = client.watch("k")
            await asyncio.to_thread(wait_until, lambda: watch._state.after is not None)
            revision = cluster.put(b"k", b"v")
            assert (await anext(watch)).revision == revision

    asyncio.run(scenario())


def test_a_write_that_a_watch_would_miss_is_not_sent(cluster: FakeCluster) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints, timeout_s=0.2) as client:
            watch = client.watch("k")
            with pytest.raises(Unavailable):
                await client.put("k", "v")
            watch.close()

    cluster.nodes[1].script = lambda _, asked: SILENCE if isinstance(asked, QueryRequest) else None
    asyncio.run(scenario())
    assert cluster.applied == []


@pytest.mark.parametrize(("just_started", "values"), [(set(), ["v"]), ({1, 2, 3}, [])])
def test_nodes_that_serve_a_watch_after_their_start_give_no_last_known_keys(
    cluster: FakeCluster, client: Client, just_started: set[int], values: list[str]
) -> None:
    cluster.put(b"k", b"v")
    cluster.stale = {1, 2, 3}
    cluster.leader = 0
    cluster.just_started = just_started
    event = client.watch("k", after=0, stale=True).wait(1.6)
    assert (event.is_stale, [change.text for change in event.changes]) == (True, values)


def test_both_clients_give_the_last_known_keys_only_on_request(
    cluster: FakeCluster, client: Client
) -> None:
    async def first_events() -> list:
        async with AsyncClient(cluster.endpoints) as other:
            return await asyncio.gather(
                asyncio.to_thread(client.watch("k", after=0).wait, 1.6),
                other.watch("k", after=0).wait(1.6),
                other.watch("k", after=0, stale=True).wait(1.6),
            )

    cluster.put(b"k", b"v")
    cluster.stale = {1, 2, 3}
    cluster.leader = 0
    told = [
        (event.is_stale, event.is_reset, [change.text for change in event.changes])
        for event in asyncio.run(first_events())
    ]
    assert told == [(True, False, []), (True, False, []), (True, True, ["v"])]
