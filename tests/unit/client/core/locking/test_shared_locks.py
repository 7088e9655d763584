"""One lock or election object in several threads or tasks, and again after an error."""

import asyncio
import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.coordination import Lock
from raftpi.errors import LockLost, LockTaken, UsageError
from tests.support.fake_node import FakeCluster
from tests.support.waiting import until, wait_until
from tests.unit.client.core.locking.test_locks import SHORT_S, commands
from tests.unit.client.test_lifetime import in_child


@pytest.fixture
def own(cluster: FakeCluster) -> Iterator[Client]:
    with Client(cluster.endpoints, timeout_s=10.0) as made:
        yield made


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    """Return another thread, which stays alive between its jobs."""
    with ThreadPoolExecutor(1) as made:
        yield made


def waiting_count(lock) -> int:
    """Return how many threads or tasks wait for their turn."""
    return len(lock._holder._turns) - 1


def lose(cluster: FakeCluster, lock) -> None:
    """Let the leader refuse the next renewal, and end the lease when the holder knows."""
    lease = lock._holder.claim.lease.lease
    cluster.revoke(lease)
    wait_until(lambda: not lock.is_held)
    cluster.expire(lease)


def token_in_block(lock) -> int:
    with lock:
        return lock.token


# --- threads ---------------------------------------------------------------------------------


@pytest.mark.parametrize("enters", [True, False])
def test_a_second_thread_waits(own, pool, enters) -> None:
    lock = own.lock("heater", 30)
    assert lock.__enter__() if enters else lock.acquire() is True
    first, second = lock.token, pool.submit(token_in_block, lock)
    wait_until(lambda: waiting_count(lock) == 1)
    lock.check()
    assert not second.done()
    lock.__exit__(None, None, None) if enters else lock.release()
    assert second.result() > first
    assert own.locks() == []


def test_a_second_thread_waits_no_longer_than_it_may(own, pool) -> None:
    with own.lock("heater", 30, wait_s=0.05) as lock:
        with pytest.raises(LockTaken, match="another thread"):
            pool.submit(lock.acquire).result()
        pool.submit(lock.release).result()  # as in a `finally`
        lock.check()


def test_a_thread_does_not_wait_for_itself(own) -> None:
    with own.lock("heater", 30) as lock:
        with pytest.raises(UsageError, match="already"), lock:
            raise AssertionError("it was entered")
        with pytest.raises(UsageError, match="already"):
            lock.acquire()
        lock.check()
    assert own.locks() == []


def test_a_block_takes_over_a_lock_that_was_acquired_for_it(own, pool) -> None:
    lock = own.lock("heater", 30)
    lock.acquire()
    first = lock.token
    assert token_in_block(lock) == first
    elected = pool.submit(own.election("controller", 30).stand, "pi1").result()
    second = elected.token
    assert token_in_block(elected) == second
    assert own.locks() == []


def test_a_block_waits_for_a_lock_whose_thread_has_handed_it_on_and_ended(own) -> None:
    lock = own.lock("heater", 30, wait_s=0.05)
    ended = threading.Thread(target=lock.acquire)
    ended.start()
    ended.join()
    with pytest.raises(LockTaken):
        token_in_block(lock)
    lock.release()
    assert own.locks() == []


def test_a_thread_may_end_the_block_of_another_one(own, pool) -> None:
    lock = own.lock("heater", 30)
    token_in_block(lock)
    pool.submit(lock.__enter__).result()
    lock.release()
    assert own.locks() == []


@pytest.mark.parametrize("when", ["before", "after"])
@pytest.mark.parametrize("call", ["acquire", "release"])
def test_an_interrupted_block_leaves_nothing_behind(own, monkeypatch, call, when) -> None:
    lock, run = own.lock("heater", 30), own._pool.run_or_undo
    names = iter(["acquire", "release"])

    def interrupted(*args, **options) -> None:
        name = next(names)
        if name != call or when == "after":
            run(*args, **options)
        if name == call:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(own._pool, "run_or_undo", interrupted)
        token_in_block(lock)
    wait_until(lambda: own.locks() == [])
    assert token_in_block(lock)


def test_any_thread_may_release_and_twice(own, pool) -> None:
    lock = own.lock("heater", 30)
    with lock:
        second = pool.submit(token_in_block, lock)
        wait_until(lambda: waiting_count(lock) == 1)
    second.result()
    pool.submit(lock.acquire).result()
    for _ in range(2):
        lock.release()
        assert own.locks() == []
    lock.acquire()
    for _ in range(2):
        pool.submit(lock.release).result()
        assert own.locks() == []


@pytest.mark.parametrize("enters", [True, False])
def test_a_second_release_leaves_the_lock_to_the_next_thread(own, pool, enters) -> None:
    lock = own.lock("heater", 30)
    lock.acquire()
    second = pool.submit(lock.__enter__ if enters else lock.acquire)
    wait_until(lambda: waiting_count(lock) == 1)
    lock.release()
    second.result()
    lock.release()
    assert [state.token for state in own.locks()] == [lock.token]
    pool.submit(lock.release).result()
    assert own.locks() == []


def test_the_next_thread_waits_until_the_block_of_a_lost_lock_has_ended(cluster, own, pool) -> None:
    lock = own.lock("heater", SHORT_S)
    with pytest.raises(LockLost), lock:
        first, second = lock.token, pool.submit(token_in_block, lock)
        wait_until(lambda: waiting_count(lock) == 1)
        lose(cluster, lock)
        assert own.locks() == []
        assert commands(cluster).count(Lock) == 1
    assert second.result() > first


def test_a_block_may_release_and_acquire_again(own) -> None:
    with own.lock("heater", 30) as lock:
        first = lock.token
        lock.release()
        assert lock.acquire()
        assert lock.token > first
    assert own.locks() == []


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_waits_like_another_program(own) -> None:
    with own.lock("heater", 30, wait_s=0) as lock:

        def work() -> None:
            with pytest.raises(LockTaken, match="somebody else"), lock:
                os._exit(1)

        in_child(work)


# --- after a loss ----------------------------------------------------------------------------


def test_a_lost_lock_is_acquired_again(cluster, client) -> None:
    lock, tokens = client.lock("heater", SHORT_S), []
    with pytest.raises(LockLost), lock:
        tokens.append(lock.token)
        lose(cluster, lock)
    tokens.append(token_in_block(lock))
    for again in (lock.acquire, lock.__enter__):
        lock.release()
        lock.acquire()
        lose(cluster, lock)
        with pytest.raises(LockLost):
            lock.check()
        again()
        tokens.append(lock.token)
        lock.check()
    assert tokens == sorted(set(tokens))


def test_another_thread_acquires_a_lost_lock_that_was_not_released(cluster, own, pool) -> None:
    lock = own.lock("heater", SHORT_S)
    lock.acquire()
    lose(cluster, lock)
    with pytest.raises(LockLost):
        lock.check()
    assert pool.submit(lock.acquire).result()
    lock.release()  # as in a `finally`
    lock.check()


def test_a_loss_between_acquire_and_the_block_is_raised_once(cluster, own) -> None:
    lock = own.lock("heater", SHORT_S)
    lock.acquire()
    lose(cluster, lock)
    with pytest.raises(LockLost, match="has ended"), lock:
        raise AssertionError("it was entered")
    assert token_in_block(lock)


# --- tasks -----------------------------------------------------------------------------------


async def async_token_in_block(lock) -> int:
    async with lock:
        return lock.token


@pytest.mark.parametrize("how", ["block", "acquire", "wait_for", "task"])
def test_a_second_task_waits(cluster, how) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            lock = client.lock("heater", 30)
            if how == "acquire":
                assert await lock.acquire() is True
            elif how == "wait_for":
                assert await asyncio.wait_for(lock.acquire(), 10) is True
            elif how == "task":
                assert await asyncio.create_task(lock.acquire()) is True
            first = lock.token
            second = asyncio.create_task(async_token_in_block(lock)) if first else None
            await until(lambda: not second or waiting_count(lock) == 1)
            async with lock:
                assert first in (0, lock.token)
                third = asyncio.create_task(async_token_in_block(lock))
                await until(lambda: waiting_count(lock) == 1 + bool(second))
                with pytest.raises(UsageError, match="already"):
                    await async_token_in_block(lock)
                first = lock.token
            assert first < (await second if second else first + 1) < await third

    asyncio.run(scenario())


def test_a_cancelled_task_leaves_the_object_to_the_next_one(cluster) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            lock = client.lock("heater", 30)
            async with lock:
                waiting = [asyncio.create_task(async_token_in_block(lock)) for _ in range(3)]
                await until(lambda: waiting_count(lock) == 3)
                waiting[1].cancel()
            waiting[0].cancel()
            assert await waiting[2]
            assert waiting[1].cancelled()

    asyncio.run(scenario())


def test_a_second_release_in_a_task_of_its_own_leaves_the_lock_to_the_next_one(cluster) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            lock, is_inside = client.lock("heater", 30), asyncio.Event()

            async def second() -> None:
                async with lock:
                    is_inside.set()
                    await asyncio.Future()

            await lock.acquire()
            task = asyncio.create_task(second())
            await until(lambda: waiting_count(lock) == 1)
            await asyncio.shield(lock.release())
            await is_inside.wait()
            await asyncio.shield(lock.release())
            lock.check()
            task.cancel()

    asyncio.run(scenario())


# --- elections -------------------------------------------------------------------------------


def test_resign_withdraws_a_candidate(client, own, pool) -> None:
    election = client.election("controller", 30)
    with own.election("controller", 30).stand("leader"):
        standing = pool.submit(election.stand, "candidate")
        wait_until(lambda: own.locks()[0].waiting_count == 1)
        election.resign()
        assert own.locks()[0].waiting_count == 0
        with pytest.raises(LockTaken, match="resign"):
            standing.result()
    assert election.leader() is None
    with election.stand("again"):
        assert election.leader().value == b"again"


def test_resign_withdraws_a_lock_of_the_election_that_is_acquired_again(own, pool) -> None:
    election = own.election("controller", 30)
    lock = election.stand("candidate")
    lock.release()
    with own.election("controller", 30).stand("leader"):
        again = pool.submit(lock.acquire)
        wait_until(lambda: own.locks()[0].waiting_count == 1)
        election.resign()
        with pytest.raises(LockTaken, match="resign"):
            again.result()


def test_resign_withdraws_a_candidate_that_waits_for_a_leader(cluster, client, pool) -> None:
    election = client.election("controller", 30)
    cluster.leader = 0
    standing = pool.submit(election.stand, "candidate")
    wait_until(lambda: len(cluster.nodes[1].requests) > 0)
    election.resign()
    with pytest.raises(LockTaken, match="resign"):
        standing.result()


def test_resign_withdraws_a_task_that_has_not_begun(cluster) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            election = client.election("controller", 30)
            standing = asyncio.create_task(asyncio.wait_for(election.stand("candidate"), 10))
            await election.resign()
            with pytest.raises(LockTaken, match="resign"):
                await standing
            assert await election.leader() is None

    asyncio.run(scenario())


def test_a_second_thread_stands_behind_the_first(own, pool) -> None:
    election = own.election("controller", 30)
    with election.stand("first"):
        second = pool.submit(election.stand, "second")
        wait_until(lambda: own.locks()[0].waiting_count == 1)
    assert second.result().is_held
    election.resign()
    assert election.leader() is None


def test_nobody_is_told_that_a_candidate_leads_who_has_given_up(client, own) -> None:
    watch = own.watch_locks("controller")
    for _ in range(20):
        with own.election("controller", 30).stand("leader"), pytest.raises(LockTaken):
            client.election("controller", 30).stand("candidate", wait_s=0)
    values = [state.value for _ in range(40) for state in next(watch).locks]
    assert values == [b"leader", b""] * 20


def test_an_observer_notices_a_node_that_hangs_within_the_time_to_live(cluster, client) -> None:
    told = iter(client.election("controller", 2).observe())
    assert next(told) is None
    candidate = threading.Timer(0.1, lambda: client.election("controller", 30).stand("first"))
    candidate.start()
    assert next(told).value == b"first"
    candidate.join()  # the observer may be told before the candidate has its answer
    asked = [one for node in cluster.nodes.values() for one in node.requests]
    assert max(getattr(request, "wait_ms", 0) for request in asked) == 500


def test_an_observer_can_be_told_that_the_leader_is_unknown(cluster, client, own) -> None:
    told = iter(client.election("controller").observe(unknown="?"))
    election = own.election("controller", 30)
    assert next(told) is None
    election.stand("first")
    assert next(told).value == b"first"
    cluster.stale = {1, 2, 3}
    assert next(told) == "?"
    cluster.stale = set()
    assert next(told).value == b"first"
    cluster.stale = {1, 2, 3}
    assert next(told) == "?"
    election.resign()
    election.stand("second")
    cluster.stale = set()
    assert next(told).value == b"second"
