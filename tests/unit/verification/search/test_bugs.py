"""The search finds bugs that are inserted on purpose."""

from dataclasses import replace

import pytest

from raftpi.verification.search.exhaustive import search
from raftpi.verification.search.scenarios import SCENARIOS, Scenario, learning, new_cluster
from raftpi.verification.search.shorten import replay, shorten
from raftpi.verification.search.state_space import StateSpace
from raftpi.verification.search.walks import walk
from tests.correctness.mutants import details
from tests.correctness.mutants.catalogue import CATALOGUE
from tests.correctness.mutants.caught import CAUGHT
from tests.support.soak import soak_size
from tests.unit.verification.search import bugs

TRANSFER = SCENARIOS["replacement-transfer"]


def fault_in(scenario: Scenario) -> str:
    space = StateSpace(scenario.setting)
    try:
        start = scenario.start(space)
    except AssertionError as error:
        return str(error)
    found = search(space, start)
    assert not found.fault or replay(space, start, found.path) == (found.fault, found.path)
    return found.fault


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "name", "fault"),
    [
        (bugs.vote_without_request, "replacement-transfer", "without entry"),
        (bugs.lease_after_timeout_now, "lease-transfer", "answers a read from entry"),
        (bugs.own_timing_with_leases, "lease-election", "answers a read from entry"),
        (bugs.match_index_sent_as_committed, "commit-index", "without entry"),
        (bugs.vote_before_the_disk, "restarts", "RequestVoteResponse names term"),
        (bugs.vote_in_doubt, "doubt", "votes although it is in doubt"),
        (bugs.acknowledgement_in_doubt, "doubt", "without entry"),
        (bugs.doubt_cleared_for_ever, "doubt-cleared", "without entry"),
        (bugs.clearing_not_committed, "doubt", "without entry"),
        (bugs.snapshot_drops_suffix, "snapshot-late", "impossible progress"),
        (bugs.acknowledgements_forgotten, "old-copy", "without entry"),
    ],
)
def test_a_quick_scenario_shows_it(
    bug: bugs.Bug, name: str, fault: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    bug(monkeypatch)
    assert fault in fault_in(SCENARIOS[name])


@pytest.mark.parametrize("name", [name for name in CATALOGUE if "[read-" in CAUGHT[name]])
def test_a_read_on_a_follower_needs_each_condition(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    function, *texts = details.CHANGES[name]
    monkeypatch.setattr(function, "__code__", details.changed_code(function, *texts))
    scenario = SCENARIOS[CAUGHT[name].partition("[")[2].removesuffix("]")]
    is_stale = CATALOGUE[name].kind == "L"
    assert ("answers a read" if is_stale else "two entries were committed") in fault_in(scenario)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "interventions"),
    [
        (learning, {"transfer": 1}),
        pytest.param(
            SCENARIOS["replacement"].start, {"replace": 1, "transfer": 1}, marks=pytest.mark.soak
        ),
        pytest.param(
            new_cluster,
            {"election timeout": 1, "replace": 1, "transfer": 1},
            marks=pytest.mark.soak,
        ),
    ],
)
def test_the_vote_without_request_is_found_from_further_away(
    start: object, interventions: dict[str, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    bugs.vote_without_request(monkeypatch)
    setting = replace(TRANSFER.setting, interventions=interventions)
    assert "without entry" in fault_in(replace(TRANSFER, start=start, setting=setting))


# About one seed in ten finds it. Each change of the algorithm changes which ones.
@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "step_count", "wanted_count"),
    [
        ("replacement-transfer", 4_000, 3),
        pytest.param("anything", 20_000, soak_size(2, full=5), marks=pytest.mark.soak),
    ],
)
def test_random_walks_find_the_vote_without_request(
    name: str, step_count: int, wanted_count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    bugs.vote_without_request(monkeypatch)
    scenario = SCENARIOS[name]
    seeds = range(40 * wanted_count)
    saved_counts: list[int] = []
    for seed in seeds:
        space = StateSpace(scenario.setting)
        start = scenario.start(space)
        found = walk(space, start, seed=seed, step_count=step_count)
        if found.fault:
            assert "without entry" in found.fault
            path = shorten(space, start, found.path)
            assert replay(space, space.unlimited(start), path)[1] == path
            saved_counts.append(len(found.path) - len(path))
            if len(saved_counts) == wanted_count:
                break
    assert len(saved_counts) == wanted_count, f"too few of {len(seeds)} seeds found it"
    assert sum(saved_counts) > 0
