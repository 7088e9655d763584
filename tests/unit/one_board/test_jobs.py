"""When jobs run, and what the regular check says about entries."""

import json
import os
import time
from contextlib import suppress
from datetime import datetime
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftpi.coordination import LockState, RevisionIs, ValueIs
from raftpi.errors import LockLost, Refused, Unavailable, UsageError
from raftpi.health.lock_pause import PAUSE_HOLDER
from raftpi.one_board import wishes
from raftpi.one_board.entries import Entry
from raftpi.one_board.install import installation
from raftpi.one_board.jobs import calendar, job
from raftpi.one_board.jobs.job import Skipped
from raftpi.one_board.report import problems
from raftpi.one_board.report.job_problems import job_problems
from raftpi.one_board.systemd import unit_files
from tests.support.programs import need

HOUR_S = 3600
BERLIN = "CET-1CEST,M3.5.0,M10.5.0/3"
NEW_YORK = "EST5EDT,M3.2.0,M11.1.0"
KEY = "one-board/a"
WISH_KEY = "one-board/a/wish"


class Cluster:
    """The keys of one job, and the wall clock of all boards."""

    def __init__(self):
        self.entry, self.held, self.runs = None, [], []
        self.wish = None
        self.boards = []
        self.write_count = 0
        self.while_waiting = []  # what happens during each of the next requests for the lock
        self.set_clock("2026-06-01 12:00")

    def set_clock(self, text):
        self.now_s = int(datetime.fromisoformat(text).timestamp())

    def get(self, key):
        return {KEY: self.entry, WISH_KEY: self.wish}[key]

    def list(self, _):
        return [self.wish] if self.wish else []

    def wish_for(self, *, is_stopped, clock_ahead_s=0):
        started_s = None if is_stopped else self.now_s + clock_ahead_s
        value = wishes.wish_text(is_stopped=is_stopped, started_s=started_s)
        self.write_count += 1
        self.wish = SimpleNamespace(key=WISH_KEY.encode(), value=value, revision=self.write_count)

    def put(self, _, value, revision=None):
        if revision not in (None, self.entry.revision if self.entry else 0):
            return 0
        self.write_count += 1
        self.entry = SimpleNamespace(value=value, revision=self.write_count)
        return self.write_count

    def transaction(self, operations, conditions):
        for one in conditions:
            if isinstance(one, RevisionIs) and one.revision != self.entry.revision:
                return 0
            if isinstance(one, ValueIs) and one.value != self.entry.value:
                return 0
        return self.put("", operations[0].value)

    def locks(self, _):
        return self.held

    def hold(self, waiting_count=0):
        self.held = [LockState(name=KEY.encode(), revision=1, token=1, waiting_count=waiting_count)]

    def look(self, code=0, board="pi1", times="02:30", meanwhile=None, changed_s=None):
        def attempt():
            self.runs.append(calendar.local_time(self.now_s)[5:16])
            self.boards.append(board)
            if meanwhile:
                meanwhile()
            return code

        def acquire():
            self.write_count += 1
            if self.while_waiting:
                self.while_waiting.pop(0)()

        lock = Mock(name_text=KEY, acquire=Mock(side_effect=acquire))
        lock.name = KEY.encode()
        self.lock = lock
        return job.run_if_due(self, lock, times, board, attempt, changed_s=changed_s)

    def fail_on(self, boards, minutes, times="02:30"):
        """Let the boards look in this order, at these minutes from now."""
        start_s = self.now_s
        for minute in minutes:
            self.now_s = start_s + minute * 60
            for board in boards:
                with suppress(Refused):
                    self.look(7, board, times)


@pytest.fixture
def cluster(monkeypatch):
    need("systemd-analyze", package="systemd")
    monkeypatch.setenv("TZ", BERLIN)
    time.tzset()
    cluster = Cluster()
    monkeypatch.setattr(calendar, "wall_s", lambda: cluster.now_s)
    yield cluster
    monkeypatch.undo()
    time.tzset()


@pytest.fixture
def verdict(cluster, monkeypatch, tmp_path):
    monkeypatch.setattr(problems, "SECOND_LOOK_S", 0)
    members = [SimpleNamespace(name=f"pi{number}") for number in (1, 2, 3)]

    def kinds(text='a = {calendar = "02:30"}'):
        (tmp_path / "file").write_text(text)
        node = SimpleNamespace(runtime=tmp_path / "run")
        config = SimpleNamespace(me=members[0], members=members, node=node)
        return [one.row.name for one in problems.entry_problems(cluster, config, tmp_path / "file")]

    return kinds


@pytest.mark.parametrize(
    "runs",
    [["03-28 12:00", "03-29 03:00", "03-30 02:30"], ["10-24 12:00", "10-25 02:30", "10-26 02:30"]],
)
def test_each_night_has_one_run_when_daylight_saving_begins_or_ends(cluster, verdict, runs):
    cluster.set_clock(f"2026-{runs[0]}")
    for _ in range(2 * 48):
        cluster.look()
        cluster.now_s += HOUR_S // 2
        assert verdict() == []
    assert cluster.runs == runs


def test_a_new_job_waits_for_its_first_time(cluster, verdict):
    cluster.set_clock("2026-06-01 16:48")
    assert not job.is_just_due("22:48")
    assert job.schedule_if_new(cluster, KEY, "22:48") == "2026-06-01 22:48:00"
    assert job.schedule_if_new(cluster, KEY, "22:48") is None
    assert cluster.look(times="22:48") is Skipped.DONE
    cluster.set_clock("2026-06-01 22:48")
    assert cluster.look(times="22:48") == 0
    assert cluster.runs == ["06-01 22:48"]


@pytest.mark.parametrize(
    ("now", "is_due"), [("02:59", False), ("03:00", True), ("03:16", True), ("03:18", False)]
)
def test_a_time_has_just_passed_until_the_next_call_from_cron(cluster, now, is_due):
    cluster.set_clock(f"2026-06-01 {now}")
    assert job.is_just_due("03:00") is is_due


def test_missed_times_are_overdue_and_made_up_once(cluster, verdict):
    cluster.look()
    cluster.now_s += 100 * HOUR_S
    assert verdict() == ["job_overdue"]
    assert [cluster.look(), cluster.look(), verdict()] == [0, Skipped.DONE, []]
    cluster.lock.acquire.assert_not_called()


def test_there_are_three_attempts_for_each_time(cluster, verdict):
    assert [cluster.look(7), cluster.look(7)] == [7, 7]
    with pytest.raises(Refused, match="One more is due at 2026-06-01 12:10"):
        cluster.look()
    cluster.now_s += HOUR_S
    assert cluster.look(7) == 7
    with pytest.raises(Refused, match="3 attempts have failed"):
        cluster.look()
    cluster.lock.acquire.assert_not_called()
    assert verdict() == ["job_failed"]
    cluster.now_s += 24 * HOUR_S
    assert [cluster.look(), verdict()] == [0, []]


def test_a_wrong_clock_is_told_and_repeats_nothing(cluster, verdict):
    cluster.look()
    cluster.now_s -= 48 * HOUR_S
    with pytest.raises(Refused, match="in the future"):
        cluster.look()
    assert verdict() == ["job_failed"]


def test_no_majority_is_no_success(cluster):
    cluster.get = Mock(side_effect=Unavailable("no leader"))
    with pytest.raises(Unavailable):
        cluster.look()


@pytest.mark.parametrize(
    "text", ["3 am", "0 3 * * *", "03:00 Europe/Berlin", "3:00:00.5", "", "--help"]
)
def test_a_wrong_calendar_is_refused(cluster, text):
    with pytest.raises(UsageError, match="calendar"):
        job.new_run(text)


def test_a_service_needs_a_holder_and_a_standby(cluster, verdict):
    assert verdict("a = {}") == ["no_holder"]
    cluster.held = [LockState(name=b"one-board/a", revision=1, token=1)]
    assert verdict("a = {}") == ["no_standby"]
    assert verdict("a = {boards = 'pi2'}") == []
    cluster.held = [LockState(name=b"one-board/a", revision=1, token=1, waiting_count=1)]
    assert verdict("a = {}") == []
    assert verdict("a = {") == ["entries_invalid"]


def test_the_pause_of_locks_is_no_holder(cluster, verdict):
    cluster.held = [LockState(name=b"one-board/a", revision=1, token=1, value=PAUSE_HOLDER)]
    assert verdict("a = {}") == ["no_holder"]
    cluster.wish_for(is_stopped=True)
    assert verdict("a = {}") == []


def test_a_job_whose_unit_no_board_has_is_told_at_once(verdict, monkeypatch):
    monkeypatch.setattr(calendar, "CLOCK_WAIT_US", 0)
    assert verdict() == ["job_overdue"]


def reasons(cluster, *, is_running):
    entry = Entry("a", "a.service", calendar="02:30")
    return [problem.reason for problem in job_problems(cluster, entry, "", is_running=is_running)]


def test_a_failure_stays_through_further_attempts_and_runs_until_a_success(cluster):
    seen = []

    def check():
        seen.extend(reasons(cluster, is_running=True) or ["nothing"])

    cluster.look(7, "pi1", meanwhile=check)
    cluster.look(7, "pi2", meanwhile=check)
    cluster.now_s += 24 * HOUR_S
    cluster.look(0, "pi3", meanwhile=check)
    check()
    cluster.now_s += 24 * HOUR_S
    cluster.look(0, "pi1", meanwhile=check)
    assert seen == [
        "nothing",
        "the job a has failed on pi1, and is being tried again",
        "the job a has failed on pi2, and is being tried again",
        "nothing",
        "nothing",
    ]


def test_a_failure_stays_when_the_job_is_overdue_or_triggered(cluster, verdict):
    cluster.look(7)
    cluster.now_s += 100 * HOUR_S
    assert verdict() == ["job_overdue", "job_failed"]
    job.make_due(cluster, KEY, "02:30")
    assert reasons(cluster, is_running=False) == ["the job a has failed on pi1"]
    assert [cluster.look(), verdict()] == [0, []]


def test_a_trigger_replaces_a_key_that_cannot_be_right(cluster):
    cluster.put(KEY, "nonsense")
    job.make_due(cluster, KEY, "02:30")
    assert cluster.look() == 0


def test_what_another_board_did_during_the_wait_for_the_lock_counts(cluster):
    cluster.while_waiting = [lambda: cluster.look(0, "pi2")]
    assert cluster.look() is Skipped.DONE
    assert cluster.boards == ["pi2"]


def test_an_attempt_is_counted_before_it_begins(cluster):
    with pytest.raises(SystemExit):
        cluster.look(meanwhile=Mock(side_effect=SystemExit))
    assert json.loads(cluster.entry.value)["attempt_count"] == 1
    cluster.lock.release.assert_called_once()


def test_no_attempt_begins_with_a_lost_lock(cluster):
    cluster.transaction = lambda _, conditions: 0 if cluster.lock.condition in conditions else 1
    with pytest.raises(LockLost):
        cluster.look(7)
    assert cluster.runs == []


def test_a_success_is_stored_after_an_outage(cluster):
    cluster.transaction = Mock(side_effect=[1, Unavailable("no leader"), 2])
    assert (cluster.look(), cluster.transaction.call_count) == (0, 3)


def test_a_success_does_not_replace_an_attempt_in_the_next_cluster(cluster):
    others = job.new_run("02:30")._replace(board="pi2", attempt_count=1).text().encode()

    def set_up_again():
        cluster.entry = SimpleNamespace(value=others, revision=cluster.entry.revision)

    assert cluster.look(meanwhile=set_up_again) == 0
    assert cluster.entry.value == others


def test_a_late_success_does_not_overwrite_a_newer_attempt(cluster):
    cluster.look(0, "pi1", meanwhile=lambda: cluster.look(7, "pi2"))
    assert reasons(cluster, is_running=False) == ["the job a has failed on pi2"]


@pytest.mark.parametrize(
    ("boards", "times", "attempts"),
    [
        (["pi1", "pi2", "pi3"], "02:30", ["pi1 12:00", "pi2 12:00", "pi3 12:15"]),
        (["pi1", "pi2"], "02:30", ["pi1 12:00", "pi2 12:00", "pi1 12:30"]),
        (["pi1"], "02:30", ["pi1 12:00", "pi1 12:15", "pi1 12:30"]),
        (["pi1", "pi1"], "02:30", ["pi1 12:00", "pi1 12:00", "pi1 12:15"]),
        (["pi1", "pi2", "pi3"], "12:14", ["pi1 12:00", "pi2 12:00", "pi3 12:00"]),
        (["pi1", "pi2"], "12:20", ["pi1 12:00", "pi2 12:00", "pi1 12:15"]),
    ],
)
def test_the_last_attempt_goes_to_a_board_that_has_not_tried(cluster, boards, times, attempts):
    cluster.fail_on(boards, [0, 15, 30], times)
    made = [f"{board} {run[6:]}" for board, run in zip(cluster.boards, cluster.runs, strict=True)]
    assert made[: job.ATTEMPT_LIMIT_COUNT] == attempts


def test_a_board_that_leaves_the_attempt_to_another_writes_nothing(cluster):
    cluster.fail_on(["pi1", "pi2"], [0])
    cluster.now_s += 15 * 60
    write_count = cluster.write_count
    assert cluster.look() is Skipped.LEFT_TO_ANOTHER_BOARD
    assert cluster.write_count == write_count
    cluster.hold()
    assert cluster.look() is Skipped.LEFT_TO_ANOTHER_BOARD


def test_a_board_that_has_tried_lets_those_that_wait_go_first_but_only_once(cluster):
    cluster.look(7)
    cluster.hold(waiting_count=1)
    cluster.while_waiting = [Mock(), lambda: cluster.look(0, "pi2")]
    assert cluster.look() is Skipped.DONE
    cluster.now_s += 24 * HOUR_S
    assert [cluster.look(7), cluster.lock.acquire.call_count] == [7, 1]
    assert [cluster.look(7), cluster.lock.acquire.call_count] == [7, 2]


def looks(cluster, *clocks, **options):
    """Look at these local times of June, and return the runs that this has caused."""
    count = len(cluster.runs)
    for text in clocks:
        cluster.set_clock(f"2026-06-{text}")
        cluster.look(**options)
    return [run[3:] for run in cluster.runs[count:]]


def test_a_moved_job_waits_for_its_new_time_and_makes_that_up_after_an_outage(cluster):
    looks(cluster, "01 23:30", times="23:30")
    assert looks(cluster, "02 16:48", "02 23:30", times="06:00") == []
    assert json.loads(cluster.entry.value)["next"] == "2026-06-03 06:00:00"
    assert looks(cluster, "03 09:00", "03 09:15", times="06:00") == ["03 09:00"]


def test_the_first_call_with_a_new_calendar_may_be_the_call_for_its_time(cluster):
    looks(cluster, "01 23:30", times="23:30")
    assert looks(cluster, "02 06:15", "02 06:30", times="06:00") == ["02 06:15"]


@pytest.mark.parametrize(("changed", "runs"), [("05:50", ["02 06:10"]), ("06:05", [])])
def test_a_board_knows_when_it_got_a_calendar(cluster, monkeypatch, tmp_path, changed, runs):
    monkeypatch.setattr(unit_files, "DIRECTORY", tmp_path)
    units = unit_files.Units("a")
    looks(cluster, "01 23:30", times="23:30")
    cluster.set_clock(f"2026-06-02 {changed}")
    (tmp_path / units.timer).touch()
    os.utime(tmp_path / units.timer, (cluster.now_s, cluster.now_s))
    assert looks(cluster, "02 06:10", times="06:00", changed_s=units.timer_written_s()) == runs


def test_another_spelling_of_a_calendar_loses_no_missed_time(cluster):
    looks(cluster, "01 06:00", times="06:00")
    assert looks(cluster, "02 09:00", "02 09:15", times="6:00") == ["02 09:00"]


def test_a_failed_run_is_not_tried_again_with_another_calendar_but_stays_a_problem(
    cluster, verdict
):
    looks(cluster, "01 23:30", times="23:30", code=7)
    assert looks(cluster, "02 16:48") == []
    assert verdict() == ["job_failed"]


def test_a_look_with_another_calendar_does_not_spoil_the_success_of_a_long_run(cluster):
    def look_elsewhere():
        cluster.hold()
        looks(cluster, "01 13:00", board="pi2", times="06:00")

    cluster.look(meanwhile=look_elsewhere)
    assert reasons(cluster, is_running=False) == []


@pytest.mark.parametrize("while_stopped", [(), ("02 02:30",)])
def test_a_job_that_is_started_again_waits_for_its_next_time(cluster, verdict, while_stopped):
    cluster.look()
    cluster.wish_for(is_stopped=True)
    assert looks(cluster, *while_stopped) == []
    cluster.set_clock("2026-06-02 16:48")
    cluster.wish_for(is_stopped=False)
    assert verdict() == []
    assert looks(cluster, "02 16:49", "03 02:30") == ["03 02:30"]


def test_a_stopped_job_stores_each_skipped_time_once_for_boards_of_the_last_release(cluster):
    cluster.look()
    cluster.wish_for(is_stopped=True)
    write_count = cluster.write_count
    looks(cluster, "01 13:00", "02 02:30", "02 02:45")
    assert cluster.write_count == write_count + 1
    assert json.loads(cluster.entry.value)["next"] == "2026-06-03 02:30:00"


@pytest.mark.parametrize(("started", "runs"), [("02:29", ["02 02:40"]), ("02:31", [])])
@pytest.mark.parametrize("is_new", [False, True])
def test_a_time_between_a_start_and_the_next_call_counts(cluster, started, runs, is_new):
    if not is_new:
        cluster.look()
    cluster.set_clock(f"2026-06-02 {started}")
    cluster.wish_for(is_stopped=False)
    assert looks(cluster, "02 02:40", "02 02:55") == runs


def test_a_start_from_a_computer_with_a_wrong_clock_skips_no_later_time_or_trigger(cluster):
    cluster.look()
    cluster.wish_for(is_stopped=False, clock_ahead_s=100 * HOUR_S)
    assert looks(cluster, "01 12:15", "02 02:30") == ["02 02:30"]
    cluster.wish_for(is_stopped=False, clock_ahead_s=100 * HOUR_S)
    job.make_due(cluster, KEY, "02:30")
    assert cluster.look() == 0


def test_a_run_that_a_stop_has_ended_is_not_repeated_at_the_start(cluster, verdict):
    cluster.look(meanwhile=Mock(side_effect=wishes.StoppedByOwner("stopped")))
    cluster.set_clock("2026-06-01 16:48")
    cluster.wish_for(is_stopped=False)
    assert [cluster.look(), verdict()] == [Skipped.DONE, []]


def hours_with_runs(cluster, zones, times, hour_count):
    """Let a board in each zone look every hour. Return after how many hours the job has run."""
    hours = []
    for hour in range(1, hour_count + 1):
        cluster.now_s += HOUR_S
        for zone in zones:
            os.environ["TZ"] = zone
            time.tzset()
            if cluster.look(times=times) == 0:
                hours.append(hour)
    return hours


@pytest.mark.parametrize(
    ("times", "hours"),
    [
        ("hourly", list(range(1, 31))),
        ("12:00", [30]),
        ("08..17:00", [*range(2, 12), *range(26, 31)]),
    ],
)
def test_a_job_goes_on_after_a_change_of_the_zone_to_the_west(cluster, times, hours):
    cluster.look(times=times)  # at 06:00 in New York
    assert hours_with_runs(cluster, [NEW_YORK], times, 30) == hours
    assert json.loads(cluster.entry.value)["began"] == "2026-06-02 12:00:00"


@pytest.mark.parametrize("zones", [(BERLIN, NEW_YORK), (NEW_YORK, BERLIN)])
@pytest.mark.parametrize(
    ("times", "hours"), [("hourly", list(range(1, 28))), ("12:00", [24]), ("06,12:00", [18, 24])]
)
def test_boards_in_different_zones_do_not_run_a_job_twice(cluster, zones, times, hours):
    cluster.look(times=times)
    assert hours_with_runs(cluster, zones, times, 27) == hours


def test_a_run_in_the_west_leaves_a_next_time_that_has_not_passed_in_the_east(cluster):
    cluster.look(times="hourly")
    assert hours_with_runs(cluster, [NEW_YORK], "hourly", 1) == [1]  # at 13:00 in Berlin
    assert json.loads(cluster.entry.value)["next"] == "2026-06-01 14:00:00"


@pytest.mark.parametrize(
    ("times", "is_stopped", "run"),
    [("06:00", False, "06-03 06:48"), ("23:30", True, "06-02 23:48")],
)
def test_a_time_that_was_set_in_the_west_stays_in_the_east(cluster, times, is_stopped, run):
    cluster.look(times="23:30")
    cluster.set_clock("2026-06-02 16:48")
    if is_stopped:
        cluster.wish_for(is_stopped=True)
    assert hours_with_runs(cluster, [NEW_YORK], times, 1) == []
    cluster.wish = None
    hours_with_runs(cluster, [BERLIN], times, 24)
    assert cluster.runs[1:] == [run]


@pytest.mark.parametrize("east_times", ["12:00", "Mon..Fri 12:00"])
@pytest.mark.parametrize("changed_s", [None, 1])
def test_a_new_calendar_in_the_west_does_not_repeat_the_run_of_the_east(
    cluster, east_times, changed_s
):
    cluster.look(times="12:00")
    for _ in range(10):
        cluster.now_s += 3 * HOUR_S
        for zone, times in (NEW_YORK, "Mon..Fri 12:00"), (BERLIN, east_times):
            os.environ["TZ"] = zone
            time.tzset()
            cluster.look(times=times, changed_s=changed_s)
    assert cluster.runs == ["06-01 12:00", "06-02 12:00"]


@pytest.mark.parametrize(
    ("old", "times", "hours"), [("12:00", "09:00", [3]), ("hourly", "*:00", [1, 2, 3, 4])]
)
def test_a_new_calendar_counts_at_once_after_a_change_to_the_west(cluster, old, times, hours):
    cluster.look(times=old)  # at 06:00 in New York
    assert hours_with_runs(cluster, [NEW_YORK], times, 4) == hours


def test_a_name_that_fills_a_key_needs_no_longer_key(cluster):
    def get(key):
        if len(key) > len(KEY):
            raise Refused("the key is too long")
        return cluster.entry

    cluster.get = get
    assert cluster.look() == 0
    cluster.wish_for(is_stopped=True)  # no refusal counts as a start
    assert cluster.look() is Skipped.STOPPED


def test_a_stop_during_the_wait_for_the_lock_counts(cluster):
    cluster.while_waiting = [lambda: cluster.wish_for(is_stopped=True)]
    assert [cluster.look(), cluster.runs] == [Skipped.STOPPED, []]


def test_a_stop_during_an_attempt_is_no_failure_and_uses_up_no_attempt(cluster, verdict):
    stop = Mock(side_effect=wishes.StoppedByOwner("stopped"))
    for _ in range(job.ATTEMPT_LIMIT_COUNT):
        assert cluster.look(meanwhile=stop) is Skipped.STOPPED
    assert verdict() == []
    assert cluster.look(7) == 7
    assert cluster.look(board="pi2", meanwhile=stop) is Skipped.STOPPED
    assert reasons(cluster, is_running=False) == ["the job a has failed on pi1"]
    assert cluster.look() == 0


def test_keys_have_the_fields_of_release_0_5_0_and_need_no_others(cluster):
    cluster.fail_on(["pi1", "pi2"], [0])
    old = {
        "calendar": "02:30",
        "began": "2026-06-01 12:00:00",
        "began_s": cluster.now_s,
        "next": "2026-06-02 02:30:00",
        "board": "pi2",
        "attempt_count": 2,
        "is_done": False,
    }
    new = {"earlier_boards": ["pi1"], "failed_board": "pi1"}
    assert json.loads(cluster.entry.value) == old | new
    cluster.put(KEY, json.dumps(old))
    assert reasons(cluster, is_running=False) == ["the job a has failed on pi2"]
    cluster.now_s += 15 * 60
    assert cluster.look(0, "pi2") == 0
    assert json.loads(cluster.entry.value) == old | {"attempt_count": 3, "is_done": True}


@pytest.mark.parametrize(
    ("text", "likely", "times"),
    [
        ("06:30,18:30", "06,18:30", ["06-01 18:30", "06-02 06:30"]),
        ("Mon..Fri 08:00..17:00", "Mon..Fri 08..17:00", ["06-01 13:00", "06-01 14:00"]),
        ("8:00..17:00/30", "8..17:00/30", ["06-01 12:30", "06-01 13:00"]),
        ("23:00..06:00", "23..23,00..06:00", ["06-01 23:00", "06-02 00:00"]),
    ],
)
def test_a_misread_calendar_is_found_with_the_likely_one(cluster, text, likely, times):
    assert job.new_run(text).calendar == text
    assert calendar.misreading(text).endswith(f"write {likely!r}")
    assert calendar.misreading(likely) is None
    assert [due[5:16] for due in calendar.next_times(likely, 2)] == times


def test_a_misread_calendar_keeps_its_meaning_which_is_explained(cluster):
    assert calendar.next_times("06:30,18:45", 2) == ["2026-06-02 06:18:45", "2026-06-02 06:30:45"]
    warning = calendar.misreading("06:30,18:45")
    assert warning.startswith("the calendar '06:30,18:45' means the hour 06, the minutes 30,")
    assert warning.endswith("need a job each")


@pytest.mark.parametrize(
    "text", ["", "03:00", "03:00:30", "*:0/15", "06:00,30", "06:00,30:00", "*:00,15:00", "6,7:0,5"]
)
def test_other_calendars_are_not_misread(text):
    assert calendar.misreading(text) is None


@pytest.mark.parametrize(
    ("text", "likely"),
    [("6:30,12:30,18:30", "6,12,18:30"), ("6:30, 18:30", "6,18:30"), ("8:30..17:30", "8..17:30")],
)
def test_a_refused_list_of_times_names_the_likely_calendar(cluster, text, likely):
    with pytest.raises(UsageError, match=f"write '{likely}'"):
        job.new_run(text)


def test_the_next_times_are_shown_for_new_jobs_only(cluster, monkeypatch, tmp_path):
    monkeypatch.setattr(unit_files, "DIRECTORY", tmp_path)
    installed = Entry("old", "old.service", calendar="03:00")
    for name, text in unit_files.wanted_files(installed, "pi1", "wired").items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    entries = [
        installed,
        Entry("heater", "heater.service"),
        Entry("new", "new.service", calendar="Mon 15:00"),
        Entry("single", "single.service", calendar="2026-07-01"),
    ]
    assert installation.schedule_notes(entries, "pi1") == [
        "the job new is next due at 2026-06-01 15:00:00, 2026-06-08 15:00:00, 2026-06-15 15:00:00",
        "the job single is next due at 2026-07-01 00:00:00",
    ]
