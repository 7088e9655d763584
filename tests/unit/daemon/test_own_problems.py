"""The daemon judges its disk and its next start, and counts its crashes."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.config.file import load_config
from raftpi.config.report_file import Report, report_path, write_report
from raftpi.daemon import board_files, own_problems
from raftpi.daemon.board_files import BoardFiles
from raftpi.daemon.crash_count import CrashCount
from raftpi.health.problem import QUIET_US
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import ProblemStatus, pack_status, unpack_status
from raftpi.system import clock
from raftpi.system.mounts import device_number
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
