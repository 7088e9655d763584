"""`update` and `to_json`, with both clients."""

import asyncio
import math
from concurrent.futures import ThreadPoolExecutor
from functools import reduce

import pytest

from raftpi.client import AsyncClient, Client, Put, to_json
from raftpi.coordination import Transaction
from raftpi.errors import LeaseLost, Timeout, Unavailable, UsageError
from raftpi.transport.client_protocol import CommandRequest, QueryRequest
from tests.support.fake_node import HANG_UP, SILENCE
from tests.unit.client.core.locking.test_locks import pass_s


def add_one(entry):
    return to_json(entry.json() + 1 if entry else 1)


def test_no_concurrent_update_is_lost(client) -> None:
    with ThreadPoolExecutor(4) as pool:
        entries = list(pool.map(lambda _: client.update("n", add_one), range(20)))
    assert sorted(entry.json() for entry in entries) == list(range(1, 21))
    assert client.get("n") == max(entries, key=lambda entry: entry.revision)


@pytest.mark.parametrize("ttl_s", [None, 30])
def test_it_computes_again_after_the_write_of_another(cluster, client, ttl_s) -> None:
    others = [b"20", b"10"]

    def disturbed(entry):
        if others:
            cluster.put(b"n", others.pop())
        return add_one(entry)

    assert client.update("n", disturbed, ttl_s=ttl_s).json() == 21
    assert client.ttl("n").ttl_s == ttl_s


def test_a_key_keeps_its_time_to_live_or_lease(client) -> None:
    granted = client.put("code", "1", ttl_s=3600)
    assert client.update("code", add_one).json() == 2
    assert (client.ttl("code").ttl_s, client.ttl("code").lease) == (3600, granted)
    client.update("code", add_one, ttl_s=60)
    assert client.ttl("code").ttl_s == 60
    with client.lease(10) as lease:
        client.update("code", add_one, lease=lease)
        assert client.update("code", add_one).json() == 5
    assert client.get("code") is None


def test_updates_that_share_a_read_keep_the_lease(client) -> None:
    granted = client.put("n", "0", ttl_s=3600)
    functions = [add_one, lambda entry: entry] * 10
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda function: client.update("n", function), functions))
    assert (client.get("n").json(), client.ttl("n").lease) == (10, granted)


def test_it_computes_again_if_the_key_expires_meanwhile(cluster, client) -> None:
    lease = client.put("n", "41", ttl_s=3600)
    seen = []

    def outlived(entry):
        seen.append(entry and entry.json())
        cluster.expire(lease)
        return add_one(entry)

    assert (client.update("n", outlived).json(), seen) == (1, [41, None])


def test_it_keeps_the_lease_that_another_writer_has_given(cluster, client) -> None:
    client.put("n", "1", ttl_s=3600)

    def disturbed(entry):
        if entry.json() == 1:
            cluster.run(Transaction(operations=(Put("n", "10"),), ttl_ms=60_000))
        return add_one(entry)

    assert (client.update("n", disturbed).json(), client.ttl("n").ttl_s) == (11, 60)


@pytest.mark.parametrize("ttl_s", [None, 30])
def test_it_needs_one_read_and_one_write(cluster, client, ttl_s) -> None:
    client.put("n", "1", ttl_s=ttl_s)
    client.update("n", add_one)
    assert [cluster.nodes[1].asked(kind) for kind in (QueryRequest, CommandRequest)] == [1, 2]


def test_a_late_value_is_not_sent(cluster, client) -> None:
    with pytest.raises(Unavailable):
        client.update("n", lambda _: pass_s(0.1) or "late", timeout_s=0.1)
    assert cluster.applied == []


def test_an_unknown_outcome_is_not_repeated(cluster, client) -> None:
    def lose_reply(node, request):
        return cluster.apply(request) and SILENCE if isinstance(request, CommandRequest) else None

    client.put("n", "1")
    cluster.nodes[1].script = lose_reply
    with pytest.raises(Timeout, match="outcome unknown"):
        client.update("n", add_one, timeout_s=0.4)
    assert client.get("n").json() == 2


def test_it_counts_once_if_the_leader_dies_after_the_commit(cluster, client) -> None:
    def die(node, request):
        if not isinstance(request, CommandRequest):
            return None
        cluster.apply(request)
        cluster.leader = 2
        return HANG_UP

    cluster.nodes[1].script = die
    assert client.update("n", add_one).json() == client.get("n").json() == 1


def test_an_unanswered_read_is_no_unknown_outcome(cluster, client) -> None:
    cluster.nodes[1].script = lambda _, one: SILENCE if isinstance(one, QueryRequest) else None
    with pytest.raises(Unavailable):
        client.update("n", add_one, timeout_s=0.1)


def test_only_a_value_is_written(cluster, client) -> None:
    assert client.update("n", lambda entry: entry) is None
    empty = client.update("n", lambda _: "")
    assert client.update("n", lambda entry: entry) == empty
    with pytest.raises(ZeroDivisionError):
        client.update("n", lambda _: 1 / 0)
    for wrong in (lambda _: None, lambda _: 0, lambda _: {}, asyncio.sleep, "v"):
        with pytest.raises(UsageError):
            client.update("n", wrong)
    with pytest.raises(LeaseLost):
        client.update("n", lambda _: "v", lease=5)
    assert client.get("n") == empty


def test_the_function_may_use_and_close_its_client(cluster) -> None:
    cluster.put(b"other", b"7")
    with Client(cluster.endpoints) as client:
        assert client.update("n", lambda _: client.get("other").value).text == "7"
        with pytest.raises(Unavailable, match="closed"):
            client.update("n", lambda _: client.close() or "8")
    assert len(cluster.applied) == 1


def test_a_cancelled_update_makes_no_further_attempt(cluster) -> None:
    def cancel(entry):
        cluster.put(b"n", b"other")
        asyncio.current_task().cancel()
        return "mine"

    async def main():
        async with AsyncClient(cluster.endpoints) as client:
            with pytest.raises(asyncio.CancelledError):
                await asyncio.create_task(client.update("n", cancel))
            assert (await client.update("n", lambda entry: entry.text + "!")).text == "other!"

    asyncio.run(main())


def test_json_is_read_as_it_was_written(client) -> None:
    for value in (None, 0, False, "", [], 1 << 70, {"küche": [21.5, None]}):
        client.put("k", to_json(value))
        assert repr(client.get("k").json()) == repr(value)
    assert client.get("k").text == '{"küche":[21.5,null]}'
    assert to_json({1}, default=list) == b"[1]"


def test_what_json_cannot_express_is_refused() -> None:
    deep = reduce(lambda inner, _: [inner], range(200_000), [])
    for value in (math.nan, math.inf, b"x", {1}, "\ud800", deep):
        with pytest.raises(UsageError, match="JSON"):
            to_json(value)
