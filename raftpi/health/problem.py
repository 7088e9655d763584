"""One reason why a cluster is not healthy."""

from typing import NamedTuple

from raftpi.system.durations import DAY_US, HOUR_US

# Backups and comparisons are daily, and one of them may be missed.
OVERDUE_US = 2 * DAY_US
# A failure that comes and goes is over when it has stayed away for this long.
QUIET_US = HOUR_US


class Problem(NamedTuple):
    """What is wrong, and what to do.

    `id` stays the same while the problem lasts, whoever asks. It is a kind such as "no_leader", or
    a kind and a board such as "silent:pi3". `is_outage`: programs cannot rely on the cluster now.
    `is_only_offline`: it says no more than that a member does not answer.
    """

    id: str
    reason: str
    remedy: str
    is_outage: bool = False
    is_only_offline: bool = False

    @property
    def kind(self) -> str:
        """The id up to its first colon."""
        return self.id.partition(":")[0]

    @property
    def subject(self) -> str:
        """The rest of the id, or ""."""
        return self.id.partition(":")[2]

    def text(self) -> str:
        """Return the reason and the remedy as one line."""
        return f"{self.reason}: {self.remedy}"
