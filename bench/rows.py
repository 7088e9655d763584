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

from bench import disk_image, program, weak_links
from bench.load import loop
from bench.processes import processor_s, resident_mb
from bench.run import Run
from bench.systems.cluster import DEFAULTS, Settings
from raftpi.storage.wal_writer import CHUNK_SECTORS

ROUND_COUNT = 5
# With 30 % loss, one round may take six times as long as another, so a median needs more of them.
LOSS_ROUND_COUNT = 9
# More than raftpi has between two snapshots.
MEMORY_PUT_COUNT, MEMORY_CLIENT_COUNT = 25_000, 200
# raftpi allocates its log once in so many puts, so this cost counts fully.
DISK_PUT_COUNT, DISK_PUTS_PER_S = CHUNK_SECTORS, 100


def median_ms(outcome: loop.Outcome) -> float:
    return statistics.median(outcome.times_s) * 1000


def latency_ms(operation: str, run: Run) -> float:
    [client] = run.writers(1)
    client.run(client.grant_lease())
    return median_ms(run.repeat([client], operation))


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
    return median_ms(run.with_costs(lambda: loop.events(writer, watchers, run.seconds)))


def library_ms(operation: str, run: Run, *, is_async: bool = False) -> float:
    if operation == "list":
        run.cluster.fill_ms(program.LISTED)
        run.cluster.settle()
    return run.cluster.library_ms(operation, run.seconds, is_async=is_async)


def import_ms(run: Run) -> float:
    """The figure `export_ms` is the time to get these keys out again."""
    took_ms = run.cluster.fill_ms(program.IMPORTED)
    run.cluster.settle()
    run.figures["export_ms"] = run.cluster.export_ms()
    return took_ms


def idle_percent(run: Run) -> float:
    """Return the mean of all boards, with the LED service. Its part is the figure `led_percent`."""
    nodes = list(run.cluster.pids.values())
    with run.cluster.led_services() as leds:
        time.sleep(run.seconds / 4)
        before_s = {pid: processor_s(pid) for pid in nodes + leds}
        time.sleep(run.seconds)
        used_s = {pid: processor_s(pid) - before_s[pid] for pid in before_s}
    percent_per_s = 100 / run.seconds / len(nodes)
    run.figures["led_percent"] = sum(used_s[pid] for pid in leds) * percent_per_s
    return sum(used_s.values()) * percent_per_s


def memory_mb(run: Run) -> float:
    """Return that of the largest node."""
    clients = run.writers(MEMORY_CLIENT_COUNT)
    loop.closed_loop(clients, methodcaller("put"), count=MEMORY_PUT_COUNT - len(clients))
    return max(map(resident_mb, run.cluster.pids.values()))


def disk_bytes(run: Run) -> float:
    """Return the bytes for each put and node."""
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
    # After a moment at rest, the fault comes at any time between two heartbeats.
    time.sleep(random.uniform(0.2, 0.45))
    os.kill(pids[cluster.leader], fault)
    try:
        return loop.first_put_s(clients) * 1000
    finally:
        if fault == signal.SIGSTOP:
            os.kill(pids[cluster.leader], signal.SIGCONT)
        else:
            cluster.kill(cluster.leader)
            cluster.start(cluster.leader)


class Row(NamedTuple):
    """`measure` returns a value in `unit`. `seconds` is its duration, if that can be chosen.

    With `is_fault`, the leader may change. A round has `repeat_count` values.
    """

    unit: str
    measure: Callable[[Run], float]
    seconds: float = 0.0
    settings: Settings = DEFAULTS
    is_fault: bool = False
    needs_own_disk: bool = False
    repeat_count: int = 1
    round_count: int = ROUND_COUNT


EQUAL = Settings(timing="wired")
WIFI = Settings(timing="wifi")
NETWORK = Settings(has_network=True)
WIFI_NETWORK = Settings(timing="wifi", has_network=True)
# The timeouts are random, so the median of a few failovers says little.
SILENT = Row("ms", partial(failover_ms, signal.SIGSTOP), is_fault=True, repeat_count=5)
KILLED = Row("ms", partial(failover_ms, signal.SIGKILL), is_fault=True, repeat_count=5)
SCANS = Row("ms", partial(weak_links.longest_pause_ms, weak_links.scans), 4, is_fault=True)
LOSS = Row("ms", partial(weak_links.longest_pause_ms, weak_links.loss), 10, is_fault=True)
HAND_OVER = Row("s", weak_links.hand_over_s, is_fault=True)

# Neighbours with the same settings and disk share a cluster.
ROWS = {
    "idle": Row("%", idle_percent, 2),
    "memory": Row("MB", memory_mb),
    "put": Row("ms", partial(latency_ms, "put"), 1),
    "read": Row("ms", partial(latency_ms, "get"), 0.5),
    "lock": Row("ms", partial(latency_ms, "lock_and_release"), 1),
    "event": Row("ms", partial(event_ms, 1), 1),
    "watchers": Row("ms", partial(event_ms, 500), 1),
    "puts16": Row("1/s", partial(puts_per_s, 16), 1),
    "puts500": Row("1/s", partial(puts_per_s, 500), 2),
    "client-put": Row("ms", partial(library_ms, "put"), 1),
    "client-get": Row("ms", partial(library_ms, "get"), 0.5),
    "client-lock": Row("ms", partial(library_ms, "lock"), 1),
    "async-put": Row("ms", partial(library_ms, "put", is_async=True), 0.5),
    "async-puts": Row("ms", partial(library_ms, "puts", is_async=True), 1),
    "client-list": Row("ms", partial(library_ms, "list"), 0.5),
    "async-list": Row("ms", partial(library_ms, "list", is_async=True), 0.5),
    "import": Row("ms", import_ms),
    "silent": SILENT,
    "killed": KILLED,
    "silent-equal": SILENT._replace(settings=EQUAL),
    "killed-equal": KILLED._replace(settings=EQUAL),
    "silent-wifi": SILENT._replace(settings=WIFI),
    "killed-wifi": KILLED._replace(settings=WIFI),
    "read-lease": Row("ms", partial(latency_ms, "get"), 0.5, Settings(lease_reads=True)),
    "scans": SCANS._replace(settings=NETWORK),
    "scans-wifi": SCANS._replace(settings=WIFI_NETWORK),
    "catch-up": Row("s", weak_links.catch_up_s, settings=WIFI_NETWORK),
    "loss": LOSS._replace(settings=WIFI_NETWORK, round_count=LOSS_ROUND_COUNT),
    "hand-over": HAND_OVER._replace(settings=WIFI_NETWORK, round_count=LOSS_ROUND_COUNT),
    "disk": Row("B", disk_bytes, needs_own_disk=True),
}


class Profile(NamedTuple):
    """Each sync takes `sync_s` longer. `rows` are measured under this condition."""

    sync_s: float
    rows: tuple[str, ...]


# These compare the libraries, whose time a slow sync would hide.
LIBRARY_ROWS = ("client-get", "client-lock", "async-put", "client-list", "async-list", "import")
BOTH_PROFILES = ("put", "puts16", "puts500", "client-put", "async-puts")
PROFILES = {
    "card": Profile(0.008, tuple(row for row in ROWS if row not in LIBRARY_ROWS)),
    "bare": Profile(0.0, tuple(row for row in ROWS if row in (*BOTH_PROFILES, *LIBRARY_ROWS))),
}
