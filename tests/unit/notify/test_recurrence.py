"""The phases of a problem that comes and goes, and how they are stored."""

import json
from dataclasses import replace

import pytest

from raftpi.config.file import load_config
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.notify.recurrence import History, Phase, Recurrence
from raftpi.notify.schedule import PERIOD_S
from raftpi.notify.state import State, load_state, save_state, state_paths

SILENT = Problem(Kind.SILENT.id("pi3"), "pi3 does not answer", "check it")
# One character for each check: "x" finds the problem, and "." does not.
LASTING = "xxxx"
OFTEN = "x.x.x.x.x"
OVER = ".."
HALF_AN_HOUR = "x" * 16
AN_HOUR = "x" * 31
QUIET_HOUR = "." * 30


def run(checks):
    """Return the histories after these checks, and the ids that are open then."""
    recurrence = Recurrence()
    open_ids = set()
    for number, check in enumerate(checks, start=1):
        open_ids = recurrence.step([SILENT] if check == "x" else [], number * PERIOD_S)
    return recurrence.histories, open_ids


@pytest.mark.parametrize(
    ("checks", "phase"),
    [
        ("xxx", Phase.BRIEF),
        ("x.x.x.x", Phase.BRIEF),
        (LASTING, Phase.LASTED),
        (LASTING + "." + LASTING, Phase.LASTED),
        (LASTING + OVER + "x", Phase.RETURNED),
        (LASTING + OVER + LASTING, Phase.RETURNED_RECURRING),
        (LASTING + OVER + OFTEN, Phase.RETURNED_RECURRING),
        (LASTING + "." + OFTEN, Phase.LASTED_RECURRING),
        (OFTEN, Phase.BRIEF_RECURRING),
        (OFTEN + LASTING, Phase.LASTED_RECURRING),
        (OFTEN + LASTING + OVER + "x", Phase.RETURNED_RECURRING),
        (OFTEN + AN_HOUR, Phase.LASTED),
        (LASTING + OVER + AN_HOUR, Phase.LASTED),
        (OFTEN + QUIET_HOUR + "x", Phase.BRIEF),
    ],
)
def test_phases(checks, phase):
    histories, _ = run(checks)
    assert histories[SILENT.id].phase is phase


@pytest.mark.parametrize(
    ("checks", "open_ids"),
    [
        ("x", {"silent:pi3"}),
        (LASTING + ".", set()),
        (AN_HOUR, {"silent:pi3"}),
        (OFTEN + QUIET_HOUR[1:], {"silent:pi3"}),
        (OFTEN + QUIET_HOUR, set()),
        (OFTEN + "." + HALF_AN_HOUR[1:], {"silent:pi3"}),
        (OFTEN + "." + HALF_AN_HOUR, {"silent:pi3", "stays:silent:pi3"}),
        (OFTEN + AN_HOUR + ".", set()),
    ],
)
def test_open_problems(checks, open_ids):
    assert run(checks)[1] == open_ids


@pytest.mark.parametrize(
    ("phase", "has_lasted", "was_over", "is_recurring"),
    [
        (Phase.BRIEF, False, False, False),
        (Phase.LASTED, True, False, False),
        (Phase.RETURNED, True, True, False),
        (Phase.BRIEF_RECURRING, False, False, True),
        (Phase.LASTED_RECURRING, True, False, True),
        (Phase.RETURNED_RECURRING, True, True, True),
    ],
)
def test_a_phase_is_stored_as_in_0_5_0(tmp_path, phase, has_lasted, was_over, is_recurring):
    config = load_config(LocalCluster.create(tmp_path / "cluster", nodes=1).node(1).config)
    config = replace(config, node=replace(config.node, runtime=tmp_path / "run"))
    path, _ = state_paths(config)
    path.parent.mkdir()
    state = State(recurrence=Recurrence({SILENT.id: History(phase=phase)}))
    save_state(config, state, uptime_s=0)
    assert json.loads(path.read_text())["recurrence"]["histories"][SILENT.id] == {
        "reason": "",
        "remedy": "",
        "seen_s": 0,
        "since_s": None,
        "checks_s": [],
        "has_lasted": has_lasted,
        "was_over": was_over,
        "is_recurring": is_recurring,
        "is_symptom": True,
        "was_only_hidden": True,
        "has_stayed": False,
    }
    assert load_state(config, uptime_s=0).recurrence == state.recurrence
