"""The comparison of replicas raises no false alarm under faults, and then finds a flipped bit."""

import pytest

from raftpi.client.core.cluster import comparison
from raftpi.errors import UsageError
from raftpi.verification.sim.plan import PlanOverrides, command_for
from raftpi.verification.sim.run import run_seed
from tests.support.soak import soak_size

RUNS = PlanOverrides(compare=True)


@pytest.mark.parametrize(
    "seeds", [range(4), pytest.param(range(soak_size(80, full=1_000)), marks=pytest.mark.soak)]
)
@pytest.mark.slow
def test_only_a_flipped_bit_is_reported(seeds: range, monkeypatch: pytest.MonkeyPatch) -> None:
    complete_count = 0
    for seed in seeds:
        page_count = (1_000, 7)[seed % 2]
        monkeypatch.setattr("raftpi.kv.state_machine.ANSWER_ITEMS", page_count)
        report = run_seed(seed, RUNS)
        assert not report.failed, f"{command_for(seed, RUNS)}, pages of {page_count}: {report.text}"
        complete_count += report.operation_count
    print(f"{complete_count} comparisons of all boards without a flip")
    assert complete_count > 3 * len(seeds)


@pytest.mark.parametrize(
    ("method", "finding"), [("advance_to", "said to differ"), ("finish_page", "does not name")]
)
@pytest.mark.slow
def test_the_runs_find_a_comparison_that_skips_a_step(
    method: str, finding: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(comparison._Copy, method, lambda *_: ())
    assert any(finding in run_seed(seed, RUNS).text for seed in range(20))


@pytest.mark.parametrize("other", [{"boards": 2}, {"recovery": True}, {"progress": True}])
def test_options_that_do_not_fit_are_refused(other: dict) -> None:
    with pytest.raises(UsageError, match="--compare"):
        run_seed(0, PlanOverrides(compare=True, **other))
