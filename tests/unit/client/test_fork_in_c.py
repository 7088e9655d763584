"""Clients in a process that a C program has forked, as uWSGI does, without Python's hooks."""

import subprocess
import sys

import pytest

# The parent has a client with connections, a lock, a lease and a watch. The child does one thing,
# and ends as a program does. Then all of the parent must still work.
PROGRAM = """
import asyncio, ctypes, gc, os, signal, sys, time
from concurrent.futures import ThreadPoolExecutor
from raftpi.client import AsyncClient, Client

endpoints, work = sys.argv[1:]
loop, other = asyncio.new_event_loop(), AsyncClient(endpoints)
run = loop.run_until_complete
async_lock = other.lock("async", 60)
run(async_lock.acquire())
unused = AsyncClient(endpoints)
forgotten = Client(endpoints)
forgotten.put("k", "parent")
forgotten.me = forgotten
client = Client(endpoints)
lock = client.lock("heater", 60, wait_s=0, on_lost=lambda _: os._exit(3))
lock.acquire()
lease = client.lease(60, on_lost=lambda _: os._exit(4))
watch = client.watch("k", after=0)
assert watch.wait(30).is_reset
watch.wait(0)


def locks():
    assert not lock.is_held and not lease.is_held and not async_lock.is_held
    assert lock.wait_lost(30)
    lock.release()
    lease.close()
    assert not lock.acquire(blocking=False)
    with client.lock("own", 60) as own:
        own.check()


def new_client():
    with Client(endpoints) as new, new.lock("own", 60) as own:
        own.check()


def threads():
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda _: client.get("k").text, range(8))) == {"parent"}


def watching():
    assert watch.wait(0.01) is None
    client.put("k", "child")
    assert watch.wait(30).changes[0].value == b"child"


def closing():
    client.close()
    watch.close()


def collecting():
    global forgotten
    del forgotten
    gc.collect()


def async_closing():
    asyncio.run(other.close())


def async_calls():
    async def use():
        await async_lock.release()
        for one in (other, unused):
            async with one, one.lock("own", 60) as own:
                own.check()

    asyncio.run(use())


def ending():
    pass


# Like uWSGI, this keeps the GIL. No thread may wait for it, or the child could not release it.
time.sleep(0.05)
if ctypes.PyDLL(None).fork() == 0:
    signal.alarm(50)
    globals()[work]()
    if work != "ending":
        os._exit(0)
    sys.exit()
assert os.wait()[1] == 0
for one in (lock, lease, async_lock):
    one.check()
client.renew(lease.id)
assert [one.name for one in client.locks()] == [b"async", b"heater"]
forgotten.put("k", "end")
while watch.wait(30).changes[-1].value != b"end":
    pass
assert run(other.get("k")).text == "end"
"""


@pytest.mark.parametrize(
    "work",
    [
        "locks",
        "new_client",
        "threads",
        "watching",
        "closing",
        "collecting",
        "async_closing",
        "async_calls",
        "ending",
    ],
)
def test_a_child_begins_anew_and_leaves_its_parent_alone(cluster, work):
    command = [sys.executable, "-c", PROGRAM, ",".join(cluster.endpoints), work]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert (result.returncode, result.stderr) == (0, "")
