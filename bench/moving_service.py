"""How soon a service runs on another board, and which gaps of the network it survives (root).

    python -m bench.moving_service [--rounds 20] [--tree OTHER_TREE] [TRIAL ...]

The trials run side by side, each on its own boards (bench/systemd_boards.py). All entries of a
trial are on one board. This prints each round, and then the figures for docs/PERFORMANCE.md.
Each fault begins at a random moment. Half of the gaps take the carrier away, and the others only
drop the frames.
"""

import argparse
import random
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from bench.systemd_boards import BOARDS, LIMIT_S, LINKS, Boards, Machine
from bench.systems.cluster import OWN_TREE
from bench.wifi import Link, address
from tests.support.waiting import wait_until

ADDRESS = address(50)
SETTINGS = {
    "plain": "{local_files = false}",
    "stop-2": "{local_files = false, stop_s = 2}",
    "address": f'{{unit = false, address = "{ADDRESS}"}}',
}
# The file exists while the unit runs, and differs from run to run.
UNIT = """[Service]
RuntimeDirectory=%N
ExecStart=sh -c 'echo $INVOCATION_ID > /run/%N/run; exec sleep infinity'
"""
# The link keeps its carrier, so the board is not told.
SILENT = Link(delay_s=0, mbit_per_s=1000, loss=1)
POLL_S = 0.05
# The pause before a fault is random, so that the fault begins anywhere between two renewals.
SHORTEST_REST_S = 2.0
LONGEST_REST_S = 6.0
# By then, a lock that was not renewed since the gap began has ended its entry.
AFTER_GAP_S = 15.0


class Trial(NamedTuple):
    """Without `gap_s`, the board dies."""

    timing: str
    entries: list[str]
    gap_s: float | None = None


TRIALS = {
    "wired-death": Trial("wired", ["plain", "stop-2"]),
    "wired-gap": Trial("wired", ["plain", "stop-2"], gap_s=6),
    "wifi-death": Trial("wifi", ["plain"]),
    "wifi-gap": Trial("wifi", ["plain"], gap_s=14),
    "wifi-address-gap": Trial("wifi", ["address"], gap_s=7),
}


class Round(NamedTuple):
    """The circumstances of a fault."""

    holder_leads: bool
    has_carrier: bool


ROUNDS = [Round(leads, carrier) for carrier in (True, False) for leads in (True, False)]


def current_run(machine: Machine, entry: str) -> str | None:
    """Return what identifies the entry's run on this board, or None if it does not run there."""
    if entry == "address":
        return ADDRESS if machine.has_address(ADDRESS) else None
    try:
        return machine.path(f"/run/{entry}/run").read_text() or None
    except FileNotFoundError:
        return None


def prepare(boards: Boards, entries: list[str], holder_leads: bool) -> int:
    """Have all entries run on one board, and return that board."""

    def count(board: int) -> int:
        return sum(current_run(boards.machines[board], entry) is not None for entry in entries)

    holder = max(BOARDS, key=count)
    others = [board for board in BOARDS if board != holder]
    boards.gather(entries, holder, holder if holder_leads else random.choice(others))
    wait_until(lambda: count(holder) == len(entries), "all entries run", LIMIT_S, POLL_S)
    time.sleep(random.uniform(SHORTEST_REST_S, LONGEST_REST_S))
    return holder


def die(boards: Boards, entries: list[str], holder: int) -> dict[str, float]:
    """Cut the holder's power, and return the seconds until each entry runs on another board."""
    others = [boards.machines[board] for board in BOARDS if board != holder]
    times_s: dict[str, float] = {}

    def have_moved() -> bool:
        for entry in entries:
            if entry not in times_s and any(current_run(other, entry) for other in others):
                times_s[entry] = time.monotonic() - died_s
        return len(times_s) == len(entries)

    died_s = time.monotonic()
    boards.switch_off(holder)
    wait_until(have_moved, "all entries run again", LIMIT_S, POLL_S)
    boards.switch_on(holder)
    return times_s


def interrupted(machine: Machine, runs: dict[str, str | None], duration_s: float) -> set[str]:
    """Watch a board for some time, and return the entries that did not keep these runs."""
    found = set()
    end_s = time.monotonic() + duration_s
    while (left_s := end_s - time.monotonic()) > 0:
        time.sleep(min(POLL_S, left_s))
        found |= {entry for entry, run in runs.items() if current_run(machine, entry) != run}
    return found


def gap(boards: Boards, cut: list[int], has_carrier: bool, is_open: bool) -> None:
    """Begin or end a gap in the links of the boards `cut`."""
    for board in cut:
        if has_carrier:
            boards.network.set_link(board, SILENT if is_open else LINKS[boards.timing])
        elif is_open:
            boards.network.unplug(board)
        else:
            boards.network.plug(board)


def measure_deaths(name: str, boards: Boards, round_count: int) -> list[str]:
    """Return a line with the times of each entry."""
    entries = TRIALS[name].entries
    results = []
    for number in range(round_count):
        holder_leads = ROUNDS[number % len(ROUNDS)].holder_leads
        results.append(die(boards, entries, prepare(boards, entries, holder_leads)))
        shown = ", ".join(f"{entry} {time_s:.1f} s" for entry, time_s in results[-1].items())
        print(f"{name}, {holder_leads=}: {shown}", flush=True)
    lines = []
    for entry in entries:
        times_s = [result[entry] for result in results]
        spread = f"{min(times_s):.1f} to {max(times_s):.1f}"
        lines.append(f"{name}, {entry}: runs after {statistics.median(times_s):.1f} s ({spread})")
    return lines


def measure_gaps(
    name: str, boards: Boards, round_count: int, gap_s: float, all_links: bool
) -> list[str]:
    """Return a line for each entry, with the number of gaps that it has survived."""
    entries = TRIALS[name].entries
    survived = dict.fromkeys(entries, 0)
    for number in range(round_count):
        holder_leads, has_carrier = ROUNDS[number % len(ROUNDS)]
        holder = prepare(boards, entries, holder_leads)
        machine = boards.machines[holder]
        runs = {entry: current_run(machine, entry) for entry in entries}
        cut = list(BOARDS) if all_links else [holder]
        gap(boards, cut, has_carrier, is_open=True)
        lost = interrupted(machine, runs, gap_s)
        gap(boards, cut, has_carrier, is_open=False)
        lost |= interrupted(machine, runs, AFTER_GAP_S)
        print(f"{name}, {holder_leads=}, {has_carrier=}: interrupted {sorted(lost)}", flush=True)
        for entry in set(entries) - lost:
            survived[entry] += 1
    return [
        f"{name}, {entry}: survived {count} of {round_count} gaps of {gap_s:g} s"
        for entry, count in survived.items()
    ]


def measure(name: str, arguments: argparse.Namespace) -> list[str]:
    """Run a trial on new boards, and return the lines with its figures."""
    trial = TRIALS[name]
    files = {"entries.toml": "".join(f"{entry} = {SETTINGS[entry]}\n" for entry in trial.entries)}
    for entry in set(trial.entries) - {"address"}:
        files[f"systemd/system/{entry}.service"] = UNIT
    with ExitStack() as stack:
        boards = Boards(stack, arguments.tree, trial.timing, files)
        if trial.gap_s is None:
            return measure_deaths(name, boards, arguments.rounds)
        return measure_gaps(name, boards, arguments.rounds, trial.gap_s, arguments.all_links)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trials", nargs="*", default=list(TRIALS), help=", ".join(TRIALS))
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--tree", type=Path, default=OWN_TREE, help="the source tree to measure")
    parser.add_argument("--all-links", action="store_true", help="a gap cuts off all boards")
    arguments = parser.parse_args()
    with ThreadPoolExecutor(len(arguments.trials)) as threads:
        results = [threads.submit(measure, name, arguments) for name in arguments.trials]
    for result in results:
        print(*result.result(), sep="\n")


if __name__ == "__main__":
    main()
