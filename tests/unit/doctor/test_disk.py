"""The checks of the disk with the data directory."""

import errno
import fcntl
import itertools
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from raftpi.doctor.disk import (
    SYNC_COUNT,
    Latencies,
    check_health,
    check_set_aside,
    check_space,
    check_syncs,
    judge_space,
    judge_syncs,
    measure_syncs,
)
from raftpi.doctor.finding import CheckResult, Severity
from raftpi.system.mounts import device_number
from tests.unit.doctor.fake_board import fake_board

# --- health ---------------------------------------------------------------------------------

LINE = "36 35 {} / / {} shared:1 - {} /dev/root {}\n"


def health(tmp_path: Path, *, kind: str, options: str = "rw", errors: str = "0") -> CheckResult:
    device = tmp_path.stat().st_dev
    number = f"{os.major(device)}:{os.minor(device)}"
    other = LINE.format(device_number(Path("/proc")), "ro", "tmpfs", "ro")
    bound = LINE.format(number, "ro", kind, options)  # as in a container, or a sandbox of systemd
    board = fake_board(
        tmp_path / "root",
        files={
            "proc/self/mountinfo": other + bound + LINE.format(number, "rw", kind, options),
            "sys/devices/mmcblk0p2/dev": number,
            "sys/fs/ext4/mmcblk0p2/errors_count": errors,
        },
    )
    (board.root / "sys/dev/block").mkdir(parents=True)
    (board.root / "sys/dev/block" / number).symlink_to("../../devices/mmcblk0p2")
    return check_health(tmp_path, board)


def test_a_read_only_mount_of_the_data_is_no_fault_of_the_card(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=os.ST_RDONLY))
    found = health(tmp_path, kind="ext4")
    assert (found.severity, found.text) == (Severity.PROBLEM, f"{tmp_path} is mounted read-only")


def test_a_writable_disk_without_errors_is_ok(tmp_path: Path) -> None:
    found = health(tmp_path, kind="ext4")
    assert (found.severity, found.text) == (Severity.OK, "writable, ext4, no errors recorded")


@pytest.mark.parametrize(
    ("kind", "options", "errors", "told"),
    [
        ("ext4", "ro,noatime", "0", "read-only"),
        ("ext4", "rw,emergency_ro", "0", "read-only"),
        ("ext4", "rw", "3", "3 file system errors"),
        ("tmpfs", "rw", "0", "in memory"),
        ("overlay", "rw,upperdir=/proc", "0", "in memory (overlay)"),
    ],
)
def test_a_disk_that_is_read_only_damaged_or_in_memory_is_a_problem(
    tmp_path: Path, kind: str, options: str, errors: str, told: str
) -> None:
    found = health(tmp_path, kind=kind, options=options, errors=errors)
    assert found.severity is Severity.PROBLEM
    assert told in found.text


def test_an_overlay_that_may_be_in_memory_gets_advice(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=0, f_bfree=9, f_bavail=9))
    assert health(tmp_path, kind="overlay").severity is Severity.ADVICE


def test_missing_information_of_the_kernel_is_no_problem(tmp_path: Path) -> None:
    assert check_health(tmp_path, fake_board(tmp_path / "root")).severity is Severity.OK
    missing = check_health(tmp_path / "nowhere", fake_board(tmp_path / "root"))
    assert missing.severity is Severity.UNKNOWN


# --- free space -----------------------------------------------------------------------------

MIB = 1 << 20


def space_result(free_mib: int, total_mib: int = 1000) -> CheckResult:
    return judge_space(
        free_bytes=free_mib * MIB, total_bytes=total_mib * MIB, segment_bytes=8 * MIB
    )


def test_enough_free_space_is_ok() -> None:
    assert space_result(700).severity is Severity.OK
    assert space_result(700).text == "734 MB of 1 GB free (70%)"


def test_little_free_space_gets_advice() -> None:
    assert space_result(200).severity is Severity.ADVICE
    assert space_result(900, 32_000).severity is Severity.ADVICE


def test_too_little_space_for_the_log_is_a_problem() -> None:
    assert space_result(31).severity is Severity.PROBLEM
    assert "raftpi needs 32 MiB" in space_result(31, 100).text


def test_the_needed_space_grows_with_the_card_and_the_data(tmp_path: Path) -> None:
    assert space_result(400, 32_000).severity is Severity.PROBLEM
    assert check_space(tmp_path, MIB, data_bytes=1 << 60).severity is Severity.PROBLEM


def test_the_space_of_a_missing_directory_is_unknown(tmp_path: Path) -> None:
    assert "free" in check_space(tmp_path, MIB).text
    assert check_space(tmp_path / "nowhere", MIB).severity is Severity.UNKNOWN


# --- sync latency ---------------------------------------------------------------------------


def steps(step_us: int) -> Any:
    """Return a clock that advances by `step_us` with each call."""
    times = itertools.count(0, step_us)
    return lambda: next(times)


def fail(*arguments: object) -> None:
    raise OSError(errno.EIO, "Input/output error")


def latencies(*times_us: int) -> Latencies:
    return Latencies(sorted_us=tuple(sorted(times_us)))


@pytest.mark.parametrize("lacking", [0, os.O_TMPFILE, os.O_DIRECT])
def test_every_write_is_synced_and_no_file_is_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lacking: int
) -> None:
    """`lacking` is the feature that the file system does not support."""
    syncs: list[int] = []
    write, open_ = os.pwritev, os.open

    def count(fd: int, buffers: Any, offset: int, flags: int) -> int:
        assert flags == getattr(os, "RWF_DSYNC", 0)
        is_direct = bool(fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_DIRECT)
        assert not (is_direct and lacking == os.O_DIRECT)
        syncs.append(os.fstat(fd).st_nlink)
        return write(fd, buffers, offset, flags)

    def refuse(path: Any, flags: int, mode: int = 0o777) -> int:
        if lacking == os.O_TMPFILE and flags & lacking == lacking:
            raise OSError(errno.EOPNOTSUPP, "Operation not supported")
        return open_(path, flags, mode)

    monkeypatch.setattr(os, "pwritev", count)
    monkeypatch.setattr(os, "open", refuse)
    if lacking == os.O_DIRECT:
        monkeypatch.setattr(os, "preadv", fail)
    found = measure_syncs(tmp_path, steps(1000))
    assert syncs == [0] * SYNC_COUNT
    assert found.sorted_us == (1000,) * SYNC_COUNT
    assert not list(tmp_path.iterdir())


def test_a_python_without_the_flag_measures_write_and_sync(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    syncs: list[int] = []
    monkeypatch.setattr("raftpi.doctor.disk.SYNC_FLAG", 0)
    monkeypatch.setattr(os, "fdatasync", syncs.append)
    assert measure_syncs(tmp_path, lambda: len(syncs)).sorted_us == (1,) * SYNC_COUNT


def test_measuring_a_slow_disk_ends_after_some_seconds(tmp_path: Path) -> None:
    found = measure_syncs(tmp_path, steps(700_000))
    assert len(found.sorted_us) == 3


def test_percentiles_are_measured_values() -> None:
    found = latencies(*range(1, 101))
    assert [found.percentile_us(p) for p in (50, 90, 99, 100)] == [50, 90, 99, 100]
    assert latencies(7).percentile_us(99) == 7
    assert str(latencies(1000, 2000)) == ("2 syncs: median 1 ms, p90 2 ms, p99 2 ms, slowest 2 ms")


def test_disks_are_evaluated_by_the_99th_percentile() -> None:
    assert judge_syncs(latencies(8000, 9000)).severity is Severity.OK
    slow = judge_syncs(latencies(8000, 400_000))
    assert slow.severity is Severity.ADVICE
    assert "400 ms" in slow.text
    assert judge_syncs(latencies(8000, 2_000_000)).severity is Severity.PROBLEM


def test_a_directory_without_write_permission_needs_sudo(tmp_path: Path) -> None:
    board = fake_board(tmp_path / "root", forbidden=[tmp_path])
    finding, found = check_syncs(tmp_path, board, steps(1))
    assert (finding.severity, found) == (Severity.UNKNOWN, None)
    assert "sudo" in finding.remedy


def test_the_syncs_of_a_missing_directory_are_unknown(tmp_path: Path) -> None:
    finding, found = check_syncs(tmp_path / "data", fake_board(tmp_path), steps(1))
    assert (finding.severity, found) == (Severity.UNKNOWN, None)
    assert "there is no" in finding.text


def test_a_write_error_is_a_problem(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "pwritev", fail)
    finding, _ = check_syncs(tmp_path, fake_board(tmp_path / "root"), steps(1))
    assert finding.severity is Severity.PROBLEM
    assert "Input/output error" in finding.text


# --- old data -------------------------------------------------------------------------------


def test_without_old_data_there_is_no_result(tmp_path: Path) -> None:
    (tmp_path / "log").mkdir()
    assert check_set_aside(tmp_path) == []
    assert check_set_aside(tmp_path / "missing") == []


def test_old_data_is_reported_with_its_size(tmp_path: Path) -> None:
    for name, size_bytes in (("set-aside-1", 3 << 20), ("set-aside-2", 1)):
        (tmp_path / name / "log").mkdir(parents=True)
        (tmp_path / name / "log" / "x.wal").write_bytes(bytes(size_bytes))
    (finding,) = check_set_aside(tmp_path)
    assert finding.severity is Severity.ADVICE
    assert "set-aside-1, set-aside-2" in finding.text
    assert "3.1 MB" in finding.text
