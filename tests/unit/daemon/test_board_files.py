"""The status carries the timer's report, the certificate's expiry and recorded damage."""

import time
from dataclasses import replace
from pathlib import Path
from subprocess import check_output
from unittest.mock import patch

import pytest

from raftpi.config.file import Config, load_config
from raftpi.config.report_file import Report, report_path, write_report
from raftpi.daemon import board_files
from raftpi.daemon.board_files import BoardFiles
from raftpi.doctor.disk import acknowledge_damage, check_health
from raftpi.doctor.finding import Severity
from raftpi.formats.json_documents import empty_status
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import ReportStatus, ScrubStatus, pack_status, unpack_status
from raftpi.storage.directory import DataDirectory
from raftpi.storage.real_disk import RealDisk
from raftpi.system import clock
from raftpi.system.damage_record import DAMAGE_RECORD, read_damage
from raftpi.system.durations import DAY_US
from raftpi.system.mounts import Medium
from tests.support.certificates import make_certificate
from tests.unit.doctor.fake_board import fake_board

ROT = ScrubStatus(rot_count=2, last_rot="a.wal at offset 7")


@pytest.fixture
def config(tmp_path: Path) -> Config:
    config = load_config(LocalCluster.create(tmp_path / "c", nodes=1).node(1).config)
    return replace(config, node=replace(config.node, data=tmp_path, runtime=tmp_path / "run"))


def files_of(config: Config) -> BoardFiles:
    return BoardFiles(config, str(config.node.data / "raftpi.toml"))


def test_damage_is_reported_after_a_restart_until_it_is_acknowledged(config, monkeypatch):
    monkeypatch.setattr("raftpi.doctor.disk.medium_of", lambda *_: Medium.UNKNOWN)
    data, files = config.node.data, files_of(config)
    board = fake_board(data / "root")
    files.start()
    files.note(ROT)
    with patch.object(board_files, "CLOSE_S", 60):
        files.close()
    assert files.with_damage(ROT).unacknowledged_count == 2
    assert files_of(config).with_damage(ScrubStatus()) == ScrubStatus(
        unacknowledged_count=2, last_rot=ROT.last_rot
    )
    assert ROT.last_rot in check_health(data, board).text
    assert DAMAGE_RECORD not in DataDirectory(RealDisk(), str(data)).names_to_set_aside()

    assert acknowledge_damage(data).severity is Severity.OK
    files.look()
    assert files.with_damage(ROT).unacknowledged_count == 0
    assert check_health(data, board).severity is Severity.OK
    files.note(replace(ROT, rot_count=3))
    files.look()
    assert read_damage(data).place_count == 1


def test_a_full_disk_or_a_damaged_record_hides_no_damage(config: Config) -> None:
    (config.node.data / DAMAGE_RECORD).write_bytes(b"\xff")
    files = files_of(config)
    files.note(ROT)
    with patch.object(board_files, "write_damage", side_effect=OSError):
        files.look()
    assert files.with_damage(ROT).unacknowledged_count == 3
    files.look()
    assert read_damage(config.node.data).place_count == 3


def test_the_report_travels_in_the_status(config: Config) -> None:
    files = files_of(config)
    assert files.report(clock.now_us()) == ReportStatus()
    (config.node.data / "notify.toml").touch()
    status = ReportStatus(differing=("00000000000000ff",), check_failure="\udc80")
    report = Report(status, int(time.time()) - 86_400)
    write_report(report_path(config), report)
    files.look()
    with patch("time.time", return_value=time.time() + 10**6):
        files.look()
    sent = replace(empty_status(1, "pi1"), report=files.report(clock.now_us()))
    assert unpack_status(pack_status(sent)) == sent
    assert sent.report.differing == ("00000000000000ff",)
    assert 0 <= sent.report.written_us_ago < DAY_US <= sent.report.compared_us_ago


@pytest.mark.parametrize("text", ["", "[]", '{"differing": 1}', '{"message_number": 1e99}'])
def test_a_damaged_report_is_a_failed_check(config: Config, text: str) -> None:
    write_report(report_path(config), Report())
    report_path(config).write_text(text)
    assert "is damaged" in files_of(config).report(0).check_failure


def test_an_enabled_timer_that_never_runs_gets_overdue(config, monkeypatch):
    monkeypatch.setattr("raftpi.config.report_file.SERVICE_RUNTIME", config.node.runtime)
    monkeypatch.setattr("raftpi.config.report_file.ENABLED_TIMER", config.node.data)
    files, now_us = files_of(config), clock.now_us()
    files.look()
    assert files.report(now_us + DAY_US).written_us_ago >= DAY_US


def test_the_expiry_is_that_of_the_last_usable_certificate(config: Config, tmp_path: Path) -> None:
    assert files_of(config).certificate_left_us() == files_of(config).certificate_life_us == -1
    pem, key, new_key = (tmp_path / name for name in ("web.pem", "web.key", "new.key"))
    make_certificate(pem, key, 3)
    files = files_of(replace(config, web=replace(config.web, certificate=pem, certificate_key=key)))
    with patch("time.time", return_value=time.time() + 4 * 86_400):
        assert files.certificate_left_us() == 0
        assert round(files.certificate_life_us / DAY_US) == 3
    make_certificate(pem, new_key, 20_000)  # dates from 2050 on have another format
    files.look()
    assert "cannot be used" in files.certificate_failure
    assert round(files.certificate_left_us() / DAY_US) == 3
    new_key.replace(key)
    files.look()
    assert (round(files.certificate_left_us() / DAY_US), files.certificate_failure) == (20_000, "")
    assert round(files.certificate_life_us / DAY_US) == 20_000


def test_a_comparison_does_not_stay_new_after_the_clock_was_set_back(config: Config) -> None:
    write_report(report_path(config), Report(compared_s=int(time.time()) + 400 * 86_400))
    assert files_of(config).report(0).compared_us_ago > 2 * DAY_US


def test_a_destination_without_a_timer_gets_overdue(config: Config, tmp_path: Path) -> None:
    (tmp_path / "notify.toml").touch()
    assert files_of(config).report(clock.now_us() + DAY_US).written_us_ago >= DAY_US


def test_one_run_by_hand_makes_no_further_ones_due(config: Config) -> None:
    write_report(report_path(config), Report())
    assert files_of(config).report(clock.now_us() + DAY_US).written_us_ago == -1


def test_a_future_certificate_and_a_passphrase_are_named(config: Config, tmp_path: Path) -> None:
    pem, key = tmp_path / "web.pem", tmp_path / "web.key"
    make_certificate(pem, key, 30)
    web = replace(config.web, certificate=pem, certificate_key=key)
    with patch("time.time", return_value=time.time() - 86_400):
        files = files_of(replace(config, web=web))
    assert "not valid before" in files.certificate_failure
    files.look()
    assert files.certificate_failure == ""
    key.write_bytes(
        check_output(["openssl", "pkey", "-in", key, "-aes128", "-passout", "pass:abcd"])
    )
    files.look()
    assert "key has a passphrase" in files.certificate_failure
