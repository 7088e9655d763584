"""Finds the problems that come and go, and keeps them open. This module has no clock and no I/O."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from raftpi.health.problem import QUIET_US, Problem
from raftpi.health.problem_kinds import Kind
from raftpi.notify.schedule import LASTING_S, PERIOD_S

QUIET_S = QUIET_US / 1e6
# So many checks within an hour. Each of three pulled cables is seen by at most one.
OFTEN_COUNT = 5
STAYING_S = 1800


@dataclass(slots=True, kw_only=True)
class History:
    """What the checks of one board have seen of one problem. Times are uptimes.

    - `seen_s`: when it was last found; `since_s`: since when each check has found it, or None
    - `checks_s`: the checks of the last hour that found it, but not during a lasting failure
    - `has_lasted`: it was once present for long enough to be told, and `was_over`: then absent too
    - `is_symptom`: it was only found beside an outage, so perhaps this board was cut off
    - `was_only_hidden`: it was only absent while its board could not be asked
    - `has_stayed`: it came and went, and then stayed for half an hour, which is worth one message
    """

    reason: str = ""
    remedy: str = ""
    seen_s: float = 0
    since_s: float | None = None
    checks_s: list[float] = field(default_factory=list)
    has_lasted: bool = False
    was_over: bool = False
    is_recurring: bool = False
    is_symptom: bool = True
    was_only_hidden: bool = True
    has_stayed: bool = False

    def found(self, uptime_s: float, *, follows_crashes: bool) -> None:
        """Note that a check has found the problem."""
        if self.since_s is None:
            self.since_s = uptime_s
            self.was_over |= self.has_lasted and uptime_s - self.seen_s > LASTING_S
        self.seen_s = uptime_s
        self.checks_s = [at_s for at_s in self.checks_s if uptime_s - at_s < QUIET_S]
        if uptime_s - self.since_s >= STAYING_S:
            self.has_stayed |= self.is_recurring or follows_crashes
        if uptime_s - self.since_s >= QUIET_S:
            self.is_recurring = self.was_over = False
        if uptime_s - self.since_s >= LASTING_S:
            self.has_lasted, self.checks_s = True, []
            self.is_recurring |= self.was_over
        # Runs by hand must not count as further minutes.
        elif not self.checks_s or uptime_s - self.checks_s[-1] > PERIOD_S * 3 / 4:
            self.checks_s.append(uptime_s)
            self.is_recurring |= len(self.checks_s) >= OFTEN_COUNT


@dataclass(slots=True)
class Recurrence:
    """The problems of the last hour by their ids."""

    histories: dict[str, History] = field(default_factory=dict)

    def step(self, problems: Sequence[Problem], uptime_s: float) -> set[str]:
        """Take the result of a check, and return the ids of the problems that are open."""
        # A board counts its crashes for an hour by itself. To the owner, they are the same failure
        # as its silence between them.
        crashing = {
            one.id: Kind.SILENT.id(one.subject) for one in problems if one.kind is Kind.CRASHES
        }
        self.histories |= {key: History(seen_s=uptime_s) for key in crashing}
        present: dict[str, Problem] = {
            one.id: one for one in problems if one.kind is not Kind.CRASHES
        }
        has_outage = any(one.is_outage for one in problems)
        for key, problem in present.items():
            history = self.histories.setdefault(key, History())
            has_crashed = Kind.CRASHES.id(problem.subject) in self.histories
            history.found(uptime_s, follows_crashes=has_crashed and problem.kind is Kind.SILENT)
            history.reason, history.remedy = problem.reason, problem.remedy
            history.is_symptom &= has_outage and not problem.is_outage
        for key in self.histories.keys() - present.keys():
            history = self.histories[key]
            history.since_s = None
            is_silent = Kind.SILENT.id(key.partition(":")[2]) in present
            history.was_only_hidden &= has_outage or is_silent
            if uptime_s - history.seen_s >= QUIET_S:
                del self.histories[key]
        keys = {*present, *self._recurring()}
        returned = {k: h for k in keys if (h := self.histories[k]).is_recurring or h.has_stayed}
        if not all(one.is_symptom or one.was_only_hidden for one in returned.values()):
            # Each board has other symptoms of one outage, and so would send its own message.
            keys -= {key for key, one in returned.items() if one.is_symptom}
        staying = {f"stays:{key}" for key in keys if self.histories[key].has_stayed}
        return {*crashing.values(), *keys, *staying}

    def problems(self, own_name: str) -> list[Problem]:
        """Return what comes and goes, for people."""
        recurring = {key: one for key, one in self._recurring().items() if not one.was_only_hidden}
        causes = {key: one for key, one in recurring.items() if not one.is_symptom}
        return [
            Problem(
                Kind.RECURRING.id(key),
                f'{own_name} finds again and again "{one.reason}"',
                f"{one.remedy}. This ends after a quiet hour",
            )
            for key, one in (causes or recurring).items()
        ]

    def _recurring(self) -> dict[str, History]:
        return {key: one for key, one in self.histories.items() if one.is_recurring}
