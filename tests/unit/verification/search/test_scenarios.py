"""No order of events breaks an invariant in the scenarios that `make test` searches completely."""

import pytest

from raftpi.raft.messages import HeartbeatResponse
from raftpi.verification.search.actions import INTERVENTIONS
from raftpi.verification.search.exhaustive import search
from raftpi.verification.search.scenarios import SCENARIOS, Size
from raftpi.verification.search.state_space import StateSpace
from raftpi.verification.search.walks import walk
from tests.support.soak import soak_size


def names(size: Size) -> list[str]:
    return [name for name, scenario in SCENARIOS.items() if scenario.size is size]


def check(name: str) -> None:
    scenario = SCENARIOS[name]
    space = StateSpace(scenario.setting)
    found = search(space, scenario.start(space))
    assert not found.fault, f"{found.fault} (see: raftpi search {name})"
    assert found.is_complete


@pytest.mark.slow
@pytest.mark.parametrize("name", names(Size.QUICK))
def test_no_order_of_events_breaks_a_promise(name: str) -> None:
    check(name)


def test_each_intervention_is_in_a_quick_scenario() -> None:
    used = {kind for name in names(Size.QUICK) for kind in SCENARIOS[name].setting.interventions}
    # A replacement is too large. Quick scenarios start in the middle of one.
    assert set(INTERVENTIONS) - used == {"replace"}


@pytest.mark.parametrize("name", ["read-election", "read-transfer", "read-late"])
def test_quick_scenarios_answer_a_read_without_a_round(name: str) -> None:
    scenario = SCENARIOS[name]
    assert scenario.size is Size.QUICK
    assert HeartbeatResponse in scenario.setting.lost and not scenario.setting.lease_reads
    space = StateSpace(scenario.setting)
    search(space, scenario.start(space), limit=200)
    assert any(outcome.reads for record in space.records for outcome in record.outcomes.values())


@pytest.mark.slow
def test_random_walks_in_a_large_scenario_break_no_promise() -> None:
    scenario = SCENARIOS["growth-transfer"]
    space = StateSpace(scenario.setting)
    found = walk(space, scenario.start(space), seed=1, step_count=20_000)
    assert not found.fault, f"{found.fault} (see: raftpi search growth-transfer --walk 1)"


@pytest.mark.soak
@pytest.mark.parametrize("name", names(Size.LARGE))
def test_no_order_of_events_breaks_a_promise_in_larger_scenarios(name: str) -> None:
    check(name)


@pytest.mark.soak
@pytest.mark.parametrize("name", names(Size.PAIRS))
def test_two_differences_from_the_paper_are_safe_together(name: str) -> None:
    scenario = SCENARIOS[name]
    space = StateSpace(scenario.setting)
    # A few of them have more states than even the full limit.
    found = search(space, scenario.start(space), limit=soak_size(30_000, full=1_000_000))
    assert not found.fault, f"{found.fault} (see: raftpi search {name})"
