"""Programs under gevent. Each has its own process, because patches cannot be undone."""

import subprocess
import sys

import pytest

PATCH = "import gevent.monkey; gevent.monkey.patch_all()\n"
CLIENT = "import sys; from raftpi.client import Client; client = Client(sys.argv[1:], 20)\n"
PROGRAM = """
import os, time
shared, steps = client.lock("heater", 30), []

def heat(lock):
    with lock:
        steps.append("in")
        client.put("heater", "on")
        steps.append("out")

watch = gevent.spawn(next, client.watch("heater"))
locks = [shared, shared, client.lock("heater", 30)]
gevent.joinall([gevent.spawn(heat, lock) for lock in locks], raise_error=True)
with shared:
    with gevent.Timeout(0.05, False):
        client.lock("heater", 30).acquire()
    if not (child := os.fork()):
        time.sleep(0.1)
        with client.lock("child", 30):
            os._exit(7)
    client.lease(30).close()  # wakes the renewing greenlet, of which the child has a copy
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
with shared:
    print(*steps, watch.get().changes[0].text, code)
"""


def run(cluster, program):
    endpoints = [one.replace("127.0.0.1", "localhost") for one in cluster.endpoints]
    command = [sys.executable, "-W", "ignore", "-c", program, *endpoints]
    return subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)


@pytest.mark.parametrize("start", [PATCH + CLIENT, CLIENT + PATCH], ids=["early", "late"])
def test_greenlets_take_turns_with_a_lock(cluster, start) -> None:
    done = run(cluster, start + PROGRAM)
    assert done.stdout == "in out in out in out on 7\n", done.stderr
    assert (done.returncode, done.stderr) == (0, "")  # although the client was not closed


def test_a_lock_is_refused_if_select_is_not_patched(cluster) -> None:
    start = PATCH.replace("()", "(select=False)") + CLIENT
    done = run(cluster, start + "client.lock('heater').acquire()")
    assert "UsageError: leases and locks cannot be renewed" in done.stderr


def test_the_first_lock_is_refused_in_the_thread_pool(cluster) -> None:
    program = "gevent.get_hub().threadpool.apply(client.lock('heater').acquire)"
    assert "cannot be renewed from gevent's" in run(cluster, PATCH + CLIENT + program).stderr


def test_a_signal_handler_can_make_calls_and_close_the_client(cluster) -> None:
    program = f"""
import signal, sys
from raftpi.client import Client

def stop(*_):
    client.put("heater", "off")
    lock.release()
    print(client.get("heater").text, client.locks())
    client.close()
    sys.exit(0)

client = Client({list(cluster.endpoints)}, 20)
lock, watch = client.lock("heater", 30), client.watch("other")
lock.acquire()
signal.signal(signal.SIGALRM, stop)
gevent.spawn(signal.setitimer, signal.ITIMER_REAL, 0.1)
next(watch)
"""
    done = run(cluster, PATCH + program)
    assert (done.stdout, done.stderr) == ("off []\n", "")


def test_a_lost_lock_of_a_greenlet_that_has_ended_can_be_acquired_again(cluster) -> None:
    program = """
lock = client.lock("heater", 30)
gevent.spawn(lock.acquire).join()
client._pool.leases.end(lock._holder.claim.lease, "the test has ended it")
print(lock.acquire(timeout=15))
"""
    done = run(cluster, PATCH + CLIENT + program)
    assert (done.stdout, done.stderr) == ("True\n", "")


@pytest.mark.parametrize("start", [PATCH + CLIENT, CLIENT + PATCH], ids=["early", "late"])
def test_a_loss_that_a_greenlet_notices_is_reported(cluster, start) -> None:
    program = """
import gevent.event
lost = gevent.event.Event()
lock = client.lock("heater", 30, on_lost=lambda _: lost.set())
gevent.spawn(lock.acquire).get()
gevent.spawn(client._pool.leases.end, lock._holder.claim.lease, "the test has ended it").get()
print(lost.wait(15), lock.is_held)
gevent.spawn(client.close).get()
"""
    done = run(cluster, start + program)
    assert (done.stdout, done.stderr) == ("True False\n", "")
