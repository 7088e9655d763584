"""Measure how long a program on a follower's board waits, on a simulated Wi-Fi. This needs root.

Each system has its own cluster and network. Their calls mostly wait, so they run at the same time.
etcd runs twice, with a client of the board's own member and with one of the leader, and the better
figure counts. With `--slow-cores`, both systems run as if a Pi 4 led two Zero 2 W.
Their speed is calibrated before each measurement, as `calibration.py` describes. A machine that
is too slow for that leaves the rows out.
"""

import argparse
import os
import statistics
import sys
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from operator import methodcaller
from pathlib import Path
from subprocess import Popen
from tempfile import TemporaryDirectory

from bench import calibration, results, wifi
from bench.compare import SYSTEMS, named_system
from bench.rows import PROFILES, ROUND_COUNT, WIFI_NETWORK
from bench.systems.cluster import NODES, Cluster
from bench.systems.etcd import EtcdAtLeader
from bench.turns.programs import ZERO_FACTOR

# The name of these rows in the stored results.
PROFILE = "board"
ROWS = ("get", "update", "put", "lock", "event")
# These also have the figure `lossy_p99_ms`.
LOSSY_ROWS = ("get", "put")
LOSS, LOSSY_CALL_COUNT = 0.01, 2000
# Between two calls, so that the nodes can finish the work of the first.
PAUSE_S = 0.002
# With slow cores, this figure has the time of the fixed work before each measurement.
WORK = "work_ms"
AT_LEADER = "etcd at the leader"
# How many times as long as the reference core a core of a Pi 4 is assumed to need.
PI_4_FACTOR = 4

# By row and system.
Found = dict[str, dict[str, results.Figures]]


class Boards:
    """A cluster with a program on one follower's board, and a watcher on that of the other."""

    def __init__(self, cluster: Cluster, link: wifi.Link) -> None:
        self._cluster, self._term, self._link = cluster, cluster.term, link
        # A watch stays with the node that answers first, so the links must already be slow.
        self._set_links(link)
        self._program, self._watcher = map(cluster.board_program, cluster.followers)
        _call(self._watcher, "watch")
        # This writes the key, and opens connections and sessions.
        for row in ("put", *ROWS):
            self._time_ms(row)

    def slow_down(self, leader_factor: float, follower_factor: float) -> None:
        self._cluster.slow_down(leader_factor, follower_factor)

    def median_ms(self, row: str, seconds: float) -> float:
        self._set_links(self._link)
        end_s, times_ms = time.monotonic() + seconds, [self._time_ms(row)]
        while time.monotonic() < end_s:
            times_ms.append(self._time_ms(row))
        return statistics.median(times_ms)

    def lossy_p99_ms(self, row: str, count: int) -> float:
        self._set_links(replace(self._link, loss=LOSS))
        return sorted(self._time_ms(row) for _ in range(count))[count * 99 // 100]

    def has_same_term(self) -> bool:
        self._cluster.settle()
        return self._cluster.term == self._term

    def _set_links(self, link: wifi.Link) -> None:
        for node in NODES:
            self._cluster.network.set_link(node, link)

    def _time_ms(self, row: str) -> float:
        time.sleep(PAUSE_S)
        began_s, ended_s = _call(self._program, row)
        if row == "event":
            _, ended_s = _read_times_s(self._watcher)
        return 1000 * (ended_s - began_s)


def _call(program: Popen[str], name: str) -> Sequence[float]:
    print(name, file=program.stdin, flush=True)
    return _read_times_s(program)


def _read_times_s(program: Popen[str]) -> Sequence[float]:
    if not (line := program.stdout.readline()):
        raise RuntimeError("a program on a board has ended")
    return [float(word) for word in line.split()]


def calibrate(boards: Iterable[Boards], speed: float) -> float:
    """Give all cores this part of their assumed speed. Return the time of the fixed work in ms."""
    work_s = calibration.measure_work_s()
    factors = [calibration.own_factor(x / speed, work_s) for x in (PI_4_FACTOR, ZERO_FACTOR)]
    for each in boards:
        each.slow_down(*factors)
    return 1000 * work_s


def measure(options: argparse.Namespace) -> Found:
    """Print each figure, and return all.

    Raises MachineTooSlow, and RuntimeError if there was an election.
    """
    systems = dict(options.systems)
    if "etcd" in systems:
        systems[AT_LEADER] = EtcdAtLeader
    settings = WIFI_NETWORK._replace(has_slow_cores=options.slow_cores is not None)
    link = wifi.CABLE if options.cables else wifi.WIFI
    found: Found = {row: {name: {} for name in systems} for row in options.rows}
    would_compete_for_processors = options.cables or settings.has_slow_cores
    thread_count = 1 if options.in_turns or would_compete_for_processors else len(systems)
    with ThreadPoolExecutor(thread_count) as threads, ExitStack() as stack:
        boards = {}
        for name, make in systems.items():
            directory = Path(stack.enter_context(TemporaryDirectory(prefix="raftpi-bench-")))
            cluster = make(directory, PROFILES["card"].sync_s, settings)
            boards[name] = Boards(stack.enter_context(cluster), link)

        def add(row: str, figure: str, method: methodcaller) -> None:
            for name, value in zip(boards, threads.map(method, boards.values()), strict=True):
                found[row][name].setdefault(figure, []).append(round(value, 3))
                print(_line(row, figure, name, value), flush=True)

        for row in list(found) * options.rounds:
            if options.slow_cores is not None:
                work_ms = calibrate(boards.values(), options.slow_cores)
                print(f"the fixed work takes {work_ms:.1f} ms", flush=True)
                for figures in found[row].values():
                    figures.setdefault(WORK, []).append(round(work_ms, 3))
            add(row, "value", methodcaller("median_ms", row, options.seconds))
        for row in found:
            if row in LOSSY_ROWS and options.calls:
                add(row, "lossy_p99_ms", methodcaller("lossy_p99_ms", row, options.calls))
        for name, each in boards.items():
            if not each.has_same_term():
                raise RuntimeError(f"{name} had an election, so the program's board may have led")
    return found


def profile_of(speed: float | None) -> str:
    """Return the name in the stored results of the rows with slow cores of this speed."""
    return PROFILE if speed is None else f"{PROFILE}, slow cores at {speed:g}"


def keep_better_of_etcd(found: Found) -> None:
    """Give `etcd` the lower one of its two results for each figure, and remove the other."""
    for by_system in found.values():
        for figure, values in by_system.pop(AT_LEADER, {}).items():
            etcd = by_system["etcd"]
            etcd[figure] = min(etcd[figure], values, key=statistics.median)


def _line(row: str, figure: str, system: str, value_ms: float) -> str:
    return f"{row:7}{figure:13}{system:20}{value_ms:8.2f} ms"


def _print_medians(found: Found) -> None:
    print("\nMedians of the rounds; the first system divided by this one")
    for row, by_system in found.items():
        for figure, first in next(iter(by_system.values())).items():
            if figure == WORK:
                continue
            for place, (system, figures) in enumerate(by_system.items()):
                median_ms = statistics.median(figures[figure])
                ratio = f" ratio={statistics.median(first) / median_ms:.2f}" if place else ""
                print(_line(row, figure, system, median_ms) + ratio)


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.on_a_board", description=__doc__)
    add = parser.add_argument
    add("--rows", nargs="+", choices=ROWS, default=ROWS)
    add("--systems", nargs="+", type=named_system, default=SYSTEMS, help="raftpi, etcd, or trees")
    add("--rounds", type=int, default=ROUND_COUNT)
    add("--seconds", type=float, default=5, help="for each median in each round")
    add("--calls", type=int, default=LOSSY_CALL_COUNT, help="for each percentile; 0 leaves it out")
    add("--in-turns", action="store_true", help="measure one system at a time")
    add("--cables", action="store_true", help="in place of Wi-Fi; implies --in-turns")
    add(
        "--slow-cores",
        nargs="?",
        const=1.0,
        type=float,
        metavar="SPEED",
        help="as if a Pi 4 led two Zero 2 W, or at this part of their speed; implies --in-turns",
    )
    add("--store", action="store_true", help="replace these rows in the results of the manual")
    options = parser.parse_args(words)
    systems = dict(options.systems)
    if options.rounds < 1 or options.calls < 0:
        parser.error("--rounds must be at least 1, and --calls at least 0")
    if options.slow_cores is not None and not 0 < options.slow_cores <= PI_4_FACTOR:
        parser.error(f"the speed of --slow-cores must be above 0, and at most {PI_4_FACTOR}")
    if options.store:
        if options.cables or not systems.keys() >= SYSTEMS.keys():
            parser.error("--store needs raftpi and etcd on Wi-Fi")
        if options.slow_cores is None and options.calls < LOSSY_CALL_COUNT:
            parser.error(f"--store needs at least {LOSSY_CALL_COUNT} calls")
        if not results.is_comparable():
            parser.error("no results of this machine and these versions are stored: run make bench")
    if os.getuid():
        parser.error("the simulated network needs root")
    return options


def main() -> None:
    options = parse(sys.argv[1:])
    try:
        found = measure(options)
    except calibration.MachineTooSlow as reason:
        print(f'The rows of "{profile_of(options.slow_cores)}" are left out: {reason}.')
        return
    keep_better_of_etcd(found)
    _print_medians(found)
    if options.store:
        profile = profile_of(options.slow_cores)
        results.write({profile: {row: {s: found[row][s] for s in SYSTEMS} for row in found}})


if __name__ == "__main__":
    main()
