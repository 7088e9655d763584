"""Time `raftpi import DIR` until three devices have confirmed it: `python -m bench.push`.

Three nodes and three followers run on this computer. Each follower has a check and a reload that do
nothing. All files differ, and have 1 KB. The pushes are so far apart that no follower must pause.
The figures are medians, and include the start of the command.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from raftpi.cli.follow.reporter import GAP_S
from raftpi.local_cluster.cluster import LocalCluster

FILE_COUNTS = (10, 500)
FOLLOWER_COUNT = 3
RAFTPI = (sys.executable, "-m", "raftpi")


def push_s(cluster: LocalCluster, directory: Path, file_count: int, version: int) -> float:
    """Change all files, and return the time of their import."""
    for number in range(file_count):
        (directory / f"{number}.conf").write_text(f"setting = {version:09}\n" * 50)
    words = ["import", directory, "--prefix", f"{directory.name}/", "--dir", cluster.directory]
    began_s = time.perf_counter()
    subprocess.run([*RAFTPI, *map(str, words)], check=True, capture_output=True)
    return time.perf_counter() - began_s


def measure(cluster: LocalCluster, home: Path, file_count: int, round_count: int) -> list[float]:
    """Return the median time of a push without followers, and with them."""
    directory = home / f"files-{file_count}"
    directory.mkdir()
    alone_s = [push_s(cluster, directory, file_count, -one) for one in range(round_count)]
    with ExitStack() as stack:
        for number in range(FOLLOWER_COUNT):
            words = ["watch", f"{directory.name}/", "--file", f"{directory}-{number}/"]
            words += ["--check", "true", "--reload", "true", "--dir", str(cluster.directory)]
            follower = subprocess.Popen([*RAFTPI, *words], stdout=subprocess.DEVNULL)
            stack.enter_context(follower)
            stack.callback(follower.terminate)
        time.sleep(GAP_S)
        confirmed_s = []
        for version in range(1, round_count + 1):
            time.sleep(GAP_S + 1)
            confirmed_s.append(push_s(cluster, directory, file_count, version))
    return [median(alone_s), median(confirmed_s)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="the number of pushes of each size")
    round_count = parser.parse_args().rounds
    print("| files | without followers, s | until all have confirmed, s |\n|---|---|---|")
    with tempfile.TemporaryDirectory() as name:
        cluster = LocalCluster.create(Path(name, "cluster"), nodes=3, timing="wifi")
        try:
            cluster.start()
            for count in FILE_COUNTS:
                alone_s, confirmed_s = measure(cluster, Path(name), count, round_count)
                print(f"| {count} | {alone_s:.2f} | {confirmed_s:.2f} |")
        finally:
            cluster.clean()


if __name__ == "__main__":
    main()
