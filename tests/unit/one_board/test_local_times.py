"""A board whose clock or time zone differs is named, from its regular check to the verdict."""

import time
from dataclasses import replace
from datetime import datetime

import pytest

from raftpi.config.report_file import Report, read_report, write_report
from raftpi.health.cluster_health import assess
from raftpi.one_board.jobs import calendar
from raftpi.one_board.report.comparison import entries_report
from raftpi.status import ProblemStatus, pack_status, unpack_status
from tests.support.fake_feeds import make_status

JOBS = 'heater = {}\nbackup = {calendar = "03:00"}'
BERLIN = "CET-1CEST,M3.5.0,M10.5.0/3"
BERLIN_RENAMED = "MEZ-1MESZ,M3.5.0,M10.5.0/3"
LAGOS = "WAT-1"
NEW_YORK = "EST5EDT,M3.2.0,M11.1.0"
SUMMER_BEGINS_S = int(datetime.fromisoformat("2026-03-29 01:00Z").timestamp())
HOUR_S = 3600
JOB_FAILED = ProblemStatus(id="job_failed:backup", reason="it cannot run", remedy="")


@pytest.fixture
def board(monkeypatch, tmp_path):
    """Return the status of a board whose check has run `age_s` ago."""
    monkeypatch.setattr(calendar, "CLOCK_WAIT_US", 0)

    def status(number, zone=BERLIN, *, ahead_s=0, age_s=0, entries=JOBS, problems=()):
        monkeypatch.setenv("TZ", zone)
        time.tzset()
        monkeypatch.setattr(calendar, "wall_s", lambda: SUMMER_BEGINS_S + ahead_s - age_s)
        (tmp_path / "entries").write_text(entries)
        write_report(tmp_path / "report", Report(entries_report(tmp_path / "entries")))
        report = replace(read_report(tmp_path / "report").status, written_us_ago=age_s * 1_000_000)
        return unpack_status(pack_status(make_status(number, report=report, problems=problems)))

    yield status
    monkeypatch.undo()
    time.tzset()


def ids(*statuses):
    return [problem.id for problem in assess(statuses).problems]


def test_the_report_names_the_entries(board):
    report = board(1).report
    assert report.service_names == ("heater",)
    assert report.job_names == ("backup",)


def test_a_board_with_another_zone_is_named(board):
    [problem] = assess([board(1), board(2, NEW_YORK), board(3)]).problems
    assert problem.id == "time_zone_differs:pi2"
    assert "pi2 (UTC-5/-4) differs from that of pi1 (UTC+1/+2)" in problem.reason


def test_a_zone_that_differs_only_in_summer_is_named_in_winter(board):
    zones = [BERLIN, BERLIN, LAGOS]
    statuses = [board(number, zone, age_s=60) for number, zone in enumerate(zones, 1)]
    assert ids(*statuses) == ["time_zone_differs:pi3"]


def test_daylight_saving_another_name_and_a_little_drift_are_no_difference(board):
    assert ids(board(1, age_s=100), board(2, BERLIN_RENAMED), board(3, ahead_s=600)) == []


def test_the_age_of_a_report_is_no_difference_of_the_clocks(board):
    assert ids(board(1, age_s=1100), board(2), board(3)) == []


@pytest.mark.parametrize(
    ("ahead_s", "text"), [(HOUR_S, "60 min ahead"), (-3 * HOUR_S, "3 h behind")]
)
def test_a_board_with_a_wrong_clock_is_named_in_place_of_the_job(board, ahead_s, text):
    wrong = board(3, ahead_s=ahead_s, problems=(JOB_FAILED,))
    [problem] = assess([board(1), board(2), wrong]).problems
    assert problem.id == "clock_differs:pi3"
    assert problem.reason.startswith(f"the clock of pi3 is {text}")


def test_a_failed_job_is_still_shown_if_another_board_sees_it_or_none_knows_better(board):
    first = board(1, problems=(JOB_FAILED,))
    assert JOB_FAILED.id in ids(first, board(2), board(3, NEW_YORK))
    assert JOB_FAILED.id in ids(first, board(2, LAGOS), board(3, NEW_YORK))


def test_without_jobs_the_time_does_not_matter(board):
    odd = board(3, NEW_YORK, ahead_s=HOUR_S, entries="heater = {}")
    assert ids(board(1, entries="heater = {}"), board(2, entries="heater = {}"), odd) == []


def test_the_clock_does_not_count_just_after_a_boot(board, monkeypatch):
    others = [board(1), board(2)]
    monkeypatch.setattr(calendar, "CLOCK_WAIT_US", float("inf"))
    assert ids(*others, board(3, ahead_s=-3 * HOUR_S)) == []


def test_a_single_check_by_hand_and_an_older_release_name_no_board(board):
    assert ids(board(1), board(2), board(3, NEW_YORK, age_s=-1)) == []
    assert ids(board(1), board(2), make_status(3)) == []
