"""Time imports and restores: `python -m bench.import_beside_release WHEEL`.

Three nodes of this tree and three of the wheel run at the same time, with 8 ms added to each sync.
`raftpi import DIR` of this tree writes 10 and 500 files of 1 KB, all changed. Then the commands of
both trees take turns with `restore --prefix` of keys that each have a TTL of their own.

The exit code is 1 if the time or the memory of an import grows faster than its files, or if the
restore takes more than a third of the time. That limit is for a comparison with 0.10.0.
"""

import argparse
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from bench.beside_release import print_row
from bench.commands_beside_release import cost, prepare_trees
from bench.systems.cluster import Settings
from bench.systems.raftpi import Raftpi
from raftpi.config.file import load_config
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import BackupHeader, write_backup

SYNC_S = 0.008
FILE_COUNTS, FILE_LINE_COUNT, IMPORT_COUNT = (10, 500), 50, 5
RESTORE_RATIO = 1 / 3
DAY_MS = 86_400_000


class Cost(NamedTuple):
    """What one run of a command takes."""

    time_ms: float
    processor_ms: float
    peak_mib: float


LABELS = ("time, ms", "processor time, ms", "peak memory, MiB")


def run(tree: Path, cluster: Raftpi, words: Sequence[str]) -> Cost:
    """Run a command of this tree against the cluster."""
    members = load_config(cluster.directory / "pi1" / "raftpi.toml").members
    endpoints = ",".join(member.client for member in members)
    options = ["--endpoints", endpoints, "--key", str(cluster.directory / "client.key")]
    began_s = time.perf_counter()
    processor_ms, peak_mib = cost(tree, [*words, *options, "--timeout", "60"])
    return Cost(1000 * (time.perf_counter() - began_s), processor_ms, peak_mib)


def import_cost(tree: Path, cluster: Raftpi, file_count: int) -> Cost:
    """Return the medians of several imports of a directory, in each of which all files differ."""
    directory = cluster.directory / f"files-{file_count}"
    directory.mkdir()
    costs = []
    for version in range(IMPORT_COUNT):
        text = "".join(f"setting_{line:03} = {version:05}\n" for line in range(FILE_LINE_COUNT))
        for number in range(file_count):
            (directory / f"{number}.conf").write_text(text)
        words = ["import", str(directory), "--prefix", f"{directory.name}/", "--delete"]
        costs.append(run(tree, cluster, words))
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


def save_expiring_keys(path: Path, prefix: str, key_count: int) -> None:
    """Write a backup whose keys each have their own lease."""
    header = BackupHeader(
        cluster_id=1, revision=key_count, term=1, level=2, longest_ttl_ms=10_000, made=""
    )
    items = (
        ExpiringItem(
            key=f"{prefix}{number:07}".encode(),
            value=b"21.5",
            revision=number,
            lease=number,
            left_ms=DAY_MS + number,
        )
        for number in range(1, key_count + 1)
    )
    with path.open("wb") as file:
        write_backup(file, header, items)


def compare_imports(tree: Path, cluster: Raftpi) -> bool:
    """Print the table of the imports, and return whether they grow no faster than the files."""
    few, many = FILE_COUNTS
    costs = [import_cost(tree, cluster, count) for count in FILE_COUNTS]
    print(f"| import of a directory | {few} files | {many} files |\n|---|---|---|")
    for label, small, large in zip(LABELS, *costs, strict=True):
        print(f"| {label} | {small:.0f} | {large:.0f} |")
    return all(large / small <= many / few for small, large in zip(*costs, strict=True))


def compare_restores(clusters: dict[Path, Raftpi], key_count: int, round_count: int) -> bool:
    """Print the table of the restores, and return whether the second tree is fast enough."""
    trees, rounds = list(clusters), []
    for number in range(round_count):
        path, prefix = trees[0].parent / "keys.jsonl", f"round-{number}/"
        save_expiring_keys(path, prefix, key_count)
        words = ["restore", str(path), "--prefix", prefix]
        costs = {
            tree: run(tree, clusters[tree], words) for tree in trees[:: -1 if number % 2 else 1]
        }
        rounds.append([costs[tree] for tree in trees])
    print(f"\n| restore of {key_count} keys | other release | this tree | ratio | its quartiles |")
    print("|---|---|---|---|---|")
    ratios = [
        print_row(label, [(other[column], own[column]) for other, own in rounds])
        for column, label in enumerate(LABELS)
    ]
    return ratios[0] <= RESTORE_RATIO


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("wheel", type=Path, help="the wheel of another release")
    parser.add_argument("--keys", type=int, default=10_000, help="the keys of a restore")
    parser.add_argument("--rounds", type=int, default=2, help="the rounds of restores")
    arguments = parser.parse_args()
    if arguments.rounds < 2:
        parser.error("at least two rounds are needed")
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        other, own = prepare_trees(arguments.wheel, directory)
        clusters = {}
        for tree in (other, own):
            home = directory / f"cluster-{tree.name}"
            home.mkdir()
            clusters[tree] = stack.enter_context(Raftpi(home, SYNC_S, Settings("wifi"), tree))
        is_linear = compare_imports(own, clusters[own])
        is_fast = compare_restores(clusters, arguments.keys, arguments.rounds)
    return int(not (is_linear and is_fast))


if __name__ == "__main__":
    sys.exit(main())
