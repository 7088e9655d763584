"""The daemon knows how old the newest copy on this board is."""

import threading
import time
from pathlib import Path
from unittest.mock import patch

from raftpi.daemon import backups
from raftpi.daemon.backups import BackupMonitor
from raftpi.system import clock
from tests.support.waiting import wait_until
from tests.unit.recovery.saved_copies import CLUSTER, YEAR_S, save_copy

HOUR_S = 3600


def wait_for(monitor: BackupMonitor, count: int) -> int:
    """Wait until the monitor has found this number of copies. Return the age of the newest."""
    wait_until(lambda: monitor.status(clock.now_us(), CLUSTER)[1] == count, f"{count} copies", 30)
    return monitor.status(clock.now_us(), CLUSTER)[0]


def test_the_age_of_the_newest_copy_grows(tmp_path: Path) -> None:
    now_s = time.time()
    for age_s in (HOUR_S, 25 * HOUR_S):
        save_copy(tmp_path, now_s - age_s)
    (tmp_path / "raftpi.toml").touch()
    monitor = BackupMonitor()
    assert monitor.status(clock.now_us(), CLUSTER) == (-1, 0)
    monitor.use(tmp_path)
    assert HOUR_S * 1_000_000 <= wait_for(monitor, 2) < (HOUR_S + 60) * 1_000_000
    now_us = clock.now_us()
    age_us, _ = monitor.status(now_us, CLUSTER)
    assert monitor.status(now_us + 5, CLUSTER) == (age_us + 5, 2)
    # A reload may name another directory, for example of a disk that is not mounted.
    monitor.use(tmp_path / "none")
    assert wait_for(monitor, 0) == -1
    monitor.use(tmp_path)
    wait_for(monitor, 2)
    monitor.use(None)
    assert wait_for(monitor, 0) == -1


def test_a_copy_from_the_future_or_of_another_cluster_gives_no_age(tmp_path: Path) -> None:
    save_copy(tmp_path, time.time() + YEAR_S)
    save_copy(tmp_path, time.time(), cluster_id=6)
    monitor = BackupMonitor()
    monitor.use(tmp_path)
    assert wait_for(monitor, 2) == -1
    assert monitor.status(clock.now_us(), 6)[0] >= 0
    monitor.use(None)


def test_a_copy_that_cannot_be_read_gives_no_age(tmp_path: Path) -> None:
    save_copy(tmp_path, time.time(), cluster_id=6)
    monitor = BackupMonitor()
    with patch.object(Path, "open", side_effect=PermissionError):  # root could read any mode
        monitor.use(tmp_path)
        assert wait_for(monitor, 1) == -1
    monitor.use(None)


def test_a_disk_that_is_gone_is_a_failure_until_it_is_back(tmp_path: Path) -> None:
    disk, away, monitor = tmp_path / "disk", tmp_path / "away", BackupMonitor()

    def expect(failure: str) -> None:
        monitor.use(disk)
        wait_until(lambda: monitor.failure(clock.now_us()) == failure, failure, 30)

    expect(f"cannot read the backup directory {disk}: No such file or directory")
    with patch.object(backups, "STATE_DIRECTORY", disk):
        expect("")
    disk.mkdir()
    save_copy(disk, time.time())
    monitor.use(disk)
    wait_for(monitor, 1)
    disk.rename(away)
    disk.mkdir()
    expect(f"all backups in {disk} are gone")
    away.rename(disk)
    expect("")
    monitor.use(None)


def test_a_drive_that_does_not_answer_is_a_failure(tmp_path: Path) -> None:
    monitor, answers = BackupMonitor(), threading.Event()
    with patch.object(backups, "copies_in", lambda _: answers.wait() and []):
        monitor.use(tmp_path)
        wait_until(lambda: monitor.failure(clock.now_us() + backups.HANG_US), "a failure", 30)
        answers.set()
    monitor.use(None)


def test_a_restart_does_not_delay_the_warning_about_a_first_backup(tmp_path: Path) -> None:
    config, monitor = tmp_path / "raftpi.toml", BackupMonitor()
    config.touch()
    assert monitor.expected_us(clock.now_us()) == -1
    with patch("time.time", return_value=time.time() + 50 * HOUR_S):
        monitor.use(tmp_path, str(config))
    assert monitor.expected_us(clock.now_us()) > 49 * HOUR_S * 1_000_000
    wait_until(lambda: "no backup" in monitor.failure(clock.now_us()), "an empty mount point", 30)
    monitor.use(None)
