"""What is measured, and under which conditions."""

import os
import random
import signal
import statistics
import time
from collections.abc import Callable
from functools import partial
from operator import methodcaller
from typing import NamedTuple

from bench import disk_image
from bench.cgroup import slow_processors
from bench.load import loop
from bench.load.client import Client
from bench.processes import processor_s, resident_mb
from bench.systems.cluster import Cluster
from raftpi.storage.wal_writer import CHUNK_SECTORS

# More than raftpi has between two snapshots.
MEMORY_PUT_COUNT, MEMORY_CLIENT_COUNT = 25_000, 200
# raftpi allocates its log once in so many puts, so this cost counts fully.
DISK_PUT_COUNT, DISK_PUTS_PER_S = CHUNK_SECTORS, 100


class Profile(NamedTuple):
    """Each sync takes `sync_s` longer, and each node has `core_share` of a core.

    `typical` turns the latencies of a round into one.
    """

    title: str
    sync_s: float
    core_share: float
    typical: Callable[[list[float]], float]


PROFILES = {
    # A quota stops a few requests for a long time and the others not at all. A median hides that.
    "board": Profile("board profile", 0.008, 0.1, statistics.fmean),
    "bare": Profile("bare machine", 0.0, 1.0, statistics.median),
}


class Run:
    """The measurement of one row. `costs_us` is the processor time for each operation."""

    def __init__(self, cluster: Cluster, profile: Profile, seconds: float) -> None:
        self.cluster, self.profile, self.seconds = cluster, profile, seconds
        self.costs_us: dict[str, float] = {}

    def writers(self, count: int) -> list[Client]:
        """Return clients of the leader that have written once."""
        clients = [self.cluster.connect(self.cluster.leader) for _ in range(count)]
        loop.closed_loop(clients, methodcaller("put"), count=count)
        return clients

    def limited(self, load: Callable[[], loop.Outcome]) -> loop.Outcome:
        """Run a load with the profile's limit on processors. Connecting needs no limit."""
        cluster, pids = self.cluster, self.cluster.pids
        parts = {
            "leader": pids[cluster.leader],
            "follower": pids[cluster.followers[0]],
            "load": os.getpid(),
        }
        with slow_processors(list(pids.values()), self.profile.core_share):
            before_s = {name: processor_s(pid) for name, pid in parts.items()}
            outcome = load()
            for name, pid in parts.items():
                self.costs_us[name] = (processor_s(pid) - before_s[name]) / outcome.count * 1e6
        return outcome

    def repeat(self, clients: list[Client], operation: str) -> loop.Outcome:
        begin = methodcaller(operation)
        outcome = self.limited(lambda: loop.closed_loop(clients, begin, seconds=self.seconds))
        if operation != "get" and min(outcome.times_s) < self.profile.sync_s:
            raise RuntimeError("a write was faster than a sync, so the delay is not in force")
        return outcome

    def typical_ms(self, outcome: loop.Outcome) -> float:
        return self.profile.typical(outcome.times_s) * 1000


def latency_ms(operation: str, run: Run) -> float:
    [client] = run.writers(1)
    client.run(client.grant_lease())
    return run.typical_ms(run.repeat([client], operation))


def puts_per_s(client_count: int, run: Run) -> float:
    outcome = run.repeat(run.writers(client_count), "put")
    return outcome.count / outcome.duration_s


def event_ms(watcher_count: int, run: Run) -> float:
    """The puts go to the leader, and the watchers use a follower."""
    [writer], cluster = run.writers(1), run.cluster
    cluster.settle()
    watchers = [cluster.connect(cluster.followers[0]) for _ in range(watcher_count)]
    for watcher in watchers:
        watcher.run(watcher.watch())
    return run.typical_ms(run.limited(lambda: loop.events(writer, watchers, run.seconds)))


def idle_percent(run: Run) -> float:
    """Return the mean of all nodes."""
    pids = list(run.cluster.pids.values())
    with slow_processors(pids, run.profile.core_share):
        time.sleep(run.seconds / 4)
        before_s = sum(map(processor_s, pids))
        time.sleep(run.seconds)
        return (sum(map(processor_s, pids)) - before_s) / run.seconds / len(pids) * 100


def memory_mb(run: Run) -> float:
    """Return that of the largest node. With a limit on processors, the puts would take a minute."""
    clients = run.writers(MEMORY_CLIENT_COUNT)
    loop.closed_loop(clients, methodcaller("put"), count=MEMORY_PUT_COUNT - len(clients))
    return max(map(resident_mb, run.cluster.pids.values()))


def disk_bytes(run: Run) -> float:
    """Return the bytes for each put and node. With a limit on processors, none reaches the rate."""
    [client], directory = run.writers(1), run.cluster.directory
    before_bytes, start_s = disk_image.written_bytes(directory), time.perf_counter()
    for number in range(DISK_PUT_COUNT):
        time.sleep(max(0.0, start_s + number / DISK_PUTS_PER_S - time.perf_counter()))
        client.run(client.put())
    written_bytes = disk_image.written_bytes(directory) - before_bytes
    return written_bytes / DISK_PUT_COUNT / len(run.cluster.pids)


def failover_ms(fault: signal.Signals, run: Run) -> float:
    """Return the time from a signal to the leader until another node confirms a put."""
    cluster, pids = run.cluster, run.cluster.pids
    clients = [cluster.connect(node) for node in cluster.followers]
    with slow_processors([pids[node] for node in cluster.followers], run.profile.core_share):
        # After a moment at rest, the fault comes at any time between two heartbeats.
        time.sleep(random.uniform(0.2, 0.4))
        os.kill(pids[cluster.leader], fault)
        try:
            return loop.first_put_s(clients) * 1000
        finally:
            if fault == signal.SIGSTOP:
                os.kill(pids[cluster.leader], signal.SIGCONT)
            else:
                cluster.kill(cluster.leader)


class Row(NamedTuple):
    """`measure` returns a value in `unit`. `seconds` is its duration, if that can be chosen."""

    title: str
    unit: str
    measure: Callable[[Run], float]
    seconds: float = 0.0
    is_fault: bool = False
    needs_own_disk: bool = False


# In the order in which they run on one cluster.
ROWS = {
    "idle": Row("processor use of an idle node", "% of a core", idle_percent, 2),
    "memory": Row(f"memory of a node after {MEMORY_PUT_COUNT:,} writes", "MB", memory_mb),
    "put": Row("one write", "ms", partial(latency_ms, "put"), 2),
    "read": Row("one linearizable read", "ms", partial(latency_ms, "get"), 1),
    "lock": Row("get a lock and release it", "ms", partial(latency_ms, "lock_and_release"), 2),
    "event": Row("from a write to its event at a watcher", "ms", partial(event_ms, 1), 2),
    "watchers": Row("the same with 500 watchers", "ms", partial(event_ms, 500), 3),
    "puts16": Row("writes per second, 16 clients", "1/s", partial(puts_per_s, 16), 2),
    "puts500": Row("writes per second, 500 clients", "1/s", partial(puts_per_s, 500), 3),
    "silent": Row(
        "leader silent (cable pulled, power cut): time to the next write",
        "ms",
        partial(failover_ms, signal.SIGSTOP),
        is_fault=True,
    ),
    "killed": Row(
        "leader's process killed: time to the next write",
        "ms",
        partial(failover_ms, signal.SIGKILL),
        is_fault=True,
    ),
    "disk": Row("bytes that reach a node's disk for a write", "B", disk_bytes, needs_own_disk=True),
}
