"""What restore.yml prints, and which boards no other playbook may start."""

import json

import pytest

from installer.rules import left_to_do, restore

MADE = {"name": "pi1", "revision": 77, "lock_pause_ms": 63_000, "set_aside": "/old"}


def test_the_owner_learns_the_origin_the_pause_and_the_revision():
    origin, pause, revision, old = restore.restored_lines(MADE | {"origin": "7 keys were taken"})
    assert (origin, revision) == ("7 keys were taken", "New revisions are above 77")
    assert "wait for 63 s" in pause
    assert old.endswith("/old")
    assert restore.restored_lines(MADE | {"lock_pause_ms": 0, "set_aside": None}) == [revision]


@pytest.mark.parametrize(
    ("is_marked", "has_data", "has_leader", "is_refused"),
    [
        (True, [False, False], False, True),
        (True, [True, False], False, True),
        (True, [True, False], True, False),
        (True, [True, True], False, False),
        (False, [False, False], False, False),
    ],
)
def test_only_a_restore_goes_on_while_its_boards_lack_the_data(
    is_marked, has_data, has_leader, is_refused
):
    surveys = [{"paths": {}, "has_data": one} for one in has_data]
    surveys[-1]["paths"] = {restore.MARK: {}} if is_marked else {}
    assert bool(restore.unfinished_lines(surveys, has_leader)) == is_refused


@pytest.mark.parametrize(
    ("before", "has_new_keys"),
    [
        ({}, False),
        ({"node_key": ""}, False),
        ({"node_key": "old"}, True),
        ({"has_old_keys": True}, True),
        ({"paths": {restore.MARK: {}}}, True),
    ],
)
def test_plain_ansible_names_the_steps_after_a_removal_and_new_keys(before, has_new_keys):
    survey = {"node_key": "key", "has_old_keys": False, "paths": {}} | before
    board = {"raftpi_survey": survey, "raftpi_node_public": "key", "raftpi_leaving_people": ["bob"]}
    text = "\n".join(left_to_do.after_site(["pi1", "pi2"], {"pi1": board, "pi2": board}))
    assert text.count("terminate-user bob") == 1
    assert ("trusted.toml" in text) == has_new_keys


BOARDS = [{"host": f"h{n}", "name": f"pi{n}"} for n in (1, 2, 3)]


def exported(keys):
    lines = (json.dumps({"key": key, "value": value}) for key, value in keys.items())
    return {"rc": 0, "stdout": "\n".join(lines)}


def stored(*results):
    """Return hostvars with the exit code of `recover` and the result of `export` of each board."""
    hostvars = {one["host"]: {} for one in BOARDS}
    for one, (code, stops) in zip(hostvars.values(), results, strict=False):
        one.update(_raftpi_stored_data={"rc": code}, _raftpi_stored_stops=stops)
    return hostvars


def test_the_owner_learns_what_stays_stopped():
    lines = restore.restored_lines(MADE | {"stopped": ["pump"]})
    assert lines[0] == "pump stays stopped, until `raftpi one-board start pump`"


def test_the_stops_of_all_boards_reach_a_first_board_with_a_new_card():
    keys = {"one-board/pump/wish": '{"is_stopped": true}', "one-board/{{ a }}": "{% b %}"}
    more = keys | {"one-board/fan/wish": '{"is_stopped": false}', "one-board/a;b/wish": ""}
    hostvars = stored((12, {"rc": 11, "stdout": ""}), (0, exported(keys)), (0, exported(more)))
    text = restore.exported_stops(BOARDS, hostvars)
    assert [tuple(json.loads(line).values()) for line in text.splitlines()] == list(more.items())
    assert text.count("{") == len(more)
    assert restore.unread_stops_error(BOARDS, hostvars, []) == ""
    warning, *advice = restore.ended_stops_lines(text)
    assert "Later stops of services and jobs have ended" in warning
    assert [line.split()[-1] for line in advice] == ["a?b", "pump"]


def test_a_board_with_data_that_does_not_tell_its_stops_ends_the_restore():
    hostvars = stored((0, exported({})), (0, {"rc": 1, "stdout": "", "stderr": "no memory"}))
    error = restore.unread_stops_error(BOARDS, hostvars, ["pi3"])
    assert "on pi2 (no memory)" in error
    assert error.endswith("raftpi_lost=pi3,pi2")
    assert restore.unread_stops_error(BOARDS, hostvars, ["pi2"]) == ""


@pytest.mark.parametrize(
    ("damage", "unreadable", "is_new", "warning_count"),
    [
        (None, {}, False, 0),
        ("a wrong checksum", {}, False, 1),
        (None, {"/var/lib/raftpi": "no identity"}, False, 1),
        (None, {"/var/lib/raftpi": "no identity"}, True, 0),
    ],
)
def test_the_owner_learns_of_a_damaged_card_that_may_have_had_a_stop(
    damage, unreadable, is_new, warning_count
):
    survey = {"directories": [{"damage": damage, "failed_entry": None}], "unreadable": unreadable}
    hostvars = stored((2, {}))
    hostvars["h2"] = {
        "_raftpi_stored_data": {"stdout": json.dumps(survey)},
        "raftpi_is_new": is_new,
    }
    lines = restore.damaged_stops_lines(BOARDS, hostvars)
    assert ["not all data of pi2 could be read" in line for line in lines] == [True] * warning_count
