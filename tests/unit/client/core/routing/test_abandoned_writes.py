"""A write that was given up is not sent again, and its late copy overwrites no later write."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

from raftpi.client import AsyncClient
from raftpi.client.core.routing.abandoned_writes import AbandonedWrites
from raftpi.command import Put, Stamp
from raftpi.errors import Timeout, Unavailable
from raftpi.transport.client_protocol import CommandRequest
from tests.support.fake_node import SILENCE


def delay_commands(cluster):
    """Return the list in which the commands for the leader now wait."""
    delayed = []

    def delay(_node, request):
        if isinstance(request, CommandRequest):
            delayed.append(request)
            return SILENCE
        return None

    cluster.nodes[1].script = delay
    return delayed


def test_writes_of_all_threads_are_void_after_a_timeout(cluster, make_client) -> None:
    delayed = delay_commands(cluster)
    with make_client(cluster.endpoints, timeout_s=0.5) as client, ThreadPoolExecutor() as pool:
        for write in [pool.submit(client.put, "heater", "on") for _ in range(2)]:
            assert isinstance(write.exception(), Timeout)
        with pytest.raises(Unavailable, match="the write was not sent"):
            client.put("heater", "eco")
        cluster.nodes[1].script = None
        client.put("heater", "off")
        for request in delayed:
            cluster.apply(request)
        assert client.get("heater").text == "off"


@pytest.mark.parametrize(
    "write",
    [
        lambda client: client.put("heater", "on"),
        lambda client: client.put("heater", "on", ttl_s=60),
        lambda client: client.cas("heater", "off", "on"),
        lambda client: client.delete("heater"),
        lambda client: client.delete_prefix("heat"),
    ],
)
def test_cancelled_writes_are_void_and_their_fences_change_nothing(cluster, write) -> None:
    async def program():
        async with AsyncClient(cluster.endpoints) as client:
            revision = await client.put("heater", "eco")
            delayed = delay_commands(cluster)
            tasks = [asyncio.create_task(write(client)) for _ in range(3)]
            while len(delayed) < 3:
                await asyncio.sleep(0.001)
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            cluster.nodes[1].script = None
            assert await client.put("other", "needs no fence") == revision + 1
            assert await client.put("heater", "off", revision=revision) == revision + 4
            assert await client.put("heater", "off") == revision + 5
            for request in delayed:
                cluster.apply(request)
            assert (await client.get("heater")).revision == revision + 5

    asyncio.run(program())


def test_the_last_fence_of_a_session_stands_for_all_its_writes() -> None:
    abandoned, first, last = AbandonedWrites(), Stamp(7, 1, 1, 0), Stamp(7, 2, 2, 0)
    abandoned.add(first, Put("room/attic", "1"))
    abandoned.add(last, Put("room/bath", "1"))
    assert list(dict(abandoned.fences_before(Put("room/attic", "2"), 8))) == [last]
    abandoned.remove_up_to(first)
    assert abandoned
    abandoned.remove_up_to(last)
    assert not abandoned


def test_a_cancelled_write_is_void_even_if_nobody_waits_for_its_task(cluster) -> None:
    async def program():
        async with AsyncClient(cluster.endpoints) as client:
            delayed = delay_commands(cluster)
            task = asyncio.create_task(client.put("heater", "on"))
            while not delayed:
                await asyncio.sleep(0.001)
            cluster.nodes[1].script = None
            task.cancel()
            await client.put("heater", "off")
            cluster.apply(delayed[0])
            assert (await client.get("heater")).text == "off"

    asyncio.run(program())
