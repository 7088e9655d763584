"""Counts the runs of the daemon that ended early and without a clean stop.

The count must outlast a power cut, after which a Pi does not know the time. So each start counts
itself in a file, as a boot loader does, and a clean stop or a quiet hour takes that back.
"""

from contextlib import suppress
from pathlib import Path

from raftpi.health.problem import QUIET_US
from raftpi.storage.directory import START_COUNT
from raftpi.system.durable_file import replace_file

# From here on, a crash loop causes no more writes.
LIMIT_COUNT = 99


class CrashCount:
    """`count` is `NodeStatus.crash_count`. A disk that fails only makes it too low."""

    def __init__(self, data: Path, now_us: int) -> None:
        self._path, self._started_us = data / START_COUNT, now_us
        self.count = 0
        with suppress(OSError, ValueError):
            self.count = min(max(0, int(self._path.read_bytes())), LIMIT_COUNT)
        self._stored_count = self.count

    def update(self, now_us: int) -> None:
        """Store what the count would be after a crash now, if that has changed."""
        if now_us - self._started_us >= QUIET_US:
            self.count = 0
        if (next_count := min(self.count + 1, LIMIT_COUNT)) != self._stored_count:
            with suppress(OSError):
                replace_file(self._path, b"%d\n" % next_count)
                self._stored_count = next_count

    def clear(self) -> None:
        """Note a clean stop."""
        with suppress(OSError):
            self._path.unlink()
