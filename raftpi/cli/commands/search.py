"""`raftpi search`: run the Raft algorithm with every order of events, or with random ones."""

import gc
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING

from raftpi.cli.output import columns, draw, print_line
from raftpi.cli.output_file import write_output
from raftpi.errors import UsageError
from raftpi.verification.recording import to_json
from raftpi.verification.search import exhaustive, recording
from raftpi.verification.search.scenarios import SCENARIOS, Scenario, Size
from raftpi.verification.search.shorten import shorten
from raftpi.verification.search.state_space import ClusterState, StateSpace
from raftpi.verification.search.walks import walk

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.verification.search.exhaustive import SearchReport

# The scenario of --walk if none is named.
WALK_SCENARIO = "anything"


def search(arguments: "Namespace") -> int:
    """Search the scenarios until the first violation. Return 1 if there is one, else 0."""
    if not arguments.names and arguments.walk is None:
        _list()
        return 0
    # The search creates millions of objects but no reference cycles.
    gc.disable()
    for name in _chosen(arguments.names) or [WALK_SCENARIO]:
        scenario = SCENARIOS[name]
        if arguments.walk is None and scenario.size is Size.ENDLESS and not arguments.limit:
            raise UsageError(
                f"{name} is too large for a complete search: use --limit STATES or --walk SEED"
            )
        for seed in arguments.walk or [None]:
            universe = StateSpace(scenario.setting)
            start = scenario.start(universe)
            found = _find(arguments, name, universe, start, seed)
            if found.fault:
                _report(arguments, scenario, universe, universe.unlimited(start), found)
                return 1
    return 0


def _list() -> None:
    for size in Size:
        print_line(f"{size.value}:")
        named = [(name, one) for name, one in SCENARIOS.items() if one.size is size]
        for line in columns([(f"  {name}", scenario.description) for name, scenario in named]):
            print_line(line)


def _chosen(names: list[str]) -> list[str]:
    """Return the scenarios to search, with "quick" or "large" replaced by all of that size."""
    chosen: list[str] = []
    for name in names:
        if name in SCENARIOS:
            chosen.append(name)
            continue
        of_size = [one for one in SCENARIOS if SCENARIOS[one].size.name.lower() == name]
        if not of_size:
            raise UsageError(f"there is no scenario {name!r} (see: raftpi search)")
        chosen += of_size
    return chosen


def _find(
    arguments: "Namespace", name: str, universe: StateSpace, start: ClusterState, seed: int | None
) -> "SearchReport":
    if seed is None:
        progress = _progress(f"{name}: depth {{}}, {{}} states")
        found = exhaustive.search(universe, start, limit=arguments.limit, progress=progress)
        seen = f"{found.state_count} states, {found.step_count} steps"
        text = f"{name}: {seen}" if found.is_complete else f"{name}: stopped after {seen}"
    else:
        name = f"{name}, seed {seed}"
        progress = _progress(f"{name}: {{}} steps, {{}} combinations")
        found = walk(universe, start, seed=seed, step_count=arguments.steps, progress=progress)
        text = f"{name}: {found.step_count} steps"
    _end_progress()
    print_line(f"{text}: {found.fault or 'no violation'}")
    return found


def _report(
    arguments: "Namespace",
    scenario: Scenario,
    universe: StateSpace,
    start: ClusterState,
    found: "SearchReport",
) -> None:
    """Print the events that led to the violation, and save them if --record is given."""
    way = found.path if arguments.walk is None else shorten(universe, start, found.path)
    document = recording.record(universe, start, way, title=scenario.description)
    for line in recording.lines(document):
        print_line(f"  {line}")
    if arguments.record:
        write_output(arguments.record, to_json(document))


def _progress(text: str) -> Callable[[int, int], None] | None:
    if not sys.stderr.isatty():
        return None

    def show(first: int, second: int) -> None:
        draw(sys.stderr, f"\r{text.format(first, second)} ")

    return show


def _end_progress() -> None:
    if sys.stderr.isatty():
        # Clear the line.
        draw(sys.stderr, "\r\x1b[K")
