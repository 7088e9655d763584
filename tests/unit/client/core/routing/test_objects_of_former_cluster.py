"""A lease, lock or condition of one cluster has no effect in the next, where its numbers repeat."""

import asyncio
import pickle
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from raftpi.client import AsyncClient, Client, LockIsHeld, Put
from raftpi.client.core.locking.lease_rules import LeaseTrust
from raftpi.client.core.routing.earlier_numbers import UNUSED_NUMBER, for_cluster, without_numbers
from raftpi.client.tools.own_calls import make_lease_call
from raftpi.coordination import EndLease, NoLease, RevisionIs, Transaction
from raftpi.errors import LeaseLost, Timeout
from raftpi.one_board.entries import Entry
from raftpi.one_board.rules.lock_request import LockRequest, RequestState
from raftpi.system import clock
from tests.support.next_cluster import set_up_again

TTL_S = 3600  # so that no renewal notices the change
INDEX = 10
WRITE = (Put("k", "old"),)


@pytest.fixture
def connect(cluster):
    with ExitStack() as stack:
        yield lambda kind=Client: stack.enter_context(kind(cluster.endpoints, timeout_s=30))


def handle_of(one):
    """Return the object behind the adapter of `AsyncClient`."""
    return getattr(one, "handle", one)


def held(client, name="heater"):
    lock = client.lock(name, TTL_S)
    lock.acquire()
    return lock


@pytest.mark.parametrize("sender", ["its own", "an older", "a new"])
def test_a_lease_has_no_effect(cluster, connect, make_client, sender):
    """Unless it sends the calls, the client of the lease does not know of the change."""
    owner, older = connect(make_client), connect(make_client)
    older.get("k")
    old = handle_of(owner.lease(TTL_S))
    new = set_up_again(cluster, INDEX)
    twin = connect().lease(TTL_S)
    assert twin.id == old.id
    client = {"its own": owner, "an older": older, "a new": connect(make_client)}[sender]
    if sender != "a new":
        client.get("k")
    for call in (
        lambda: client.put("k", "old", lease=old),
        lambda: client.transaction(WRITE, lease=old),
        lambda: client.update("k", lambda _: "old", lease=old),
        lambda: client.expire_lease(old),
    ):
        with pytest.raises(LeaseLost):
            call()
    assert client.describe_lease(old) is None
    assert client.get("k") is None
    assert new.machine.is_renewable(twin.id)
    assert client.describe_lease(twin).id == twin.id
    assert client.put("k", "new", lease=twin)


@pytest.mark.parametrize("sender", ["its own", "an older", "a new"])
def test_a_condition_that_was_kept_does_not_hold(cluster, connect, make_client, sender):
    owner, older = connect(make_client), connect(make_client)
    older.get("k")
    old = held(owner).condition
    set_up_again(cluster, INDEX)
    twin = held(connect())
    assert twin.condition == old == LockIsHeld("heater", twin.token)
    client = {"its own": owner, "an older": older, "a new": connect(make_client)}[sender]
    if sender != "a new":
        client.get("k")
    for condition in (old, pickle.loads(pickle.dumps(old))):
        assert client.transaction(WRITE, conditions=[condition]) == 0
        client.submit_command(Transaction(conditions=(condition,), operations=WRITE))
    assert client.get("k") is None
    assert client.transaction(WRITE, conditions=[twin.condition])
    assert client.transaction(WRITE, conditions=[LockIsHeld("heater", old.token)])


def test_objects_work_in_the_first_call_of_another_client(connect, make_client):
    owner = connect()
    lease, lock = owner.lease(TTL_S), held(owner)
    assert connect(make_client).transaction(WRITE, conditions=[lock.condition], lease=lease)
    assert connect(make_client).describe_lease(lease).keys == (b"k",)
    assert connect(make_client).expire_lease(lease) > 0


def test_a_call_that_finds_the_change_keeps_what_names_the_new_cluster():
    named, plain = LockIsHeld("a", 7, cluster_id=6), LockIsHeld("b", 7)
    trust = LeaseTrust(9, 1, 0, type("Epoch", (), {"cluster_id": 6}))
    command = Transaction(conditions=(named, plain, RevisionIs("k", 7)), lease=9)
    assert for_cluster(without_numbers(trust.bind(command)), 6) == Transaction(
        conditions=(named, LockIsHeld("b", UNUSED_NUMBER), RevisionIs("k", UNUSED_NUMBER)), lease=9
    )


@pytest.mark.parametrize("knows", [False, True], ids=["finds the change", "knows of it"])
@pytest.mark.parametrize("end", ["release", "thread", "resign", "close lease", "close client"])
def test_an_end_leaves_the_twin_alone(cluster, connect, make_client, knows, end):
    def take(client):
        election = client.election("heater", TTL_S)
        return election, election.stand("pi"), client.lease(TTL_S)

    client, other = connect(make_client), connect()
    election, lock, lease = take(client)
    set_up_again(cluster, INDEX)
    _, twin_lock, twin_lease = take(other)
    assert (twin_lock.token, twin_lease.id) == (lock.token, lease.id)
    if knows:
        client.get("k")
    with ThreadPoolExecutor(1) as threads:
        {
            "release": lock.release,
            "thread": lambda: threads.submit(lock.release).result(),
            "resign": election.resign,
            "close lease": lease.close,
            "close client": lambda: None,
        }[end]()
    client.close()
    assert [one.token for one in other.locks()] == [twin_lock.token]
    assert other.describe_lease(twin_lease)


def test_the_lease_of_a_released_lock_is_not_used_in_the_next_cluster(cluster, connect):
    client, other = connect(), connect()
    held(client).release()
    set_up_again(cluster, INDEX)
    twin = other.lease(TTL_S)
    client.get("k")
    assert held(client).is_held
    assert other.describe_lease(twin).locks == ()


def test_a_request_that_waits_does_not_take_the_grant_of_its_twin(cluster, connect):
    async def wait():
        async with AsyncClient(cluster.endpoints, timeout_s=30) as client:
            lock = client.lock("heater", TTL_S, value="waiter")
            waiting = asyncio.ensure_future(lock.acquire())
            while not (await client.locks())[0].waiting_count:
                await asyncio.sleep(0.01)
            set_up_again(cluster, INDEX + 2)  # the event loop does not run meanwhile
            twin = held(connect())
            while not (await client.locks())[0].waiting_count:
                await asyncio.sleep(0.01)
            assert not waiting.done()
            twin.release()
            await waiting
            assert (await client.locks())[0].value == b"waiter"

    held(connect())
    asyncio.run(wait())


@pytest.mark.parametrize("call", ["renew", "expire_lease", "submit_command"])
def test_a_plain_lease_id_is_not_used_by_the_call_that_finds_the_change(cluster, connect, call):
    """The gateway and `raftpi locks --free` read about a lease, and then make these calls."""
    client = connect()
    number = client.submit_command(Transaction(ttl_ms=60_000)).revision
    new = set_up_again(cluster, INDEX)
    assert connect().lease(TTL_S).id == number
    argument = EndLease(lease=number) if call == "submit_command" else number
    try:
        result = getattr(client, call)(argument)
    except (LeaseLost, Timeout):
        result = NoLease()
    assert result == NoLease()
    assert new.machine.is_renewable(number)


def test_a_late_release_of_a_holder_does_not_free_the_lock_of_another_board(cluster, connect):
    client, other = connect(), connect()
    request = LockRequest(Entry("dns", "dns.service"), "pi1", "slow", clock.now_us, lambda: None)
    calls = request.calls()
    make_lease_call(client, next(calls))
    assert request.state is RequestState.GRANTED
    [old] = client.locks()
    set_up_again(cluster, INDEX)
    held(other, "one-board/dns")
    [twin] = client.locks()
    assert (twin.lease, twin.request) == (old.lease, old.request)
    request.end()
    for call in calls:
        make_lease_call(client, call)
    assert other.locks() == [twin]
