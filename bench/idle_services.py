"""What daemon and holders take on an idle board with four entries (root).

    python -m bench.idle_services [OTHER_TREE]

The boards are those of bench/systemd_boards.py. Those of another source tree run at the same time.
This also needs the packages mosquitto and mosquitto-clients.
"""

import argparse
import re
import statistics
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from bench.systemd_boards import Boards, Machine
from bench.systems.cluster import OWN_TREE
from bench.wifi import address

SERVICES = ["heater", "mosquitto", "name-server"]
FILES = {
    "entries.toml": f"""
        heater = {{}}
        mosquitto = {{address = "{address(50)}", check = "mosquitto_pub -t check -n"}}
        photo-backup = {{calendar = "03:00"}}
        name-server = {{unit = false, address = "{address(53)}"}}
        """,
    "systemd/system/heater.service": "[Service]\nExecStart=sleep infinity\n",
    "systemd/system/photo-backup.service": "[Service]\nType=oneshot\nExecStart=true\n",
    "mosquitto/mosquitto.conf": "persistence false\nlistener 1883\nallow_anonymous true\n",
}
HOLDER = 1
STANDBY = 2
HOUR_S = 3600
# The time after the last request until a board counts as idle.
REST_S = 15.0
# A check runs only for a moment, so the median of several samples leaves its memory out.
MEMORY_SAMPLES = 5


class Cost(NamedTuple):
    """`memory_mb` is the proportional set size (PSS), in MB of 10^6 bytes."""

    processor_s_per_hour: float
    memory_mb: float


def cgroups(machine: Machine) -> list[Path]:
    """Return the cgroups of the daemon and the holders, which also have the holders' children."""
    units = machine.path("/sys/fs/cgroup/system.slice")
    groups = [units / "raftpi.service"]
    return groups + [units / f"raftpi-holder@{name}.service" for name in SERVICES]


def processor_s(machine: Machine) -> float:
    """Return the processor time of daemon and holders until now."""
    texts = "".join((group / "cpu.stat").read_text() for group in cgroups(machine))
    return sum(map(int, re.findall(r"(?m)^usage_usec (\d+)", texts))) / 1e6


def memory_mb(machine: Machine) -> float:
    """Return the memory of daemon and holders."""
    texts = ""
    for group in cgroups(machine):
        for pid in (group / "cgroup.procs").read_text().split():
            with suppress(FileNotFoundError, ProcessLookupError):  # a check has just ended
                texts += Path("/proc", pid, "smaps_rollup").read_text()
    return sum(map(int, re.findall(r"(?m)^Pss: +(\d+)", texts))) * 1024 / 1e6


def costs(machines: list[Machine], duration_s: float) -> list[Cost]:
    """Wait, and return what each board has taken meanwhile."""
    began_s = time.monotonic()
    before_s = [processor_s(machine) for machine in machines]
    samples_mb = []
    for _ in range(MEMORY_SAMPLES):
        samples_mb.append([memory_mb(machine) for machine in machines])
        time.sleep(duration_s / MEMORY_SAMPLES)
    hours = (time.monotonic() - began_s) / HOUR_S
    return [
        Cost(
            (processor_s(machine) - before_s[index]) / hours,
            statistics.median(sample[index] for sample in samples_mb),
        )
        for index, machine in enumerate(machines)
    ]


def cell(own: float, other: float | None = None) -> str:
    """Return a figure, and its ratio to that of the other tree if there is one."""
    if other is None:
        return f"{own:.1f}"
    return f"{own:.1f} ÷ {other:.1f} = {own / other:.2f}"


def measure(trees: list[Path], timing: str, duration_s: float) -> None:
    """Print the rows of a timing. First the holder leads the cluster, and then the standby."""
    with ExitStack() as stack:
        clusters = [Boards(stack, tree, timing, FILES) for tree in trees]
        for leader in (HOLDER, STANDBY):
            for boards in clusters:
                boards.gather(SERVICES, HOLDER, leader)
            time.sleep(REST_S)
            machines = [boards.machines[n] for n in (HOLDER, STANDBY) for boards in clusters]
            found = iter(costs(machines, duration_s))
            for board, role in ((HOLDER, "holds all"), (STANDBY, "standby")):
                by_tree = [next(found) for _ in trees]
                cells = [timing, role, "leader" if board == leader else "follower"]
                cells += [cell(*figures) for figures in zip(*by_tree, strict=True)]
                print(f"| {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, nargs="?", help="the source tree of another release")
    parser.add_argument("--timings", nargs="+", default=["wifi", "wired"])
    parser.add_argument("--seconds", type=float, default=90, help="the time for each row")
    arguments = parser.parse_args()
    trees = [OWN_TREE]
    if arguments.other is not None:
        trees.append(arguments.other)
    print("| timing | board | node | processor, s per hour | memory, MB |")
    print("|---|---|---|---|---|")
    for timing in arguments.timings:
        measure(trees, timing, arguments.seconds)


if __name__ == "__main__":
    main()
