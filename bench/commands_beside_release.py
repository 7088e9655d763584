"""Compare commands with another release: `python -m bench.commands_beside_release WHEEL`.

`raftpi get` and an import of 50,000 lines run against one node, in turns with this tree and with
the wheel. Each import changes all values. The figures are the processor time and the peak memory
of the command, as in `bench.beside_release`. The exit code is 1 if a ratio is above 1.05.
"""

import argparse
import compileall
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from itertools import count
from pathlib import Path

from bench.beside_release import LIMIT_RATIO, print_row
from bench.command_start import COMMAND
from bench.systems.cluster import OWN_TREE
from raftpi.local_cluster.cluster import LocalCluster

LINE_COUNT = 50_000
GETS_PER_IMPORT = 5
# The peak memory of a process includes that of its parent, so a small parent starts the command.
PARENT = """
import os, sys
_, status, usage = os.wait4(os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ), 0)
print()
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
sys.exit(status != 0)
"""


def cost(tree: Path, words: Sequence[str]) -> tuple[float, float]:
    """Run a command of this tree. Return its processor time in ms, and its peak memory in MiB."""
    result = subprocess.run(
        [sys.executable, "-S", "-c", PARENT, sys.executable, "-S", "-c", COMMAND, *words],
        cwd=tree,
        env=os.environ | {"PYTHONPATH": os.pathsep.join([str(tree), *sys.path])},
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode:
        sys.exit(result.stderr)
    time_s, peak_kib = result.stdout.splitlines()[-1].split()
    return float(time_s) * 1000, int(peak_kib) / 1024


def compare(
    name: str, trees: Sequence[Path], next_words: Callable[[], list[str]], round_count: int
) -> float:
    """Print the rows of a command, and return the higher ratio. The first round does not count."""
    times_ms, peaks_mib = [], []
    for number in range(1 + round_count):
        costs = {tree: cost(tree, next_words()) for tree in trees[:: 1 if number % 2 else -1]}
        times_ms.append([costs[tree][0] for tree in trees])
        peaks_mib.append([costs[tree][1] for tree in trees])
    return max(
        print_row(f"{name}, ms", [*times_ms[1:]]), print_row(f"{name}, MiB", [*peaks_mib[1:]])
    )


def prepare_trees(wheel: Path, directory: Path) -> list[Path]:
    """Return the unpacked wheel and a copy of this tree, both compiled."""
    other, own = directory / "old", directory / "new"
    shutil.unpack_archive(wheel, other, "zip")
    shutil.copytree(OWN_TREE / "raftpi", own / "raftpi")
    compileall.compile_dir(directory, quiet=1, force=True)
    return [other, own]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("wheel", type=Path, help="the wheel of another release")
    parser.add_argument("--rounds", type=int, default=10, help="the number of rounds of imports")
    arguments = parser.parse_args()
    if arguments.rounds < 2:
        parser.error("at least two rounds are needed")
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        trees = prepare_trees(arguments.wheel, directory)
        cluster = LocalCluster.create(directory / "cluster", nodes=1, timing="wifi")
        options = ["--dir", str(cluster.directory), "--timeout", "60"]
        versions = count()

        def next_import() -> list[str]:
            path, version = directory / "keys.jsonl", next(versions)
            with path.open("w", encoding="ascii") as file:
                for number in range(LINE_COUNT):
                    key = {"key": f"room/{number}", "value": f"{version} of {number}"}
                    print(json.dumps(key | {"revision": number + 1}), file=file)
            return ["import", str(path), *options]

        print("| what | other release | this tree | ratio | quartiles of the ratio |")
        print("|---|---|---|---|---|")
        try:
            cluster.start()
            get_count = GETS_PER_IMPORT * arguments.rounds
            ratios = [
                compare("import", trees, next_import, arguments.rounds),
                compare("get", trees, lambda: ["get", "room/1", *options], get_count),
            ]
        finally:
            cluster.clean()
    return int(max(ratios) > LIMIT_RATIO)


if __name__ == "__main__":
    sys.exit(main())
