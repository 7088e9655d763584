"""One reason why a cluster is not healthy."""

from typing import NamedTuple

from raftpi.system.durations import DAY_US

# Backups and comparisons are daily, and one of them may be missed.
OVERDUE_US = 2 * DAY_US


class Problem(NamedTuple):
    """What is wrong, and what to do.

    `id` stays the same while the problem lasts, whoever asks. It is a kind such as "no_leader", or
    a kind and a board such as "silent:pi3". `is_outage`: programs cannot rely on the cluster now.
    """

    id: str
    reason: str
    remedy: str
    is_outage: bool = False

    def text(self) -> str:
        """Return the reason and the remedy as one line."""
        return f"{self.reason}{'' if self.reason.endswith('?') else ':'} {self.remedy}"
