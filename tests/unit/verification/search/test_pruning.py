"""States that the search treats as equal are equal, and dropping messages hides no state."""

from dataclasses import replace
from random import Random

import pytest

from raftpi.verification.search.exhaustive import ReachedStates, search
from raftpi.verification.search.replica import Replica, Rules
from raftpi.verification.search.scenarios import (
    DOUBTS,
    ELECTION,
    HEARTBEATS,
    SCENARIOS,
    WRITES_TAKE_TIME,
    Size,
)
from raftpi.verification.search.state_space import ClusterState, Setting, StateSpace

QUICK = [name for name, one in SCENARIOS.items() if one.size is Size.QUICK]
SAMPLE_COUNT = 1_500


class TwinSpace(StateSpace):
    """Remembers for each state another replica that was treated as equal."""

    def __init__(self, setting: Setting) -> None:
        super().__init__(setting)
        self.twins: dict[int, Replica] = {}

    def _intern(self, replica: Replica) -> int:
        number = super()._intern(replica)
        if self.records[number].replica is not replica:
            self.twins[number] = replica
        return number


@pytest.mark.slow
@pytest.mark.parametrize("name", QUICK)
def test_states_that_are_treated_as_equal_react_equally(name: str) -> None:
    scenario = SCENARIOS[name]
    space = TwinSpace(scenario.setting)
    search(space, scenario.start(space), limit=3_000)
    asked = [
        (number, event, outcome)
        for number, record in enumerate(space.records)
        if number in space.twins
        for event, outcome in record.outcomes.items()
    ]
    assert asked
    for number, event, outcome in Random(1).sample(asked, min(SAMPLE_COUNT, len(asked))):
        other = space.compute_outcome(space.twins[number], event)
        assert other == outcome, f"{event} at {space.records[number].replica.key()}"


def states_reached(setting: Setting) -> set[tuple[object, ...]]:
    """Return all reachable states, without the messages and the history."""
    space = StateSpace(setting)
    start = space.new_cluster()
    reached = ReachedStates(space, start)
    remaining = [start]
    while remaining:
        cluster = remaining.pop()
        for position, event in space.events(cluster):
            after, fault = space.apply(cluster, position, event)
            if after is not None and not fault and reached.add(after, cluster):
                remaining.append(after)
    return {shown(space, cluster) for cluster in reached.before}


def shown(space: StateSpace, cluster: ClusterState) -> tuple[object, ...]:
    return tuple(
        [
            (
                replica.state.role,
                replica.state.hard_state,
                replica.state.leader_id,
                replica.state.commit_index,
                replica.state.log.key(),
                replica.disk,
            )
            for replica in space.replicas(cluster)
        ]
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("intervention", "rules"),
    [
        ("propose", Rules()),
        ("transfer", Rules()),
        ("restart", WRITES_TAKE_TIME),
        ("lose last write", DOUBTS),
    ],
)
@pytest.mark.soak
def test_dropping_messages_hides_no_state(intervention: str, rules: Rules) -> None:
    setting = Setting(interventions=ELECTION | {intervention: 1}, rules=rules, lost=HEARTBEATS)
    everything = states_reached(replace(setting, forgets_messages=False))
    reached = states_reached(setting)
    assert (len(everything - reached), len(reached - everything)) == (0, 0)
