"""Random faults on virtual time: each seed draws its own cluster, faults, clients and speeds."""

import os

import pytest

from raftpi.verification.sim.run import run_seed, run_seeds
from tests.correctness.mutants.hunt import SEED_COUNT
from tests.support.soak import soak_except, soak_size

# Seeds that once found a bug in the nodes or in the simulator. Each change of the code changes the
# runs, so they may miss it today. tests/correctness/mutants has the bugs that must still be found.
# - 67: an acknowledgement was checked against an entry that a later leader had just sent.
# - 312: empty log segments were created without end.
# - 1799, 2174: messages of a replica that an old log did not list as a member were ignored.
# - 3635, 14136, 23551: a slow leader or a slow disk needs more time to make progress.
# - 13073: a removed replica did not campaign, although no other could win.
# - 23761: a disk was replaced that an uncommitted configuration had made necessary.
SEEDS_WITH_FORMER_BUGS = (67, 312, 1799, 2174, 3635, 13073, 14136, 23551, 23761)
SOAK_COUNT = soak_size(40, full=5_000)

pytestmark = pytest.mark.slow


# tests/correctness/mutants uses the first of these to find its bugs.
SEEDS = (*range(SEED_COUNT), *SEEDS_WITH_FORMER_BUGS)


@pytest.mark.parametrize("seed", soak_except(range(8), SEEDS))
def test_invariants_linearizability_and_progress_under_random_faults(seed: int) -> None:
    report = run_seed(seed)
    assert not report.failed, report.text
    assert report.operation_count > 0
    assert report.committed_count > 0


@pytest.mark.soak
def test_many_more_seeds() -> None:
    seeds = range(SEED_COUNT, SEED_COUNT + SOAK_COUNT)
    for report in run_seeds(seeds, jobs=os.cpu_count() or 1):
        assert not report.failed, f"raftpi sim --seed {report.seed}: {report.text}"
