"""The screens claim of a service only what is known."""

import pytest

from raftpi.coordination import LeaseState
from raftpi.formats.json_documents import NodeView
from raftpi.health.lock_pause import PAUSE_HOLDER
from raftpi.kv.leases import UNKNOWN_HOLDER
from raftpi.one_board.report.location_texts import card_groups, notes_beside_cards, sentence
from raftpi.one_board.report.location_tracker import LocationTracker
from raftpi.one_board.report.locations import (
    SERVICE_LATE_MS,
    Boards,
    Location,
    State,
    locate,
    outdated_problem_ids,
)
from raftpi.one_board.report.lock_reads import Holders, Holding
from raftpi.one_board.rules import timing
from raftpi.status import ReportStatus
from tests.support.fake_feeds import make_status

TTL_S = 36
CARDS = ["pi1", "pi2", "pi3"]


def boards(marks="+++", term=4, services=("heater",), jobs=(), age_s=0.0):
    """A mark for each board: "+" is well, "-" does not answer, "x" is cut off."""
    report = ReportStatus(service_names=services, job_names=jobs)
    views = []
    for number, mark in enumerate(marks, 1):
        silence_us = 60_000_000 if mark == "x" else 0
        status = make_status(number, term=term, report=report, quorum_silence_us=silence_us)
        views.append(NodeView(status, round(age_s * 1e6), connected=mark != "-"))
    return Boards(CARDS[: len(marks)], views)


def holders(board="pi3", left_s=35, at_s=0, token=7, stopped=(), name="heater"):
    lease = left_s and LeaseState(id=5, ttl_ms=TTL_S * 1000, left_ms=round(left_s * 1000))
    holdings = {name: Holding(board, token, lease)} if board else {}
    return Holders(holdings, frozenset(stopped), round(at_s * 1e6))


def test_a_service_waits_in_the_pause_of_locks_on_every_screen():
    assert PAUSE_HOLDER == UNKNOWN_HOLDER
    paused = Boards(CARDS, [NodeView(make_status(1, lock_pause_us=34_200_000), 0, connected=True)])
    answer = holders(board=None)._replace(waiting=frozenset({"heater"}))
    locations = locate(answer, paused, 0, {})
    text = "heater runs on no board, and waits for the pause of locks to end in 35 s."
    assert notes_beside_cards(locations, CARDS) == [text]
    assert [card_groups(locations, board) for board in CARDS] == [()] * 3
    assert outdated_problem_ids(locations) == {"no_holder:heater"}


@pytest.mark.parametrize(
    ("answer", "marks", "text"),
    [
        (holders(), "+++", "heater runs on pi3"),
        (holders(), "-++", "heater runs on pi3"),
        (holders(board="laptop"), "+++", "heater runs on laptop"),
        (holders(), "++-", "heater is held by pi3, which does not answer; the lock ends in 33 s"),
        (holders(left_s=None), "++-", "heater is held by pi3, which does not answer"),
        (holders(left_s=1), "++-", "heater is held by pi3, which does not answer"),
        (holders(), "++x", "heater is held by pi3, which is cut off; the lock ends in 33 s"),
        (holders(left_s=30), "+++", "heater runs on pi3"),
        (
            holders(left_s=29),
            "+++",
            "heater is held by pi3, which does not renew its lock; the lock ends in 27 s",
        ),
        (holders(board=None), "+++", "heater runs on no board"),
        (holders(board=None, stopped=["heater"]), "+++", "heater is stopped by the owner"),
        (holders(board=None, stopped=["heater"]), "x--", "heater is stopped by the owner"),
        (
            holders(stopped=["heater"]),
            "+++",
            "heater is stopped by the owner, but pi3 still holds its lock",
        ),
        (holders(), "--x", "heater stops without a quorum"),
        (holders(), "xxx", "heater stops without a quorum"),
        (None, "-xx", "heater stops without a quorum"),
        (holders(), "xx-", "heater stops without a quorum"),
        (holders(), "x--", "heater stops, unless the boards that do not answer have a quorum"),
        (None, "x--", "heater stops, unless the boards that do not answer have a quorum"),
        (holders(), "++", "heater runs on pi3"),
        (holders(), "---", "it is not known where heater runs"),
        (holders(at_s=-20), "+++", "it is not known where heater runs"),
    ],
)
def test_one_look(answer, marks, text):
    assert list(map(sentence, locate(answer, boards(marks), 2_000_000, {}))) == [text]


@pytest.mark.parametrize(("left_s", "state"), [(19, State.RUNNING), (17, State.NOT_RENEWED)])
def test_jobs_and_holders_of_older_releases_may_renew_seldom(left_s, state):
    assert locate(holders(left_s=left_s), boards(services=()), 0, {})[0].state is state


def test_the_holder_of_a_service_may_miss_a_renewal_before_it_is_late():
    assert 2 * max(timing.SHORT_RENEWAL_S, timing.LONG_RENEWAL_S) < SERVICE_LATE_MS / 1000


def test_nothing_is_claimed_without_an_answer_or_for_a_job_that_waits():
    assert locate(None, boards(), 0, {}) == []
    assert locate(holders(board=None), boards(services=(), jobs=("backup",)), 0, {}) == []


@pytest.mark.parametrize(
    ("answer", "ids"),
    [
        (holders(), {"no_holder:heater"}),
        (holders(board=None, stopped=["heater"]), {"no_holder:heater"}),
        (holders(board=None), set()),
    ],
)
def test_an_old_finding_of_no_holder_gives_way_to_a_newer_answer(answer, ids):
    assert outdated_problem_ids(locate(answer, boards(), 0, {})) == ids


def test_each_service_is_on_a_card_or_in_a_note():
    locations = [
        Location("a", State.RUNNING, "pi1"),
        Location("b", State.SILENT, "pi3", 20.2),
        Location("c", State.SILENT, "pi3", 18.5),
        Location("d", State.STOPPED),
        Location("e", State.NO_HOLDER),
        Location("f{0}", State.RUNNING, "laptop"),
    ]
    assert [card_groups(locations, board) for board in CARDS] == [
        ((State.RUNNING, "runs here", ("a",)),),
        (),
        ((State.SILENT, "held, 19 to 21 s left", ("b", "c")),),
    ]
    assert notes_beside_cards(locations, CARDS) == [
        "Services leave pi3 when their locks end, unless only its daemon is stopped.",
        "Stopped by the owner: d.",
        "On no board: e.",
        "f{0} runs on laptop.",
    ]


@pytest.mark.parametrize("state", State)
def test_every_state_has_its_words(state):
    board = None if state in (State.STOPPED, State.NO_HOLDER) else "pi1"
    location = Location("heater", state, board)
    assert "heater" in sentence(location)
    assert "heater" in str([card_groups([location], "pi1"), notes_beside_cards([location], CARDS)])


class Screen:
    """Looks once a second."""

    def __init__(self, **names):
        self.tracker = LocationTracker()
        self.now_s = 0
        self.names = names

    def look(self, marks, *lefts_s, term=4, age_s=0.0, **answer):
        """Return the events of a look for each remaining time of the lock."""
        events = []
        for left_s in lefts_s:
            self.now_s += 1
            events += self.tracker.update(
                holders(left_s=left_s, at_s=self.now_s, **answer),
                boards(marks, term, age_s=age_s, **self.names),
                self.now_s * 1_000_000,
            )
        return [event.text for event in events]

    @property
    def state(self):
        return self.tracker.locations[0].state


def test_a_move_counts_from_the_last_status_of_the_old_board():
    screen = Screen()
    assert screen.look("+++", 35, 34, 35) == ["heater runs on pi3."]
    assert screen.look("++-", 34, 33) == ["heater is held by pi3, which does not answer."]
    # The new leader counts anew, and its first answer may come before or after its status.
    assert screen.look("++-", 36) + screen.look("++-", *range(35, 0, -1), term=5) == []
    assert screen.look("++-", 30, term=5, board="pi1", token=9) == [
        "heater has moved from pi3 to pi1. That took about 39 s."
    ]


def test_a_service_stays_if_only_the_daemon_is_stopped_and_later_moves():
    screen = Screen()
    screen.look("+++", 35)
    assert screen.look("++-", 34, 35, 34) == ["heater is held by pi3, which does not answer."]
    assert screen.look("++-", 35) == ["heater stays on pi3, which still renews its lock."]
    assert screen.look("++-", *range(34, 0, -1)) == [
        "heater is held by pi3, which does not answer."
    ]
    assert screen.look("++-", 30, board="pi1", token=9)[0].endswith("That took about 36 s.")


def test_renewals_from_before_the_board_left_do_not_count():
    screen = Screen()
    screen.look("+++", 34, 35, 34, 35, 34, 35)
    screen.look("++-", 34, 33)
    assert screen.state is State.SILENT


def test_the_move_from_a_dead_holder_counts_from_its_last_renewal():
    screen = Screen()
    screen.look("+++", 36)
    assert screen.look("+++", *range(35, 0, -1)) == [
        "heater is held by pi3, which does not renew its lock."
    ]
    assert screen.look("+++", 30, board="pi1", token=9)[0].endswith("That took about 36 s.")


def test_after_an_outage_only_renewals_show_that_a_service_runs():
    screen = Screen()
    screen.look("+++", 35)
    assert screen.look("xxx", 35, 35) == ["Without a quorum, services stop."]
    assert screen.look("+++", 35, 36, 35, 34, term=5) == []
    assert screen.state is State.UNCONFIRMED
    assert screen.look("+++", 35, 34, term=5) == ["heater runs on pi3."]


def test_a_screen_that_began_in_an_outage_waits_for_renewals_too():
    screen = Screen()
    screen.tracker.update(None, boards("xxx"), 0)
    screen.tracker.update(None, boards("+++", term=5), 0)
    assert screen.look("+++", 36, 35, 34, term=5) == []
    assert screen.state is State.UNCONFIRMED


def test_a_lock_from_before_a_restart_of_all_boards_is_no_running_service():
    screen = Screen()
    screen.look("+++", 35)
    screen.look("---", 35)
    assert screen.look("+++", 36, 35, 34, term=5) == []
    assert screen.look("+++", 35, term=5, board="pi1", token=9) == [
        "heater has moved from pi3 to pi1."
    ]


def test_renewals_in_step_with_the_reads_are_seen():
    screen = Screen()
    screen.look("xxx", 35)
    assert screen.look("+++", 35, 35, 35, term=5) == ["heater runs on pi3."]


def test_a_slow_answer_is_no_renewal():
    tracker = LocationTracker()
    for at_s, late_s in [(0, 0), (1, 0), (2, 1), (3, 2), (4, 3)]:
        answer = holders(left_s=35 - at_s, at_s=at_s + late_s)
        tracker.update(answer._replace(duration_us=late_s * 10**6), boards("++-"), answer.read_us)
        assert tracker.locations[0].state is State.SILENT


def test_a_gap_in_the_network_of_the_screen_causes_no_doubt():
    screen = Screen()
    screen.look("+++", 35)
    screen.look("---", 34)
    screen.look("+++", 35)
    assert screen.state is State.RUNNING


def test_a_move_whose_beginning_was_not_seen_has_no_duration():
    screen = Screen()
    screen.look("++-", 10)
    assert screen.look("++-", 30, board="pi1", token=9) == ["heater has moved from pi3 to pi1."]
    screen.look("---", 30, board="pi1", token=9)
    assert screen.look("+++", 30, board="pi2", token=11) == ["heater has moved from pi1 to pi2."]


def test_a_start_after_a_stop_is_no_move():
    screen = Screen()
    screen.look("+++", 35)
    assert screen.look("+++", 0, board=None, stopped=["heater"]) == [
        "heater is stopped by the owner."
    ]
    assert screen.look("+++", 35, board="pi1", token=9) == ["heater runs on pi1."]


def test_the_next_run_of_a_job_is_no_move():
    screen = Screen(services=(), jobs=("heater",))
    screen.look("+++", 35)
    assert screen.look("+++", 35, board="pi1", token=9) == ["heater runs on pi1."]
    assert screen.look("+++", 0, board=None) == ["heater no longer runs on pi1."]
