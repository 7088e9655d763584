"""Compare raftpi with etcd on this machine, in alternating rounds.

The board profile and the row `disk` need root. The variable ETCD may name the program etcd.
"""

import argparse
import os
import statistics
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from pathlib import Path

from bench import results
from bench.disk_image import mounted_image
from bench.load.connection import Failed
from bench.rows import PROFILES, ROWS, Profile, Row, Run
from bench.systems.cluster import Cluster
from bench.systems.etcd import Etcd
from bench.systems.raftpi import Raftpi

MakeCluster = Callable[[Path, float], Cluster]
SYSTEMS: dict[str, MakeCluster] = {"raftpi": Raftpi, "etcd": Etcd}
ROUND_COUNT = 7
ATTEMPT_COUNT = 4


def measure(cluster: Cluster, profile: Profile, row: Row, scale: float = 1.0) -> dict[str, float]:
    """Return the value of a row, the elections that no fault has caused, and processor times.

    If the leader changes, the clients are at the wrong node, so the row is measured again.
    """
    elections = 0
    for _ in range(ATTEMPT_COUNT):
        run, term, failure = Run(cluster, profile, row.seconds * scale), cluster.term, None
        try:
            value = row.measure(run)
        except Failed as error:
            failure = error
        cluster.disconnect()
        cluster.settle()
        if row.is_fault or cluster.term == term:
            if failure is not None:
                raise failure
            costs = {f"{name}_us": cost_us for name, cost_us in run.costs_us.items()}
            return {"value": value, "elections": elections, **costs}
        elections += cluster.term - term
    raise Failed(f"{row.title}: the leader has changed in each of {ATTEMPT_COUNT} attempts")


@contextmanager
def new_cluster(make: MakeCluster, profile: Profile, has_own_disk: bool) -> Iterator[Cluster]:
    with (
        mounted_image() if has_own_disk else nullcontext() as disk,
        tempfile.TemporaryDirectory(prefix="raftpi-bench-", dir=disk) as directory,
        make(Path(directory), profile.sync_s) as cluster,
    ):
        yield cluster


def one_round(
    systems: dict[str, MakeCluster], profile: Profile, rows: Sequence[str], scale: float
) -> Iterator[tuple[str, str, dict[str, float]]]:
    """Measure each row once for each system, and yield row, system and figures.

    The speed of a shared machine changes within seconds. So the systems take turns in each row,
    while the others are idle. Rows that need the same kind of disk share new clusters.
    """
    for is_own in (False, True):
        if names := [name for name in rows if ROWS[name].needs_own_disk == is_own]:
            with ExitStack() as stack:
                clusters = {
                    system: stack.enter_context(new_cluster(make, profile, is_own))
                    for system, make in systems.items()
                }
                for name in names:
                    for system, cluster in clusters.items():
                        yield name, system, measure(cluster, profile, ROWS[name], scale)


def compare(
    systems: dict[str, MakeCluster],
    profiles: Sequence[str],
    rows: Sequence[str],
    round_count: int,
    scale: float,
) -> results.Results:
    """Measure the systems in turns, and print each value."""
    found: results.Results = {p: {r: {s: {} for s in systems} for r in rows} for p in profiles}
    for profile in profiles:
        for number in range(round_count):
            in_order = dict(reversed(systems.items())) if number % 2 else systems
            for row, system, figures in one_round(in_order, PROFILES[profile], rows, scale):
                for name, figure in figures.items():
                    found[profile][row][system].setdefault(name, []).append(round(figure, 3))
                latest = {name: [figure] for name, figure in figures.items()}
                print(_line(profile, row, system, latest), flush=True)
    return found


def _line(profile: str, row: str, system: str, figures: dict[str, list[float]]) -> str:
    medians = {name: statistics.median(values) for name, values in figures.items()}
    text = f"{profile:6}{row:9}{system:18}{medians['value']:10.2f} {ROWS[row].unit:4}"
    text += "".join(f" {name}={x:<6.0f}" for name, x in medians.items() if name.endswith("_us"))
    elections = sum(figures["elections"])
    return f"{text} ELECTIONS={elections}" if elections else text


def _system(name: str) -> tuple[str, MakeCluster]:
    if name not in SYSTEMS and not (Path(name) / "raftpi" / "__main__.py").exists():
        raise argparse.ArgumentTypeError(f"{name} is not raftpi, etcd or a source tree of raftpi")
    return name, SYSTEMS.get(name) or partial(Raftpi, tree=Path(name).resolve())


def main() -> None:
    """Print medians, and the ratio of the first system to each other one."""
    parser = argparse.ArgumentParser(prog="python -m bench.compare", description=__doc__)
    add = parser.add_argument
    add("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    add("--profiles", nargs="+", choices=PROFILES, default=list(PROFILES))
    add("--systems", nargs="+", type=_system, help="raftpi, etcd, or source trees of raftpi")
    add("--rounds", type=int, default=ROUND_COUNT)
    add("--scale", type=float, default=1.0, help="multiplies the duration of each row")
    add("--store", action="store_true", help="replace the results that the manual shows")
    options = parser.parse_args()
    rows = [name for name in ROWS if name in options.rows]
    profiles = [name for name in PROFILES if name in options.profiles]
    if options.store and (options.systems or rows != list(ROWS) or profiles != list(PROFILES)):
        parser.error("--store needs all rows, profiles and systems")
    if options.store and (options.rounds < ROUND_COUNT or options.scale < 1):
        parser.error(f"--store needs at least {ROUND_COUNT} rounds of the full duration")
    if os.getuid() and ("board" in profiles or "disk" in rows):
        parser.error("the board profile and the row disk need root")

    found = compare(dict(options.systems or SYSTEMS), profiles, rows, options.rounds, options.scale)
    if options.store:
        results.write(found)
    print("\nMedians; processor time for each operation; the first system divided by this one")
    for profile, by_row in found.items():
        for row, by_system in by_row.items():
            medians = [statistics.median(figures["value"]) for figures in by_system.values()]
            for place, (system, figures) in enumerate(by_system.items()):
                ratio = f" ratio={medians[0] / medians[place]:.2f}" if place else ""
                print(_line(profile, row, system, figures) + ratio)


if __name__ == "__main__":
    main()
