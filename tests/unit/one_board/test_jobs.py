"""When jobs run, and what the regular check says about entries."""

import time
from datetime import datetime
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftpi.coordination import LockState
from raftpi.errors import Refused, Unavailable, UsageError
from raftpi.one_board import calendar, job, problems
from tests.support.programs import need

HOUR_S = 3600


class Cluster:
    """One key, and the wall clock of all boards."""

    def __init__(self):
        self.entry, self.held, self.runs = None, [], []
        self.set_clock("2026-06-01 12:00")

    def set_clock(self, text):
        self.now_s = int(datetime.fromisoformat(text).timestamp())

    def get(self, _):
        return self.entry

    def put(self, _, value, revision=None):
        self.entry = SimpleNamespace(value=value, revision=1)
        return 1

    def transaction(self, operations, conditions):
        return self.put("", operations[0].value)

    def locks(self, _):
        return self.held

    def look(self, code=0):
        def attempt():
            self.runs.append(calendar.local_time(self.now_s)[5:16])
            return code

        self.lock = Mock(name_text="one-board/a")
        return job.run_if_due(self, self.lock, "02:30", "pi1", attempt)


@pytest.fixture
def cluster(monkeypatch):
    need("systemd-analyze", package="systemd")
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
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
        return [one.kind for one in problems.entry_problems(cluster, config, tmp_path / "file")]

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


def test_missed_times_are_overdue_and_made_up_once(cluster, verdict):
    cluster.look()
    cluster.now_s += 100 * HOUR_S
    assert verdict() == ["job_overdue"]
    assert [cluster.look(), cluster.look(), verdict()] == [0, None, []]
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


def test_a_job_whose_unit_no_board_has_is_told_at_once(verdict, monkeypatch):
    monkeypatch.setattr(calendar, "CLOCK_WAIT_US", 0)
    assert verdict() == ["job_overdue"]
