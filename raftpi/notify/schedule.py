"""When a board sends a message. This module has no clock and no I/O.

Every board follows the same rule, so no majority is needed. Each waits longer than the one before
it, and stays silent if a status shows that another board has sent the same message meanwhile.

Minutes are measured from the boot. Days must outlast a restart, so they are measured with the wall
clock. That may jump, because a Pi has no battery: then a reminder is early, or up to a day late.
"""

import hashlib
from collections.abc import Iterable, Sequence, Set
from dataclasses import dataclass, field

# That of raftpi-notify.timer.
PERIOD_S = 120
# Four checks in a row must agree.
LASTING_S = 330
# More than one period of the timer, a delivery, and the time until a daemon reads the report.
TURN_S = 330
DAY_S = 86_400


@dataclass(frozen=True, slots=True, kw_only=True)
class Message:
    """What the owner was told: the ids of the problems. Later messages have higher numbers."""

    number: int = 0
    problems: Sequence[str] = ()
    wall_s: float = 0

    @property
    def digest(self) -> str:
        """A short hash of the problems, for the status."""
        return hashlib.sha256("\n".join(self.problems).encode()).hexdigest()[:8]


@dataclass(slots=True, kw_only=True)
class Schedule:
    """The last message, and since when each problem has differed from it (seconds of uptime)."""

    last: Message = field(default_factory=Message)
    changed_s: dict[str, float] = field(default_factory=dict)
    due_s: float | None = None

    def step(
        self,
        problems: Set[str],
        others: Iterable[tuple[int, str]],
        *,
        rank: int,
        uptime_s: float,
        wall_s: float,
        is_owed: bool = False,
    ) -> Message | None:
        """Take the result of a check, and return the message to send now, if any.

        `others` has the number and digest of each other board's last message. `rank` is the number
        of boards that come before this one. Call `delivered`, or the message is returned again.
        `is_owed`: a problem has ended that could not be told, so a message is due.
        """
        told = set(self.last.problems)
        self.changed_s = {one: self.changed_s.get(one, uptime_s) for one in problems ^ told}
        lasting = {one for one, at_s in self.changed_s.items() if uptime_s - at_s >= LASTING_S}
        known = {*others, (self.last.number, self.last.digest)}
        newest = max(number for number, _ in known)
        for ids in (problems, told ^ lasting):
            same = Message(number=newest, problems=tuple(sorted(ids)), wall_s=wall_s)
            if newest > self.last.number and (newest, same.digest) in known:
                self.delivered(same)
                return None
        is_reminder = problems & told and abs(wall_s - self.last.wall_s) >= DAY_S
        # The last message waits for a short problem, whose end no further message would tell.
        if not (lasting or is_reminder or is_owed) or (problems and lasting == told):
            self.due_s = None
            return None
        if self.due_s is None:
            self.due_s = uptime_s
        # Changes that follow each other closely share a message.
        settling_s = LASTING_S if is_owed or lasting != self.changed_s.keys() else 0
        if uptime_s - self.due_s < rank * TURN_S + settling_s:
            return None
        # Without problems, the text says that all is well, so each one must be new afterwards.
        ids = told ^ lasting if problems else set()
        return Message(number=newest + 1, problems=tuple(sorted(ids)), wall_s=wall_s)

    def delivered(self, message: Message) -> None:
        """Note that the owner has this message."""
        for one in set(message.problems) ^ set(self.last.problems):
            del self.changed_s[one]
        self.last, self.due_s = message, None
