"""Finds the problems that come and go, and keeps them open. This module has no clock and no I/O.

A message is sent when the set of *open* problems has changed (schedule.py). An ordinary problem is
open while the checks find it. A *recurring* one also stays open between its appearances, until it
was absent for an hour. So it causes a message even if each appearance is short, and no further
message for each return. The table `_TRANSITIONS` says when a problem is recurring.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from raftpi.health.problem import QUIET_US, Problem
from raftpi.health.problem_kinds import Kind
from raftpi.notify.schedule import LASTING_S, PERIOD_S

QUIET_S = QUIET_US / 1e6
# So many checks within an hour. Each of three pulled cables is seen by at most one.
OFTEN_COUNT = 5
# Checks that are closer together count as one, so that runs by hand add nothing.
CHECK_DISTANCE_S = PERIOD_S * 3 / 4
STAYING_S = 1800


class Event(Enum):
    """What a check learns when it finds a problem."""

    RETURN = auto()  # it is back after more than LASTING_S, so its end was worth a message
    REPEAT = auto()  # OFTEN_COUNT checks have found it within QUIET_S, in short appearances
    LAST = auto()  # it has been present for LASTING_S, which is worth a message
    PERSIST = auto()  # it has been present for QUIET_S, so it no longer comes and goes


class Phase(Enum):
    """How a problem has behaved so far. After an absence of QUIET_S, it is forgotten."""

    BRIEF = auto()  # it has never lasted long enough for a message
    LASTED = auto()  # it has lasted long enough for a message
    RETURNED = auto()  # it has lasted, was over, and has come back
    # These three behave alike. The stored state (state.py) distinguishes them.
    BRIEF_RECURRING = auto()
    LASTED_RECURRING = auto()
    RETURNED_RECURRING = auto()

    def after(self, event: Event) -> "Phase":
        """Return the phase that follows this event. One that the table lacks changes nothing."""
        return _TRANSITIONS[self].get(event, self)


_TRANSITIONS = {
    Phase.BRIEF: {
        Event.REPEAT: Phase.BRIEF_RECURRING,
        Event.LAST: Phase.LASTED,
        Event.PERSIST: Phase.LASTED,
    },
    Phase.LASTED: {
        Event.RETURN: Phase.RETURNED,
        Event.REPEAT: Phase.LASTED_RECURRING,
    },
    Phase.RETURNED: {
        Event.REPEAT: Phase.RETURNED_RECURRING,
        Event.LAST: Phase.RETURNED_RECURRING,
        Event.PERSIST: Phase.LASTED,
    },
    Phase.BRIEF_RECURRING: {
        Event.LAST: Phase.LASTED_RECURRING,
        Event.PERSIST: Phase.LASTED,
    },
    Phase.LASTED_RECURRING: {
        Event.RETURN: Phase.RETURNED_RECURRING,
        Event.PERSIST: Phase.LASTED,
    },
    Phase.RETURNED_RECURRING: {
        Event.PERSIST: Phase.LASTED,
    },
}

RECURRING_PHASES = (Phase.BRIEF_RECURRING, Phase.LASTED_RECURRING, Phase.RETURNED_RECURRING)


@dataclass(slots=True, kw_only=True)
class History:
    """What the checks of one board have seen of one problem. Times are uptimes.

    - `seen_s`: when it was last found; `since_s`: since when each check has found it, or None
    - `checks_s`: the checks of the last hour that found it, but not during a lasting failure

    Each of these facts changes at most once:

    - `is_symptom`: it was only found beside an outage, so perhaps this board was cut off
    - `was_only_hidden`: it was only absent while its board could not be asked
    - `has_stayed`: it came and went, and then stayed for half an hour, which is worth one message
    """

    reason: str = ""
    remedy: str = ""
    seen_s: float = 0
    since_s: float | None = None
    checks_s: list[float] = field(default_factory=list)
    phase: Phase = Phase.BRIEF
    is_symptom: bool = True
    was_only_hidden: bool = True
    has_stayed: bool = False

    @property
    def is_recurring(self) -> bool:
        return self.phase in RECURRING_PHASES

    def found(self, uptime_s: float, *, follows_crashes: bool) -> None:
        """Note that a check has found the problem."""
        if self.since_s is None:
            self.since_s = uptime_s
            if uptime_s - self.seen_s > LASTING_S:
                self.phase = self.phase.after(Event.RETURN)
        self.seen_s = uptime_s
        present_s = uptime_s - self.since_s
        if present_s >= STAYING_S and (self.is_recurring or follows_crashes):
            self.has_stayed = True
        if present_s < LASTING_S:
            self._count_check(uptime_s)
        else:
            self.checks_s = []
            self.phase = self.phase.after(Event.LAST if present_s < QUIET_S else Event.PERSIST)

    def _count_check(self, uptime_s: float) -> None:
        self.checks_s = [at_s for at_s in self.checks_s if uptime_s - at_s < QUIET_S]
        if self.checks_s and uptime_s - self.checks_s[-1] <= CHECK_DISTANCE_S:
            return
        self.checks_s.append(uptime_s)
        if len(self.checks_s) >= OFTEN_COUNT:
            self.phase = self.phase.after(Event.REPEAT)


@dataclass(slots=True)
class Recurrence:
    """The problems of the last hour by their ids."""

    histories: dict[str, History] = field(default_factory=dict)

    def step(self, problems: Sequence[Problem], uptime_s: float) -> set[str]:
        """Take the result of a check, and return the ids of the problems that are open."""
        present: dict[str, Problem] = {}
        crashing_ids: set[str] = set()
        for problem in problems:
            if problem.kind is Kind.CRASHES:
                # A board counts its crashes for an hour by itself. To the owner, they are the same
                # failure as its silence between them.
                self.histories[problem.id] = History(seen_s=uptime_s)
                crashing_ids.add(Kind.SILENT.id(problem.subject))
            else:
                present[problem.id] = problem
        has_outage = any(problem.is_outage for problem in problems)
        for problem in present.values():
            self._note_present(problem, uptime_s, has_outage=has_outage)
        for key in self.histories.keys() - present.keys():
            is_board_silent = Kind.SILENT.id(key.partition(":")[2]) in present
            self._note_absent(key, uptime_s, is_hidden=has_outage or is_board_silent)
        open_ids = self._without_symptoms({*present, *self._recurring()})
        # The problem is open already, so only a further id causes a further message.
        staying_ids = {f"stays:{key}" for key in open_ids if self.histories[key].has_stayed}
        return open_ids | crashing_ids | staying_ids

    def problems(self, own_name: str) -> list[Problem]:
        """Return what comes and goes, for people."""
        recurring = {
            key: history
            for key, history in self._recurring().items()
            if not history.was_only_hidden
        }
        causes = {key: history for key, history in recurring.items() if not history.is_symptom}
        return [
            Problem(
                Kind.RECURRING.id(key),
                f'{own_name} finds again and again "{history.reason}"',
                f"{history.remedy}. This ends after a quiet hour",
            )
            for key, history in (causes or recurring).items()
        ]

    def _note_present(self, problem: Problem, uptime_s: float, *, has_outage: bool) -> None:
        history = self.histories.setdefault(problem.id, History())
        has_crashed = Kind.CRASHES.id(problem.subject) in self.histories
        history.found(uptime_s, follows_crashes=has_crashed and problem.kind is Kind.SILENT)
        history.reason = problem.reason
        history.remedy = problem.remedy
        if problem.is_outage or not has_outage:
            history.is_symptom = False

    def _note_absent(self, key: str, uptime_s: float, *, is_hidden: bool) -> None:
        history = self.histories[key]
        history.since_s = None
        if not is_hidden:
            history.was_only_hidden = False
        if uptime_s - history.seen_s >= QUIET_S:
            del self.histories[key]

    def _without_symptoms(self, ids: set[str]) -> set[str]:
        """Leave out the symptoms that come and go, if a cause does so too.

        Each board has other symptoms of one outage, and so would send its own message.
        """
        symptom_ids: set[str] = set()
        has_cause = False
        for key in ids:
            history = self.histories[key]
            if not (history.is_recurring or history.has_stayed):
                continue
            if history.is_symptom:
                symptom_ids.add(key)
            elif not history.was_only_hidden:
                has_cause = True
        return ids - symptom_ids if has_cause else ids

    def _recurring(self) -> dict[str, History]:
        return {key: history for key, history in self.histories.items() if history.is_recurring}
