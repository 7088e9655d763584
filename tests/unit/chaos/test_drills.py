"""Drills run one at a time, and begin only on a healthy cluster."""

import asyncio
from dataclasses import asdict

import pytest

from raftpi.chaos import CATALOGUE, DrillPlan, Drills
from raftpi.client import Entry
from raftpi.errors import Refused, UsageError
from tests.support.fake_drills import FakeClient, FakeStatusSource, healthy_statuses
from tests.support.instant_loop import instantly, now_us


class Stage:
    """Drills on fakes."""

    def __init__(self) -> None:
        self.sights = healthy_statuses()
        self.client = FakeClient()
        self.source = FakeStatusSource(lambda: self.sights)
        self.drills = Drills(
            lambda: self.client,  # type: ignore[arg-type, return-value]
            lambda: self.source,
            now_us,
        )


@pytest.fixture
def stage() -> Stage:
    return Stage()


@instantly
async def test_before_the_first_drill_there_is_none(stage: Stage) -> None:
    assert stage.drills.current() is None
    assert stage.drills.state(1) is None
    assert await stage.drills.report(1) is None
    assert stage.drills.states() == []
    stage.drills.end()
    await stage.drills.close()


@instantly
async def test_a_second_drill_is_refused_while_the_first_one_runs(stage: Stage) -> None:
    state = await stage.drills.begin(DrillPlan(drill="slow-network"))
    assert (state.id, state.phase, state.title) == (1, "before", "Slow network")
    with pytest.raises(Refused, match="a drill is already running: Slow network"):
        await stage.drills.begin(DrillPlan(drill="kill"))
    await stage.drills.close()
    assert (await stage.drills.begin(DrillPlan(drill="kill"))).id == 2
    await stage.drills.close()
    assert [state.phase for state in stage.drills.states()] == ["ended", "ended"]


@instantly
async def test_no_drill_begins_on_an_unhealthy_cluster(stage: Stage) -> None:
    stage.sights = {1: stage.sights[1], 2: stage.sights[2]}
    with pytest.raises(Refused, match="no status from pi3"):
        await stage.drills.begin(DrillPlan(drill="kill"))
    assert stage.client.told == []


@instantly
async def test_a_board_that_forbids_fault_injection_refuses_before_the_drill(stage: Stage) -> None:
    stage.client.error = Refused("chaos is off on this node")
    with pytest.raises(Refused, match="chaos is off"):
        await stage.drills.begin(DrillPlan(drill="kill"))
    assert stage.drills.current() is None
    assert stage.client.is_closed


@instantly
async def test_a_plan_that_makes_no_sense_is_refused_at_once(stage: Stage) -> None:
    with pytest.raises(UsageError, match="no board 9"):
        await stage.drills.begin(DrillPlan(drill="kill", nodes=(9,)))
    with pytest.raises(UsageError, match="no drill"):
        await stage.drills.begin(DrillPlan(drill="flood"))


@instantly
async def test_keys_of_an_ended_process_are_removed_and_those_of_a_running_one_are_not(
    stage: Stage,
) -> None:
    stage.client.store(b"raftpi/drill/old/key1", b"1")
    stage.client.store(b"drill/speed", b"a machine's, not ours")
    await stage.drills.begin(DrillPlan(drill="kill"))
    assert b"raftpi/drill/old/key1" not in stage.client.items
    await stage.drills.close()
    assert list(stage.client.items) == [b"drill/speed"]

    class Busy(FakeClient):
        async def list(self, prefix: bytes) -> list[Entry]:
            self.store(b"raftpi/drill/other/key1", b"1")
            return await super().list(prefix)

    stage.client = Busy()
    with pytest.raises(Refused, match="another program is running a drill"):
        await stage.drills.begin(DrillPlan(drill="kill"))


@instantly
async def test_only_the_last_few_drills_are_kept(stage: Stage) -> None:
    for _ in range(12):
        await stage.drills.begin(DrillPlan(drill="kill"))
        await stage.drills.close()
    assert [state.id for state in stage.drills.states()] == list(range(3, 13))


@instantly
async def test_the_report_has_the_state_and_the_timeline(stage: Stage) -> None:
    await stage.drills.begin(DrillPlan(drill="kill-leader", duration_s=1))
    await asyncio.sleep(60)
    report = await stage.drills.report(1)
    assert report is not None
    state = stage.drills.state(1)
    assert state is not None
    assert report["state"] == asdict(state)
    assert report["plan"]["drill"] == "kill-leader"
    assert report["boards"] == {"pi1": "0.1.0", "pi2": "0.1.0", "pi3": "0.1.0"}
    line = report["timeline"]
    assert [one["phase"] for one in line["phases"]] == [
        *("before", "fault", "after", "judging", "done")
    ]
    assert 0 < sum(line["acknowledged"]) <= state.acknowledged_count
    assert len(line["acknowledged"]) == line["length_ms"] // line["step_ms"] + 1
    assert line["reigns"][0]["name"] == "pi1"


@pytest.mark.parametrize("drill", ["kill-leader", "kill", "restart-all"])
@instantly
async def test_a_drill_that_keeps_nodes_down_refuses_to_end_early(stage: Stage, drill: str) -> None:
    await stage.drills.begin(DrillPlan(drill=drill, duration_s=30, watchdog=False))
    await asyncio.sleep(2)
    with pytest.raises(Refused, match="cannot end early"):
        stage.drills.end()
    await asyncio.sleep(1)
    assert [(one.phase, one.can_end) for one in stage.drills.states()] == [("fault", False)]
    await asyncio.sleep(28.5)
    assert [(one.phase, one.can_end) for one in stage.drills.states()] == [("after", True)]
    await stage.drills.close()


@pytest.mark.parametrize("drill", [kind.name for kind in CATALOGUE])
@instantly
async def test_every_other_drill_ends_early(stage: Stage, drill: str) -> None:
    await stage.drills.begin(DrillPlan(drill=drill, duration_s=30))
    await asyncio.sleep(2)
    assert [(one.phase, one.can_end) for one in stage.drills.states()] == [("fault", True)]
    stage.drills.end()
    await asyncio.sleep(5)
    assert [one.phase for one in stage.drills.states()] == ["ended"]
