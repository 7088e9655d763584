"""What the owner of three boards gets, and when."""

from unittest.mock import Mock

import pytest

from raftpi.health.replicas import Comparison, Replica
from raftpi.notify import installation, state
from tests.unit.notify.boards import ALL, Boards

HEALTHY = "The cluster is healthy.\nSent by"


@pytest.fixture
def boards(tmp_path, monkeypatch):
    boards = Boards(tmp_path, monkeypatch)
    assert (boards.run(2), boards.heartbeats) == ([], [2, 2, 2])
    boards.heartbeats.clear()
    return boards


def test_one_board_tells_the_reason_and_the_end_and_no_heartbeat_comes_between(boards):
    (told,) = boards.run(30, off=[3])
    assert (told.minute, told.board, boards.heartbeats) == (10, 1, [])
    assert "- pi3 does not answer: check" in told.text
    (end,) = boards.run(30)
    assert end.text.startswith(HEALTHY)


def test_a_leader_that_commits_nothing_is_told_and_stops_the_heartbeat(boards):
    boards.changes[1] = {"commit_wait_us": 40_000_000}
    (told,) = boards.run(30)
    assert told.text.startswith("The cluster is down.\n- the leader pi1 has committed nothing")
    assert "tcp_mtu_probing" in told.text
    assert boards.heartbeats == []


def test_a_replica_that_differs_is_told(boards):
    boards.comparison = Comparison(differing=(Replica(3, "pi3", 103),))
    (told,) = boards.run(1440, step=1440) + boards.run(20)
    assert "pi3" in told.text
    assert boards.ids() == ["replicas_differ:pi3"]


@pytest.mark.parametrize(
    ("way", "board", "down", "up"),
    [
        ("cut", 3, 6, 2),
        ("cut", 1, 2, 2),
        ("off", 3, 10, 10),
        ("off", 1, 10, 10),
        ("cut", 1, 10, 10),
    ],
)
@pytest.mark.slow
def test_what_comes_and_goes_is_told_soon_and_ends_after_a_quiet_hour(boards, way, board, down, up):
    told = []
    while boards.minute < 100:
        told += boards.run(down, **{way: [board]}) + boards.run(up)
    assert told[0].minute <= 30
    assert len(told) <= 4
    assert told[-1].minute < 60
    boards.heartbeats.clear()
    assert boards.run(58 - up) + boards.heartbeats == []
    assert [one for one in boards.ids() if "silent" in one] == [f"recurring:silent:pi{board}"]
    (end,) = boards.run(30)
    assert end.text.startswith(HEALTHY)
    assert boards.ids() == []


def test_another_problem_of_a_board_that_comes_and_goes_causes_no_flood(boards):
    boards.changes[3] = {"backup_failure": "gone"}
    told = [one for _ in range(6) for one in boards.run(10) + boards.run(10, off=[3])]
    assert told[-1].minute < 60
    assert boards.ids() == ["silent:pi3", "recurring:silent:pi3"]


def test_a_crash_loop_is_one_message_whether_or_not_a_check_finds_the_board_dead(boards):
    boards.changes[3] = {"crash_count": 4}
    (told,) = [one for _ in range(8) for one in boards.run(2, off=[3]) + boards.run(6)]
    assert "pi3 has crashed or lost its power 4 times" in told.text


def test_boards_that_came_and_went_and_now_stay_away_are_told_once_more(boards):
    for _ in range(10):
        boards.run(2, off=[2, 3]), boards.run(2)
    (told,) = boards.run(90, off=[2, 3])
    assert told.text.startswith("The cluster is down.")


def test_so_is_a_board_that_dies_after_its_crashes(boards):
    boards.changes[3] = {"crash_count": 4}
    _, told = boards.run(12) + boards.run(70, off=[3])
    assert "pi3 does not answer" in told.text


def test_a_restart_of_the_sender_does_not_end_the_quiet_hour(boards):
    for _ in range(10):
        boards.run(2, off=[3]), boards.run(2)
    assert boards.run(2, off=[1]) + boards.run(50) == []


def test_a_router_that_fails_again_and_again_is_one_message(boards):
    told = boards.run(6, cut=ALL) + boards.run(4) + boards.run(4, cut=ALL) + boards.run(40)
    assert [one.board for one in told] == [1]


@pytest.mark.parametrize("cables", [ALL, (3, 3, 3)])
def test_three_pulled_cables_send_nothing(boards, cables):
    for n in cables:
        assert boards.run(2, cut=[n]) + boards.run(2) == []
    assert boards.run(20) + boards.ids() == []


def test_one_restart_after_a_repair_sends_nothing(boards):
    assert len(boards.run(20, off=[3]) + boards.run(20)) == 2
    assert boards.run(4, off=[3]) + boards.run(20) + boards.ids() == []


def test_a_week_with_a_nightly_restart_of_the_router_sends_nothing(boards, monkeypatch):
    written, replace_file = [], state.replace_file
    monkeypatch.setattr(state, "replace_file", lambda *a: written.append(a[0]) or replace_file(*a))
    for minutes in (2, 4, 6, 8, 10, 4, 2):
        assert boards.run(minutes, cut=ALL) + boards.run(4, has_internet=False) == []
        assert boards.run(16) + boards.run(1420, step=355) + boards.ids() == []
    counts = [written.count(state.state_paths(one)[1]) for one in boards.configs.values()]
    assert 0 < max(counts) <= 7


def test_a_message_that_arrives_but_seems_to_fail_is_repeated_ever_later(boards):
    boards.answer = "HTTP status 500"
    minutes = [one.minute for one in boards.run(90, off=[3]) if one.board == 1]
    assert minutes == [10, 12, 16, 24, 40, 72]
    assert "delivery_failed:pi1" in boards.ids()


@pytest.mark.parametrize("remedy", ["settings", "test"])
def test_new_settings_or_a_good_test_end_the_wait(boards, remedy):
    boards.answer = "HTTP status 500"
    boards.run(42, off=[3])
    boards.answer = ""
    (boards.settings[2] if remedy == "settings" else state.tested_path(boards.configs[2])).touch()
    assert [one.board for one in boards.run(4, off=[3])] == [2]
    assert boards.ids() == ["silent:pi3"]


def test_a_message_comes_as_soon_as_the_internet_is_back(boards):
    boards.run(42, off=[2, 3], has_internet=False)
    (told,) = boards.run(2, off=[2, 3])
    assert "was down" not in told.text


@pytest.mark.parametrize("restarted", [(), ALL])
def test_an_outage_without_internet_is_told_once_afterwards(boards, restarted):
    boards.run(20, cut=ALL), boards.run(460, cut=ALL, step=115)
    (told,) = boards.run(2, off=restarted) + boards.run(40)
    assert told.text.startswith("The cluster is healthy.\nIt was down from 2027-01-1")
    assert "- no leader (1 of 3 nodes answer)\n" in told.text
    assert boards.run(2, off=ALL) + boards.run(20) == []


def test_a_board_that_was_cut_off_does_not_tell_what_the_others_have_told(boards):
    first, end = boards.run(40, cut=[1]) + boards.run(40)
    assert (first.board, end.text.startswith(HEALTHY)) == (2, True)


@pytest.mark.parametrize(
    ("answer", "ids"), [("enabled", []), ("not-found", []), ("disabled", ["unit_disabled:pi3"])]
)
def test_a_disabled_unit_reaches_the_verdict_of_another_board(boards, monkeypatch, answer, ids):
    monkeypatch.setattr(installation, "SERVICE_RUNTIME", boards.configs[3].node.runtime)
    monkeypatch.setattr(installation, "run_systemctl", lambda *_: Mock(stdout=f"{answer}\n"))
    assert (len(boards.run(12)), boards.ids()) == (len(ids), ids)


def test_two_voters_send_nothing_but_each_message_names_them(boards):
    boards.changes = {n: {"voter_count": 2} for n in ALL}
    assert boards.run(12) == []
    assert boards.heartbeats
    boards.changes[2]["backup_failure"] = "gone"
    (told,) = boards.run(12)
    assert "\nWith two voters" in told.text
