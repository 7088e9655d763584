"""No playbook goes back to a release that would ignore a stop or a preferred board."""

import json
from types import SimpleNamespace

import pytest

from raftpi.cli.commands.kv import _print_entries_as_json
from raftpi.one_board import wishes
from tests.deployment.ansible.paths import ROOT, load
from tests.deployment.ansible.test_level import run_tasks

plugin = load("filter_plugins/raftpi_wishes.py")

FEATURES = (ROOT / "raftpi/features.json").read_text()
OLD_FEATURES = {"level": 2, "features": ["rights", "strip", "restore-lost", "notify", "one-board"]}
STOP = wishes.wish_text(is_stopped=True).encode()
START = wishes.wish_text(is_stopped=False).encode()
NO_STOP = {"rc": 0, "stdout": '{"entries": []}'}
NO_LEADER = {"rc": 4, "stdout": '{"error": "unavailable"}'}
HEATER = {"heater": None}


def survey(*, are_known=True, entries=("heater",), preferring=()):
    found = {"are_known": are_known, "entries": list(entries), "preferring": list(preferring)}
    return {"wishes": found, "is_installed": True, "has_entries": True}


def key(value, part=wishes.WISH):
    return SimpleNamespace(key=wishes.key_of("heater", part).encode(), value=value, revision=1)


@pytest.fixture
def listed(capsys):
    """Return a function that gives the result of `raftpi list --json` for keys."""

    def result(*keys):
        code = _print_entries_as_json(keys, False, {})
        return {"rc": code, "stdout": capsys.readouterr().out}

    return result


def errors(wanted, results, is_forced=False, **board):
    surveys = {"pi1": survey(are_known=False, entries=()), "pi2": survey(**board)}
    return plugin.wish_errors(wanted, surveys, results, "0.5.0", is_forced)


@pytest.mark.parametrize("value", [STOP, START, b"", b"\xff", b"[]", b"1", b'{"is_stopped": 0}'])
def test_a_stop_is_what_a_holder_takes_for_one(listed, value):
    found = errors(HEATER, [NO_LEADER, listed(key(value), key(b"x", wishes.MOVE))], is_forced=True)
    assert bool(found) == wishes.wishes_in([key(value)], "heater").is_stopped == (value != START)
    assert all("`raftpi one-board start heater`" in error for error in found)


def test_a_stop_counts_while_the_inventory_or_a_board_has_its_entry(listed):
    results = [listed(key(STOP))]
    assert errors(None, results)
    assert errors({"heater.service": {}}, results, entries=())
    assert errors({"pump": {}}, results, entries=["pump"]) == []


@pytest.mark.parametrize("result", [NO_LEADER, {"skipped": True}, {}])
def test_no_answer_is_not_taken_for_no_stop(result):
    (error,) = errors(HEATER, [result])
    assert "does not say which services and jobs are stopped" in error
    assert errors(HEATER, [result, NO_STOP]) == errors(HEATER, [result], is_forced=True) == []


def test_a_cluster_that_has_the_old_release_already_need_not_answer():
    assert errors(HEATER, [{"skipped": True}], are_known=False) == []


def test_prefer_is_named_once_wherever_it_is():
    wanted = {"heater": {"prefer": "pi1"}}
    (error,) = errors(wanted, [NO_STOP], is_forced=True, preferring=["heater"])
    assert "heater has `prefer`" in error
    assert errors(wanted, [], are_known=False) == [error]
    (error,) = errors(HEATER, [NO_STOP], preferring=["heater"])
    assert "heater still has `prefer` on pi2" in error


def test_the_survey_reads_the_entries_and_the_release(tmp_path):
    read = load("files/survey.py").wishes
    path = tmp_path / "one-board.toml"
    assert read(path, tmp_path) == {"are_known": False, "entries": [], "preferring": []}
    path.write_text('heater = {}\nmosquitto = {prefer = "pi1"}')
    expected = {"are_known": True, "entries": ["heater", "mosquitto"], "preferring": ["mosquitto"]}
    assert read(path, ROOT) == expected
    (tmp_path / "raftpi").mkdir()
    (tmp_path / "raftpi/features.json").write_text(json.dumps(OLD_FEATURES))
    assert not read(path, tmp_path)["are_known"]
    (tmp_path / "raftpi/features.json").write_text(FEATURES)
    assert read(path, tmp_path)["are_known"]


@pytest.mark.slow
@pytest.mark.limit_s(600)
@pytest.mark.parametrize("goes_back", [True, False])
def test_the_role_asks_only_on_the_way_back_and_one_answer_ends_all_boards(
    ansible, tmp_path, listed, goes_back
):
    (tmp_path / "pi2").write_text(listed(key(STOP))["stdout"])
    printed = run_tasks(
        ansible,
        tmp_path,
        "check_own_services",
        "--check",
        raftpi_release="0.5.0",
        raftpi_release_features=OLD_FEATURES if goes_back else json.loads(FEATURES),
        raftpi_one_board=HEATER,
        raftpi_survey=survey(),
        raftpi_stops_command=f"cat {tmp_path}/{{{{ inventory_hostname }}}}",
    )
    assert ("Ask the cluster" in printed) is goes_back
    assert ("Nothing was installed. heater is stopped" in printed) is goes_back
    assert ("msg: continues" in printed) is not goes_back
