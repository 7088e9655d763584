"""Time and memory of `raftpi watch PREFIX/ --file DIR/`: `python -m bench.follow_directory`.

One node has a prefix for each number of files. A time lasts from the start of the command, or
from the start of a write, until the command has printed that it installed the last file. The memory
is the command's peak, from /proc, so this needs Linux. The figures are medians of rounds in which
the sizes take turns. The exit code is 1 if time or memory grow faster than the files, or if 100
files take more than 1.2 times the memory of `watch KEY --file FILE`.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import NamedTuple

from raftpi.client import Client, Put
from raftpi.local_cluster.cluster import LocalCluster

# 500 of them fit into one transaction.
FILE_BYTES = 2000
FILES_IN_SUBDIRECTORY = 50
MEMORY_LIMIT_RATIO = 1.2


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


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="the number of rounds")
    arguments = parser.parse_args()
    found: dict[Case, list[Cost]] = {case: [] for case in CASES}
    with tempfile.TemporaryDirectory() as name:
        cluster = LocalCluster.create(Path(name, "cluster"), nodes=1, timing="wifi")
        try:
            cluster.start()
            with Client(cluster.endpoints(), timeout_s=60) as client:
                for number, case in enumerate(CASES * arguments.rounds):
                    found[case].append(measure(client, cluster, case, Path(name, str(number))))
        finally:
            cluster.clean()
    medians = {case: Cost(*map(median, zip(*found[case], strict=True))) for case in CASES}
    return int(not report(medians))


if __name__ == "__main__":
    sys.exit(main())
