"""Leases, locks and elections, with scripted nodes."""

import asyncio
import os
import threading
from collections import Counter
from collections.abc import Iterator

import pytest

from raftpi.client import AsyncClient, Client, Leader, Lock, Put
from raftpi.coordination import EndLease, Transaction, Unlock, is_extended, unpack_extended
from raftpi.errors import LeaseLost, LockLost, LockTaken, Timeout, Unavailable, UsageError
from raftpi.kv.validation import MachineSettings, pack_settings
from raftpi.system import clock
from raftpi.transport.client_protocol import (
    CommandRequest,
    RenewRequest,
    Request,
    WatchRequest,
)
from tests.support.clocks import within_virtual
from tests.support.fake_node import SILENCE, FakeCluster, FakeNode
from tests.support.waiting import TIMEOUT_S, wait_until
from tests.unit.client.async_adapter import MakeClient
from tests.unit.client.test_lifetime import in_child

SHORT_S = 0.6


@pytest.fixture
def other(cluster: FakeCluster) -> Iterator[Client]:
    """Return the client of another program."""
    with Client(cluster.endpoints, timeout_s=10.0) as made:
        yield made


def pass_s(duration_s: float) -> None:
    """Let time pass on the client's clock, real or virtual, while nodes and leases go on."""
    end_us = clock.now_us() + duration_s * 1_000_000
    while (left_us := end_us - clock.now_us()) > 0:
        threading.Event().wait(left_us / 1_000_000)


def silent(node: FakeNode, request: Request) -> str:
    return SILENCE


def commands(cluster: FakeCluster) -> list[type]:
    """Return the types of the commands for leases and locks that were committed."""
    return [type(unpack_extended(one)[1]) for one in cluster.applied if is_extended(one)]


def test_one_program_holds_a_lock_and_the_next_one_gets_it_at_once(
    cluster: FakeCluster, client: Client, other: Client
) -> None:
    order: list[str] = []
    waits: list[threading.Thread] = []

    def wait(name: str) -> None:
        with other.lock("heater", 30, value=name) as lock:
            lock.check()
            order.append(name)

    with client.lock("heater", 30, value="first") as lock:
        assert lock.is_held
        for count, name in enumerate(("second", "third"), start=1):
            waits.append(threading.Thread(target=wait, args=(name,)))
            waits[-1].start()
            wait_until(lambda count=count: client.locks()[0].waiting_count == count)
        [state] = client.locks("heat")
        assert (state.name, state.value, state.token) == (b"heater", b"first", lock.token)
        assert order == []
        first_token = lock.token
    for thread in waits:
        thread.join()
    assert order == ["second", "third"]
    assert client.locks() == []
    with client.lock("heater", 30) as lock:
        assert lock.token > first_token


def test_a_lock_is_lost_before_its_time_to_live_is_over(
    cluster: FakeCluster, client: Client
) -> None:
    lock = client.lock("heater", SHORT_S)
    with pytest.raises(LockLost, match=r"heater is lost: no renewal was confirmed"), lock:
        for node in cluster.nodes.values():
            node.script = silent
        lock.check()
        pass_s(SHORT_S)  # from after the last request that was answered
        assert not lock.is_held
        with pytest.raises(LockLost):
            lock.check()
    for node in cluster.nodes.values():
        node.script = None
    # The time to live is over, so the client ends the lease.
    wait_until(lambda: not client.locks())


def test_an_exception_in_the_block_is_not_replaced(cluster: FakeCluster, client: Client) -> None:
    with pytest.raises(ZeroDivisionError), client.lock("heater", 30) as lock:
        cluster.revoke(client.locks()[0].lease)
        cluster.expire(client.locks()[0].lease)
        raise ZeroDivisionError
    assert not lock.is_held


def test_a_lock_released_in_its_block_is_not_lost(client: Client) -> None:
    with client.lock("heater", 30) as lock:
        lock.release()
        assert client.locks() == []
        with pytest.raises(LockLost, match="released"):
            lock.check()
    with client.lease(30) as lease:
        lease.close()


def test_a_lock_is_held_while_leaders_change(cluster: FakeCluster, client: Client) -> None:
    with client.lock("heater", SHORT_S) as lock, client.lease(SHORT_S) as lease:
        for leader in (2, 3):
            pass_s(SHORT_S)
            cluster.leader = 0
            cluster.nodes[leader - 1].stop()
            pass_s(SHORT_S / 4)
            cluster.leader = leader
        pass_s(SHORT_S)
        lock.check()
        lease.check()


@within_virtual(TIMEOUT_S)
def test_unanswered_renewals_are_sent_again(cluster: FakeCluster, client: Client) -> None:
    seen: Counter[int] = Counter()

    def answer_every_third(node: FakeNode, request: Request) -> str | None:
        if isinstance(request, RenewRequest):
            seen[request.lease] += 1
            return SILENCE if seen[request.lease] % 3 else None
        return None

    cluster.nodes[1].script = answer_every_third
    leases = [client.lease(2 * SHORT_S) for _ in range(5)]
    pass_s(4 * SHORT_S)
    assert all(lease.is_held for lease in leases)


@within_virtual(TIMEOUT_S)
def test_the_search_for_the_leader_sends_few_requests(cluster: FakeCluster, client: Client) -> None:
    cluster.leader = 3
    lease = client.lease(2 * SHORT_S)
    for node in cluster.nodes.values():
        node.requests.clear()
    cluster.leader = 0
    pass_s(SHORT_S)
    cluster.leader = 2
    pass_s(SHORT_S)
    assert lease.is_held
    assert sum(len(node.requests) for node in cluster.nodes.values()) < 100


def test_a_revoked_lock_is_lost_when_it_is_not_renewed(
    cluster: FakeCluster, client: Client
) -> None:
    lock = client.lock("heater", SHORT_S)
    with pytest.raises(LockLost, match="has ended"), lock:
        cluster.revoke(client.locks()[0].lease)
        wait_until(lambda: not lock.is_held)


def test_suspended_time_counts(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    now_us = clock.now_us
    lock = client.lock("heater", 30)
    with pytest.raises(LockLost), lock:
        lock.check()
        with monkeypatch.context() as patch:
            patch.setattr(clock, "now_us", lambda: now_us() + 30_000_000)
            with pytest.raises(LockLost):
                lock.check()
        assert not lock.is_held, "a lost lock stays lost"


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_holds_nothing(cluster: FakeCluster) -> None:
    with Client(cluster.endpoints, timeout_s=10.0) as client:
        lock, lease = client.lock("heater", 30), client.lease(30)
        lock.acquire()

        def work() -> None:
            with pytest.raises(LockLost, match="forked"):
                lock.check()
            with pytest.raises(LeaseLost, match="forked"):
                lease.check()
            lock.release()
            lease.close()
            assert not client.lock("other", 30).is_held
            with client.lock("other", 30) as own:
                own.check()
            client.close()

        in_child(work)
        lock.check()
        lease.check()
        assert [state.name for state in client.locks()] == [b"heater"]


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_of_an_asyncio_program_holds_nothing(cluster: FakeCluster) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client, client.lock("heater", 30) as lock:
            process_id = os.fork()
            if process_id == 0:
                os._exit(lock.is_held)
            assert os.waitstatus_to_exitcode(os.waitpid(process_id, 0)[1]) == 0
            lock.check()

    asyncio.run(scenario())


# --- releasing -------------------------------------------------------------------------------


def evict_sessions(cluster: FakeCluster) -> None:
    cluster.machine.configure(pack_settings(MachineSettings(session_limit=1)))
    cluster.put(b"k", b"v")


def test_a_lock_is_released_after_the_session_was_evicted(
    cluster: FakeCluster, client: Client
) -> None:
    with client.lock("heater", 30):
        evict_sessions(cluster)
    assert client.locks() == []
    lease = client.lease(30)
    client.put("k", "v", lease=lease)
    evict_sessions(cluster)
    lease.close()
    assert client.get("k") is None or client.get("k").value == b"v"


def test_a_lock_is_released_although_the_answer_is_lost_and_the_session_is_evicted(
    cluster: FakeCluster, client: Client
) -> None:
    lost: list[Request] = []

    def lose_answer(node: FakeNode, request: Request) -> str | None:
        is_unlock = isinstance(request, CommandRequest) and is_extended(request.command)
        if not is_unlock or lost:
            return None
        lost.append(request)
        node.reply(request)
        evict_sessions(cluster)
        return SILENCE

    with client.lock("heater", 30):
        cluster.nodes[1].script = lose_answer
    assert client.locks() == []
    assert len(lost) == 1


def test_a_release_that_is_not_answered_goes_on_in_the_background(cluster: FakeCluster) -> None:
    with Client(cluster.endpoints, timeout_s=1) as client:
        lock = client.lock("heater", 30)
        lock.acquire()
        cluster.leader = 0
        lock.release()
        assert not lock.is_held
        cluster.leader = 1
        wait_until(lambda: EndLease in commands(cluster))
        assert client.locks() == []


def test_a_closed_client_holds_nothing_and_releases_its_locks(
    cluster: FakeCluster, make_client: MakeClient, other: Client
) -> None:
    with make_client(cluster.endpoints) as client:
        lock, lease = client.lock("heater", 30), client.lease(30)
        lock.acquire()
    for held in (lock, lease):
        assert not held.is_held
        with pytest.raises(LeaseLost, match="closed"):
            held.check()
    lock.release()
    lease.close()
    assert other.locks() == []


def test_the_next_lock_uses_the_same_lease(cluster: FakeCluster, client: Client) -> None:
    for _ in range(5):
        with client.lock("heater", 30):
            pass
    assert commands(cluster).count(Transaction) == 1
    assert commands(cluster).count(Unlock) == 5


# --- waiting ---------------------------------------------------------------------------------


def test_who_waits_in_vain_leaves_the_queue(
    cluster: FakeCluster, client: Client, other: Client
) -> None:
    with other.lock("heater", 30):
        for wait_s in (0, 0.1):
            with pytest.raises(LockTaken, match="heater"):
                client.lock("heater", 30, wait_s=wait_s).acquire()
        wait_until(lambda: other.locks()[0].waiting_count == 0)
    assert other.locks() == []


def test_a_cancelled_task_leaves_the_queue(cluster: FakeCluster, other: Client) -> None:
    async def scenario() -> None:
        async with AsyncClient(cluster.endpoints) as client:
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.2), client.lock("heater", 30):
                    raise AssertionError("it was granted")
            while (await client.locks())[0].waiting_count:
                await asyncio.sleep(0.005)

    with other.lock("heater", 30):
        asyncio.run(scenario())


def test_a_waiter_whose_lease_was_lost_waits_again(
    cluster: FakeCluster, client: Client, other: Client
) -> None:
    held = threading.Event()

    def wait() -> None:
        with client.lock("heater", SHORT_S):
            held.set()

    with other.lock("heater", 30) as lock:
        thread = threading.Thread(target=wait)
        thread.start()
        wait_until(lambda: other.locks()[0].waiting_count == 1)
        first, second = sorted(cluster.machine.lease_ttls())
        cluster.expire(second)
        assert other.locks()[0].lease == first
        wait_until(lambda: other.locks()[0].waiting_count == 1)
        lock.check()
    thread.join()
    assert held.is_set()


def test_no_call_takes_longer_than_its_timeout(
    cluster: FakeCluster, make_client: MakeClient
) -> None:
    for node in cluster.nodes.values():
        node.script = silent
    with make_client(cluster.endpoints, timeout_s=0.3) as client:
        for call in (
            client.lock("heater", 30, wait_s=0.1).acquire,
            client.lock("heater", 30).acquire,
            lambda: client.lease(30),
            client.locks,
            client.watch,
            client.finish_upgrade,
        ):
            with within_virtual(2.0), pytest.raises((Timeout, Unavailable)):
                call()


def stall_watches(cluster, duration_s):
    """Let the nodes answer the first request of a read of locks, and the rest only later."""
    end_us = clock.now_us() + duration_s * 1_000_000

    def script(node, request):
        if isinstance(request, WatchRequest) and clock.now_us() < end_us:
            return SILENCE
        return None

    for node in cluster.nodes.values():
        node.script = script


@within_virtual(TIMEOUT_S)
def test_a_read_of_locks_waits_for_nodes_that_stall(cluster, client):
    with client.lock("heater", 60) as lock:
        stall_watches(cluster, 2)
        assert [state.token for state in client.locks()] == [lock.token]
        stall_watches(cluster, 2)
        assert client.election("heater", 60).leader().token == lock.token


@within_virtual(TIMEOUT_S)
def test_a_read_of_locks_fails_only_when_its_time_is_over(cluster, make_client):
    stall_watches(cluster, 60)
    start_us = clock.now_us()
    with make_client(cluster.endpoints, timeout_s=2) as client, pytest.raises(Timeout):
        client.locks()
    assert clock.now_us() - start_us >= 2_000_000


def test_a_single_try_for_a_lock_does_not_wait_for_stalled_watches(cluster, make_client):
    stall_watches(cluster, 600)
    with make_client(cluster.endpoints, timeout_s=40) as client, within_virtual(5):
        lock = client.lock("heater", 60, wait_s=0)
        lock.acquire()
        assert lock.is_held


# --- leases ----------------------------------------------------------------------------------


def test_the_keys_of_a_lease_are_deleted_with_it(cluster: FakeCluster, client: Client) -> None:
    cluster.machine.configure(b"", 200_000)
    with client.lease(0.1) as lease:
        assert lease.ttl_s == 1.0
        client.put("boards/pi1", "here", lease=lease)
        client.transaction([Put(key=b"boards/pi2", value=b"here")], lease=lease)
        assert len(client.list("boards/")) == 2
    assert client.list("boards/") == []
    with pytest.raises(LeaseLost, match="closed"):
        client.put("boards/pi1", "here", lease=lease)
    with pytest.raises(LeaseLost, match="has ended"):
        client.put("boards/pi1", "here", lease=lease.id)


def test_a_key_with_a_time_to_live_is_not_renewed(cluster: FakeCluster, client: Client) -> None:
    revision = client.put("sensor", "21", ttl_s=SHORT_S)
    assert client.put("sensor", "22", ttl_s=SHORT_S, revision=revision + 100) == 0
    assert dict(cluster.machine.lease_ttls()) == {revision: int(SHORT_S * 1_000_000)}
    cluster.expire(revision)
    assert client.get("sensor") is None
    with pytest.raises(UsageError, match="not both"):
        client.put("sensor", "21", ttl_s=1, lease=revision)
    with pytest.raises(UsageError, match="above 0"):
        client.put("sensor", "21", ttl_s=0)


def test_one_thread_renews_all_leases(cluster: FakeCluster, other: Client) -> None:
    before = threading.active_count()
    leases = [other.lease(SHORT_S) for _ in range(40)]
    assert threading.active_count() == before + 1
    pass_s(2 * SHORT_S)
    assert all(lease.is_held for lease in leases)
    assert commands(cluster) == [Transaction] * 40, "renewals write nothing"


# --- elections -------------------------------------------------------------------------------


def test_an_election_shows_who_leads(cluster: FakeCluster, client: Client, other: Client) -> None:
    election = client.election("controller", 30)
    assert election.leader() is None
    observed = iter(other.election("controller").observe())
    assert next(observed) is None
    with election.stand("pi1") as lock:
        leader = Leader(value=b"pi1", token=lock.token)
        assert election.leader() == next(observed) == leader
        with pytest.raises(UsageError, match="leads already"):
            election.stand("pi1")
        election.resign()
    assert next(observed) is None
    assert client.election("controller").leader() is None


def test_a_lock_is_a_condition_of_a_transaction(client: Client) -> None:
    lock: Lock = client.lock("heater", 30)
    put = Put(key=b"heater", value=b"on")
    with lock:
        assert client.transaction([put], conditions=[lock.condition])
    assert client.transaction([put], conditions=[lock.condition]) == 0
