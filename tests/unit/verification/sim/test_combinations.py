"""Faults in rare states of the cluster: each state is reached, and a rare bug is found."""

from dataclasses import replace

import pytest

from raftpi.raft.invariants import InvariantError
from raftpi.verification.sim.client import VirtualClient
from raftpi.verification.sim.combinations import RARE_STATES, Combinations, RareState
from raftpi.verification.sim.node_driver import CodeUnderTest
from raftpi.verification.sim.plan import COMBINATION, SimulationPlan, draw
from raftpi.verification.sim.run import SimulationRun, run_plan
from raftpi.verification.sim.trace import Trace
from raftpi.verification.sim.virtual_time import SeededRandom, Violation
from tests.support.soak import soak_except
from tests.unit.verification.sim.broken import VOTING_AHEAD

EVERY_RARE_STATE = [rare_state for group in RARE_STATES for rare_state in group]


def make_plan(seed: int, *, combination_count: int) -> SimulationPlan:
    """Return a plan for three members and a spare board, without faults except combinations."""
    plan = draw(seed)
    workload = replace(plan.workload, clients=3, think_us=10_000)
    return replace(
        plan,
        boards=3,
        spares=1,
        rates=(),
        faults_us=300_000,
        workload=workload,
        sync_us=(500,) * 4,
        snapshot_entry_count=10,
        limits=replace(plan.limits, trailing_count=0),
        combination_count=combination_count,
    )


def is_reached(rare_state: RareState, seed: int) -> bool:
    """Whether the cluster reaches this state soon after the election of a leader."""
    plan = make_plan(seed, combination_count=0)
    run = SimulationRun(plan, trace=Trace())
    cluster = run.cluster
    for node_id in cluster.boards:
        cluster.start(node_id)
    cluster.run_until(lambda: cluster.leader() != 0, 100 * plan.timing.election_max_us)
    for number in range(3):
        VirtualClient(cluster, number, plan.workload, [], SeededRandom(f"client {number}"))
    cluster.run_for_us(plan.timing.election_max_us)
    return Combinations(cluster, run.faults, plan).reach(rare_state)


@pytest.mark.slow
@pytest.mark.parametrize("rare_state", EVERY_RARE_STATE, ids=lambda rare_state: rare_state.text)
def test_each_rare_state_can_be_reached(rare_state: RareState) -> None:
    assert any(is_reached(rare_state, seed) for seed in range(12))


@pytest.mark.slow
@pytest.mark.parametrize("seed_count", soak_except([2], [2, 5]))
def test_the_cluster_recovers_from_combinations(seed_count: int) -> None:
    met_count = 0
    for seed in range(seed_count):
        lines: list[str] = []
        report = run_plan(make_plan(seed, combination_count=6), on_line=lines.append)
        assert not report.failed, f"seed {seed}: {report.text}"
        met_count += sum("  sim      on pi" in line for line in lines)
    assert met_count > 3 * seed_count


def test_combinations_do_not_change_what_else_a_seed_draws() -> None:
    for seed in range(50):
        plan = draw(seed)
        without = plan.without((COMBINATION,))
        assert without.combination_count == 0
        assert replace(without, combination_count=plan.combination_count, disabled=()) == plan


def violation_after_one_combination(seed: int, code: CodeUnderTest) -> str:
    """Return what one combination breaks in an idle cluster of three boards, or ""."""
    plan = replace(make_plan(seed, combination_count=0), spares=0)
    run = SimulationRun(plan, trace=Trace(), parts=code)
    for node_id in run.cluster.boards:
        run.cluster.start(node_id)
    run.cluster.run_for_us(5 * plan.timing.election_max_us)
    try:
        Combinations(run.cluster, run.faults, plan).run_one()
    except (Violation, InvariantError) as violation:
        return str(violation)
    return ""


@pytest.mark.slow
def test_combinations_find_an_entry_lost_by_a_transfer_during_a_membership_change(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A bug of 0.1.0 with feature level 1 that 10,000 seeds without combinations did not find."""
    # Only the states of a membership change: the others would take four fifths of the time.
    monkeypatch.setattr("raftpi.verification.sim.combinations.RARE_STATES", RARE_STATES[:1])
    # Then about one seed in thirty finds it.
    found_count = 0
    for seed in range(1_000):
        if violation := violation_after_one_combination(seed, VOTING_AHEAD):
            assert "without entry" in violation
            assert violation_after_one_combination(seed, CodeUnderTest()) == ""
            found_count += 1
            if found_count == 3:
                return
    pytest.fail(f"only {found_count} of 1,000 seeds found it")
