"""What `make boards` costs with three services, beside the last release. It needs root.

    python -m bench.installer [--runs COUNT]

Both install the same virtual boards in turn. sudo needs a password, and SSH is connected already.
The owner's tasks install a broker, a thermostat and a job. In the measured runs their file has one
task that does nothing, so that all of raftpi's own work around them counts.
"""

import argparse
import re
import statistics
import subprocess
import tempfile
import textwrap
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import yaml

from tests import ROOT
from tests.deployment.boards.bench import cgroups, layout
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.household import BOARDS, MAKE_BOARDS, new_household
from tests.deployment.boards.laptop import Laptop
from tests.deployment.boards.one_board import BROKER_TASKS, EXAMPLE, block, use_repository
from tests.deployment.boards.second_week import COMMIT
from tests.integration.compatibility.versions import RELEASES

RUN_COUNT = 3
SETTINGS = (EXAMPLE, block("yaml", "thermostat: {"), block("yaml", "lights-off:"))
TASKS = (BROKER_TASKS, block("yaml", "thermostat/tasks.yml"), block("yaml", "Install the job"))
NO_TASKS = "- ansible.builtin.meta: noop\n"


class Cost(NamedTuple):
    """Of one run: the time on the laptop's clock, and the mean processor time of a board."""

    clock_s: float
    board_s: float


def check_out(laptop: Laptop, commit: str) -> None:
    """Let the clone have an earlier release, and `git pull` bring today's code."""
    archive = ["git", "archive", commit]
    (laptop.home / "old.tar").write_bytes(subprocess.check_output(archive, cwd=ROOT))
    laptop.run(
        "today=$(git write-tree); git rm -qrf .\n"
        f"tar xf ~/old.tar; git add -A; {COMMIT}; git branch old\n"
        f"git read-tree --reset -u $today; {COMMIT}; git branch -m today\n"
        "git checkout -q old; git branch -u today"
    )


def install(laptop: Laptop) -> None:
    """Install the boards with the services, and then empty the owner's tasks."""
    with laptop.start(MAKE_BOARDS) as terminal:
        terminal.wait_for("Plan:")  # it has written the inventory
    for board in BOARDS:
        use_repository(board)
    services = {}
    for text in SETTINGS:
        services |= yaml.safe_load(text)["raftpi_one_board"]
    added = {
        "raftpi_log_level": "info",
        "raftpi_own_tasks": "own.yml",
        "raftpi_one_board": services,
    }
    with (laptop.clone / "ansible/inventory.yml").open("a") as inventory:
        inventory.write(textwrap.indent(yaml.safe_dump(added), "    "))
    tasks = laptop.clone / "ansible/own.yml"
    tasks.write_text("\n".join(TASKS))
    laptop.run("make boards")
    tasks.write_text(NO_TASKS)


def used_s(below: str) -> dict[int, float]:
    """Return the processor time of these control groups of all boards, by their inodes."""
    patterns = [f"{layout.NAMESPACE}-{board.name}/{below}cpu.stat" for board in BOARDS]
    files = [file for root in cgroups.tree_roots() for one in patterns for file in root.glob(one)]
    found = {}
    for file in files:
        with suppress(OSError):  # its service has just ended
            found[file.parent.stat().st_ino] = int(file.read_text().split()[1]) / 1e6
    return found


def run_once(laptop: Laptop) -> Cost:
    """Run `make boards`. raftpi's services count only if they start or end during it."""

    def growth_s(before: dict[int, float], below: str) -> float:
        return sum(now - before[one] for one, now in used_s(below).items() if one in before)

    below = "payload/system.slice/raftpi*.service/"
    began_s, boards, services = time.monotonic(), used_s(""), used_s(below)
    laptop.run("make boards")
    board_s = (growth_s(boards, "") - growth_s(services, below)) / len(BOARDS)
    return Cost(time.monotonic() - began_s, board_s)


def unchanged(laptop: Laptop) -> Cost:
    """Measure a run with nothing to do."""
    cost = run_once(laptop)
    laptop.assert_no_board_changed()
    return cost


def one_setting(laptop: Laptop) -> Cost:
    """Measure a run with another log level, for which each daemon restarts."""
    inventory = laptop.clone / "ansible/inventory.yml"
    text = inventory.read_text()
    level = "warning" if "raftpi_log_level: info" in text else "info"
    inventory.write_text(re.sub(r"(raftpi_log_level:) \w+", rf"\1 {level}", text))
    cost = run_once(laptop)
    for board in BOARDS:
        assert f'level = "{level}"' in board.path("/etc/raftpi/raftpi.toml").read_text()
    return cost


def measure(laptop: Laptop, run_count: int) -> dict[str, Cost]:
    """Return the medians for each kind of run."""
    found = {}
    for name, kind in (("nothing to do", unchanged), ("one setting", one_setting)):
        costs = [kind(laptop) for _ in range(run_count)]
        found[name] = Cost(*map(statistics.median, zip(*costs, strict=True)))
    return found


def print_comparison(before: dict[str, Cost], now: dict[str, Cost]) -> None:
    """Print each figure beside that of the last release."""
    for kind, cost in now.items():
        names = ("laptop's clock", "board's processor")
        for name, old_s, new_s in zip(names, before[kind], cost, strict=True):
            print(f"{kind}, {name}: {new_s:.1f} s, against {old_s:.1f} s ({new_s / old_s:.2f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=RUN_COUNT, help="for each figure")
    run_count = parser.parse_args().runs
    bench = Bench()
    bench.down()
    try:
        bench.up(1)
        with tempfile.TemporaryDirectory() as directory, new_household(Path(directory)) as home:
            check_out(home.laptop, RELEASES[-1])
            install(home.laptop)
            before = measure(home.laptop, run_count)
            home.laptop.run("git pull; make boards")
            print_comparison(before, measure(home.laptop, run_count))
    finally:
        bench.down()


if __name__ == "__main__":
    main()
