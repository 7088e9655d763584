"""Watches, leases, locks and transactions under all faults of the simulator."""

import os

import pytest

from raftpi.sim.plan import PlanOverrides, command_for
from raftpi.sim.run import run_seed, run_seeds
from tests.mutants.mutant import COORDINATION_RUNS

WHOLE_RUNS = PlanOverrides(coordination=True)
QUICK_COUNT = 200
SOAK_COUNT = 10_000


@pytest.mark.limit_s(600)
def test_one_holder_complete_watches_and_linearizable_transactions() -> None:
    operation_count = 0
    for report in run_seeds(range(QUICK_COUNT), COORDINATION_RUNS, jobs=os.cpu_count() or 1):
        assert not report.failed, f"{command_for(report.seed, COORDINATION_RUNS)}: {report.text}"
        operation_count += report.operation_count
    assert operation_count > 50 * QUICK_COUNT


@pytest.mark.soak
def test_many_more_seeds() -> None:
    for report in run_seeds(range(SOAK_COUNT), WHOLE_RUNS, jobs=os.cpu_count() or 1):
        assert not report.failed, f"{command_for(report.seed, WHOLE_RUNS)}: {report.text}"


def test_the_same_seed_takes_the_same_course() -> None:
    first = run_seed(3, COORDINATION_RUNS)
    assert run_seed(3, COORDINATION_RUNS) == first
    assert (
        command_for(3, COORDINATION_RUNS)
        == "raftpi sim --seed 3 --coordination --without combination --boards 3"
    )
