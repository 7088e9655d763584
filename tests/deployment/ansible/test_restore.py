"""What restore.yml prints, and which boards no other playbook may start."""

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
