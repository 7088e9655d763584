"""Watches that are read with short waits, beside a node that cannot answer, or while stale."""

import asyncio
import signal
import threading
from contextlib import suppress

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.coordination import Lock, Transaction
from raftpi.errors import Refused
from raftpi.transport.client_protocol import (
    NotLeaderReply,
    QueryRequest,
    RejectedReply,
    StateRequest,
    WatchRequest,
)
from tests.support.fake_node import SILENCE
from tests.support.waiting import TIMEOUT_S

WAIT_S = 0.02


@pytest.fixture
def slow_node(cluster):
    """A node that takes longer for each request of a watch than the program waits."""

    def delay(_node, request):
        if isinstance(request, QueryRequest | StateRequest | WatchRequest):
            threading.Event().wait(2 * WAIT_S)

    cluster.put(b"valve", b"open")
    for node_id in (2, 3):
        cluster.nodes[node_id].stop()
    cluster.nodes[1].script = delay
    return cluster.nodes[1]


async def poll(watch):
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            with suppress(TimeoutError):
                return await asyncio.wait_for(watch.wait(), WAIT_S)


def test_cancelled_waits_get_the_keys_and_then_the_changes(cluster, slow_node):
    async def run():
        async with AsyncClient(slow_node.endpoint, timeout_s=TIMEOUT_S) as client:
            watch = client.watch("valve", after=0)
            first = await poll(watch)
            cluster.put(b"valve", b"closed")
            return first, await poll(watch)

    events = asyncio.run(run())
    assert [(one.is_reset, one.changes[0].text) for one in events] == [
        (True, "open"),
        (False, "closed"),
    ]


def test_a_refusal_reaches_a_loop_of_cancelled_waits(slow_node):
    delay = slow_node.script

    def refuse(node, request):
        delay(node, request)
        if isinstance(request, QueryRequest):
            return RejectedReply(request_id=request.request_id, reason="no", is_denied=True)
        return None

    async def run():
        async with AsyncClient(slow_node.endpoint, timeout_s=TIMEOUT_S) as client:
            await poll(client.watch("valve", after=0))

    slow_node.script = refuse
    with pytest.raises(Refused, match="no"):
        asyncio.run(run())


def test_after_a_cancel_a_wait_without_time_still_gets_the_keys(slow_node):
    async def run():
        async with AsyncClient(slow_node.endpoint, timeout_s=TIMEOUT_S) as client:
            watch = client.watch("valve", after=0)
            with suppress(TimeoutError):
                await asyncio.wait_for(watch.wait(), WAIT_S)
            for _ in range(20):  # on a busy computer, one search may be too short
                if event := await watch.wait(0):
                    return event
            return None

    assert asyncio.run(run()).changes[0].text == "open"


@pytest.mark.parametrize("is_following", [False, True])
def test_an_interrupted_wait_of_a_thread_goes_on_in_the_background(slow_node, is_following):
    """Here a signal handler raises the exception. The Timeout of gevent does the same."""

    def interrupt(node, request):
        if not is_interrupted.is_set() and isinstance(request, QueryRequest | WatchRequest):
            is_interrupted.set()
            signal.pthread_kill(main, signal.SIGUSR1)
            return SILENCE
        if isinstance(request, WatchRequest if is_following else StateRequest):
            has_gone_on.set()
        return None

    def raise_timeout(*_):
        raise TimeoutError

    main = threading.get_ident()
    is_interrupted, has_gone_on = threading.Event(), threading.Event()
    before = signal.signal(signal.SIGUSR1, raise_timeout)
    try:
        with Client(slow_node.endpoint, timeout_s=TIMEOUT_S) as client:
            watch = client.watch("valve", after=0)
            if is_following:
                watch.wait()
                slow_node.cluster.put(b"valve", b"open")
            slow_node.script = interrupt
            with pytest.raises(TimeoutError):
                watch.wait()
            assert has_gone_on.wait(TIMEOUT_S)
            assert watch.wait(TIMEOUT_S).changes[0].text == "open"
    finally:
        signal.signal(signal.SIGUSR1, before)


@pytest.mark.parametrize("refuses", [False, True], ids=["silent", "refusing"])
def test_a_new_watch_does_not_depend_on_a_node_that_the_leader_does_not_hear(
    cluster, make_client, refuses
):
    def fail(_node, request):
        if not isinstance(request, QueryRequest):
            return None
        refusal = NotLeaderReply(
            request_id=request.request_id, leader=0, reason="election", alive_count=2, voter_count=3
        )
        return refusal if refuses else SILENCE

    cluster.put(b"valve", b"open")
    cluster.nodes[2].script = fail
    with make_client(cluster.nodes[2].endpoint) as client:
        event = client.watch("valve", after=0).wait(10)
    assert (event.is_stale, event.changes[0].text) == (False, "open")


@pytest.mark.parametrize("of_locks", [False, True])
def test_a_watch_is_stale_until_the_event_after_the_missed_changes(cluster, client, of_locks):
    watch = client.watch_locks("a") if of_locks else client.watch("a")
    assert (watch.wait(0), watch.is_stale, watch.stale_reason) == (None, False, "")
    cluster.stale = {1, 2, 3}
    assert watch.wait(10).is_stale
    assert (watch.is_stale, watch.stale_reason) == (True, "no node has contact to a quorum")
    for name in (b"a1", b"a2"):
        cluster.put(name, b"")
        cluster.run(Transaction(ttl_ms=60_000))
        cluster.run(Lock(name=name, lease=cluster.machine.lease_id(cluster.index)))
    cluster.stale = set()
    for expected in [(1, True), (1, True), (0, False)]:
        event = watch.wait(10)
        assert (len(event.changes + event.locks), watch.is_stale) == expected
