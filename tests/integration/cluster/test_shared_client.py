"""A thousand threads or greenlets share one client through a failover, with 1,024 open files."""

import subprocess
import sys

import pytest

PROGRAM = """
import os, resource, signal, sys, threading, time
from collections import Counter
from raftpi.client import Client
from raftpi.errors import RaftpiError

resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
client, outcomes = Client(sys.argv[1:]), []

def hold(name):
    with client.lock(name):
        pass

CALLS = [
    client.get,
    lambda name: client.put(name, "v"),
    lambda name: client.update("n", lambda old: str(int(old.text) + 1) if old else "1"),
    lambda name: client.watch(name, after=revision).wait(3),
    hold,
]

def work(number):
    start.wait()
    for _ in range(20):
        try:
            CALLS[number % len(CALLS)](str(number))
            return outcomes.append("done")
        except RaftpiError as error:
            outcomes.append(type(error).__name__)

def open_count():
    return len(os.listdir("/proc/self/fd"))

with client, client.lock("heater"):
    revision = client.put("k", "v")
    [leader] = [node.pid for node in client.status() if node.role == "leader"]
    before_count = most_count = open_count()
    start = threading.Barrier(1000, lambda: os.kill(leader, signal.SIGSTOP))
    threads = [threading.Thread(target=work, args=(number,)) for number in range(1000)]
    for thread in threads:
        thread.start()
    while any(thread.is_alive() for thread in threads) or open_count() > before_count + 15:
        most_count = max(most_count, open_count())
        time.sleep(0.1)
    print(dict(Counter(outcomes)), "open files:", before_count, most_count, open_count())
assert outcomes.count("done") == 1000 and most_count < 600
"""
GEVENT = "import gevent.monkey; gevent.monkey.patch_all()"


@pytest.mark.slow
@pytest.mark.parametrize(
    "start", ["", pytest.param(GEVENT, marks=pytest.mark.soak)], ids=["threads", "greenlets"]
)
def test_the_lock_is_kept_and_the_files_are_given_back(steady, start):
    command = [sys.executable, "-c", start + PROGRAM, *steady.endpoints()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    print(done.stdout)
    assert (done.returncode, done.stderr) == (0, "")
