"""Run the check of an entry again and again, in a thread."""

import subprocess
import threading
import time
from contextlib import suppress

from raftpi.errors import RaftpiError
from raftpi.one_board.entries import Entry
from raftpi.one_board.units import properties
from raftpi.system.shell_command import failure_of

PAUSE_S, PAUSE_AFTER_FAILURE_S, LIMIT_S = 5.0, 2.0, 10.0
FAILURE_LIMIT_COUNT = 3
NOBODY = 65534
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "LANG": "C.UTF-8"}


class Check:
    """`failure` says why this board cannot serve, or is "". An address alone must pass first."""

    def __init__(self, entry: Entry) -> None:
        self.failure = "the check has not passed yet" if entry.check and not entry.unit else ""
        self._entry, self._began_s = entry, _now_s()
        self._closed = threading.Event()
        if entry.check:
            threading.Thread(target=self._repeat, daemon=True).start()

    def close(self) -> None:
        """Start no further check."""
        self._closed.set()

    def _repeat(self) -> None:
        count, pause_s = 0, PAUSE_S if self._entry.unit else 0.0
        while not self._closed.wait(pause_s):
            failure = failure_of(
                self._entry.check,
                LIMIT_S,
                user=NOBODY,
                group=NOBODY,
                extra_groups=[],
                env=ENVIRONMENT,
                cwd="/",
                stdout=subprocess.DEVNULL,
                # A standby may fail for months, and the journal may be on the SD card.
                stderr=subprocess.DEVNULL if count else None,
            )
            count = count + 1 if failure else 0
            if not failure:
                self.failure = ""
            elif count >= FAILURE_LIMIT_COUNT and not self._is_starting():
                self.failure = f"the check {failure}"
            pause_s = PAUSE_AFTER_FAILURE_S if 0 < count < FAILURE_LIMIT_COUNT else PAUSE_S

    def _is_starting(self) -> bool:
        """Return whether the unit was started, restarted or reloaded within its time to start."""
        if self._entry.unit:
            with suppress(RaftpiError, OSError, ValueError):
                (changed_us,) = properties(self._entry.unit, "StateChangeTimestampMonotonic")
                # A start that waits for other units has not changed the state yet.
                return _now_s() - max(int(changed_us) / 1e6, self._began_s) < self._entry.start_s
        return False


def _now_s() -> float:
    return time.monotonic()  # noqa: TID251  # the clock of systemd
