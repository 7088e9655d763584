"""The limit on the data: as much as fits into the memory of the voter that has the least.

Each node reports its own limit to the other members (`MemberLimits`). The leader rejects a command
before it enters the log if the data would then exceed the smallest limit of the voters. What is in
the log is always applied, whatever the limits are, so all replicas stay equal. Services and jobs
have a small reserve above the limit (`requests/reserve.py`).

The same report says which feature level the node knows (`feature_level.py`). Nodes of older
versions report nothing and ignore the reports of others. `PendingGrowth` counts what is in the log
but not applied yet, so that many commands at once do not exceed the limit.
"""

from collections import deque

from raftpi.coordination import FIRST_LEVEL
from raftpi.node import events
from raftpi.node.events import NodeEvent
from raftpi.raft.configuration import Configuration
from raftpi.raft.messages import MemberReport
from raftpi.status import NEARLY_FULL_PERCENT

# How often a node reports its limit, in case a report was lost.
REPORT_INTERVAL_US = 5_000_000
# After a warning, a node warns again only if the data has been below this part of its limit.
SETTLED_PERCENT = 80
NO_LIMIT_BYTES = 1 << 62
# How long refused commands are remembered after the last refusal, and how many. A client gives up
# earlier.
REFUSED_US = 60_000_000
REFUSED_LIMIT_COUNT = 4096


class MemberLimits:
    """The limits of all members, as far as they have reported one since this node started.

    `own_bytes` is the limit of this node, 0 for none. The limit of a member that is off stays in
    force, because it would not fit into its memory otherwise when it returns.
    """

    def __init__(self, replica_id: int, own_bytes: int, own_level: int = FIRST_LEVEL) -> None:
        self.own_bytes = own_bytes
        self._own_level = own_level
        self._replica_id = replica_id
        self._reported: dict[int, int] = {}
        self._report_due_us = 0
        self._wants_reports = False
        self._has_warned = False

    def smallest(self, configuration: Configuration) -> tuple[int, str]:
        """Return the smallest limit of all voters and the name of that member."""
        smallest = (NO_LIMIT_BYTES, "")
        for member in configuration.members:
            own = member.replica_id == self._replica_id
            limit_bytes = self.own_bytes if own else self._reported.get(member.replica_id, 0)
            if member.replica_id in configuration.voters() and limit_bytes:
                smallest = min(smallest, (limit_bytes, member.name))
        return smallest

    def reported(self, report: MemberReport) -> None:
        """Handle the report of another member."""
        self._reported[report.sender] = report.limit_bytes
        if report.wants_report:
            self._report_due_us = 0

    def connected(self) -> None:
        """Exchange reports at once, because a member was heard for the first time or again."""
        self._report_due_us = 0
        self._wants_reports = True

    def report_is_due(self, now_us: int) -> bool:
        """Return True if the own limit and feature level must be reported now."""
        has_news = self.own_bytes > 0 or self._own_level > FIRST_LEVEL
        return has_news and now_us >= self._report_due_us

    def take_reports(self, configuration: Configuration, now_us: int) -> tuple[MemberReport, ...]:
        """Return the reports to all other members. The next ones are due after a while."""
        self._report_due_us = now_us + REPORT_INTERVAL_US
        wants_reports, self._wants_reports = self._wants_reports, False
        return tuple(
            MemberReport(
                sender=self._replica_id,
                receiver=receiver,
                limit_bytes=self.own_bytes,
                level=self._own_level,
                wants_report=wants_reports,
            )
            for receiver in configuration.others(self._replica_id)
        )

    def warning(self, size_bytes: int) -> NodeEvent | None:
        """Return a warning if the data has come close to the own limit, or exceeds it."""
        if self._has_warned:
            self._has_warned = 100 * size_bytes > SETTLED_PERCENT * self.own_bytes
        elif self.own_bytes and 100 * size_bytes > NEARLY_FULL_PERCENT * self.own_bytes:
            self._has_warned = True
            return events.data_near_limit(size_bytes, self.own_bytes)
        return None


class RefusedCommands:
    """Commands that were refused a short time ago, by the hash of their bytes.

    A client may have sent such a command twice, and the second one may arrive when there is space
    again. The client was told that nothing is changed, so the second one is refused as well.
    """

    def __init__(self) -> None:
        self._reasons: dict[int, str] = {}
        self._until_us = 0

    def add(self, command: bytes, reason: str, now_us: int) -> None:
        """Remember a refused command. Beyond REFUSED_LIMIT_COUNT, the oldest is forgotten."""
        self._reasons[hash(command)] = reason
        self._until_us = now_us + REFUSED_US
        if len(self._reasons) > REFUSED_LIMIT_COUNT:
            del self._reasons[next(iter(self._reasons))]

    def has_any(self, now_us: int) -> bool:
        """Return True if a command is remembered. Forget all of them after a while."""
        if self._reasons and now_us >= self._until_us:
            self._reasons.clear()
        return bool(self._reasons)

    def reason(self, command: bytes) -> str:
        """Return why this command was refused before, or ""."""
        return self._reasons.get(hash(command), "")


class PendingGrowth:
    """By how much the entries that are in the log, but not applied, can make the data larger."""

    def __init__(self) -> None:
        self.total_bytes = 0
        self._batches: deque[tuple[int, int]] = deque()

    def add(self, last_index: int, growth_bytes: int) -> None:
        """Count a batch of entries that ends at `last_index`."""
        if growth_bytes:
            self._batches.append((last_index, growth_bytes))
            self.total_bytes += growth_bytes

    def applied(self, index: int) -> None:
        """Forget what is applied up to `index`, since it is in the size of the data now."""
        while self._batches and self._batches[0][0] <= index:
            self.total_bytes -= self._batches.popleft()[1]
