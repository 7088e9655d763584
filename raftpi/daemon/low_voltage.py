"""Finds a low voltage that lasts or returns. Nothing is stored: a new supply needs a restart."""

import os
import select
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from raftpi.health.board_problems import POWER_REMEDY
from raftpi.health.problem_kinds import Kind
from raftpi.status import ProblemStatus
from raftpi.system.durations import DAY_US
from raftpi.system.voltage import alarm_path

ROOT = Path("/")
# At a boot, the kernel may load the driver after the daemon has started.
SEARCH_US = 120_000_000
# Alarms within this time count as one, such as those of a boot or of a disk that starts.
SHORT_US = 60_000_000
# With a shorter time, an alarm every few hours would cause two messages each time.
FORGET_US = DAY_US
ALARM_BYTES = 16


class LowVoltage:
    """The first and the last alarm since the voltage was last good for `FORGET_US`."""

    def __init__(self, now_us: int) -> None:
        self._started_us = now_us
        self._alarm_fd: int | None = None
        self._changes = select.poll()
        self._first_us: int | None = None
        self._last_us = now_us

    def look(self, now_us: int) -> None:
        """Note whether the voltage was too low since the last call."""
        if now_us - self._last_us >= FORGET_US:
            self._first_us = None
        with suppress(OSError):  # `raftpi doctor` says if the voltage cannot be read
            if self._alarm_fd is None and now_us - self._started_us < SEARCH_US:
                self._open()
            if self._was_low():
                self._last_us = now_us
                if self._first_us is None:
                    self._first_us = now_us

    def problems(self, name: str) -> Iterator[ProblemStatus]:
        """Yield the problem, if there is one. `name` is that of this board."""
        if self._first_us is not None and self._last_us - self._first_us >= SHORT_US:
            yield ProblemStatus(
                id=Kind.LOW_VOLTAGE.id(name),
                reason=f"the voltage of {name} was too low for a minute, or more than once",
                remedy=f"{POWER_REMEDY}. This ends with a restart, or after a quiet day",
            )

    def close(self) -> None:
        if self._alarm_fd is not None:
            os.close(self._alarm_fd)
            self._alarm_fd = None

    def _open(self) -> None:
        path = alarm_path(ROOT)
        if path is not None:
            self._alarm_fd = os.open(path, os.O_RDONLY)
            self._changes.register(self._alarm_fd, select.POLLPRI)
            # Until its first read, a file of sysfs counts as changed.
            os.pread(self._alarm_fd, ALARM_BYTES, 0)

    def _was_low(self) -> bool:
        if self._alarm_fd is None:
            return False
        # An alarm may begin and end between two looks. The kernel shows a change until a read.
        has_changed = any(events & select.POLLPRI for _, events in self._changes.poll(0))
        is_low = os.pread(self._alarm_fd, ALARM_BYTES, 0).strip() == b"1"
        return has_changed or is_low
