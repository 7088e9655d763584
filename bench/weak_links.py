"""The rows in which two of the three nodes are on the simulated Wi-Fi."""

import math
import os
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from itertools import cycle, islice, pairwise
from operator import methodcaller
from threading import Event

from bench.load import loop
from bench.load.connection import Failed
from bench.run import Run
from bench.systems.cluster import NO_ANSWER, NODES, Cluster
from bench.wifi import CABLE, WIFI

PUT_INTERVAL_S, READ_INTERVAL_S, POLL_INTERVAL_S = 0.05, 0.02, 0.05
# One scan begins in each second.
SCANS_S = (0.1, 0.2, 0.3, 0.4)
LOSS = 0.3
# Long, because a slow result that counts as a failure is missing in the median.
TIMEOUT_S = 40
MISSED_PUT_COUNT, MISSED_VALUE_BYTES, MISSED_CLIENT_COUNT = 1000, 10_000, 50


def scans(run: Run) -> None:
    """Let the radio of the first leader leave its channel again and again."""
    for duration_s in islice(cycle(SCANS_S), math.ceil(run.seconds)):
        run.cluster.network.scan(run.cluster.leader, duration_s)
        time.sleep(1)


def loss(run: Run) -> None:
    """Let the link of the first leader lose frames in both directions."""
    run.cluster.network.set_link(run.cluster.leader, replace(WIFI, loss=LOSS))
    time.sleep(run.seconds)


def longest_pause_ms(disturb: Callable[[Run], None], run: Run) -> float:
    """Return the longest time in which no node confirms a put, while the leader is on Wi-Fi.

    Each node has a writer, so the result does not depend on how a library looks for the leader.
    """
    cluster = run.cluster
    confirmed_s: list[float] = []

    def write(node: int, over: Event) -> None:
        while not over.wait(PUT_INTERVAL_S):
            with suppress(*NO_ANSWER):
                client = cluster.connect(node)
                for at_s in loop.confirmed_puts([client], PUT_INTERVAL_S, over.is_set):
                    confirmed_s.append(at_s)  # noqa: PERF402  # another thread waits for each

    with _in_threads([partial(write, node) for node in NODES]):
        _wait_until(lambda: bool(confirmed_s), "a first put")
        with _on_wifi(cluster, [cluster.leader, cluster.followers[0]]):
            disturb(run)
        # A pause that has begun counts to its end.
        end_s = time.perf_counter()
        _wait_until(lambda: confirmed_s[-1] > end_s, "a put after the disturbance")
    return max(later - earlier for earlier, later in pairwise(sorted(confirmed_s))) * 1000


def hand_over_s(run: Run) -> float:
    """Return the time from the beginning of the loss until another node leads, or TIMEOUT_S."""
    cluster, followers = run.cluster, run.cluster.followers

    def is_replaced() -> bool:
        return any(cluster.status(node).is_leader for node in followers)

    with _on_wifi(cluster, [cluster.leader, followers[0]]):
        cluster.network.set_link(cluster.leader, replace(WIFI, loss=LOSS))
        start_s = time.perf_counter()
        with suppress(Failed):
            _wait_until(is_replaced, "another leader")
        return time.perf_counter() - start_s


def catch_up_s(run: Run) -> float:
    """Return the time from the start of a follower until it has applied the puts that it missed.

    Meanwhile a client reads. The figure `received_mb` is what the follower's link has carried.
    """
    cluster, followers = run.cluster, run.cluster.followers
    late = followers[0]
    cluster.kill(late)
    put = methodcaller("put", os.urandom(MISSED_VALUE_BYTES))
    loop.closed_loop(run.writers(MISSED_CLIENT_COUNT), put, count=MISSED_PUT_COUNT)
    cluster.disconnect()
    [reader] = run.writers(1)
    index = cluster.status(cluster.leader).applied_index

    def read(over: Event) -> None:
        while not over.wait(READ_INTERVAL_S):
            reader.run(reader.get())

    with _on_wifi(cluster, followers), _in_threads([read]):
        before_bytes, start_s = cluster.network.received_bytes(late), time.perf_counter()
        cluster.start(late)
        _wait_until(lambda: cluster.status(late).applied_index >= index, "the follower")
        run.figures["received_mb"] = (cluster.network.received_bytes(late) - before_bytes) / 1e6
        return time.perf_counter() - start_s


@contextmanager
def _on_wifi(cluster: Cluster, nodes: Sequence[int]) -> Iterator[None]:
    for node in nodes:
        cluster.network.set_link(node, WIFI)
    try:
        yield
    finally:
        for node in nodes:
            cluster.network.set_link(node, CABLE)


@contextmanager
def _in_threads(functions: Sequence[Callable[[Event], None]]) -> Iterator[None]:
    """Run the functions. At the end, set their event, wait for them, and raise their errors."""
    over = Event()
    with ThreadPoolExecutor(len(functions)) as pool:
        futures = [pool.submit(function, over) for function in functions]
        try:
            yield
        finally:
            over.set()
    for future in futures:
        future.result()


def _wait_until(is_done: Callable[[], bool], what: str) -> None:
    end_s = time.monotonic() + TIMEOUT_S
    while time.monotonic() < end_s:
        with suppress(*NO_ANSWER):
            if is_done():
                return
        time.sleep(POLL_INTERVAL_S)
    raise Failed(f"waited {TIMEOUT_S:.0f} s for {what}")
