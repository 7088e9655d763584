"""The failures of a service on one board: the pause after each, and which the owner hears of.

This has no clock and no I/O.
"""

from enum import Enum
from typing import NamedTuple

from raftpi.one_board.activation import Cause, Outcome
from raftpi.system.durations import HOUR_US, shown_duration

# A service that has run for this long has started, as for systemd's StartLimitIntervalSec=.
STEADY_US = 10_000_000
# Each try writes to all SD cards, so the pause doubles while the service does not start.
FIRST_PAUSE_US = 5_000_000
LONGEST_PAUSE_US = 160_000_000
# Runs that each fail within SHORT_RUN_US form a series. The other boards have their turns between
# them, so two may be SERIES_GAP_US apart.
SHORT_RUN_US = HOUR_US
SERIES_GAP_US = 3 * HOUR_US
# The next failure of a series may come this many times later than the last one did.
QUIET_FACTOR = 1.5

# The others are faults of the board or the network, after which a holder does not pause.
OWN_FAILURES = (
    Cause.UNIT_SUCCEEDED,
    Cause.UNIT_FAILED,
    Cause.START_QUEUED,
    Cause.CHECK_FAILED,
    Cause.CHECK_NEVER_PASSED,
)
_NEVER_WORKED = (Cause.START_QUEUED, Cause.CHECK_NEVER_PASSED)


class FindingKind(Enum):
    """The values are kinds of problems in the verdict."""

    FAILS = "service_fails"
    CHECK = "service_check"
    ADDRESS_CONFLICT = "address_conflict"


class Finding(NamedTuple):
    """What a holder has to tell the owner, until a time of its board's clock."""

    kind: FindingKind
    reason: str
    until_us: int


class Failure(NamedTuple):
    """The end of a run that has lasted for `ran_us`."""

    outcome: Outcome
    at_us: int
    ran_us: int


class Failures:
    """What one holder remembers. `pause_us` is the pause after the last failure."""

    def __init__(self, name: str, board_name: str) -> None:
        self.pause_us = 0
        self._name = name
        self._board_name = board_name
        self._last: Failure | None = None
        self._series_count = 0
        self._gap_us = 0

    def add(self, failure: Failure) -> None:
        """Note a failure of the service itself."""
        if failure.ran_us >= STEADY_US or self.pause_us == 0:
            self.pause_us = FIRST_PAUSE_US
        else:
            self.pause_us = min(2 * self.pause_us, LONGEST_PAUSE_US)
        if self._last is not None and _is_series(self._last, failure):
            self._series_count += 1
            self._gap_us = failure.at_us - self._last.at_us
        else:
            self._series_count = 1
            self._gap_us = failure.ran_us
        self._last = failure

    def has_worked(self) -> None:
        """Note that the service works here, or that the owner may have mended it.

        This forgets failures to start, because the next try shows them again at once. A service
        that fails later stays in the verdict until it has outlasted its usual time.
        """
        self.pause_us = 0
        last = self._last
        if last is not None and (last.ran_us < STEADY_US or last.outcome.cause in _NEVER_WORKED):
            self._last = None

    def finding(self) -> Finding | None:
        """Return what the owner should know. One failure of a service that has worked is normal."""
        last = self._last
        if last is None:
            return None
        cause, reason = last.outcome
        if cause is Cause.CHECK_NEVER_PASSED:
            text = f"the check of {self._name} has never passed on {self._board_name} ({reason})"
            return Finding(FindingKind.CHECK, text, last.at_us + HOUR_US)
        until_us = last.at_us + round(QUIET_FACTOR * self._gap_us) + LONGEST_PAUSE_US
        if self._series_count > 1:
            text = (
                f"{self._name} fails again and again: {self._series_count} times on "
                f"{self._board_name}, last after {shown_duration(last.ran_us)} ({reason})"
            )
            return Finding(FindingKind.FAILS, text, until_us)
        if cause is Cause.START_QUEUED:
            text = f"{self._name} did not start on {self._board_name} ({reason})"
            return Finding(FindingKind.FAILS, text, until_us)
        return None


def _is_series(earlier: Failure, later: Failure) -> bool:
    are_short = earlier.ran_us < SHORT_RUN_US and later.ran_us < SHORT_RUN_US
    return are_short and later.at_us - earlier.at_us <= SERIES_GAP_US
