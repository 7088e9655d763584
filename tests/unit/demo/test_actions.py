"""What each action does to the cluster, and its result."""

import pytest

from raftpi.chaos import DrillPlan
from raftpi.demo.control import NodeFaults
from raftpi.demo.text import Action, Control, parse_line
from raftpi.errors import RaftpiError, Timeout, UsageError
from tests.support.fake_feeds import FakeSession


@pytest.fixture
def demo() -> FakeSession:
    demo = FakeSession()
    demo.monitor.update()
    return demo


def test_kill_sends_sigkill_to_one_node(demo: FakeSession) -> None:
    assert "pi2 killed" in demo.actions.run(Control(action=Action.KILL, node=2))
    assert demo.cluster.calls == ["kill 2"]
    assert demo.events()[-1] == "pi2 is killed (SIGKILL)"
    assert demo.actions.run(Control(action=Action.KILL, node=2)) == "pi2 was not running"


def test_a_kill_is_announced_to_the_nodes_without_faults(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.SLOW, node=3))
    demo.announced.clear()
    demo.actions.run(Control(action=Action.KILL, node=1))
    assert demo.announced == [1, 2]


def test_restart_kills_a_running_node_first(demo: FakeSession) -> None:
    demo.cluster.alive.discard(2)
    demo.actions.run(Control(action=Action.RESTART, node=2))
    assert demo.cluster.calls == ["start 2"]
    demo.actions.run(Control(action=Action.RESTART, node=2))
    assert demo.cluster.calls[1:] == ["kill 2", "start 2"]


def test_restart_all_goes_on_if_one_node_cannot_start(demo: FakeSession) -> None:
    demo.cluster.fails_to_start = {2}
    with pytest.raises(RaftpiError, match="pi2: its log is damaged"):
        demo.actions.run(Control(action=Action.RESTART))
    assert demo.cluster.alive == {1, 3}


def test_partition_cuts_the_node_off_from_all_others(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.PARTITION, node=1))
    assert [(node, faults.cut_from) for node, faults in demo.injected] == [(1, (2, 3))]


def test_heal_removes_a_partition_and_a_delay(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.SLOW, node=2))
    demo.actions.run(Control(action=Action.PARTITION, node=2))
    assert (demo.injected[-1][1].cut_from, demo.injected[-1][1].delay_ms) == ((1, 3), 500)
    assert demo.actions.run(Control(action=Action.HEAL, node=2)) == "healed: pi2"
    assert demo.injected[-1] == (2, NodeFaults(duration_ms=0))


def test_heal_without_a_node_heals_all(demo: FakeSession) -> None:
    assert "nothing to heal" in demo.actions.run(Control(action=Action.HEAL))
    demo.actions.run(Control(action=Action.SLOW, node=1))
    demo.actions.run(Control(action=Action.PARTITION, node=3))
    assert demo.actions.run(Control(action=Action.HEAL)) == "healed: pi1, pi3"


def test_a_killed_node_has_no_faults_any_more(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.PARTITION, node=3))
    demo.actions.run(Control(action=Action.KILL, node=3))
    demo.injected.clear()
    demo.actions.run(Control(action=Action.HEAL))
    assert demo.injected == []


def test_faults_are_renewed_before_they_end(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.PARTITION, node=3))
    demo.injected.clear()
    demo.actions.renew_faults()
    assert [(node, faults.cut_from) for node, faults in demo.injected] == [(3, (1, 2))]


def test_the_faults_of_other_nodes_are_renewed_if_one_does_not_answer(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.PARTITION, node=2))
    demo.actions.run(Control(action=Action.SLOW, node=3))
    injected: list[int] = []

    def inject(node_id: int, _faults: NodeFaults) -> None:
        injected.append(node_id)
        if node_id == 2:
            raise Timeout("no answer")

    demo.actions._inject = inject
    demo.actions.renew_faults()
    assert injected == [2, 3]
    assert demo.events()[-1] == "✗ cannot renew the faults of pi2, they will end: no answer"


def test_the_event_log_contains_the_messages_and_the_result_of_a_drill(demo: FakeSession) -> None:
    result = demo.actions.run(Control(action=Action.ROGUE, node=3))
    assert result == "✓ pi3 did not disturb the cluster"
    assert demo.drills.plans == [DrillPlan(drill="rogue", nodes=(3,), watchdog=False)]
    # The monitor logs changes of roles itself.
    assert demo.events()[-4:] == [
        "drill: Rogue board",
        "pi3 is cut off",
        "all is as it was",
        result,
    ]


def test_a_failed_drill_is_reported(demo: FakeSession) -> None:
    demo.drills.passes = False
    result = demo.actions.run(Control(action=Action.DRILL, drill="kill-leader"))
    assert result == "✗ 3 acknowledged writes are lost"


def test_a_partition_can_have_any_sides(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.DRILL, drill="partition", targets="pi1,2/3"))
    assert demo.drills.plans == [DrillPlan(drill="partition", sides=((1, 2), (3,)), watchdog=False)]


def test_the_demo_ends_without_waiting_for_a_drill(demo: FakeSession) -> None:
    demo.ending.set()
    assert "the demo ends" in demo.actions.run(Control(action=Action.DRILL, drill="kill"))
    assert demo.drills.closed


def test_the_watchdog_restarts_only_killed_nodes(demo: FakeSession) -> None:
    demo.actions.run(Control(action=Action.KILL, node=2))
    demo.cluster.alive.discard(3)
    demo.actions.restart_killed()
    assert demo.cluster.calls == ["kill 2"]
    assert "watchdog on" in demo.actions.run(Control(action=Action.WATCHDOG))
    demo.actions.restart_killed()
    demo.actions.restart_killed()
    assert demo.cluster.calls == ["kill 2", "start 2"]
    demo.actions.run(Control(action=Action.DRILL, drill="kill-leader"))
    assert demo.drills.plans[-1].watchdog
    assert "watchdog off" in demo.actions.run(Control(action=Action.WATCHDOG))


@pytest.mark.parametrize("action", [Action.PARTITION, Action.SLOW])
def test_a_stopped_node_cannot_get_faults(demo: FakeSession, action: Action) -> None:
    demo.cluster.alive.discard(3)
    with pytest.raises(UsageError, match="pi3 is not running"):
        demo.actions.run(Control(action=action, node=3))


def test_an_unknown_node_is_rejected(demo: FakeSession) -> None:
    with pytest.raises(UsageError, match="no node 8; the nodes are 1, 2, 3"):
        demo.actions.run(Control(action=Action.KILL, node=8))


@pytest.mark.parametrize(
    ("line", "result"),
    [
        ("kill pi2", "pi2 is running again"),
        ("partition 3", "healed: pi3"),
        ("slow 1", "healed: pi1"),
    ],
)
def test_the_advice_of_an_answer_can_be_typed(demo, line, result):
    names = {1: "pi1", 2: "pi2", 3: "pi3"}
    advice = demo.actions.run(parse_line(line, names)).partition("try: ")[2]
    assert demo.actions.run(parse_line(advice, names)) == result
