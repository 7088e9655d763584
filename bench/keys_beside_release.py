"""Compare calls on keys with another release: `python -m bench.keys_beside_release OTHER_TREE`.

Three nodes of each source tree run at the same time. A program on a follower of each cluster uses
the library of its tree, and the two take turns, as in `bench.beside_release`. The update runs on
simulated Wi-Fi, which needs root, and all else on the loopback interface.

The exit code is 1 if a ratio is above its limit. The limits are for a comparison with 0.9.0.
"""

import argparse
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path

from bench.beside_release import LIMIT_RATIO, Pair, print_row, program_on_follower, take_turns
from bench.systems.cluster import NODES, OWN_TREE, Settings
from bench.systems.raftpi import Raftpi
from bench.timed_calls import DELETION, GET, LONG_LIST, PUT, SHORT_LIST, UPDATE
from bench.wifi import WIFI

LIMITS = {
    PUT: LIMIT_RATIO,
    GET: LIMIT_RATIO,
    SHORT_LIST: 1.03,
    LONG_LIST: 1.15,
    DELETION: 0.6,
    UPDATE: 1.05,
}


def measure(
    trees: list[Path], round_counts: Mapping[str, int], *, on_wifi: bool
) -> Iterator[tuple[str, list[Pair]]]:
    """Start a cluster of each tree, and yield each operation with its rounds, in ms."""
    settings = Settings(timing="wifi", has_network=on_wifi)
    with ExitStack() as stack:
        programs = []
        for tree in trees:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            cluster = stack.enter_context(Raftpi(directory, 0, settings, tree))
            for node in NODES if on_wifi else ():
                cluster.network.set_link(node, WIFI)
            programs.append(stack.enter_context(program_on_follower(cluster, tree)))
        for name, count in round_counts.items():
            yield name, [take_turns(programs, name, number) for number in range(count)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="the source tree of another release")
    parser.add_argument("--rounds", type=int, default=80, help="the number of rounds of calls")
    parser.add_argument("--deletions", type=int, default=5, help="the rounds of the deletion")
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.deletions) < 2:
        parser.error("at least two rounds are needed")
    trees = [arguments.other.resolve(), OWN_TREE]
    counts = dict.fromkeys((PUT, GET, SHORT_LIST, LONG_LIST), arguments.rounds)
    rounds = dict(measure(trees, counts | {DELETION: arguments.deletions}, on_wifi=False))
    rounds |= measure(trees, {UPDATE: arguments.rounds}, on_wifi=True)
    print("| what | other tree | this tree | ratio | quartiles of the ratio |")
    print("|---|---|---|---|---|")
    too_slow = [name for name in rounds if print_row(f"{name}, ms", rounds[name]) > LIMITS[name]]
    for name in too_slow:
        print(f"{name}: the ratio is above {LIMITS[name]}", file=sys.stderr)
    return int(bool(too_slow))


if __name__ == "__main__":
    sys.exit(main())
