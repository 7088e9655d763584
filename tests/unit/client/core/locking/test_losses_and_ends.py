"""How a holder learns of a loss, and how calls end that wait while their client is closed."""

import asyncio
import queue
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.client.io import pool as pool_module
from raftpi.errors import LeaseLost, LockLost, Unavailable, UsageError
from raftpi.system import clock
from raftpi.transport.client_protocol import RenewRequest, WatchRequest
from tests.support.clocks import within_virtual
from tests.support.fake_node import FakeCluster
from tests.support.waiting import TIMEOUT_S, until, wait_until
from tests.unit.client.core.locking.test_locks import SHORT_S, pass_s, silent
from tests.unit.client.core.locking.test_shared_locks import lose, own, pool, waiting_count  # noqa: F401

# ruff: noqa: F811  # fixtures

# Far above the time limit of a test: whatever waits for it fails.
LONG_S = 3600


def hold(client, what: str, on_lost=None, ttl_s: float = SHORT_S):
    if what == "lease":
        return client.lease(ttl_s, on_lost=on_lost)
    if what == "election":
        return client.election("controller", ttl_s).stand("pi1", on_lost=on_lost)
    lock = client.lock("heater", ttl_s, on_lost=on_lost)
    lock.acquire()
    return lock


def give_back(held, what: str) -> None:
    held.close() if what == "lease" else held.release()


KINDS = pytest.mark.parametrize("what", ["lease", "lock", "election"])


@KINDS
@pytest.mark.parametrize("why", ["no renewal was confirmed", "has ended"])
def test_a_holder_is_told_of_the_loss_without_asking(cluster, client, what, why) -> None:
    losses = queue.SimpleQueue()
    with within_virtual(TIMEOUT_S):
        held = hold(client, what, losses.put)
        assert held.wait_lost(0) is False
        if why == "has ended":
            # If a grant is answered too late, the client asks for another lease.
            cluster.revoke(max(cluster.machine.lease_ttls()))
        else:
            for node in cluster.nodes.values():
                node.script = silent
        loss = losses.get()
    assert type(loss) is (LeaseLost if what == "lease" else LockLost)
    assert why in str(loss)
    assert held.wait_lost() is True
    assert not held.is_held
    give_back(held, what)
    assert losses.empty()


@KINDS
def test_a_release_ends_the_waiting_but_is_no_loss(client, pool, what) -> None:
    losses = queue.SimpleQueue()
    held = hold(client, what, losses.put, LONG_S)
    waiting = pool.submit(held.wait_lost)
    assert held.wait_lost(0.05) is False
    give_back(held, what)
    assert waiting.result() is True
    client.lock("heater", LONG_S).acquire()  # with the lease of the lock before
    client.close()
    assert losses.empty()


@KINDS
def test_a_closed_client_is_a_loss(own, pool, what) -> None:
    losses = queue.SimpleQueue()
    held = hold(own, what, losses.put, LONG_S)
    waiting = pool.submit(lambda: (held.wait_lost(), held.is_held))
    wait_until(lambda: bool(own._pool._busy))
    own.close()
    assert waiting.result() == (True, False)
    assert "closed" in str(losses.get())
    assert held.wait_lost() is True


def test_a_callback_that_waits_stops_no_renewal(cluster, own) -> None:
    is_told, may_end = threading.Event(), threading.Event()
    lost = own.lease(SHORT_S, on_lost=lambda _: (is_told.set(), may_end.wait()))
    other = own.lease(SHORT_S)
    cluster.revoke(lost.id)
    try:
        assert is_told.wait(10)
        assert other.wait_lost(2 * SHORT_S) is False
    finally:
        may_end.set()


def test_a_late_release_in_a_callback_leaves_the_next_lock_alone(cluster, own) -> None:
    is_held_again, is_released = threading.Event(), threading.Event()

    def release_late(loss: LockLost) -> None:
        is_held_again.wait(10)
        lock.release()
        is_released.set()

    lock = own.lock("heater", SHORT_S, on_lost=release_late)
    with pytest.raises(LockLost), lock:
        lose(cluster, lock)
    with lock:
        is_held_again.set()
        assert is_released.wait(10)
        lock.check()


def test_a_callback_runs_to_its_end_when_the_program_ends(cluster) -> None:
    program = """if True:
        import asyncio, atexit, sys, time
        from raftpi.client import AsyncClient, Client

        async def switch_off(loss):
            await asyncio.sleep(0.1)
            print("task")

        async def main():
            async with AsyncClient(sys.argv[1:]) as client:
                await client.lease(30, on_lost=switch_off)

        asyncio.run(main())
        client = Client(sys.argv[1:])
        atexit.register(client.close)
        client.lease(30, on_lost=lambda loss: (time.sleep(0.1), print("thread")))
    """
    command = [sys.executable, "-c", program, *cluster.endpoints]
    assert subprocess.check_output(command, text=True).split() == ["task", "thread"]


def test_a_callback_may_be_a_coroutine_only_with_asyncio(cluster, own) -> None:
    async def scenario() -> None:
        losses = asyncio.Queue()
        with pytest.raises(UsageError, match="AsyncClient"):
            own.lock("heater", on_lost=losses.put)
        async with AsyncClient(cluster.endpoints) as client:
            lease = await client.lease(SHORT_S, on_lost=losses.put)
            cluster.revoke(lease.id)
            assert isinstance(await losses.get(), LeaseLost)

    asyncio.run(scenario())


# --- closing ---------------------------------------------------------------------------------


def test_closing_ends_all_who_wait_for_a_lock(cluster: FakeCluster, make_client, own) -> None:
    with own.lock("heater", 30), ThreadPoolExecutor(2) as threads:
        with make_client(cluster.endpoints, timeout_s=LONG_S) as client:
            lock = client.lock("heater", LONG_S)
            waiting = [threads.submit(lock.acquire) for _ in range(2)]
            wait_until(lambda: own.locks()[0].waiting_count == 1 and waiting_count(lock) == 1)
        for one in waiting:
            with pytest.raises(Unavailable, match="closed"):
                one.result()
        assert own.locks()[0].waiting_count == 0


@pytest.mark.parametrize("call", ["watch", "lock", "loss"])
def test_a_signal_handler_may_close_the_client(cluster: FakeCluster, own, pool, call) -> None:
    client = Client(cluster.endpoints, timeout_s=LONG_S)
    main = threading.get_ident()

    def interrupt() -> None:
        asked = RenewRequest if call == "loss" else WatchRequest
        wait_until(lambda: any(node.asked(asked) for node in cluster.nodes.values()))
        signal.pthread_kill(main, signal.SIGUSR1)

    before = signal.signal(signal.SIGUSR1, lambda *_: client.close())
    try:
        with own.lock("heater", 30):
            pool.submit(interrupt)
            if call == "watch":
                assert list(client.watch("k")) == []
            elif call == "loss":
                assert client.lease(2 * SHORT_S).wait_lost()
            else:
                with pytest.raises(Unavailable, match="closed"):
                    client.lock("heater", LONG_S).acquire()
            assert own.locks()[0].waiting_count == 0
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_a_signal_handler_may_make_a_call_while_a_watch_takes_its_connection(
    cluster: FakeCluster, own
) -> None:
    found = []

    def handler(frame, event, _):
        """A signal may come before any line, here those that look for the stream."""
        if frame.f_code.co_filename != pool_module.__file__:
            return None
        if event == "line" and frame.f_locals.get("stream") is not None:
            found.append(client.get("k").value)
        return handler

    with Client(cluster.endpoints) as client:
        watch = client.watch("k")
        own.put("k", "1")
        next(watch)
        revision = own.put("k", "2")
        before = sys.gettrace()
        sys.settrace(handler)
        try:
            assert next(watch).revision == revision
        finally:
            sys.settrace(before)
    assert set(found) == {b"2"}


def test_closing_ends_all_leases_as_long_as_the_cluster_answers(cluster, make_client) -> None:
    with make_client(cluster.endpoints, timeout_s=LONG_S) as client:
        for _ in range(8):
            client.lease(30)
        cluster.nodes[1].script = lambda node, request: pass_s(0.1)
    assert not cluster.machine.lease_ttls()


def test_a_loop_over_a_watch_ends_if_its_body_closes_the_client(cluster: FakeCluster, own) -> None:
    cluster.put(b"k", b"v")
    assert [own.close() for _ in own.watch("k", after=0)] == [None]


def test_leases_are_renewed_after_all_tasks_were_cancelled(cluster: FakeCluster, own) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            lock = client.lock("heater", SHORT_S)
            await lock.acquire()
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
            lease, began_us = await client.lease(SHORT_S), clock.now_us()
            await until(lambda: clock.now_us() > began_us + SHORT_S * 1_500_000)
            lock.check()
            lease.check()

    asyncio.run(scenario())
    assert own.locks() == []
