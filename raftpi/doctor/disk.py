"""Checks of the disk with the data directory: health, free space, sync latency, old data."""

import errno
import fcntl
import mmap
import os
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from raftpi.doctor.finding import CheckResult, HostSystem, Severity, advice, ok, problem, unknown
from raftpi.formats.units import shown_bytes, shown_duration
from raftpi.health.disk_space import FREE_SPACE_REMEDY, needed_free_bytes
from raftpi.storage.real_disk import SYNC_FLAG
from raftpi.system.damage_record import DAMAGE_RECORD, read_damage
from raftpi.system.mounts import Medium, device_number, find_mount, medium_of

NO_DIRECTORY_REMEDY = "start raftpi once: it creates its data directory"

# --- health ---------------------------------------------------------------------------------

HEALTH_NAME = "card, health"
DAMAGE_NAME = "card, damage"
MOUNTINFO = "proc/self/mountinfo"
OVERLAY_REMEDY = (
    "turn off the overlay (raspi-config, Performance), or give the data a partition of its own: "
    "see docs/OTHER_INSTALLATIONS.md#use-a-read-only-root"
)


def check_health(directory: Path, board: HostSystem) -> CheckResult:
    """Check the file system of the data directory: read-only, in memory, or with errors."""
    try:
        number = device_number(directory)
        mount_flags = os.statvfs(directory).f_flag
    except OSError as error:
        text = f"{directory}: {error.strerror}"
        return unknown(HEALTH_NAME, text, NO_DIRECTORY_REMEDY)
    mount = find_mount(board.read(MOUNTINFO) or "", number)
    # Only the superblock counts: containers and systemd's sandboxes have read-only mounts of
    # writable file systems.
    if mount_flags & os.ST_RDONLY and not mount.is_read_only:
        return problem(HEALTH_NAME, f"{directory} is mounted read-only", "mount it without `ro`")
    name = (board.root / "sys/dev/block" / number).resolve().name
    errors = board.read(f"sys/fs/ext4/{name}/errors_count") or "0"
    result = judge_health(
        kind=mount.kind,
        medium=medium_of(directory, board.root / MOUNTINFO),
        is_read_only=mount.is_read_only,
        error_count=int(errors) if errors.isdecimal() else 0,
    )
    if result.severity is Severity.PROBLEM:
        return result
    try:
        damage = read_damage(directory)
    except OSError as error:
        text = f"cannot read {directory / DAMAGE_RECORD}: {error.strerror}"
        return unknown(HEALTH_NAME, text, "run this with sudo") if not result.remedy else result
    if not damage.place_count:
        return result
    return problem(
        HEALTH_NAME,
        f"damaged places found on this card: {damage.place_count}. The last one: {damage.last}",
        "replace the SD card soon. To keep it: sudo raftpi doctor --acknowledge",
    )


def acknowledge_damage(directory: Path) -> CheckResult:
    """Delete the record of the damage that the scrub has found."""
    path = directory / DAMAGE_RECORD
    try:
        path.unlink()
    except FileNotFoundError:
        return ok(DAMAGE_NAME, "there is nothing to acknowledge")
    except OSError as error:
        return problem(DAMAGE_NAME, f"cannot delete {path}: {error.strerror}", "run this with sudo")
    return ok(DAMAGE_NAME, "acknowledged; only new damage is reported from now on")


def judge_health(*, kind: str, medium: Medium, is_read_only: bool, error_count: int) -> CheckResult:
    """Evaluate the mount of the data directory; `kind` is the type of its file system, or ""."""
    if is_read_only:
        return problem(
            HEALTH_NAME,
            "the SD card is read-only. The kernel does this if a card fails",
            "replace the SD card (the other boards have the data); see the kernel messages: dmesg",
        )
    if medium is Medium.MEMORY:
        return problem(
            HEALTH_NAME,
            f"the data directory is in memory ({kind}) and is lost at power-off",
            OVERLAY_REMEDY
            if kind == "overlay"
            else "move it to the SD card: `data` in [node] of raftpi.toml",
        )
    if error_count:
        return problem(
            HEALTH_NAME,
            f"{error_count} file system errors since the last check",
            "replace the SD card, or check it with e2fsck on another computer",
        )
    if kind == "overlay" and medium is Medium.UNKNOWN:
        return advice(
            HEALTH_NAME,
            "the data directory is on an overlay file system whose upper layer cannot be seen. If "
            "that is memory, the data is lost at power-off",
            OVERLAY_REMEDY,
        )
    return ok(HEALTH_NAME, f"writable{f', {kind}' if kind else ''}, no errors recorded")


# --- free space -----------------------------------------------------------------------------

SPACE_NAME = "card, space"
# On a full SD card the same blocks are written more often, so it wears out sooner.
RECOMMENDED_SEGMENT_COUNT = 32
RECOMMENDED_FREE_PERCENT = 10


def check_space(directory: Path, segment_bytes: int, data_bytes: int = 0) -> CheckResult:
    """Check the free space on the disk with the data directory."""
    try:
        found = os.statvfs(directory)
    except OSError as error:
        text = f"{directory}: {error.strerror}"
        return unknown(SPACE_NAME, text, NO_DIRECTORY_REMEDY)
    return judge_space(
        free_bytes=found.f_bavail * found.f_frsize,
        total_bytes=found.f_blocks * found.f_frsize,
        segment_bytes=segment_bytes,
        data_bytes=data_bytes,
    )


def judge_space(
    *, free_bytes: int, total_bytes: int, segment_bytes: int, data_bytes: int = 0
) -> CheckResult:
    """Evaluate the free space."""
    percent = 100 * free_bytes // total_bytes if total_bytes else 0
    text = f"{shown_bytes(free_bytes)} of {shown_bytes(total_bytes)} free ({percent}%)"
    needed_bytes = needed_free_bytes(total_bytes, segment_bytes, data_bytes)
    if free_bytes < needed_bytes:
        text += f"; raftpi needs {shown_bytes(needed_bytes)}"
        return problem(SPACE_NAME, text, FREE_SPACE_REMEDY)
    if free_bytes < RECOMMENDED_SEGMENT_COUNT * segment_bytes or percent < RECOMMENDED_FREE_PERCENT:
        return advice(SPACE_NAME, f"{text}; a full SD card wears out sooner", FREE_SPACE_REMEDY)
    return ok(SPACE_NAME, text)


# --- sync latency ---------------------------------------------------------------------------

SYNCS_NAME = "card, syncs"
SYNC_COUNT = 60
SECTOR_BYTES = 512
DEADLINE_US = 4_000_000
# Every write waits for a sync on a majority of the boards. Above the first value users notice it;
# above the second one no timing profile works.
SLOW_P99_US, FAILING_P99_US = 200_000, 1_500_000


@dataclass(frozen=True, slots=True, kw_only=True)
class Latencies:
    """The sorted durations of at least one sync."""

    sorted_us: tuple[int, ...]

    def percentile_us(self, percent: int) -> int:
        """Return the duration that this percentage of the syncs did not exceed (nearest rank)."""
        rank = -(-len(self.sorted_us) * percent // 100)
        return self.sorted_us[max(rank, 1) - 1]

    def __str__(self) -> str:
        """Return the number of syncs and their percentiles in milliseconds."""
        parts = [f"{label} {shown_duration(self.percentile_us(p))}" for label, p in _PERCENTILES]
        worst = shown_duration(self.sorted_us[-1])
        return f"{len(self.sorted_us)} syncs: {', '.join(parts)}, slowest {worst}"


_PERCENTILES = (("median", 50), ("p90", 90), ("p99", 99))


def measure_syncs(directory: Path, clock_us: Callable[[], int]) -> Latencies:
    """Write and sync single sectors of a temporary file, as the log does. Raises OSError.

    As in a segment of the log, the file is filled with zeros before. Stops after `SYNC_COUNT` syncs
    or 4 seconds.
    """
    fd = _open_unnamed_file(directory)
    try:
        os.pwrite(fd, bytes(SECTOR_BYTES * SYNC_COUNT), 0)
        os.fsync(fd)
        sector = mmap.mmap(-1, SECTOR_BYTES)
        try:
            fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
            os.preadv(fd, (sector,), 0)
        except OSError:  # no direct I/O here, so the log uses the page cache too
            fcntl.fcntl(fd, fcntl.F_SETFL, 0)
        until_us = clock_us() + DEADLINE_US
        times_us: list[int] = []
        for number in range(SYNC_COUNT):
            sector[:] = bytes([number + 1]) * SECTOR_BYTES
            before_us = clock_us()
            os.pwritev(fd, (sector,), number * SECTOR_BYTES, SYNC_FLAG)
            if not SYNC_FLAG:
                os.fdatasync(fd)
            after_us = clock_us()
            times_us.append(after_us - before_us)
            if after_us > until_us:
                break
    finally:
        os.close(fd)
    return Latencies(sorted_us=tuple(sorted(times_us)))


def check_syncs(
    directory: Path, board: HostSystem, clock_us: Callable[[], int]
) -> tuple[CheckResult, Latencies | None]:
    """Measure syncs in the data directory; return the result and the durations, if any."""
    if not board.may(directory, os.F_OK):
        return unknown(SYNCS_NAME, f"there is no {directory}", NO_DIRECTORY_REMEDY), None
    if not board.may(directory, os.W_OK | os.X_OK):
        text = f"no permission to write to {directory}"
        return unknown(SYNCS_NAME, text, "run this with sudo"), None
    try:
        latencies = measure_syncs(directory, clock_us)
    except OSError as error:
        text = f"cannot write to {directory}: {error.strerror}"
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            return problem(SYNCS_NAME, text, FREE_SPACE_REMEDY), None
        return problem(
            SYNCS_NAME, text, "see the kernel messages (dmesg); replace the SD card"
        ), None
    return judge_syncs(latencies), latencies


def judge_syncs(latencies: Latencies) -> CheckResult:
    """Evaluate whether the disk is fast enough for users and for elections."""
    p99_us = latencies.percentile_us(99)
    if p99_us > FAILING_P99_US:
        text = f"{latencies}; too slow for every timing"
        return problem(SYNCS_NAME, text, "replace the SD card")
    if p99_us > SLOW_P99_US:
        remedy = (
            "let no other program write to this SD card, or use a faster one (class A1) or an SSD"
        )
        return advice(SYNCS_NAME, f"{latencies}; some writes are noticeably slow", remedy)
    return ok(SYNCS_NAME, str(latencies))


def _open_unnamed_file(directory: Path) -> int:
    """Open a file without a name, so that nothing is left after a crash."""
    try:
        return os.open(directory, os.O_TMPFILE | os.O_RDWR | os.O_CLOEXEC, 0o600)
    except OSError:
        # Some file systems do not support O_TMPFILE. Then delete the name at once.
        path = directory / f".doctor.{secrets.token_hex(8)}"
        fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        path.unlink()
        return fd


# --- old data -------------------------------------------------------------------------------

SET_ASIDE_NAME = "card, set aside"


def check_set_aside(directory: Path) -> list[CheckResult]:
    """Return a reminder if `raftpi rejoin` has left old data in the data directory."""
    try:
        kept = sorted(path for path in directory.glob("set-aside-*") if path.is_dir())
        size_bytes = sum(
            path.stat().st_size for one in kept for path in one.rglob("*") if path.is_file()
        )
    except OSError as error:
        return [
            unknown(SET_ASIDE_NAME, f"{error.filename}: {error.strerror}", "run this with sudo")
        ]
    if not kept:
        return []
    names = ", ".join(path.name for path in kept)
    return [
        advice(
            SET_ASIDE_NAME,
            f"{names} in {directory}, {shown_bytes(size_bytes)}: old data that "
            "`raftpi rejoin` has replaced",
            "delete it if you no longer need it; replace an SD card that corrupts data",
        )
    ]
