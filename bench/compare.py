"""Compare raftpi with etcd on this machine, in alternating rounds.

The rows on the simulated network and the row `disk` need root. The variable ETCD may name the
program etcd. If a measurement fails, the others go on, and the exit code is 1.
"""

import argparse
import math
import os
import statistics
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from itertools import groupby, product
from pathlib import Path

from bench import results
from bench.disk_image import mounted_image
from bench.load.connection import Failed
from bench.rows import PROFILES, ROWS, Profile, Row
from bench.run import Run
from bench.systems.cluster import Cluster, Settings
from bench.systems.etcd import Etcd
from bench.systems.raftpi import Raftpi

MakeCluster = Callable[[Path, float, Settings], Cluster]
# The rows of each profile.
Plan = dict[str, list[str]]
SYSTEMS: dict[str, MakeCluster] = {"raftpi": Raftpi, "etcd": Etcd}
ATTEMPT_COUNT = 4


def measure(cluster: Cluster, profile: Profile, row: Row, scale: float = 1.0) -> dict[str, float]:
    """Return the value of a row, the elections that no fault has caused, and the other figures.

    If the leader changes, the clients are at the wrong node, so the row is measured again.
    """
    elections = 0
    # The leader may have changed while another system had its turn.
    cluster.settle()
    for _ in range(ATTEMPT_COUNT):
        run, term, failure = Run(cluster, profile.sync_s, row.seconds * scale), cluster.term, None
        try:
            value = row.measure(run)
        except Failed as error:
            failure = error
        cluster.disconnect()
        cluster.settle()
        if row.is_fault:
            run.figures["new_terms"] = cluster.term - term
        if row.is_fault or cluster.term == term:
            if failure is not None:
                raise failure
            return {"value": value, "elections": elections, **run.figures}
        elections += cluster.term - term
    raise Failed(f"the leader has changed in each of {ATTEMPT_COUNT} attempts")


@contextmanager
def new_cluster(make: MakeCluster, profile: Profile, row: Row) -> Iterator[Cluster]:
    with (
        mounted_image() if row.needs_own_disk else nullcontext() as disk,
        tempfile.TemporaryDirectory(prefix="raftpi-bench-", dir=disk) as directory,
        make(Path(directory), profile.sync_s, row.settings) as cluster,
    ):
        yield cluster


def one_round(
    systems: dict[str, MakeCluster], profile: Profile, rows: Sequence[str], scale: float
) -> Iterator[tuple[str, str, dict[str, float]]]:
    """Measure each row for each system, and yield row, system and figures.

    The speed of a shared machine changes within seconds. So the systems take turns in each row,
    while the others are idle. After a failure, the system gets a new cluster.
    """
    for _, names in groupby(rows, lambda name: (ROWS[name].settings, ROWS[name].needs_own_disk)):
        with ExitStack() as stack:
            stacks = {system: stack.enter_context(ExitStack()) for system in systems}
            clusters: dict[str, Cluster] = {}
            for name, system in product(names, systems):
                row = ROWS[name]
                try:
                    if system not in clusters:
                        new = new_cluster(systems[system], profile, row)
                        clusters[system] = stacks[system].enter_context(new)
                    for _ in range(row.repeat_count):
                        yield name, system, measure(clusters[system], profile, row, scale)
                except Exception:  # noqa: BLE001  # no error may cost the other rows
                    traceback.print_exc()
                    clusters.pop(system, None)
                    stacks[system].close()
                    yield name, system, {"failures": 1}


def compare(
    systems: dict[str, MakeCluster],
    plan: Plan,
    round_count: int | None,
    scale: float,
    limit_s: float,
) -> Iterator[results.Results]:
    """Print each value, and yield all results after each round.

    Without `round_count`, each row has its own. No round begins that would end after `limit_s` at
    the speed of the earlier ones.
    """
    found: results.Results = {p: {r: {s: {} for s in systems} for r in plan[p]} for p in plan}
    start_s = time.monotonic()
    counts = {row: round_count or ROWS[row].round_count for rows in plan.values() for row in rows}
    for number in range(1, max(counts.values()) + 1):
        in_order = systems if number % 2 else dict(reversed(systems.items()))
        for profile, rows in plan.items():
            due = [row for row in rows if number <= counts[row]]
            for row, system, figures in one_round(in_order, PROFILES[profile], due, scale):
                for name, figure in figures.items():
                    found[profile][row][system].setdefault(name, []).append(round(figure, 3))
                line = _line(profile, row, system, {name: [x] for name, x in figures.items()})
                print(f"{time.monotonic() - start_s:4.0f} s  {line}", flush=True)
        yield found
        if (time.monotonic() - start_s) / number * (number + 1) > limit_s:
            return


def _median(figures: results.Figures, name: str = "value") -> float:
    return statistics.median(figures.get(name, [math.nan]))


def _line(profile: str, row: str, system: str, figures: results.Figures) -> str:
    text = f"{profile:5}{row:13}{system:18}{_median(figures):10.2f} {ROWS[row].unit:4}"
    for name, values in figures.items():
        if name in ("elections", "failures"):
            text += f" {name.upper()}={sum(values)}" if any(values) else ""
        elif name != "value":
            text += f" {name}={_median(figures, name):<6.4g}"
    return text


def _print_medians(found: results.Results) -> None:
    print("\nMedians; processor time for each operation; the first system divided by this one")
    for profile, by_row in found.items():
        for row, by_system in by_row.items():
            medians = [_median(figures) for figures in by_system.values()]
            for place, (system, figures) in enumerate(by_system.items()):
                ratio = f" ratio={medians[0] / medians[place]:.2f}" if place else ""
                print(_line(profile, row, system, figures) + ratio)


def named_system(name: str) -> tuple[str, MakeCluster]:
    if name not in SYSTEMS and not (Path(name) / "raftpi" / "__main__.py").exists():
        raise argparse.ArgumentTypeError(f"{name} is not raftpi, etcd or a source tree of raftpi")
    return name, SYSTEMS.get(name) or partial(Raftpi, tree=Path(name).resolve())


def main() -> int:
    """Print medians, and the ratio of the first system to each other one."""
    parser = argparse.ArgumentParser(prog="python -m bench.compare", description=__doc__)
    add = parser.add_argument
    add("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    add("--profiles", nargs="+", choices=PROFILES, default=list(PROFILES))
    add("--systems", nargs="+", type=named_system, help="raftpi, etcd, or source trees of raftpi")
    add("--rounds", type=int, help="by default 5, and 9 for the rows loss and hand-over")
    add("--scale", type=float, default=1.0, help="multiplies the duration of each row")
    add("--minutes", type=float, default=math.inf, help="leave out rounds that would end later")
    add("--store", action="store_true", help="replace these rows in the results of the manual")
    options = parser.parse_args()
    plan = {p: [r for r in PROFILES[p].rows if r in options.rows] for p in options.profiles}
    rows = [ROWS[name] for names in plan.values() for name in names]
    is_whole = plan == {name: list(profile.rows) for name, profile in PROFILES.items()}
    if not rows or (options.rounds is not None and options.rounds < 1):
        parser.error("these rows, profiles and rounds leave nothing to measure")
    if options.store and (options.systems or options.scale != 1):
        parser.error("--store cannot be used with --systems or --scale")
    if options.store and not is_whole and not results.is_comparable():
        parser.error("no results of this machine and these versions are stored: measure all rows")
    if os.getuid() and any(row.needs_own_disk or row.settings.has_network for row in rows):
        parser.error("the rows on the simulated network and the row disk need root")

    systems = dict(options.systems or SYSTEMS)
    for found in compare(systems, plan, options.rounds, options.scale, options.minutes * 60):
        if options.store:
            results.write(found)
    _print_medians(found)
    return int(any("failures" in found[p][r][s] for p in plan for r in plan[p] for s in systems))


if __name__ == "__main__":
    sys.exit(main())
