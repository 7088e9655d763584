"""What a board remembers of messages that it could not deliver. It has no clock and no I/O."""

from collections.abc import Sequence, Set
from dataclasses import dataclass

from raftpi.notify.schedule import PERIOD_S

LONGEST_WAIT_S = 3600
# A message that was due for a shorter time is dropped, because the router may just have restarted.
MISSED_S = 570


@dataclass(slots=True, kw_only=True)
class Retry:
    """When a failed delivery is repeated. Times are uptimes.

    `key` stands for the message and its destination: another one is tried at once.
    """

    key: str = ""
    failure: str = ""
    wait_s: float = 0
    due_s: float = 0

    def is_due(self, key: str, uptime_s: float) -> bool:
        """Return whether to try now."""
        return key != self.key or uptime_s >= self.due_s

    def failed(self, key: str, failure: str, uptime_s: float, *, may_have_arrived: bool) -> None:
        """Note a failure. The wait doubles with each copy that the owner may have got."""
        if key != self.key:
            self.wait_s = self.due_s = 0
        self.key, self.failure = key, failure
        if may_have_arrived:
            self.wait_s = min(2 * self.wait_s or PERIOD_S, LONGEST_WAIT_S)
            self.due_s = uptime_s + self.wait_s - PERIOD_S / 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Missed:
    """A message that never got through. Any message with this `number` or a later one ends it."""

    number: int = 0
    problems: Sequence[str] = ()
    text: str = ""
    is_outage: bool = False
    wall_s: float = 0


@dataclass(slots=True, kw_only=True)
class Outbox:
    """`last` is the message to tell afterwards, if it has a text.

    `failing_s` is the uptime since which new problems could not be told.
    """

    last: Missed = Missed()
    failing_s: float | None = None

    def step(self, undelivered: Missed | None, uptime_s: float) -> None:
        """Take the message with new problems that a check has left undelivered, if any."""
        if undelivered is None:
            self.failing_s = None
        elif self.failing_s is None:
            self.failing_s = uptime_s
        elif uptime_s - self.failing_s >= MISSED_S and (
            not self.last.text or undelivered.is_outage > self.last.is_outage
        ):
            self.last = undelivered

    def owed(self, problems: Set[str], newest_number: int) -> Missed | None:
        """Return the missed message if one about the present `problems` would not replace it."""
        if newest_number >= self.last.number:
            self.last = Missed()
        return None if problems >= set(self.last.problems) else self.last
