"""Compare everyday costs with another release: `python -m bench.beside_release OTHER_TREE`.

Three boards of each source tree run at the same time, as in `bench.idle_board --loopback`. First
they are idle. Then a program on a follower of each cluster uses the library of its tree, and the
two take turns in short rounds. A figure is the median of the rounds, and a ratio the median of the
ratios within each round. With `.` as the other tree, the ratios show the noise.

The exit code is 1 if something costs more than 1.05 times as much, or if the start of a watch costs
more than one linearizable read more. With TMPDIR=/dev/shm, no disk hides the cost of a put.
"""

import argparse
import os
import statistics
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from bench.idle_board import Boards, rest, run_phases
from bench.systems.cluster import OWN_TREE, Settings
from bench.systems.raftpi import Raftpi
from bench.timed_calls import CHANGE, GET, PUT, WATCH_START
from raftpi.config.file import load_config

LIMIT_RATIO, LIMIT_READS = 1.05, 1.0
TURN_S, WINDOW_S = 0.15, 5.0
IDLE_UNITS = ("daemon", "gateway")
# The results of one round, for the other tree and for this one.
Pair = Sequence[float]


@contextmanager
def program_on_follower(boards: Raftpi, tree: Path) -> Iterator[subprocess.Popen[str]]:
    """Run our `bench.timed_calls` with the library of `tree`, whose own copy may lack calls."""
    node = boards.followers[0]
    config = load_config(boards.directory / f"pi{node}" / "raftpi.toml")
    [endpoint] = [member.client for member in config.members if member.id == node]
    prefix = boards.network.prefix(node) if boards.settings.has_network else []
    with subprocess.Popen(
        [
            *prefix,
            sys.executable,
            "-P",
            OWN_TREE / "bench" / "timed_calls.py",
            endpoint,
            boards.directory / "client.key",
        ],
        cwd=boards.directory,
        env=os.environ | {"PYTHONPATH": str(tree)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as program:
        yield program


def turn_ms(program: subprocess.Popen[str], operation: str) -> float:
    assert program.stdout is not None
    print(TURN_S, operation, file=program.stdin, flush=True)
    return float(program.stdout.readline())


def take_turns(programs: Sequence[subprocess.Popen[str]], operation: str, number: int) -> Pair:
    """Run one round, and return the time of each program. Which begins depends on `number`."""
    order = programs if number % 2 else reversed(programs)
    times_ms = {program: turn_ms(program, operation) for program in order}
    return [times_ms[program] for program in programs]


def measure_calls(
    clusters: list[Boards], trees: list[Path], round_count: int
) -> dict[str, list[Pair]]:
    """Return the rounds of each operation, in ms."""
    rounds: dict[str, list[Pair]] = {name: [] for name in (PUT, GET, CHANGE, WATCH_START)}
    with ExitStack() as stack:
        programs = list(map(stack.enter_context, map(program_on_follower, clusters, trees)))
        for number in range(round_count):
            for operation, pairs in rounds.items():
                pairs.append(take_turns(programs, operation, number))
            for boards in clusters:
                boards.read_notifications()
    return rounds


def measure_idle(clusters: list[Boards], window_count: int) -> dict[str, list[Pair]]:
    """Return the windows of each unit, in seconds of processor time per hour."""
    windows = [rest(clusters, WINDOW_S) for _ in range(window_count)]
    return {unit: [[cost[unit] for cost in costs] for costs in windows] for unit in IDLE_UNITS}


def print_row(name: str, pairs: list[Pair]) -> float:
    """Print the medians, and the ratio with its quartiles. Return the ratio."""
    other, own = map(statistics.median, zip(*pairs, strict=True))
    ratios = [pair[1] / pair[0] for pair in pairs]
    low, ratio, high = statistics.quantiles(ratios, method="inclusive")
    print(f"| {name} | {other:.3f} | {own:.3f} | {ratio:.3f} | {low:.2f} to {high:.2f} |")
    return ratio


def added_reads(rounds: dict[str, list[Pair]]) -> float:
    """Return how much longer the start of a watch takes, in gets of the other tree."""
    pairs = zip(rounds[WATCH_START], rounds[GET], strict=True)
    return statistics.median((start[1] - start[0]) / get[0] for start, get in pairs)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="the source tree of another release")
    parser.add_argument("--timing", default="wifi")
    parser.add_argument("--rounds", type=int, default=80, help="the number of rounds of calls")
    parser.add_argument("--windows", type=int, default=12, help="the number of idle windows")
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.windows) < 2:
        parser.error("at least two rounds and two windows are needed")
    trees = [arguments.other.resolve(), OWN_TREE]
    with closing(run_phases(trees, Settings(timing=arguments.timing))) as phases:
        _, clusters = next(phases)
        idle = measure_idle(clusters, arguments.windows)
        calls = measure_calls(clusters, trees, arguments.rounds)
    print("| what | other tree | this tree | ratio | quartiles of the ratio |")
    print("|---|---|---|---|---|")
    ratios = [print_row(f"idle {unit}, s per hour", pairs) for unit, pairs in idle.items()]
    ratios += [print_row(f"{name}, ms", calls[name]) for name in (PUT, GET, CHANGE)]
    print_row(f"{WATCH_START}, ms", calls[WATCH_START])
    reads = added_reads(calls)
    print(f"\nThe start of a watch costs {reads:.2f} linearizable reads more.")
    return int(max(ratios) > LIMIT_RATIO or reads > LIMIT_READS)


if __name__ == "__main__":
    sys.exit(main())
