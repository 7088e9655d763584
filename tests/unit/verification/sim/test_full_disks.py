"""Disks that are full for a while: no data is lost, no process restarts, and all nodes continue."""

from dataclasses import replace

import pytest

from raftpi.verification.sim.plan import SimulationPlan, draw
from raftpi.verification.sim.run import run_plan

SEEDS = range(1, 7)


def plan_with_full_disks(seed: int) -> SimulationPlan:
    """Return the plan of a seed, in which disks are full more often."""
    plan = draw(seed)
    rates = [(kind, rate) for kind, rate in plan.rates if kind != "card-full"]
    return replace(plan, rates=(*rates, ("card-full", 2.0 / plan.time_scale)))


@pytest.mark.soak
def test_full_disks_do_no_harm_among_all_other_faults() -> None:
    full_count = again_count = 0
    for seed in SEEDS:
        lines: list[str] = []
        report = run_plan(plan_with_full_disks(seed), on_line=lines.append)
        assert not report.failed, f"seed {seed}: {report.text}"
        full_count += sum("the disk is full" in line for line in lines)
        again_count += sum("has space on the disk again" in line for line in lines)
    assert full_count > len(SEEDS)
    assert again_count > len(SEEDS) // 2


def test_a_plan_may_contain_full_disks_or_not() -> None:
    rates = [dict(draw(seed).rates)["card-full"] for seed in range(100)]
    assert any(rates)
    assert not all(rates)
