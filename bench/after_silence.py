"""Compare the first call after a minute of silence with another release (root).

    python -m bench.after_silence OTHER_TREE [TRIAL ...]

Each source tree has three nodes and many clients on a simulated network. Every client makes a call,
rests, and makes another one, which is measured. The trees take turns. In all trials but the first,
nodes lose their power five seconds before the rest ends.

The exit code is 1 if a call takes more than 1.05 times as long, or if the outcomes differ.
"""

import argparse
import statistics
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench.beside_release import LIMIT_RATIO
from bench.systems.cluster import COMPUTER, NODES, OWN_TREE, Settings
from bench.systems.raftpi import Raftpi
from bench.timed_calls import GET, PUT

SILENCE_S = 60.0
# Long enough for an election, whose time is random.
AFTER_CUT_S = 5.0
# Between two calls, so that the nodes can finish the work of the first.
PAUSE_S = 0.05


class Trial(NamedTuple):
    """`cut` returns the nodes that lose their power. Each operation has `client_count` clients."""

    cut: Callable[[Raftpi], Sequence[int]]
    client_count: int


TRIALS = {
    "no-cut": Trial(lambda nodes: [], 20),
    "leader": Trial(lambda nodes: [nodes.leader], 20),
    "follower": Trial(lambda nodes: nodes.followers[:1], 20),
    # Each call waits for its timeout.
    "all": Trial(lambda nodes: NODES, 2),
}


class Call(NamedTuple):
    time_ms: float
    outcome: str


# The calls of one client of the other tree and of one of this tree.
Pair = tuple[Call, Call]


class Nodes(Raftpi):
    """A cluster, and a program with the library of the same tree."""

    def start_clients(self, count: int) -> None:
        words = ["bench.silent_clients", self._endpoints(), self._key_path, count]
        self._program = self._start_on_board(COMPUTER, [sys.executable, "-m", *words], self._tree)

    def call(self, client: int, operation: str) -> Call:
        assert self._program.stdout is not None
        print(client, operation, file=self._program.stdin, flush=True)
        time_ms, outcome = self._program.stdout.readline().split()
        return Call(float(time_ms), outcome)

    def cut_power(self, node: int) -> None:
        """The link goes first, so nobody sees a connection end."""
        self.network.unplug(node)
        self.kill(node)


def run_round(trees: list[Path], timing: str, trial: Trial) -> dict[str, list[Pair]]:
    """Run a trial on new clusters, and return the calls of each operation."""
    operations = [PUT, GET] * trial.client_count
    pairs: dict[str, list[Pair]] = {PUT: [], GET: []}
    with ExitStack() as stack:
        clusters = []
        for tree in trees:
            directory = Path(stack.enter_context(TemporaryDirectory()))
            nodes = stack.enter_context(
                Nodes(directory, 0, Settings(timing, has_network=True), tree)
            )
            nodes.start_clients(len(operations))
            clusters.append(nodes)
        for client in range(len(operations)):
            for nodes in clusters:
                nodes.call(client, PUT)
        time.sleep(SILENCE_S - AFTER_CUT_S)
        for nodes in clusters:
            nodes.settle()
            for node in trial.cut(nodes):
                nodes.cut_power(node)
        time.sleep(AFTER_CUT_S)
        other, own = clusters
        for client, operation in enumerate(operations):
            calls = {}
            for nodes in (other, own) if len(pairs[operation]) % 2 else (own, other):
                time.sleep(PAUSE_S)
                calls[nodes] = nodes.call(client, operation)
            pairs[operation].append((calls[other], calls[own]))
    return pairs


def print_row(name: str, pairs: list[Pair]) -> bool:
    """Print the times and the outcomes. Return whether this tree is as good as the other one."""
    cells = []
    outcomes = []
    for calls in zip(*pairs, strict=True):
        times_ms = [call.time_ms for call in calls]
        counts = Counter(call.outcome for call in calls)
        outcomes.append(counts)
        cells.append(f"{statistics.median(times_ms):.2f} ({max(times_ms):.1f})")
        cells.append(", ".join(f"{count} {outcome}" for outcome, count in counts.items()))
    ratio = statistics.median(own.time_ms / other.time_ms for other, own in pairs)
    print(f"| {name} | {' | '.join(cells)} | {ratio:.3f} |", flush=True)
    return ratio <= LIMIT_RATIO and outcomes[0] == outcomes[1]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="the source tree of another release")
    parser.add_argument("trials", nargs="*", default=list(TRIALS), help=", ".join(TRIALS))
    parser.add_argument("--timing", default="wifi")
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    trees = [arguments.other.resolve(), OWN_TREE]
    print("| cut, call | other tree, ms (longest) | outcomes | this tree | outcomes | ratio |")
    print("|---|---|---|---|---|---|")
    results = []
    for name in arguments.trials:
        rounds = [run_round(trees, arguments.timing, TRIALS[name]) for _ in range(arguments.rounds)]
        for operation in (PUT, GET):
            pairs = [pair for one in rounds for pair in one[operation]]
            results.append(print_row(f"{name}, {operation}", pairs))
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
