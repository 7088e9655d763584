"""Uses of the Python library that the manual shows, beyond those of the program of the release."""

import asyncio
import pickle
import queue
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from raftpi import coordination
from raftpi.client import AsyncClient, Client, Entry, TimeToLive, to_json
from raftpi.command import CompareAndSwap, Delete, Get, List, NotWritten, Put, Written
from raftpi.errors import KeyProblem, LeaseLost, LockTaken, Refused, Unavailable, UsageError
from tests.integration.compatibility.user import PATIENCE_S, nodes, soon
from tests.integration.compatibility.versions import TODAY
from tests.support.ports import closed_endpoint

pytestmark = [pytest.mark.slow, pytest.mark.alone]

GREENLETS = """
from gevent import monkey; monkey.patch_all()
import gevent
from raftpi.client import Client

def work():
    with client.lock("green", 60):
        print("in"); gevent.sleep(0.05); print("out")

with Client(timeout_s=60) as client:
    gevent.joinall([gevent.spawn(work) for _ in range(3)], raise_error=True)
"""


def add_one(entry: Entry | None) -> bytes:
    return to_json(entry.json() + 1 if entry else 1)


def test_operations_and_queries_are_given_as_objects(client: Client) -> None:
    done = client.submit(Put(key=b"raw/a", value=b"1"), timeout_s=20, on_pending=print)
    assert (done.result, done.voter_count) == (Written(revision=done.index), 3)
    assert done.acks >= 2
    assert isinstance(client.submit(Delete(key=b"raw/none")).result, NotWritten)
    client.submit(CompareAndSwap(key=b"raw/a", expected=b"1", value=b"2"))
    listing = client.ask(Get(key=b"raw/a"))
    assert (listing.items[0].value, listing.more) == (b"2", False)
    client.put("raw/b", "")
    assert client.ask(List(prefix=b"raw/", after=b"", limit=1)).more


def test_leases_and_locks_are_given_as_objects(client: Client) -> None:
    granted = client.submit_command(coordination.Transaction(ttl_ms=60_000))
    assert (granted.count, granted.ttl_ms) == (0, 60_000)
    lock = coordination.Lock(name=b"raw", lease=granted.revision)
    requested = client.submit_command(lock)
    assert [one.token for one in client.locks("raw")] == [requested.token]
    client.submit_command(
        coordination.Unlock(name=b"raw", lease=lock.lease, request=requested.revision)
    )
    assert client.locks("raw") == []
    conditions = (coordination.ValueIs(key=b"raw/none", value=b"1"),)
    assert client.submit_command(coordination.Transaction(conditions=conditions)).position == 0
    client.submit_command(coordination.EndLease(lease=lock.lease))
    assert isinstance(client.submit_command(lock), coordination.NoLease)


def test_each_mistake_has_its_exception(client: Client, tmp_path: Path) -> None:
    with pytest.raises(Refused):
        client.put("k" * 70_000, "")
    for mistake in (
        lambda: client.put("mistake", 1),
        lambda: client.put("mistake", "1", ttl_s=0),
        lambda: client.lock("mistake").acquire(blocking=False, timeout=1),
        lambda: to_json(float("nan")),
        lambda: to_json({1}),
    ):
        with pytest.raises(UsageError):
            mistake()
    with pytest.raises(KeyProblem):
        Client(key=tmp_path / "none.key")
    with Client(closed_endpoint(), timeout_s=0.5) as alone, pytest.raises(Unavailable):
        alone.get("mistake")


def test_json_is_compact_and_takes_the_options_of_the_standard_library() -> None:
    assert to_json({"küche": (21.5, None)}) == '{"küche":[21.5,null]}'.encode()
    assert to_json({"b": {1}, "a": 0}, sort_keys=True, default=list) == b'{"a":0,"b":[1]}'


def test_endpoints_are_a_list_or_a_text_and_a_client_can_be_pickled(client: Client) -> None:
    client.put("found", "1")
    endpoints = [node["client"] for node in nodes()]
    for given in (endpoints, endpoints[0], ",".join(endpoints)):
        with Client(given, PATIENCE_S) as first, pickle.loads(pickle.dumps(first)) as second:
            assert (second.get("found").text, second.key) == ("1", None)


def test_more_keys_than_one_page_are_listed_and_deleted(client: Client) -> None:
    many = [b"many/%04d" % number for number in range(1100)]
    for part in (many[:600], many[600:]):
        client.transaction([Put(key, b"") for key in part])
    for read in (client.scan, client.list):
        assert [entry.key for entry in read("many/")] == many
    assert [client.delete_prefix(one) for one in ("many/0", b"many/", "many/")] == [1000, 100, 0]


def test_one_node_is_read(client: Client) -> None:
    client.put("node/a", "1")
    client.put("node/ab", "2")
    last = client.put("node/expires", "3", ttl_s=3600)
    for node, prefix, options, wanted in (
        (1, "node/", {}, [b"1", b"2", b"3"]),
        ("pi2", "node/a", {"exact": True}, [b"1"]),
        (3, "node/", {"lasting": True}, [b"1", b"2"]),
        (1, "node/", {"stale": True}, [b"1", b"2", b"3"]),
    ):
        taken = []
        assert client.read_node(node, taken.append, prefix, **options) >= last
        newest = {change.key: change.value for change in taken}  # the last call for a key counts
        assert [value for value in newest.values() if value is not None] == wanted


def test_an_update_is_repeated_and_writes_nothing_after_an_error(client: Client) -> None:
    assert client.update("count", lambda entry: entry) is None
    before = client.update("count", add_one)
    assert client.update("count", lambda entry: entry) == before
    with pytest.raises(ZeroDivisionError):
        client.update("count", lambda entry: 1 / 0)
    assert client.get("count") == before

    def overtaken_once(entry: Entry) -> bytes:
        if entry == before:
            client.put("count", "100")
        return add_one(entry)

    assert client.update("count", overtaken_once).json() == 101


def test_updates_and_transactions_take_a_time_to_live_or_a_lease(client: Client) -> None:
    client.update("short/a", add_one, ttl_s=600)
    client.transaction([Put("short/b", "1")], ttl_s=600)
    assert [client.ttl(key).ttl_s for key in ("short/a", "short/b")] == [600, 600]
    client.put("short/a", "lasting")
    assert client.ttl("short/a") == TimeToLive(ttl_s=None, left_s=None)
    with client.lease(60) as lease:
        client.update("leased/a", add_one, lease=lease)
        client.transaction([Put("leased/b", "1")], lease=lease)
        client.put("leased/c", "1", lease=lease.id)
        assert len(client.describe_lease(lease).keys) == 3
    assert (client.list("leased/"), lease.is_held, lease.left_s) == ([], False, 0)
    with pytest.raises(LeaseLost):
        client.put("leased/a", "1", lease=lease.id)


def test_a_program_learns_that_its_lease_has_ended(client: Client) -> None:
    losses = queue.Queue()
    lease = client.lease(6, on_lost=losses.put)
    client.submit_command(coordination.EndLease(lease=lease.id))
    assert lease.wait_lost(PATIENCE_S)
    assert isinstance(losses.get(timeout=PATIENCE_S), LeaseLost)


def test_a_freed_lock_passes_on_only_after_its_time(client: Client) -> None:
    lease = client.submit_command(coordination.Transaction(ttl_ms=300_000)).revision
    client.submit_command(coordination.Lock(name=b"stuck", lease=lease))
    assert 100 < client.expire_lease(lease) < 330
    with pytest.raises(LeaseLost):
        client.renew(lease)
    assert [one.lease for one in client.locks("stuck")] == [lease]


def test_the_first_state_on_every_node_has_the_write_before_it(client: Client) -> None:
    for node in nodes():
        with Client([node["client"]], PATIENCE_S) as reader:
            for number in range(20):
                client.put("first/count", str(number))
                with reader.watch("first/", after=0) as watch:
                    event = watch.wait(PATIENCE_S)
                assert (event.is_reset, event.is_stale) == (True, False)
                assert [change.json() for change in event.changes] == [number]
                assert list(watch) == []


def test_a_lock_is_watched_and_goes_to_the_next_in_its_queue(client: Client) -> None:
    second = client.lock(b"heater", 60, value=b"pi2")
    with client.watch_locks("heater", exact=True) as watch, ThreadPoolExecutor(1) as pool:
        with client.lock("heater", 60, value="pi1") as first:
            assert next(one.token for event in watch for one in event.locks) == first.token
            waiting = pool.submit(second.acquire)
            soon(
                lambda: [(one.text, one.waiting_count) for one in client.locks("heater")],
                [("pi1", 1)],
            )
            assert not second.is_held
        assert waiting.result(PATIENCE_S)
    assert (first.is_held, second.token > first.token) == (False, True)
    second.release()


def test_a_leader_resigns(client: Client) -> None:
    election = client.election("controller", ttl_s=60)
    lock = election.stand(b"pi1", wait_s=PATIENCE_S)
    with pytest.raises(LockTaken):
        client.election("controller").stand("pi2", wait_s=0)
    election.resign()
    assert not lock.is_held
    soon(election.leader, None)


@pytest.mark.usefixtures("shared_cluster")
def test_greenlets_exclude_each_other() -> None:
    assert TODAY.run("-c", GREENLETS).split() == ["in", "out"] * 3


@pytest.mark.usefixtures("shared_cluster")
def test_asyncio_has_the_calls_for_single_nodes_and_objects() -> None:
    async def calls() -> None:
        async with AsyncClient(timeout_s=PATIENCE_S) as client:
            index = (await client.submit(Put(key=b"async/k", value=b"1"))).index
            assert (await client.ask(Get(key=b"async/k"))).items[0].value == b"1"
            taken = []
            await client.read_node(2, taken.append, "async/k", exact=True)
            assert [change.value for change in taken] == [b"1"]
            assert [
                one.id for one in await client.survey(silence_s=PATIENCE_S, others_s=PATIENCE_S)
            ] == [1, 2, 3]
            assert len(await client.members()) == 3
            assert await client.timeline(index)
            assert (await client.finish_upgrade() >= 2, await client.lock_pause_s()) == (True, 0)

    asyncio.run(calls())


@pytest.mark.usefixtures("shared_cluster")
def test_asyncio_waits_for_locks_and_leaders() -> None:
    async def calls() -> None:
        async with AsyncClient(timeout_s=PATIENCE_S) as client, asyncio.timeout(PATIENCE_S):
            second = client.lock("async/lock", 60)
            async with (
                client.watch_locks("async/lock") as watch,
                client.lock("async/lock", 60) as first,
            ):
                assert [one.token for one in (await anext(watch)).locks] == [first.token]
                assert not await second.acquire(timeout=0.2)
                waiting = asyncio.create_task(second.acquire())
            assert await waiting
            await second.release()

            election = client.election("async/controller", ttl_s=60)
            leaders = election.observe()
            assert await anext(leaders) is None
            lock = await election.stand("pi1")
            assert (await anext(leaders)).token == lock.token
            await election.resign()
            assert await anext(leaders) is None

            lease = await client.lease(60)
            assert (await client.describe_lease(lease)).ttl_s == 60
            await lease.close()
            with pytest.raises(LeaseLost):
                await client.renew(lease.id)

    asyncio.run(calls())
