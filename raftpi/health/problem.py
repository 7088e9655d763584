"""One reason why a cluster is not healthy."""

from typing import NamedTuple

from raftpi.health.problem_kinds import Kind, Level, ProblemId, Row, kind_named
from raftpi.system.durations import DAY_US, HOUR_US

# Backups and comparisons are daily, and one of them may be missed.
OVERDUE_US = 2 * DAY_US
# A failure that comes and goes is over when it has stayed away for this long.
QUIET_US = HOUR_US


class Problem(NamedTuple):
    """What is wrong, and what to do.

    `id` stays the same while the problem lasts, whoever asks. It is a kind such as "no_leader", or
    a kind and a board such as "silent:pi3". `is_only_offline`: it says no more than that a member
    does not answer.
    """

    id: ProblemId
    reason: str
    remedy: str
    is_only_offline: bool = False

    @property
    def kind(self) -> Kind | None:
        """What the id names up to its first colon, or None for a kind of a later release."""
        return kind_named(self.id.partition(":")[0])

    @property
    def row(self) -> Row:
        """The properties of its kind. An unknown kind is an ordinary problem."""
        kind = self.kind
        return Row(self.id.partition(":")[0]) if kind is None else kind.value

    @property
    def is_outage(self) -> bool:
        """Whether programs cannot rely on the cluster now."""
        return self.row.level is Level.OUTAGE

    @property
    def subject(self) -> str:
        """The rest of the id, or ""."""
        return self.id.partition(":")[2]

    def text(self) -> str:
        """Return the reason and the remedy as one line."""
        return f"{self.reason}: {self.remedy}"
