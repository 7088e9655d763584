"""Measure what the history of keys costs: `python -m bench.history WHEEL`.

Three nodes of this tree and three of the wheel, which has no history, run at the same time, with
8 ms added to each sync. Each write has a new value, since the history skips the others, and the
history is full before the first round. The clusters take turns. A figure is the median of the
rounds, and a ratio the median of the ratios within each round. The rows of the disk need root.

The exit code is 1 if a row is beyond its limit. `--calls` times `history`, `revert` and `forget`
instead, through Python, the CLI and HTTP.
"""

import argparse
import http.client
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing
from functools import partial
from itertools import count
from operator import methodcaller
from pathlib import Path

from bench import disk_image
from bench.beside_release import print_row
from bench.commands_beside_release import prepare_trees
from bench.load import loop
from bench.load.client import KEY_COUNT
from bench.processes import resident_mb
from bench.run import Run
from bench.systems.cluster import Settings
from bench.systems.raftpi import Raftpi
from raftpi.client import Client, Put
from raftpi.kv.history import DEPTH_COUNT
from raftpi.local_cluster.cluster import LocalCluster, gateway_addresses

SYNC_S = 0.008
# So many writes make a snapshot, so a round of the disk has exactly one.
SNAPSHOT_COUNT = 20_000
MORE_MEMORY_MB = 6
CALL_COUNT = 15
_numbers = count()


def write(cluster: Raftpi, client_count: int, write_count: int) -> tuple[loop.Outcome, Run]:
    """Let so many clients write new values. The run has the processor times."""
    run = Run(cluster, SYNC_S, 0)
    clients = run.writers(client_count)

    put = methodcaller("put")
    outcome = run.with_costs(lambda: loop.closed_loop(clients, put, count=write_count))
    cluster.disconnect()
    return outcome, run


def one_write_ms(cluster: Raftpi) -> float:
    return 1000 * statistics.median(write(cluster, 1, 200)[0].times_s)


def write_among_16_ms(cluster: Raftpi) -> float:
    """Return the inverse of the writes a second."""
    outcome, _ = write(cluster, 16, 4000)
    return 1000 * outcome.duration_s / outcome.count


def leader_us(cluster: Raftpi) -> float:
    return write(cluster, 500, SNAPSHOT_COUNT)[1].figures["leader_us"]


def import_ms(cluster: Raftpi) -> float:
    return cluster.fill_ms(f"imported{next(_numbers)}/")


def disk_bytes(cluster: Raftpi) -> float:
    before_bytes = disk_image.written_bytes(cluster.directory)
    write(cluster, 16, SNAPSHOT_COUNT)
    written_bytes = disk_image.written_bytes(cluster.directory) - before_bytes
    return written_bytes / SNAPSHOT_COUNT / len(cluster.pids)


def memory_mb(cluster: Raftpi) -> float:
    return max(map(resident_mb, cluster.pids.values()))


# The title of each row, what it measures, and the highest ratio. The import comes last, because it
# leaves a large store.
ROWS: dict[str, tuple[str, Callable[[Raftpi], float], float]] = {
    "put": ("one write, ms", one_write_ms, 1.03),
    "rate": ("16 clients, ms for each write", write_among_16_ms, 1 / 0.97),
    "leader": ("500 clients, µs of the leader for each write", leader_us, 1.10),
    "disk": ("16 clients, bytes on each disk for each write", disk_bytes, 1.25),
    "import": ("import of 200,000 keys, ms", import_ms, 1.10),
}


def compare(trees: Sequence[Path], names: Sequence[str], round_count: int) -> Iterator[bool]:
    """Print the table, and yield for each row whether it is within its limit."""
    print("| what | other release | this tree | ratio | its quartiles |\n|---|---|---|---|---|")
    for name in names:
        title, measure, limit = ROWS[name]
        with ExitStack() as stack:
            clusters = [start(stack, tree, has_own_disk=name == "disk") for tree in trees]
            rounds = []
            for number in range(round_count):
                found = {one: measure(one) for one in clusters[:: -1 if number % 2 else 1]}
                rounds.append([found[one] for one in clusters])
            yield print_row(title, rounds) <= limit
            if name == "leader":
                other_mb, own_mb = map(memory_mb, clusters)
                print(f"| then the largest node, MB | {other_mb:.1f} | {own_mb:.1f} | | |")
                yield own_mb - other_mb <= MORE_MEMORY_MB


def start(stack: ExitStack, tree: Path, *, has_own_disk: bool) -> Raftpi:
    """Start a cluster, and fill its history."""
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    if has_own_disk:
        directory = stack.enter_context(disk_image.mounted_image())
    cluster = stack.enter_context(Raftpi(directory, SYNC_S, Settings("wifi"), tree))
    write(cluster, 100, KEY_COUNT * DEPTH_COUNT)
    return cluster


def median_ms(call: Callable[[], object]) -> float:
    times_s = []
    for _ in range(CALL_COUNT):
        began_s = time.perf_counter()
        call()
        times_s.append(time.perf_counter() - began_s)
    return 1000 * statistics.median(times_s)


def time_calls(directory: Path, client: Client, size: str) -> None:
    """Print the time of each call in each way. A revert always has a change to undo."""
    host, port = gateway_addresses(directory)[1].removeprefix("http://").split(":")
    with closing(http.client.HTTPConnection(host, int(port))) as gateway:

        def over_http(method: str, path: str) -> None:
            gateway.request(method, path)
            answer = gateway.getresponse()
            if not answer.read() or answer.status != http.HTTPStatus.OK:
                raise RuntimeError(f"{method} {path} has failed with {answer.status}")

        def command(words: str) -> None:
            line = [sys.executable, "-m", "raftpi", *words.split(), "--dir", str(directory)]
            subprocess.run(line, check=True, capture_output=True)

        history, everything = partial(client.history, "heating"), partial(client.history, "key/")
        for python, words, request in (
            (history, "history heating", "GET /v1/history/heating"),
            (
                partial(everything, prefix=True),
                "history --prefix key/",
                "GET /v1/history?prefix=key/",
            ),
            (partial(client.revert, "heating"), "revert heating", "POST /v1/revert/heating"),
            (partial(client.forget, "wifi"), "forget wifi", "POST /v1/forget/wifi"),
        ):
            calls = (python, partial(command, words), partial(over_http, *request.split()))
            gateway.close()  # it would time out meanwhile, and opens again by itself
            cells = " | ".join(f"{median_ms(call):.1f}" for call in calls)
            print(f"| `{words}` | {size} | {cells} |", flush=True)


def compare_calls(directory: Path) -> None:
    """Print the table of the calls, on a practice cluster without added delays."""
    raftpi = [sys.executable, "-m", "raftpi", "cluster"]
    subprocess.run([*raftpi, "start", "--timing", "wifi", "--dir", directory], check=True)
    print("| call | history | Python, ms | CLI, ms | HTTP, ms |\n|---|---|---|---|---|")
    try:
        with Client(LocalCluster.open(directory).endpoints()) as client:
            for size, key_count in (("small", 2), ("full", KEY_COUNT)):
                for number in range(DEPTH_COUNT):
                    client.transaction([Put(f"key/{key}", str(number)) for key in range(key_count)])
                    client.put("heating", str(number))
                change_count = len(client.history("", prefix=True).changes)
                time_calls(directory, client, f"{size}: {change_count} changes")
    finally:
        subprocess.run([*raftpi, "clean", "--dir", directory], check=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("wheel", type=Path, nargs="?", help="the wheel of 0.10.0")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--calls", action="store_true", help="time the three calls")
    arguments = parser.parse_args()
    if arguments.rounds < 2 or (arguments.wheel is None) != arguments.calls:
        parser.error("give either a wheel and at least two rounds, or --calls")
    with tempfile.TemporaryDirectory() as name:
        if arguments.calls:
            compare_calls(Path(name) / "cluster")
            return 0
        trees = prepare_trees(arguments.wheel, Path(name))
        return int(not all(list(compare(trees, arguments.rows, arguments.rounds))))


if __name__ == "__main__":
    sys.exit(main())
