"""When a board compares the replicas, and what it reports. This module has no clock and no I/O."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from raftpi.health.replicas import Comparison
from raftpi.notify.schedule import DAY_S

RETRY_S = 3600


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """The time of the last complete comparison (or 0), and the ids of the replicas that differ."""

    wall_s: int = 0
    differing: list[int] = field(default_factory=list)
    has_majority: bool = True


@dataclass(slots=True, kw_only=True)
class Comparisons:
    """The comparisons of one board. `due_s`: the uptime since which it waits for the next one."""

    last: Finding = field(default_factory=Finding)
    due_s: float | None = None
    attempt_count: int = 0
    failure: str = ""

    def begin(self, ages_s: Iterable[float], *, rank: int, uptime_s: float, wall_s: float) -> bool:
        """Return whether to compare now. If so, call `finish` afterwards.

        `ages_s` are those of the other boards' comparisons, and `rank` boards come before this one.
        After a failure or a difference, a board compares hourly, to see the end of it.
        """
        own_s = abs(wall_s - self.last.wall_s) if self.last.wall_s else DAY_S
        is_retry = bool(self.attempt_count or self.last.differing)
        if not is_retry and min([own_s, *ages_s]) < DAY_S:
            self.due_s = None
            return False
        if self.due_s is None:
            self.due_s = uptime_s
        if uptime_s - self.due_s < RETRY_S * (1 if is_retry else rank):
            return False
        if self.attempt_count > 1 and not self.failure:
            self.failure = "the comparison of the replicas was interrupted twice"
        self.due_s = None
        self.attempt_count += 1
        return True

    def finish(self, result: Comparison, wall_s: float) -> None:
        """Take the result. The first failure is not reported, because a restart causes one."""
        self.failure = result.failure if self.attempt_count > 1 else ""
        if not result.failure:
            self.attempt_count = 0
        if result.differing or not result.failure:
            self.last = Finding(
                wall_s=self.last.wall_s if result.failure else int(wall_s),
                differing=[one.replica_id for one in result.differing],
                has_majority=result.has_majority,
            )
