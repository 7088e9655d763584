"""What the open list "Recent changes" costs a gateway, beside the table of keys alone.

    .venv/bin/python -m bench.recent_changes [--rounds N] [--window SECONDS]

The history is full, and a program writes ten times a second. The two kinds of event stream take
turns. The exit code is 1 if the ratio of the medians of the processor time is above `LIMIT`.
The cost of opening the list, which reads the whole history, is printed separately.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path
from statistics import median
from threading import Event
from urllib.request import urlopen

from bench import processes
from raftpi.client import Client
from raftpi.command import Put
from raftpi.kv.history import DEPTH_COUNT
from raftpi.local_cluster.cluster import LocalCluster, spawn_gateways, wait_for_gateways

LIMIT = 2.0
WRITE_PERIOD_S = 0.1
BUSY_COUNT, CHANGED_COUNT, CREATED_COUNT = 200, 2000, 2500
BATCH_COUNT = 100
# The query of each stream, and the last of the events with which it begins.
STREAMS = {
    "table": ("", b"event: keys\n"),
    "table and list": ("?changes=true", b"event: changes\n"),
}


def fill_history(client: Client) -> None:
    """Write nearly as many changes as the history holds. It would drop a part after more."""
    for prefix, key_count, write_count in (
        (b"changed/", CHANGED_COUNT, 2),
        (b"busy/", BUSY_COUNT, DEPTH_COUNT),
        (b"created/", CREATED_COUNT, 1),
    ):
        keys = [b"%s%04d" % (prefix, number) for number in range(key_count)]
        for value in range(write_count):
            for first in range(0, key_count, BATCH_COUNT):
                batch = keys[first : first + BATCH_COUNT]
                client.transaction([Put(key=key, value=b"%d" % value) for key in batch])


def keep_writing(client: Client, stop: Event) -> None:
    start_s = time.monotonic()
    for number in count():
        if stop.wait(start_s + number * WRITE_PERIOD_S - time.monotonic()):
            return
        client.put(b"busy/%04d" % (number % BUSY_COUNT), b"%d" % number)


def measure(url: str, pid: int, first_event: bytes, window_s: float) -> tuple[float, float]:
    """Return the processor time until the first event in ms, and after it in ms per second."""
    before_s = processes.processor_s(pid)
    with urlopen(url) as stream:
        lines: Iterator[bytes] = iter(stream)
        next(line for line in lines if line == first_event)
        opened_s, start_s = processes.processor_s(pid), time.monotonic()
        next(line for line in lines if time.monotonic() - start_s >= window_s)
        share = (processes.processor_s(pid) - opened_s) / (time.monotonic() - start_s)
    return 1000 * (opened_s - before_s), 1000 * share


def main() -> int:
    """Print the medians and their ratio."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--window", type=float, default=10, metavar="SECONDS")
    arguments = parser.parse_args()
    results: dict[str, list[tuple[float, float]]] = {name: [] for name in STREAMS}
    stop = Event()
    with tempfile.TemporaryDirectory() as directory:
        cluster = LocalCluster.create(Path(directory) / "cluster", 1, timing="wifi", web=True)
        try:
            cluster.start()
            problems = wait_for_gateways(cluster.directory, spawn_gateways(cluster.directory))
            assert not problems, problems
            cluster.is_running(1)  # updates the list of processes
            node = cluster.node(1)
            assert node.http_pid
            with Client(cluster.endpoints(), 30) as client, ThreadPoolExecutor(1) as pool:
                fill_history(client)
                key_count = len({one.key for one in client.history("", prefix=True).changes})
                writer = pool.submit(keep_writing, client, stop)
                try:
                    for name, (query, event) in [*STREAMS.items()] * arguments.rounds:
                        url = f"{node.http}/v1/events{query}"
                        results[name].append(measure(url, node.http_pid, event, arguments.window))
                finally:
                    stop.set()
                writer.result()
        finally:
            cluster.clean()
    print(f"The history contains {key_count:,} keys.\n")
    print("| stream | opening, ms | open, ms per second |\n|---|---|---|")
    costs = []
    for name, rounds in results.items():
        opening_ms, open_ms = map(median, zip(*rounds, strict=True))
        costs.append(open_ms)
        print(f"| {name} | {opening_ms:.0f} | {open_ms:.1f} |")
    print(f"\nThe ratio is {costs[1] / costs[0]:.2f}.")
    return int(costs[1] / costs[0] > LIMIT)


if __name__ == "__main__":
    sys.exit(main())
