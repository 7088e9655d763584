"""Counts the runs of the daemon that ended without a clean stop.

The counts must outlast a power cut, after which a Pi does not know the time. So each start counts
itself in a file, as a boot loader does, and a clean stop, a drill or a quiet time takes that
back.

Runs of less than an hour and longer runs are counted apart. So a few pulled plugs are forgotten
after an hour, and a crash every few hours is still noticed.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from raftpi.errors import (
    ConfigurationError,
    DamagedData,
    DirectoryRefused,
    KeyProblem,
    NewerVersion,
    UsageError,
)
from raftpi.health.instability import USUAL_COUNT, crash_remedy
from raftpi.health.problem import QUIET_US
from raftpi.health.problem_kinds import Kind
from raftpi.status import ProblemStatus
from raftpi.storage.directory import START_COUNT
from raftpi.system.durable_file import replace_file
from raftpi.system.durations import HOUR_US

# From here on, a crash loop causes no more writes.
LIMIT_COUNT = 99
# Less than a day, because somebody may switch the boards off at the socket every evening.
LONG_QUIET_HOURS = 12
LONG_QUIET_US = LONG_QUIET_HOURS * HOUR_US
# An exit with one of these is no crash: the daemon says what to do, and systemd leaves it stopped.
MANUAL_ACTION_ERRORS = (
    UsageError,
    ConfigurationError,
    DirectoryRefused,
    DamagedData,
    NewerVersion,
    KeyProblem,
)


class CrashCount:
    """`count` is `NodeStatus.crash_count`, and `long_run_count` that of the longer runs.

    A disk that fails only makes them too low.
    """

    def __init__(self, data: Path, now_us: int) -> None:
        self._path, self._started_us = data / START_COUNT, now_us
        self.count = 0
        self.long_run_count = 0
        self._stored = b""
        self._written_s = 0.0
        self._writing = threading.Lock()
        with suppress(OSError, ValueError):
            self._written_s = self._path.stat().st_mtime
            self._stored = self._path.read_bytes()
            first, _, second = self._stored.partition(b" ")
            self.count = _bounded(int(first))
            self.long_run_count = _bounded(int(second or 0))

    def update(self, now_us: int) -> None:
        """Store what the counts would be after a crash now, if that has changed."""
        run_us = now_us - self._started_us
        if self.long_run_count and max(run_us, self._pause_us(run_us)) >= LONG_QUIET_US:
            self.long_run_count = 0
        next_long_run_count = self.long_run_count
        if run_us >= QUIET_US:
            self.count = 0
            next_long_run_count = _bounded(self.long_run_count + 1)
        with self._writing:
            self._store(_bounded(self.count + 1), next_long_run_count)

    def run_uncounted(self, crash: Callable[[int], None], down_ms: int) -> None:
        """Call `crash`, which ends the process for a drill, and leave the counts as they are.

        If it raises instead, the next `update` counts this run again.
        """
        with self._writing:
            self.clear()  # also possible on a full disk
            if self.count or self.long_run_count:
                self._store(self.count, self.long_run_count)
            crash(down_ms)

    def problems(self, name: str) -> Iterator[ProblemStatus]:
        """Yield a problem if too many longer runs have crashed. `name` is that of this board."""
        if self.long_run_count > USUAL_COUNT:
            reason = (
                f"{name} has crashed or lost its power {self.long_run_count} times, each time "
                "after more than an hour"
            )
            remedy = crash_remedy(f"{LONG_QUIET_HOURS} quiet hours")
            yield ProblemStatus(id=Kind.CRASHES.id(name), reason=reason, remedy=remedy)

    def clear(self) -> None:
        """Note a clean stop."""
        with suppress(OSError):
            self._path.unlink()
            self._stored = b""

    def _store(self, count: int, long_run_count: int) -> None:
        data = _encoded(count, long_run_count)
        if data != self._stored:
            with suppress(OSError):
                replace_file(self._path, data)
                self._stored = data

    def _pause_us(self, run_us: int) -> int:
        """Return the time from the last write of an earlier run to this start.

        It includes the time in which the board was off, as soon as the board knows the date.
        """
        return int((time.time() - self._written_s) * 1_000_000) - run_us  # noqa: TID251


def _bounded(count: int) -> int:
    return min(max(0, count), LIMIT_COUNT)


def _encoded(count: int, long_run_count: int) -> bytes:
    return b"%d %d\n" % (count, long_run_count) if long_run_count else b"%d\n" % count
