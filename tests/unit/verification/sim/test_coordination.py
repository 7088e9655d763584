"""Watches, leases, locks and transactions under all faults of the simulator."""

import os

import pytest

from raftpi.verification.sim.plan import PlanOverrides, command_for
from raftpi.verification.sim.run import run_seed, run_seeds
from tests.correctness.mutants.mutant import COORDINATION_RUNS
from tests.support.soak import soak_size

# The seeds for each number of boards.
SOAK_SEEDS = {
    3: range(soak_size(100, full=7_000)),
    5: range(7_000, 7_000 + soak_size(30, full=3_000)),
}


@pytest.mark.parametrize(
    ("seeds", "least_count"),
    [
        (range(4), 50),
        pytest.param(range(4, 20), 800, marks=pytest.mark.soak),
        pytest.param(range(20, 50), 1_500, marks=pytest.mark.soak),
    ],
)
@pytest.mark.slow
def test_one_holder_complete_watches_and_linearizable_transactions(seeds, least_count) -> None:
    operation_count = 0
    for report in run_seeds(seeds, COORDINATION_RUNS):
        assert not report.failed, f"{command_for(report.seed, COORDINATION_RUNS)}: {report.text}"
        operation_count += report.operation_count
    assert operation_count > least_count


@pytest.mark.soak
@pytest.mark.parametrize("boards", SOAK_SEEDS)
def test_many_more_seeds(boards: int) -> None:
    runs = PlanOverrides(coordination=True, boards=boards)
    for report in run_seeds(SOAK_SEEDS[boards], runs, jobs=os.cpu_count() or 1):
        assert not report.failed, f"{command_for(report.seed, runs)}: {report.text}"


def test_the_same_seed_takes_the_same_course() -> None:
    first = run_seed(3, COORDINATION_RUNS)
    assert run_seed(3, COORDINATION_RUNS) == first
    assert (
        command_for(3, COORDINATION_RUNS)
        == "raftpi sim --seed 3 --coordination --without combination --boards 3"
    )
