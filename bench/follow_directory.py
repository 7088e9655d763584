"""Time and memory of `raftpi watch PREFIX/ --file DIR/`: `python -m bench.follow_directory`.

One node has a prefix for each number of files. A time lasts from the start of the command, or
from the start of a write, until the command has printed that it installed the last file. The memory
is the command's peak, from /proc, so this needs Linux. The figures are medians of rounds in which
the sizes take turns. The exit code is 1 if time or memory grow faster than the files, or if 100
files take more than 1.2 times the memory of `watch KEY --file FILE`.

With `--beside WHEEL`, this tree and that release follow 200 and then 20,000 small keys at the same
time. The figures are their processor time and memory while idle, and the processor time for one
change. Only this tree then gets a burst of writes while it is paused, and one more change. The exit
code is 1 if an idle figure is more than 1.1 times that of the release.
"""

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import NamedTuple

from bench.command_start import COMMAND
from bench.commands_beside_release import prepare_trees
from raftpi.client import Client, Put
from raftpi.local_cluster.cluster import LocalCluster

# 500 of them fit into one transaction.
FILE_BYTES = 2000
FILES_IN_SUBDIRECTORY = 50
MEMORY_LIMIT_RATIO = 1.2
KEY_COUNTS, BURST_COUNT, TRANSACTION_COUNT = (200, 20_000), 200, 200
# The report is written within ten seconds, and its connection is closed after ten more.
SETTLING_S, IDLE_S = 25, 60
IDLE_LIMIT_RATIO = 1.1


class Case(NamedTuple):
    file_count: int
    is_directory: bool = True


class Cost(NamedTuple):
    start_ms: float
    all_changed_ms: float
    one_changed_ms: float
    peak_mib: float


SINGLE_FILE = Case(1, is_directory=False)
CASES = (SINGLE_FILE, Case(1), Case(10), Case(100), Case(500))


def measure(client: Client, cluster: LocalCluster, case: Case, target: Path) -> Cost:
    prefix = f"{case.file_count}/"
    keys = [f"{prefix}{one // FILES_IN_SUBDIRECTORY}/{one}.conf" for one in range(case.file_count)]

    def write(count: int) -> None:
        client.transaction([Put(key, os.urandom(FILE_BYTES)) for key in keys[:count]])

    def installed_ms(count: int, began_s: float) -> float:
        assert command.stdout is not None
        for _ in range(count):
            if b"has the value" not in command.stdout.readline():
                sys.exit("the command has failed")
        return (time.perf_counter() - began_s) * 1000

    write(len(keys))
    name, file = (prefix, f"{target}/") if case.is_directory else (keys[0], str(target))
    words = ["watch", name, "--file", file, "--dir", str(cluster.directory)]
    began_s = time.perf_counter()
    with subprocess.Popen(
        [sys.executable, "-m", "raftpi", *words], stdout=subprocess.PIPE
    ) as command:
        try:
            times_ms = [installed_ms(len(keys), began_s)]
            for count in (len(keys), 1):
                began_s = time.perf_counter()
                write(count)
                times_ms.append(installed_ms(count, began_s))
            status = Path(f"/proc/{command.pid}/status").read_text(encoding="ascii")
        finally:
            command.terminate()
    (peak_kib,) = re.findall(r"VmHWM:\s*(\d+)", status)
    return Cost(*times_ms, int(peak_kib) / 1024)


def report(costs: dict[Case, Cost]) -> bool:
    """Print the figures, and return whether they are within the limits."""
    print("| files | start, ms | all change, ms | one changes, ms | peak memory, MiB |")
    print("|---|---|---|---|---|")
    for case, (*times_ms, peak_mib) in costs.items():
        name = case.file_count if case.is_directory else "1, as a single file"
        print(f"| {name} | {' | '.join(f'{one:.0f}' for one in times_ms)} | {peak_mib:.1f} |")
    growth = max(many / few for many, few in zip(costs[Case(500)], costs[Case(10)], strict=True))
    memory = costs[Case(100)].peak_mib / costs[SINGLE_FILE].peak_mib
    print(f"500 files beside 10: at most {growth:.1f} times (limit: 50)")
    print(f"memory of 100 files beside one: {memory:.2f} times (limit: {MEMORY_LIMIT_RATIO})")
    return growth <= 500 / 10 and memory <= MEMORY_LIMIT_RATIO


class Follower:
    """The command of one tree, which follows a prefix until `running` is closed."""

    def __init__(self, tree: Path, words: list[str], running: ExitStack) -> None:
        self.command = running.enter_context(
            subprocess.Popen(
                [sys.executable, "-S", "-c", COMMAND, *words],
                cwd=tree,
                env=os.environ | {"PYTHONPATH": os.pathsep.join([str(tree), *sys.path])},
                stdout=subprocess.PIPE,
            )
        )
        running.callback(self.command.kill)
        self._counted_s = 0.0

    def await_files(self, count: int) -> float:
        """Wait until so many files are written, and return `take_ms`."""
        assert self.command.stdout is not None
        if not all(b"has the value" in self.command.stdout.readline() for _ in range(count)):
            sys.exit("the command has failed")
        return self.take_ms()

    def take_ms(self) -> float:
        """Return the processor time since the last call."""
        before_s = self._counted_s
        self._counted_s = time.clock_gettime(~self.command.pid << 3 | 2)  # clock_getcpuclockid(3)
        return (self._counted_s - before_s) * 1000

    def memory_mib(self) -> float:
        status = Path(f"/proc/{self.command.pid}/status").read_text(encoding="ascii")
        (size_kib,) = re.findall(r"VmRSS:\s*(\d+)", status)
        return int(size_kib) / 1024


def compare(client: Client, cluster: LocalCluster, trees: list[Path], key_count: int) -> bool:
    """Print the rows for so many keys, and return whether the idle figures are within the limit."""
    prefix = f"{key_count}/"
    keys = [f"{prefix}{one // FILES_IN_SUBDIRECTORY}/{one}.conf" for one in range(key_count)]
    for first in range(0, key_count, TRANSACTION_COUNT):
        client.transaction([Put(key, "first") for key in keys[first : first + TRANSACTION_COUNT]])

    def row(what: str, other: float, own: float) -> float:
        print(f"| {key_count} | {what} | {other:.1f} | {own:.1f} | {own / other:.2f} |", flush=True)
        return own / other

    def change_ms(followers: list[Follower], value: str) -> list[float]:
        for one in followers:
            one.take_ms()
        client.put(keys[-1], value)
        # This tree first, or its time would include examinations during the wait for the release.
        return [one.await_files(1) for one in reversed(followers)][::-1]

    with ExitStack() as running:
        words = ["watch", prefix, "--dir", str(cluster.directory), "--timeout", "60", "--file"]
        both = [Follower(tree, [*words, f"{tree}/{prefix}"], running) for tree in trees]
        for one in both:
            one.await_files(key_count)
        times_ms = [change_ms(both, str(number)) for number in range(3)]
        row("one change, ms", *map(median, zip(*times_ms, strict=True)))
        for pause_s in (SETTLING_S, IDLE_S):
            time.sleep(pause_s)
            idle_ms = [one.take_ms() for one in both]
        ratios = [
            row(f"idle for {IDLE_S} s, ms", *idle_ms),
            row("idle, MiB", *(one.memory_mib() for one in both)),
        ]
        other, own = both
        other.command.kill()
        own.command.send_signal(signal.SIGSTOP)
        for key in keys[:BURST_COUNT]:
            client.put(key, "burst")
        own.command.send_signal(signal.SIGCONT)
        own.await_files(BURST_COUNT)
        print(f"| {key_count} | one change after a burst, ms | | {change_ms([own], '')[0]:.1f} | |")
    return max(ratios) <= IDLE_LIMIT_RATIO


def compare_all(client: Client, cluster: LocalCluster, trees: list[Path]) -> bool:
    print("| keys | what | other release | this tree | ratio |")
    print("|---|---|---|---|---|")
    results = [compare(client, cluster, trees, count) for count in KEY_COUNTS]
    return all(results)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="the number of rounds")
    parser.add_argument("--beside", type=Path, metavar="WHEEL", help="compare with this release")
    arguments = parser.parse_args()
    found: dict[Case, list[Cost]] = {case: [] for case in CASES}
    with tempfile.TemporaryDirectory() as name:
        trees = arguments.beside and prepare_trees(arguments.beside, Path(name))
        cluster = LocalCluster.create(Path(name, "cluster"), nodes=1, timing="wifi")
        try:
            cluster.start()
            with Client(cluster.endpoints(), timeout_s=60) as client:
                if trees:
                    return int(not compare_all(client, cluster, trees))
                for number, case in enumerate(CASES * arguments.rounds):
                    found[case].append(measure(client, cluster, case, Path(name, str(number))))
        finally:
            cluster.clean()
    medians = {case: Cost(*map(median, zip(*found[case], strict=True))) for case in CASES}
    return int(not report(medians))


if __name__ == "__main__":
    sys.exit(main())
