"""Compare raftpi with other systems on this machine, by medians and ratios.

    python -m bench.compare [--rounds 3] [--seconds 3] [--idle-seconds 600] [--page] [WORK ...]

Without WORK, this runs all workloads, which takes more than an hour. `--page` runs only what
docs/PERFORMANCE.md shows, with raftpi and etcd. Slow disks and processors need root, and are
skipped without it. The results are written to bench/results/VERSION.json.
"""

import argparse
import os
import tempfile
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from bench import growth, report, results, slow_machines
from bench.check_perf import check_perf
from bench.peers.etcd import Etcd
from bench.peers.floor import Floor
from bench.peers.peer import NotSupported
from bench.peers.pysyncobj import Pysyncobj
from bench.peers.raftpi import Raftpi
from bench.workloads import WORKLOADS, Workload

MAKES: dict[str, Callable[[Path], Any]] = {
    "raftpi": Raftpi,
    "etcd": Etcd,
    "pysyncobj": Pysyncobj,
    "floor": Floor,
}
# A function that starts a system on a slow disk or processor itself, and returns one value.
MeasureNew = Callable[[Callable[[Path], Any], float], float]
ON_MACHINES: dict[str, tuple[str, MeasureNew, float]] = {
    "slow_card_puts_1280B_500c": ("1/s", slow_machines.puts_on_slow_disk, 5),
    "slow_processor_puts_256B_64c": ("1/s", slow_machines.puts_on_slow_processor, 3),
    "device_bytes_at_10_per_s": ("B", slow_machines.device_bytes_per_put, 40),
}
IDLE = "idle_processor"
GROWTH = "growth"
CHECK_PERF = "etcdctl_check_perf"
NODES = {f"puts_1280B_64c_{count}_nodes": count for count in (3, 5, 7)}


def in_turns(measure: Callable[[str], float], rounds: int, label: str) -> dict[str, list[float]]:
    """Measure all systems in turns. Return one value for each round and system.

    Systems that do not support the workload have no values.
    """
    found: dict[str, list[float]] = {name: [] for name in MAKES}
    for _ in range(rounds):
        for name in MAKES:
            try:
                value = measure(name)
            except NotSupported:
                continue
            found[name].append(value)
            print(f"{label:30} {name:10} {value:12.1f}", flush=True)
    return found


def with_fresh_peer(
    make: Callable[[Path], Any], measure: Callable[[Any, float], float], seconds: float
) -> float:
    """Start a system, measure one value, and stop it."""
    with tempfile.TemporaryDirectory() as directory:
        peer: Any = make(Path(directory))
        try:
            return measure(peer, seconds)
        finally:
            peer.close()


def peer_rows(names: Sequence[str], rounds: int, seconds: float) -> None:
    """Run the workloads that need only a running system."""
    for work in WORKLOADS:
        if work.name not in names:
            continue

        def measure(name: str, work: Workload = work) -> float:
            if not hasattr(MAKES[name], work.needs):
                raise NotSupported
            return with_fresh_peer(MAKES[name], work.measure, seconds)

        found = in_turns(measure, 1 if work.is_long else rounds, work.name)
        results.write([results.row(work.name, work.unit, found)])


def machine_rows(names: Sequence[str], rounds: int, seconds: float) -> None:
    """Run the workloads with a slow disk or processor."""
    for label, (unit, measure, factor) in ON_MACHINES.items():
        if label not in names:
            continue
        if os.getuid() != 0:
            print(f"{label:30} skipped: it needs root")
            continue
        found = in_turns(
            lambda name, measure=measure, factor=factor: measure(  # type: ignore[misc]
                MAKES[name], factor * seconds
            ),
            rounds,
            label,
        )
        results.write([results.row(label, unit, found)])


def node_rows(names: Sequence[str], rounds: int, seconds: float) -> None:
    """Compare clusters of three, five and seven nodes."""
    for label, count in NODES.items():
        if label not in names:
            continue
        [work] = [work for work in WORKLOADS if work.name == "puts_1280B_64c"]
        found: dict[str, list[float]] = {"raftpi": [], "etcd": []}
        for _ in range(rounds):
            for name, make in (("raftpi", Raftpi), ("etcd", Etcd)):
                of_many = partial(make, nodes=count)
                found[name].append(with_fresh_peer(of_many, work.measure, seconds))
                print(f"{label:30} {name:10} {found[name][-1]:12.1f}", flush=True)
        results.write([results.row(label, "1/s", found)])


def idle_rows(seconds: float) -> None:
    """Measure all idle systems at the same time, raftpi with `wired` and with `wifi` timing."""
    makes: dict[str, slow_machines.MakePeer] = {
        "raftpi": Raftpi,
        "wifi": lambda directory: Raftpi(directory, timing="wifi"),
        "etcd": Etcd,
        "pysyncobj": Pysyncobj,
    }
    found = {name: [value] for name, value in slow_machines.idle_percent(makes, seconds).items()}
    print(IDLE, found, flush=True)
    wifi = found.pop("wifi")
    unit = "% of a core"
    results.write(
        [
            results.row(IDLE, unit, found),
            results.row(f"{IDLE}_wifi", unit, {"raftpi": wifi, "etcd": found["etcd"]}),
        ]
    )


def growth_rows() -> None:
    """Measure whether puts and starts of raftpi get slower with more data."""
    rows = [results.row(name, unit, {"raftpi": [value]}) for name, unit, value in growth.figures()]
    results.write(rows)


def main() -> None:
    """Run the workloads, save the results, and print the table."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else "")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3.0)
    parser.add_argument("--idle-seconds", type=float, default=600.0)
    parser.add_argument("--page", action="store_true")
    parser.add_argument("works", nargs="*", metavar="WORK")
    options = parser.parse_args()
    every = [work.name for work in WORKLOADS]
    every += [*ON_MACHINES, *NODES, CHECK_PERF, IDLE, GROWTH]
    names = options.works or (list(report.ROWS) if options.page else every)
    if options.page:
        del MAKES["pysyncobj"], MAKES["floor"]
    unknown = sorted(set(names) - set(every))
    if unknown:
        parser.error(f"unknown workload: {', '.join(unknown)}; choose from {', '.join(every)}")
    peer_rows(names, options.rounds, options.seconds)
    machine_rows(names, options.rounds, options.seconds)
    node_rows(names, options.rounds, options.seconds)
    if CHECK_PERF in names:
        results.write([results.row(CHECK_PERF, "1/s", {"etcd": [check_perf()]})])
    if IDLE in names:
        idle_rows(options.idle_seconds)
    if GROWTH in names:
        growth_rows()
    print("\n".join(results.table(results.read())))


if __name__ == "__main__":
    main()
