"""A program with both clients, which makes the usual calls for each line of its input."""

import asyncio
import sys
from contextlib import suppress

from raftpi.client import AsyncClient, Client
from raftpi.errors import RaftpiError


def use_client(client, watch):
    revision = client.put("program/a", "1")
    while watch.wait().revision < revision:
        pass
    watch.wait(0.01)
    client.put("program/ttl", "1", ttl_s=60)
    client.update("program/count", lambda _: str(revision))
    client.get("program/a")
    client.get("program/absent")
    client.ttl("program/ttl")
    client.list("program/")
    client.history("program/a")
    client.cas("program/a", "other", "2")
    client.delete("program/a")
    client.status()
    client.locks()
    with client.lease(60) as lease:
        client.renew(lease.id)
    with client.lock("short", 60):
        pass
    with suppress(RaftpiError), client.lock("heater", 60, wait_s=0.01):
        sys.exit("the lock has two holders")
    with suppress(RaftpiError):
        client.renew(1)
    with client.watch("program/", after=0) as short:
        short.wait()


async def use_async_client(client, watch):
    revision = await client.put("program/a", "1")
    while (await watch.wait()).revision < revision:
        pass
    await watch.wait(0.01)
    with suppress(TimeoutError):
        await asyncio.wait_for(watch.wait(), 0.01)
    await asyncio.gather(client.get("program/a"), client.list("program/"), client.status())
    async with client.lease(60) as lease:
        await client.renew(lease.id)
    async with client.lock("short", 60):
        pass
    with suppress(RaftpiError):
        await client.renew(1)
    async with client.watch("program/", after=0) as short:
        await short.wait()


def main():
    with Client(timeout_s=60) as client, client.lock("held", 60), client.watch("program/") as watch:
        while sys.stdin.readline():
            use_client(client, watch)
            print("done", flush=True)


async def async_main():
    async with AsyncClient(timeout_s=60) as client, client.watch("program/") as watch:
        while await asyncio.to_thread(sys.stdin.readline):
            await use_async_client(client, watch)
            print("done", flush=True)


if __name__ == "__main__":
    if sys.argv[1] == "async":
        asyncio.run(async_main())
    else:
        main()
