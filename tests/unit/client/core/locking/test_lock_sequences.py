"""Random programs in several threads or tasks never have two inside a lock.

The seed decides what each of them does: `with`, `acquire`, `release` once or twice, a nested block,
an error in the block. Meanwhile leases are lost, tasks cancelled and clients closed.
"""

import asyncio
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from random import Random

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.errors import LockLost, Timeout, Unavailable, UsageError
from raftpi.system import clock
from raftpi.transport.client_protocol import RenewRequest
from tests.support.fake_node import FakeCluster
from tests.support.soak import soak_except, soak_size
from tests.unit.client.core.locking.test_locks import pass_s

TTL_S = 0.15
WORKER_COUNT, STEP_COUNT = 5, 10
# By seed. Nobody can tell a late release from one for the thread that has just used `acquire`.
WAYS = (
    ("with", "nested", "error", "acquire", "acquire, with"),
    ("with", "nested", "error", "release twice"),
)
EXPECTED = (LockLost, Timeout, Unavailable, UsageError, ZeroDivisionError)
SEEDS = soak_except(range(4), range(soak_size(20, full=500)))


class Room:
    """What the lock protects. It notes who is inside with which lock object."""

    def __init__(self, cluster: FakeCluster) -> None:
        self.cluster = cluster
        self.faults: list[str] = []
        self.tokens: list[int] = []
        self._inside: Counter[object] = Counter()
        self._mutex = threading.Lock()

    @contextmanager
    def visit(self, lock, random: Random) -> Iterator[float]:
        """Yield how long to stay. Sometimes the lock is lost in this time."""
        with self._mutex:
            if self._inside[lock]:
                self.faults.append("two are inside with one object")
            token = lock.token
            if lock.is_held:
                self.tokens.append(token)
                if any(other.is_held for other in +self._inside):
                    self.faults.append("two objects hold the lock")
            self._inside[lock] += 1
        try:
            is_lost = random.random() < 0.06
            if is_lost:
                self.cluster.revoke(lock._holder.claim.lease.lease)
            yield TTL_S / 2 if is_lost else random.uniform(0, 0.003)
            if lock.token != token:
                self.faults.append("the object shows the lock of somebody else")
        finally:
            with self._mutex:
                self._inside[lock] -= 1
        lock.check()


@pytest.fixture
def room(cluster: FakeCluster) -> Iterator[Room]:
    """Return a room. Meanwhile leases end as with a real leader."""
    renewed_us: dict[int, int] = {}
    is_over = threading.Event()

    def note(node, request) -> None:
        if isinstance(request, RenewRequest):
            renewed_us[request.lease] = clock.now_us()

    def expire() -> None:
        while not is_over.wait(0.01):
            with cluster.lock:
                leases = dict(cluster.machine.lease_ttls())
            for lease, ttl_us in leases.items():
                if renewed_us.setdefault(lease, clock.now_us()) + ttl_us < clock.now_us():
                    cluster.expire(lease)

    cluster.nodes[1].script = note
    thread = threading.Thread(target=expire)
    thread.start()
    made = Room(cluster)
    yield made
    is_over.set()
    thread.join()


def judge(room: Room) -> None:
    assert room.faults == []
    assert room.tokens == sorted(set(room.tokens))
    assert len(room.tokens) >= WORKER_COUNT


def make_locks(clients) -> list:
    """Return two objects of the client that stays, and one of the client that is closed."""
    stays, closes = clients
    locks = [stays.lock("a", TTL_S), stays.lock("a", TTL_S, wait_s=0.02), closes.lock("a", TTL_S)]
    for lock in locks:
        lock._holder._was_competed = True  # before that, any `release` counts
    return locks


@pytest.mark.parametrize("seed", SEEDS)
def test_threads(cluster: FakeCluster, room: Room, seed: int) -> None:
    def stay(lock, way: str, random: Random) -> None:
        with room.visit(lock, random) as duration_s:
            if way == "nested":
                with suppress(UsageError), lock:
                    room.faults.append("a nested block was entered")
            pass_s(duration_s)
            if way == "error":
                raise ZeroDivisionError

    def step(lock, way: str, random: Random) -> None:
        if way == "acquire":
            lock.acquire()
            try:
                stay(lock, way, random)
            finally:
                lock.release()
        else:
            if way == "acquire, with":
                lock.acquire()
            with lock:
                stay(lock, way, random)
        if way == "release twice":
            pass_s(0.003)
            lock.release()

    def work(number: int) -> None:
        random = Random(f"{seed} {number}")
        for _ in range(STEP_COUNT):
            if random.random() < 0.02:
                closes.close()
            with suppress(*EXPECTED):
                step(random.choice(locks), random.choice(WAYS[seed % 2]), random)

    with Client(cluster.endpoints) as stays, Client(cluster.endpoints) as closes:
        locks = make_locks((stays, closes))
        with ThreadPoolExecutor(WORKER_COUNT) as threads:
            list(threads.map(work, range(WORKER_COUNT)))
        with stays.lock("a", 30, wait_s=10):  # nobody has kept it
            judge(room)


@pytest.mark.parametrize("seed", SEEDS)
def test_tasks(cluster: FakeCluster, room: Room, seed: int) -> None:
    async def stay(lock, way: str, random: Random) -> None:
        with room.visit(lock, random) as duration_s:
            if way == "nested":
                with suppress(UsageError):
                    async with lock:
                        room.faults.append("a nested block was entered")
            await asyncio.sleep(duration_s)
            if way == "error":
                raise ZeroDivisionError

    async def step(lock, way: str, random: Random) -> None:
        if way == "acquire":
            await (
                asyncio.wait_for(lock.acquire(), 10) if random.random() < 0.5 else lock.acquire()
            )
            try:
                await stay(lock, way, random)
            finally:
                await lock.release()
        else:
            if way == "acquire, with":
                await lock.acquire()
            async with lock:
                await stay(lock, way, random)
        if way == "release twice":
            await asyncio.sleep(0.003)
            await lock.release()

    async def work(number: int, locks: list, closes: AsyncClient) -> None:
        random = Random(f"{seed} {number}")
        for _ in range(STEP_COUNT):
            if random.random() < 0.02:
                await closes.close()
            cancel_s = random.uniform(0, 0.02) if random.random() < 0.3 else None
            with suppress(TimeoutError, *EXPECTED):
                async with asyncio.timeout(cancel_s):
                    await step(random.choice(locks), random.choice(WAYS[seed % 2]), random)

    async def scenario() -> None:
        async with (
            AsyncClient(cluster.endpoints) as stays,
            AsyncClient(cluster.endpoints) as closes,
        ):
            locks = make_locks((stays, closes))
            await asyncio.gather(*(work(number, locks, closes) for number in range(WORKER_COUNT)))
            async with stays.lock("a", 30, wait_s=10):  # nobody has kept it
                judge(room)

    asyncio.run(scenario())
