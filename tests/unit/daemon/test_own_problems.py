"""The daemon judges its disk and its next start, and counts its crashes."""

import os
import re
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.config.file import load_config
from raftpi.config.report_file import Report, report_path, write_report
from raftpi.daemon import board_files, low_voltage, own_problems
from raftpi.daemon.board_files import BoardFiles
from raftpi.daemon.crash_count import MANUAL_ACTION_ERRORS, CrashCount
from raftpi.health.problem import QUIET_US
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import ProblemStatus, pack_status, unpack_status
from raftpi.system import clock
from raftpi.system.durations import HOUR_US
from raftpi.system.mounts import device_number
from tests import ROOT
from tests.support.fake_feeds import make_status
from tests.support.waiting import wait_until


@pytest.fixture
def path(tmp_path):
    path = Path(LocalCluster.create(tmp_path / "c", nodes=1).node(1).config)
    text = path.read_text().replace(str(load_config(str(path)).node.runtime), f"{tmp_path}/run")
    path.write_text(text)
    load_config(str(path)).node.data.mkdir(exist_ok=True)
    return path


def files_of(path):
    return BoardFiles(load_config(str(path)), str(path))


def ids(files):
    files.look()
    return [one.id for one in files.problems]


@pytest.mark.parametrize(
    ("changes", "found"),
    [
        ({"f_bavail": 501}, []),
        ({"f_bavail": 499}, ["disk_space:pi1"]),
        ({"f_blocks": 256, "f_bavail": 70}, []),
        ({"f_blocks": 256, "f_bavail": 60}, ["disk_space:pi1"]),
        ({"f_files": 10**6}, ["disk_space:pi1"]),
        ({"f_flag": os.ST_RDONLY}, ["disk_read_only:pi1"]),
    ],
)
def test_a_disk_needs_attention_before_a_write_fails(path, monkeypatch, changes, found):
    disk = {"f_frsize": 10**6, "f_blocks": 32_000, "f_bavail": 9000, "f_flag": 0}
    disk |= {"f_files": 0, "f_favail": 0} | changes
    files = files_of(path)
    files.data_bytes = 30_000_000
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(**disk))
    assert ids(files) == found


def test_new_kernels_show_a_failed_disk_only_in_its_options(path, monkeypatch):
    table = path.with_name("mountinfo")
    table.write_text(f"25 1 {device_number(path)} / / rw - ext4 /dev/mmcblk0p2 rw,emergency_ro\n")
    monkeypatch.setattr(own_problems, "MOUNTINFO", table)
    assert ids(files_of(path)) == ["disk_read_only:pi1"]


@pytest.mark.parametrize(
    ("old", "new"), [("[node]", "[nod"), ('/data"', '/gone"'), ('name = "pi1"', 'name = "pi9"')]
)
def test_a_configuration_that_would_not_start_is_a_problem_until_it_is_corrected(path, old, new):
    files, text = files_of(path), path.read_text()
    path.write_text(text.replace(old, new))
    assert ids(files) == ids(files) == ["config_invalid:pi1"]
    path.write_text(text)
    assert ids(files) == []


def test_the_list_of_the_timer_is_bounded_and_is_missed_when_it_stops(path, monkeypatch):
    config = load_config(str(path))
    monkeypatch.setattr("raftpi.config.report_file.SERVICE_RUNTIME", config.node.runtime)
    many = tuple(ProblemStatus(id=f"a:{n}", reason="\udc80" * 999, remedy="") for n in range(99))
    write_report(report_path(config), Report(problems=many))
    files = files_of(path)
    problems = unpack_status(pack_status(make_status(1, problems=files.problems))).problems
    assert [(one.id, len(one.reason)) for one in problems] == [(f"a:{n}", 300) for n in range(16)]
    assert files.report(clock.now_us() + QUIET_US).written_us_ago >= QUIET_US


def test_crashes_count_until_a_clean_stop(path, monkeypatch):
    monkeypatch.setattr(board_files, "CLOSE_S", 60)
    data = load_config(str(path)).node.data
    for count, is_clean_stop in ((0, False), (1, False), (2, True), (0, True)):
        files = files_of(path)
        files.start()
        assert files.crashes.count == count
        wait_until(lambda count=count: CrashCount(data, 0).count > count, "the start is stored")
        files.close(is_clean_stop=is_clean_stop)


@pytest.mark.parametrize(("stored", "count"), [(b"7\n", 7), (b"\xff", 0), (b"9" * 30, 99)])
def test_a_quiet_hour_ends_the_count(tmp_path, stored, count):
    (tmp_path / "start-count").write_bytes(stored)
    crashes = CrashCount(tmp_path, 5)
    crashes.update(QUIET_US)
    assert crashes.count == count
    crashes.update(QUIET_US + 5)
    assert (crashes.count, CrashCount(tmp_path, 0).count) == (0, 1)


@pytest.mark.parametrize("counts", [(0, 0), (3, 0), (1, 4)])
def test_a_drill_leaves_the_counts_as_they_are(tmp_path, counts):
    (tmp_path / "start-count").write_text("{} {}".format(*counts))
    next_starts = []
    crashes = CrashCount(tmp_path, 0)
    crashes.update(0)
    crashes.run_uncounted(lambda _: next_starts.append(CrashCount(tmp_path, 0)), 0)
    assert [(one.count, one.long_run_count) for one in next_starts] == [counts]


def test_a_run_counts_again_if_its_drill_has_failed(tmp_path):
    def fail(down_ms):
        raise FileNotFoundError

    crashes = CrashCount(tmp_path, 0)
    crashes.update(0)
    with pytest.raises(FileNotFoundError):
        crashes.run_uncounted(fail, 0)
    crashes.update(1)
    assert CrashCount(tmp_path, 0).count == 1


def crash_after(data, *minutes):
    for run_minutes in minutes:
        crashes = CrashCount(data, 0)
        crashes.update(0)
        crashes.update(run_minutes * 60_000_000)


@pytest.mark.parametrize(
    ("minutes", "found"),
    [
        ([65] * 3, []),
        ([65] * 4, ["crashes:pi1"]),
        ([65, 5] * 4, ["crashes:pi1"]),
        ([11 * 60] * 4, ["crashes:pi1"]),
        ([13 * 60] * 9, []),
        ([600, 5, 5, 5, 5], []),  # those are `crash_count`, which ends after an hour
    ],
)
def test_crashes_after_long_runs_are_a_problem(path, minutes, found):
    crash_after(load_config(str(path)).node.data, *minutes)
    assert ids(files_of(path)) == found


@pytest.mark.parametrize(
    ("off_hours", "run_hours", "count"), [(0, 11, 4), (0, 12, 0), (13, 0, 0), (-99, 0, 4)]
)
def test_they_end_after_twelve_hours_in_which_it_ran_or_was_off(
    tmp_path, off_hours, run_hours, count
):
    crash_after(tmp_path, *[65] * 4)
    written_s = time.time() - off_hours * 3600
    os.utime(tmp_path / "start-count", (written_s, written_s))
    crashes = CrashCount(tmp_path, 0)
    crashes.update(run_hours * HOUR_US)
    assert crashes.long_run_count == count


def test_the_exits_that_are_no_crashes_are_those_after_which_systemd_does_not_restart():
    unit = (ROOT / "systemd/raftpi.service").read_text()
    (codes,) = re.findall(r"(?m)^RestartPreventExitStatus=(.*)", unit)
    assert codes.split() == [str(error.exit_code) for error in MANUAL_ACTION_ERRORS]


def test_a_low_voltage_that_lasts_is_a_problem(path, tmp_path, monkeypatch):
    sensor = tmp_path / "sys/class/hwmon/hwmon0"
    sensor.mkdir(parents=True)
    (sensor / "name").write_text("rpi_volt\n")
    (sensor / "in0_lcrit_alarm").write_text("1\n")
    monkeypatch.setattr(low_voltage, "ROOT", tmp_path)
    files = files_of(path)
    assert ids(files) == []
    later_us = clock.now_us() + low_voltage.SHORT_US
    monkeypatch.setattr(clock, "now_us", lambda: later_us)
    assert ids(files) == ["low_voltage:pi1"]
