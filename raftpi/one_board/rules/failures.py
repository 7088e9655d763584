"""The failures of a service on one board: the pause after each, and which the owner hears of.

This has no clock and no I/O.
"""

from enum import Enum
from typing import NamedTuple

from raftpi.one_board.rules.activation import Cause, Outcome
from raftpi.system.durations import HOUR_US, shown_duration

# A service that has run for this long has started, as for systemd's StartLimitIntervalSec=.
STEADY_US = 10_000_000
# Each try writes to all SD cards, so the pause doubles while the service does not start.
FIRST_PAUSE_US = 5_000_000
LONGEST_PAUSE_US = 160_000_000
# Two runs that each fail within SHORT_RUN_US begin a series. The other boards have their turns in
# between, so its failures may be SERIES_GAP_US apart.
SHORT_RUN_US = HOUR_US
SERIES_GAP_US = 3 * HOUR_US
# The next failure of a series may come this many times later than the last one did.
OVERDUE_FACTOR = 1.5

# The others are faults of the board or the network, after which a holder does not pause.
OWN_FAILURES = (
    Cause.UNIT_SUCCEEDED,
    Cause.UNIT_FAILED,
    Cause.NEVER_STARTED,
    Cause.CHECK_FAILED,
    Cause.CHECK_NEVER_PASSED,
)
_NEVER_WORKED = (Cause.NEVER_STARTED, Cause.CHECK_NEVER_PASSED)


class FindingKind(Enum):
    """The values are stored in the record of a holder."""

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


class _Series:
    """Failures that belong together. At `overdue_us`, the next one should have come."""

    def __init__(self) -> None:
        self.last: Failure | None = None
        self.count = 0
        self.overdue_us = 0

    def add(self, failure: Failure) -> None:
        if self.last is not None and self._goes_on(self.last, failure):
            self.count += 1
            gap_us = failure.at_us - self.last.at_us
        else:
            self.count = 1
            gap_us = failure.ran_us
        self.last = failure
        self.overdue_us = failure.at_us + round(OVERDUE_FACTOR * gap_us) + LONGEST_PAUSE_US

    def _goes_on(self, last: Failure, failure: Failure) -> bool:
        if failure.at_us - last.at_us > SERIES_GAP_US:
            return False
        return self.count > 1 or max(last.ran_us, failure.ran_us) < SHORT_RUN_US


class Failures:
    """What one holder remembers. `pause_us` is the pause after the last failure.

    Failures to start and failures of a service that has worked are counted apart. The first kind is
    over as soon as a start succeeds. The second kind is over only after a long time without one.
    """

    def __init__(self, name: str, board_name: str) -> None:
        self.pause_us = 0
        self._name = name
        self._board_name = board_name
        self._starts = _Series()
        self._runs = _Series()
        self._may_be_mended = False

    def add(self, failure: Failure) -> None:
        """Note a failure of the service itself."""
        if failure.ran_us >= STEADY_US or self.pause_us == 0:
            self.pause_us = FIRST_PAUSE_US
        else:
            self.pause_us = min(2 * self.pause_us, LONGEST_PAUSE_US)
        if failure.ran_us < STEADY_US or failure.outcome.cause in _NEVER_WORKED:
            self._starts.add(failure)
        else:
            self._runs.add(failure)
            self._may_be_mended = False

    def has_worked(self) -> None:
        """Note that the service has started here."""
        self.pause_us = 0
        self._starts = _Series()

    def may_be_mended(self) -> None:
        """Note that the owner may have changed the service.

        The next try shows at once whether it starts. A service that failed later stays in the
        verdict until its next failure is overdue.
        """
        self.has_worked()
        self._may_be_mended = True

    def findings(self) -> list[Finding]:
        """Return what the owner should know. One failure of a service that has worked is normal."""
        found = [self._of_starts(), self._of_runs()]
        return [finding for finding in found if finding is not None]

    def _of_starts(self) -> Finding | None:
        last = self._starts.last
        if last is None:
            return None
        cause, reason = last.outcome
        if cause is Cause.CHECK_NEVER_PASSED:
            text = f"the check of {self._name} has never passed on {self._board_name} ({reason})"
            return Finding(FindingKind.CHECK, text, last.at_us + HOUR_US)
        if self._starts.count > 1:
            return self._again(self._starts, last, self._starts.overdue_us)
        if cause is Cause.NEVER_STARTED:
            text = f"{self._name} did not start on {self._board_name} ({reason})"
            return Finding(FindingKind.FAILS, text, self._starts.overdue_us)
        return None

    def _of_runs(self) -> Finding | None:
        last = self._runs.last
        if last is None or self._runs.count == 1:
            return None
        # Failures come at irregular times, and each end of a finding may be a message.
        until_us = last.at_us + SERIES_GAP_US
        if self._may_be_mended:
            until_us = min(until_us, self._runs.overdue_us)
        return self._again(self._runs, last, until_us)

    def _again(self, series: _Series, last: Failure, until_us: int) -> Finding:
        text = (
            f"{self._name} fails again and again: {series.count} times on {self._board_name}, "
            f"last after {shown_duration(last.ran_us)} ({last.outcome.reason})"
        )
        return Finding(FindingKind.FAILS, text, until_us)
