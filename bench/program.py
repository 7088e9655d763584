"""A program that uses one client library, and prints the median time of an operation in ms.

    python -m bench.program LIBRARY OPERATION SECONDS ENDPOINTS [KEY]

It runs in a process of its own, so that the threads of one library do not disturb another.
"""

import asyncio
import hashlib
import inspect
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any

from bench.values import is_value, new_value

VALUE_BYTES = 100
CONCURRENT_COUNT = 100
LIST_COUNT, IMPORT_COUNT = 10_000, 200_000
LISTED, IMPORTED = "listed/", "imported/"
TIMEOUT_S, LOCK_TTL_S = 60, 10
# The most operations that etcd accepts in a transaction by default.
ETCD_BATCH_COUNT = 128

Operations = dict[str, Callable[[], Any]]


def pairs(prefix: str, count: int) -> Iterator[tuple[str, str]]:
    """Yield keys with values of 100 bytes that differ."""
    for number in range(count):
        yield f"{prefix}{number:07}", hashlib.shake_128(b"%d" % number).hexdigest(50)


async def client(endpoints: str, key: str) -> Operations:
    from raftpi.client import Client

    own = Client(endpoints, key=key, timeout_s=TIMEOUT_S)

    def lock() -> None:
        with own.lock("lock", LOCK_TTL_S):
            pass

    return {
        "put": lambda: own.put("key", new_value(VALUE_BYTES)),
        "get": lambda: own.get("key").value,
        "lock": lock,
        "list": lambda: [(entry.key, entry.value) for entry in own.list(LISTED)],
    }


async def async_client(endpoints: str, key: str) -> Operations:
    from raftpi.client import AsyncClient

    own = AsyncClient(endpoints, key=key, timeout_s=TIMEOUT_S)

    async def get() -> bytes:
        return (await own.get("key")).value

    async def list_keys() -> list[object]:
        return [(entry.key, entry.value) for entry in await own.list(LISTED)]

    return {"put": lambda: own.put("key", new_value(VALUE_BYTES)), "get": get, "list": list_keys}


async def pyetcd(endpoint: str) -> Operations:
    import pyetcd

    own = pyetcd.client(*endpoint.split(":"), timeout=TIMEOUT_S)

    def lock() -> None:
        with own.lock("lock", LOCK_TTL_S):
            pass

    def fill(prefix: str, count: int) -> None:
        remaining = pairs(prefix, count)
        while batch := list(islice(remaining, ETCD_BATCH_COUNT)):
            own.transaction([], [own.transactions.put(*pair) for pair in batch], [])

    return {
        "put": lambda: own.put("key", new_value(VALUE_BYTES)),
        "get": lambda: own.get("key")[0],
        "lock": lock,
        "list": lambda: [(meta.key, value) for value, meta in own.get_prefix(LISTED)],
        "fill": lambda: fill(LISTED, LIST_COUNT),
        "import": lambda: fill(IMPORTED, IMPORT_COUNT),
    }


async def aetcd(endpoint: str) -> Operations:
    import aetcd

    host, port = endpoint.split(":")
    own = aetcd.Client(host, int(port), timeout=TIMEOUT_S)
    await own.connect()

    async def get() -> bytes:
        return (await own.get(b"key")).value

    async def list_keys() -> list[object]:
        return [(entry.key, entry.value) for entry in await own.get_prefix(LISTED.encode())]

    return {"put": lambda: own.put(b"key", new_value(VALUE_BYTES)), "get": get, "list": list_keys}


async def etcd_client_py(endpoint: str) -> Operations:
    import etcd_client

    connection = etcd_client.Client([f"http://{endpoint}"]).connect()
    own = await connection.__aenter__()

    async def get() -> bytes:
        return bytes(await own.get(b"key"))

    async def list_keys() -> list[object]:
        return [(bytes(key), bytes(value)) for key, value in await own.get_prefix(LISTED.encode())]

    return {
        "put": lambda: own.put(b"key", new_value(VALUE_BYTES)),
        "get": get,
        "list": list_keys,
        "keep open": lambda: connection,
    }


LIBRARIES = {one.__name__: one for one in (client, async_client, pyetcd, aetcd, etcd_client_py)}


async def median_ms(library: str, name: str, seconds: float, *where: str) -> float:
    """Repeat an operation for this time, but make it at least once."""
    operations = await LIBRARIES[library](*where)
    put = operations["put"]
    operations["puts"] = lambda: asyncio.gather(*(put() for _ in range(CONCURRENT_COUNT)))

    async def time_s(name: str) -> float:
        began_s = time.perf_counter()
        result = operations[name]()
        if inspect.isawaitable(result):
            result = await result
        took_s = time.perf_counter() - began_s
        assert name != "get" or is_value(result, VALUE_BYTES)
        assert name != "list" or len(result) == LIST_COUNT
        return took_s

    await time_s("puts" if name == "puts" else "put")  # opens connections and sessions
    end_s, times_s = time.perf_counter() + seconds, [await time_s(name)]
    while time.perf_counter() < end_s:
        times_s.append(await time_s(name))
    return 1000 * statistics.median(times_s)


async def main() -> None:
    library, name, seconds, *where = sys.argv[1:]
    print(await median_ms(library, name, float(seconds), *where), flush=True)
    os._exit(0)  # some libraries wait for their threads


if __name__ == "__main__":
    asyncio.run(main())
