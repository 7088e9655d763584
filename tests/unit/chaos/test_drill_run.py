"""One drill, on a clock that the test controls."""

import asyncio

import pytest

from raftpi.chaos.plan import DrillPlan
from raftpi.chaos.result import StatusEvent
from raftpi.chaos.runner import DrillRun
from raftpi.chaos.workload import DrillWorkload
from raftpi.client.tools.status_changes import LatestStatuses
from raftpi.errors import RaftpiError, Refused, Timeout, Unavailable
from tests.support.fake_drills import FakeClient, healthy_statuses, make_status
from tests.support.instant_loop import instantly, now_us


class Stage:
    """A drill with fake boards."""

    def __init__(self, **plan: object) -> None:
        self.client = FakeClient()
        self.sights: LatestStatuses = healthy_statuses()
        workload = DrillWorkload(self.client, b"drill/x/", now_us)  # type: ignore[arg-type]
        self.run = DrillRun(
            7,
            DrillPlan(**plan),  # type: ignore[arg-type]
            self.client,  # type: ignore[arg-type]
            workload,
            lambda: self.sights,
            now_us,
            self.client.close,
        )

    async def after(self, duration_s: float) -> str:
        """Run the next step this much later, and return the phase."""
        await asyncio.sleep(duration_s)
        await self.run.step()
        return self.run.phase

    def said(self) -> tuple[str, ...]:
        return self.run.state().said


@instantly
async def test_the_boards_without_a_fault_are_told_how_long_the_drill_lasts() -> None:
    stage = Stage(drill="kill-leader", duration_s=3)
    assert await stage.after(1) == "fault"
    assert stage.client.witnesses == [(2, {"duration_ms": 3000}), (3, {"duration_ms": 3000})]


@instantly
async def test_the_phases_follow_each_other() -> None:
    stage = Stage(drill="partition", duration_s=3)
    assert await stage.after(0.9) == "before"
    assert stage.client.told == []
    assert await stage.after(0.1) == "fault"
    cut = {"blocked_in": (2, 3), "blocked_out": (2, 3), "duration_ms": 3000}
    assert sorted(stage.client.told, key=lambda told: told[0])[0] == (1, cut)
    assert await stage.after(2.9) == "fault"
    assert await stage.after(0.1) == "after"
    assert stage.run.state().elapsed_ms == 3000
    assert await stage.after(0.1) == "after"
    assert await stage.after(1.4) == "after"
    assert await stage.after(0.1) == "judging"
    assert stage.said() == (
        "the network splits into (pi1) and (pi2, pi3)",
        "all boards can reach each other again",
    )


@instantly
async def test_a_drill_continues_until_every_board_has_been_healthy_for_a_while() -> None:
    stage = Stage(drill="kill", duration_s=1)
    await stage.after(1)
    await stage.after(1)
    stage.sights = {**stage.sights, 3: (make_status(3), 0, False)}
    assert await stage.after(5) == "after"
    stage.sights = healthy_statuses()
    assert await stage.after(1) == "after"
    assert await stage.after(1.4) == "after"
    assert await stage.after(0.1) == "judging"


@instantly
async def test_a_drill_does_not_wait_forever_for_a_board() -> None:
    stage = Stage(drill="kill", duration_s=1)
    await stage.after(1)
    await stage.after(1)
    stage.sights = {**stage.sights, 3: (make_status(3), 0, False)}
    assert await stage.after(22.9) == "after"
    assert await stage.after(0.1) == "judging"
    assert stage.said()[-1] == "✗ pi3 does not answer"


@instantly
async def test_the_restart_of_a_killed_board_is_reported() -> None:
    stage = Stage(drill="kill")
    await stage.after(1)
    await stage.after(2)
    assert stage.said() == ("pi3 is killed",)
    stage.sights = {**stage.sights, 3: (make_status(3, uptime_us=900_000), 0, True)}
    await stage.after(0.1)
    await stage.after(0.1)
    assert stage.said() == ("pi3 is killed", "pi3 is back")
    assert [isinstance(text, StatusEvent) for text in stage.said()] == [False, True]


@instantly
async def test_one_write_is_sent_to_a_board_without_a_majority() -> None:
    stage = Stage(drill="partition", nodes=(3,))
    await stage.after(1)
    alone = make_status(3, alive_count=1, quorum_silence_us=700_000)
    stage.sights = {**stage.sights, 3: (alone, 0, True)}
    await stage.after(1)
    await stage.after(1)
    await asyncio.sleep(0)
    assert stage.said()[1:] == ("pi3 rejects writes: no quorum (1/3)",)


@instantly
async def test_a_rogue_board_is_isolated_for_several_election_timeouts() -> None:
    stage = Stage(drill="rogue", duration_s=5)
    slow = {"election_max_us": 3_000_000}
    stage.sights = healthy_statuses(**slow)
    await stage.after(1)
    assert stage.client.told[0][1]["duration_ms"] == 12_000
    assert stage.run.state().duration_ms == 12_000


@instantly
async def test_a_drill_runs_to_its_result_and_leaves_no_keys() -> None:
    stage = Stage(drill="kill-leader", duration_s=1)
    await stage.run.execute()
    state = stage.run.state()
    assert state.phase == "done"
    assert state.verdict is not None
    assert state.verdict.passed, state.verdict
    assert state.verdict.acknowledged_count == state.acknowledged_count > 0
    assert stage.client.items == {}
    assert stage.client.is_closed


@instantly
async def test_a_drill_that_is_ended_early_removes_its_faults_and_has_a_result() -> None:
    stage = Stage(drill="slow-disk")
    await stage.after(1)
    stage.run.end()
    await stage.run.execute()
    state = stage.run.state()
    assert state.phase == "ended"
    assert state.verdict is not None
    assert [how["duration_ms"] for _, how in stage.client.told] == [5000, 0]


@instantly
async def test_a_board_that_refuses_the_fault_ends_the_drill() -> None:
    stage = Stage(drill="partition")
    stage.client.error = Refused("chaos is off on this node")
    await stage.run.execute()
    state = stage.run.state()
    assert state.phase == "ended"
    assert state.said == tuple(
        f"✗ pi{node} has no fault: chaos is off on this node" for node in (1, 2, 3)
    )
    assert state.verdict is not None
    assert not state.verdict.passed
    assert state.verdict.text == "No write was lost, but pi1, pi2 and pi3 did not confirm the fault"


LATE = Timeout("node 2 at tcp://10.0.0.2:7201 did not answer within 5 s")
ABSENT = Unavailable("no connection to node 3 at tcp://10.0.0.3:7201", missing="connection")


def fail_on(stage: Stage, errors: dict[int, RaftpiError]) -> None:
    """Let the requests for a fault fail on these boards."""
    chaos = stage.client.chaos

    async def failing(node: int, **how: object) -> None:
        if node in errors:
            raise errors[node]
        await chaos(node, **how)

    stage.client.chaos = failing


@instantly
async def test_a_drill_whose_requests_fail_says_what_it_did_and_waits_for_the_recovery() -> None:
    stage = Stage(drill="restart-all", duration_s=1)
    fail_on(stage, {2: LATE, 3: ABSENT})
    task = asyncio.create_task(stage.run.execute())
    await asyncio.sleep(1.1)
    stage.sights = {node: (status, 0, False) for node, (status, _, _) in stage.sights.items()}
    await asyncio.sleep(10)
    assert stage.run.phase == "after"
    stage.sights = {**healthy_statuses(uptime_us=900_000), 3: (make_status(3), 0, True)}
    await task
    state = stage.run.state()
    assert state.said == (
        "pi1 is killed",
        "pi2 may be killed: no answer in time",
        "✗ pi3 is not killed: no connection",
        "pi1 is back",
        "pi2 is back",
    )
    assert (state.phase, state.verdict.passed) == ("done", False)
    assert state.verdict.text == "No write was lost, but pi3 did not confirm the fault"


@pytest.mark.parametrize("has_arrived", [True, False])
@pytest.mark.parametrize(
    ("drill", "sign"), [("kill-leader", {"uptime_us": 1}), ("full-disk", {"mischief": "full"})]
)
@instantly
async def test_a_fault_without_an_answer_counts_only_if_a_status_shows_it(
    drill: str, sign: dict, has_arrived: bool
) -> None:
    stage = Stage(drill=drill, duration_s=1)
    fail_on(stage, {1: LATE})
    task = asyncio.create_task(stage.run.execute())
    await asyncio.sleep(1.1)
    if has_arrived:
        stage.sights = {**stage.sights, 1: (make_status(1, **sign), 0, True)}
    await asyncio.sleep(0.5)
    stage.sights = healthy_statuses()
    await task
    assert stage.run.state().verdict.passed is has_arrived


@instantly
async def test_without_a_leader_no_fault_is_injected() -> None:
    stage = Stage(drill="kill-leader")
    stage.sights = healthy_statuses(lease_us=0)
    await stage.run.execute()
    assert stage.run.state().verdict is None
    assert stage.client.told == []


@pytest.mark.parametrize(("term", "passed"), [(4, True), (5, False)])
@instantly
async def test_the_rogue_board_is_judged_by_whether_the_leader_stayed(
    term: int, passed: bool
) -> None:
    stage = Stage(drill="rogue", duration_s=1)
    await stage.after(1)
    stage.sights = healthy_statuses(term=term, pre_vote_count=17)
    await stage.after(1.2)
    await stage.after(1)
    await stage.after(1.5)
    await stage.run.execute()
    verdict = stage.run.state().verdict
    assert verdict is not None
    assert verdict.passed is passed
    assert verdict.rogue is not None
    assert [count for _, count in stage.run.pre_votes] == [17]
    assert (verdict.rogue.pre_vote_count, verdict.rogue.term_without_pre_vote) == (17, 21)
