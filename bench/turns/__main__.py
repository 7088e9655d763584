"""Measure the longest turn of the event loop, with as much data as a Zero 2 W may hold.

    python -m bench.turns [--rounds 3] [--data keys]

A node sends no heartbeat during a turn. On a Zero 2 W, LIMIT_MS is still less than an election
timeout of `wired`. One log entry is always applied in one turn, so a few single entries exceed the
limit: the end of a lease with 10,000 locks, a transaction with 500 deletions of a prefix, and a
value of 16 MiB.

The runs are deterministic. So each turn is measured once in each round, and its median counts.
The exit status is 1 if a turn takes longer than LIMIT_MS of processor time.
"""

import argparse
import gc
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.turns.cluster import NODE_IDS, Cluster
from bench.turns.work import Work
from raftpi.daemon.node_setup import avoid_full_collections

# Twelve times this is below the shortest election timeout.
LIMIT_MS = 12

Step = tuple[Callable[[Work, int], None], int]
# For each kind of data, what is done one after the other. The first step writes that data.
STEPS: dict[str, list[Step]] = {
    "keys": [
        (Work.transactions, 400),
        (Work.catching_up, 15_000),
        (Work.restart, 1),
        (Work.puts, 40_000),
        (Work.gets, 10_000),
        (Work.lists, 64),
        (Work.backup_pages, 64),
        (Work.statuses, 1000),
        (Work.transactions_with_rights, 16),
        (Work.refused_transactions, 16),
        (Work.watches, 10_000),
        (Work.watches_that_end, 10_000),
        (Work.watches_that_resume, 7000),
        (Work.lost_leadership, 19_000),
        (Work.snapshot, 1),
        (Work.deletes, 10_000),
        (Work.prefix_deletions, 100),
    ],
    "history": [
        (Work.transactions, 50),
        (Work.changing_transactions, 50),
        (Work.changes, 10_000),
        (Work.changes, 1000),
        (Work.history_pages, 64),
        (Work.snapshot, 1),
        (Work.forgets, 200),
    ],
    "leases": [
        (Work.leases, 110_000),
        (Work.new_leader, 1),
        (Work.renewals, 10_000),
        (Work.snapshot, 1),
        (Work.expiry, 110_000),
    ],
    "locks": [(Work.leases, 70_000), (Work.locks, 70_000), (Work.snapshot, 1)],
    "values": [(Work.large_values, 64), (Work.restart, 1), (Work.snapshot, 1)],
}


def measure(steps: list[Step]) -> list[list[float]]:
    """Return the processor time of each turn of each step, in milliseconds."""
    turns_ms: list[list[float]] = []

    @contextmanager
    def meter() -> Iterator[None]:
        began_s = time.thread_time()
        yield
        turns_ms[-1].append(1000 * (time.thread_time() - began_s))

    with TemporaryDirectory(dir="/dev/shm") as directory:
        cluster = Cluster(Path(directory))
        cluster.meter, work = meter, Work(cluster)
        for step, count in steps:
            turns_ms.append([])
            step(work, count)
            cluster.settle()
        cluster.stop(*NODE_IDS)
    gc.collect()
    return turns_ms


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--data", nargs="+", choices=STEPS, default=list(STEPS))
    options = parser.parse_args()
    avoid_full_collections()
    worst_ms = 0.0
    print(f"{'data':8}{'work':26}{'count':>8}{'turns':>8}  longest")
    for data in options.data:
        rounds = [measure(STEPS[data]) for _ in range(options.rounds)]
        for (step, count), *runs in zip(STEPS[data], *rounds, strict=True):
            longest_ms = max(map(statistics.median, zip(*runs, strict=True)))
            worst_ms = max(worst_ms, longest_ms)
            name = step.__name__.replace("_", " ")
            print(f"{data:8}{name:26}{count:8}{len(runs[0]):8}{longest_ms:6.1f} ms", flush=True)
    return int(worst_ms > LIMIT_MS)


if __name__ == "__main__":
    sys.exit(main())
