"""What `make boards` costs if there is nothing to do, beside the last release. It needs root.

    python -m bench.installer

Both install the same virtual boards in turn. sudo needs a password, and SSH is connected already.
"""

import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from tests import ROOT
from tests.deployment.boards.bench import cgroups, layout
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.household import BOARDS, MAKE_BOARDS, new_household
from tests.deployment.boards.laptop import Laptop
from tests.deployment.boards.second_week import COMMIT
from tests.integration.compatibility.versions import RELEASES

RUN_COUNT = 3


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


def board_cpu_s() -> float:
    """Return the mean processor time of a board, without that of raftpi's services."""

    def used_s(pattern: str) -> float:
        files = [one for root in cgroups.tree_roots() for one in root.glob(f"{pattern}/cpu.stat")]
        return sum(int(one.read_text().split()[1]) for one in files) / 1e6

    groups = [f"{layout.NAMESPACE}-{board.name}" for board in BOARDS]
    services = "payload/system.slice/raftpi*.service"
    return statistics.mean(used_s(one) - used_s(f"{one}/{services}") for one in groups)


def measure(laptop: Laptop) -> list[float]:
    """Return the medians of the laptop's seconds and of a board's."""
    runs = []
    for _ in range(RUN_COUNT):
        began_s, cpu_s = time.monotonic(), board_cpu_s()
        laptop.run("make boards")
        runs.append((time.monotonic() - began_s, board_cpu_s() - cpu_s))
        laptop.assert_no_board_changed()
    return [statistics.median(column) for column in zip(*runs, strict=True)]


def main() -> None:
    bench = Bench()
    bench.down()
    try:
        bench.up(1)
        with tempfile.TemporaryDirectory() as directory, new_household(Path(directory)) as home:
            check_out(home.laptop, RELEASES[-1])
            home.laptop.run(MAKE_BOARDS)
            before = measure(home.laptop)
            home.laptop.run("git pull; make boards")
            now = measure(home.laptop)
    finally:
        bench.down()
    for name, old_s, new_s in zip(
        ("laptop's clock", "board's processor"), before, now, strict=True
    ):
        print(f"{name}: {new_s:.1f} s, against {old_s:.1f} s ({new_s / old_s:.2f})")


if __name__ == "__main__":
    main()
