"""The simulator finds a state that is given as current, and is not."""

import pytest

from raftpi.verification.sim.run import run_seed
from tests.correctness.mutants import details
from tests.correctness.mutants.catalogue import mutant_named
from tests.correctness.mutants.caught import CAUGHT
from tests.correctness.mutants.hunt import seeds_for


@pytest.mark.parametrize(
    ("name", "what"),
    [
        ("state_without_read", "was confirmed before"),
        ("stale_time_ends_early", "the end of a stale time is at"),
        ("stale_time_ends_midway", "the end of a stale time is at"),
        ("second_outage_not_told", "has not reported a second outage"),
    ],
)
def test_a_watch_that_seems_more_current_than_it_is_is_found(
    name: str, what: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    runs = mutant_named(name).runs
    function, *texts = details.CHANGES[name]
    monkeypatch.setattr(function, "__code__", details.changed_code(function, *texts))
    seeds = [int(CAUGHT[name].removeprefix("seed ")), *seeds_for(name)]
    reports = (run_seed(seed, runs) for seed in seeds)
    failed = next((report for report in reports if report.failed), None)
    assert failed is not None
    assert what in failed.text
