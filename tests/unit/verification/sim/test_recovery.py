"""Restores and recoveries at random moments, while clients hold locks and watch."""

import os
from dataclasses import replace
from unittest.mock import Mock

import pytest

from raftpi.verification.sim.coordination_client import ClientFaults
from raftpi.verification.sim.plan import command_for, with_recovery
from raftpi.verification.sim.run import run_seed, run_seeds
from raftpi.verification.sim.virtual_time import SeededRandom
from tests.correctness.mutants.mutant import RECOVERY_RUNS
from tests.support.soak import soak_size

# They run until the traces have shown all CASES. The first three are likely to be enough.
SEEDS = (3, 5, 17, *range(18, 60))
CASES = (
    "feature level 1",
    "restores revision",
    "recovers from",
    "min_revision=0, longest_ttl_ms=0",
    "gets a fresh card",
    "and holds a lock",
    "deletes /",
    "is switched on late",
    "ends the pause",
    "has replaced its own",
)


@pytest.mark.slow
def test_one_holder_growing_revisions_and_resets_across_new_clusters() -> None:
    missing = list(CASES)
    for seed in SEEDS:
        lines: list[str] = []
        report = run_seed(seed, RECOVERY_RUNS, on_line=lines.append)
        assert not report.failed, f"{command_for(seed, RECOVERY_RUNS)}: {report.text}"
        missing = [case for case in missing if not any(case in line for line in lines)]
        if not missing:
            break
    assert missing == []


@pytest.mark.soak
@pytest.mark.limit_s(0)
def test_more_seeds() -> None:
    seeds = range(soak_size(40, full=3_000))
    for report in run_seeds(seeds, RECOVERY_RUNS, jobs=os.cpu_count() or 1):
        assert not report.failed, f"{command_for(report.seed, RECOVERY_RUNS)}: {report.text}"


def test_a_single_board_is_restored_as_well() -> None:
    """`--shrink` tries this."""
    assert run_seed(6, replace(RECOVERY_RUNS, boards=1)).text == ""


@pytest.mark.soak
def test_the_same_seed_takes_the_same_course() -> None:
    assert run_seed(1, RECOVERY_RUNS) == run_seed(1, RECOVERY_RUNS)
    assert command_for(1, RECOVERY_RUNS) == "raftpi sim --seed 1 --recovery"


def test_the_end_of_a_long_fault_starts_no_client_that_is_done() -> None:
    client = Mock(**{"machine.is_running": False, "number": 1})
    workload = with_recovery(0).coordination
    faults = ClientFaults([client], workload, Mock(), Mock(), SeededRandom("faults"))
    faults.stop()
    client.start.reset_mock()
    faults._end(client)
    client.start.assert_not_called()
