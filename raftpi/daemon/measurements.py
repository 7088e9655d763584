"""Measurements of the running daemon, which `raftpi status` and the metrics show.

- `SyncMeter`: how long the disk takes to make a batch durable
- `Timeline`: when the last log entries were received, durable, committed and applied, and how long
  commits take
- `WearMeter`: how much was written to the disk since the start, in the last hour and in the last
  day
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from raftpi.node import Node
from raftpi.raft.messages import RequestVote, TimeoutNow
from raftpi.raft.ready import Batch, Role
from raftpi.status import (
    WRITE_BOUNDS_US,
    CommitStatus,
    EntryTimes,
    SyncStatus,
    WearSpan,
    WearStatus,
)

# How many durations are kept for the percentiles.
RECENT_COUNT = 512

# How many iterations of the loop `Timeline` keeps.
MARK_COUNT = 1024
# The last durable, committed and applied index.
LogProgress = tuple[int, int, int]
# One iteration of the loop: when it advanced the node, when it had applied entries, the first and
# last index that were received (0 for none), the term in which this node led (0 if it did not), and
# the progress afterwards. It is a plain tuple because one is made in every iteration with progress.
Mark = tuple[int, int, int, int, int, LogProgress]
_ADVANCED_US: Final = 0
_APPLIED_US: Final = 1
_FIRST_INDEX: Final = 2
_LAST_INDEX: Final = 3
_LED_TERM: Final = 4
_PROGRESS: Final = 5

OWN_IO = Path("/proc/self/io")
UNKNOWN = -1
_FIELD = b"write_bytes: "

MINUTE_US = 60_000_000
HOUR_US = 60 * MINUTE_US
# How often the figures are updated. Reading them takes too long for every status, which is sent
# several times a second.
REFRESH_US = 1_000_000


class Durations:
    """Counts durations in the buckets of `WRITE_BOUNDS_US`, and keeps the most recent ones.

    `add` may run in another thread than the other methods.
    """

    def __init__(self) -> None:
        self.sum_us = 0
        self.max_us = 0
        self._histogram = [0] * (len(WRITE_BOUNDS_US) + 1)
        self._recent_us: deque[int] = deque(maxlen=RECENT_COUNT)

    def add(self, duration_us: int) -> None:
        self.sum_us += duration_us
        if duration_us > self.max_us:
            self.max_us = duration_us
        self._histogram[bisect_left(WRITE_BOUNDS_US, duration_us)] += 1
        self._recent_us.append(duration_us)

    def recent_us(self) -> tuple[int, int, int]:
        """Return median, 99th percentile and maximum of the recent durations, or zeros."""
        ordered = sorted(self._recent_us.copy()) or [0]
        return ordered[len(ordered) // 2], ordered[len(ordered) * 99 // 100], ordered[-1]

    def histogram(self) -> tuple[int, ...]:
        """Return the number of durations in each bucket since the start."""
        return tuple(self._histogram)


class SyncMeter:
    """Counts writes, how long they took, and how many bytes and syncs they needed.

    `add` may run in another thread than the other methods.
    """

    def __init__(self) -> None:
        self.write_count = 0
        self._sync_count = 0
        self._written_bytes = 0
        self._durations = Durations()

    def add(self, duration_us: int, written_bytes: int, sync_count: int) -> None:
        """Count one write of the log."""
        self.write_count += 1
        self._sync_count += sync_count
        self._written_bytes += written_bytes
        self._durations.add(duration_us)

    def add_maintenance(self, written_bytes: int, sync_count: int) -> None:
        """Count what was written although no batch was waiting for it."""
        self._sync_count += sync_count
        self._written_bytes += written_bytes

    def status(self, pending_us: int) -> SyncStatus:
        """Return the figures so far. `pending_us` is the age of the current write."""
        p50_us, p99_us, _ = self._durations.recent_us()
        return SyncStatus(
            count=self._sync_count,
            p50_us=p50_us,
            p99_us=p99_us,
            max_us=self._durations.max_us,
            pending_us=pending_us,
            written_bytes=self._written_bytes,
            sum_us=self._durations.sum_us,
            histogram=self._durations.histogram(),
        )


class Timeline:
    """Records the recent iterations in which the log made progress.

    Answers how long ago an entry was received, durable, committed and applied.

    Commit times are measured on the leader, with one sample for each batch.
    """

    def __init__(self, node: Node) -> None:
        self._node = node
        self._marks: deque[Mark] = deque(maxlen=MARK_COUNT)
        self._last_progress: LogProgress = (0, 0, 0)
        # Batches proposed in this term and not committed yet: time, first and last index.
        self._led_term = 0
        self._proposed: deque[tuple[int, int, int]] = deque()
        self._commits = Durations()
        self._committed_count = 0

    def note(self, batches: Sequence[Batch], now_us: int, applied_us: int) -> None:
        """Record an iteration.

        The node advanced at `now_us` with these batches, and had applied entries at `applied_us`.
        """
        state = self._node.raft.state
        progress = (state.durability.durable_index, state.commit_index, self._node.applied_index)
        if not batches and progress == self._last_progress:
            return
        self._last_progress = progress
        led_term = state.current_term if state.role is Role.LEADER else 0
        first_index = last_index = 0
        for batch in batches:
            if batch.entries:
                first_index = first_index or batch.entries[0].index
                last_index = batch.entries[-1].index
        self._marks.append((now_us, applied_us, first_index, last_index, led_term, progress))
        if led_term != self._led_term:
            self._led_term = led_term
            self._proposed.clear()
        if led_term:
            if last_index:
                self._proposed.append((now_us, first_index, last_index))
            while self._proposed:
                proposed_us, first_index, last_index = self._proposed[0]
                if last_index > state.commit_index:
                    break
                self._proposed.popleft()
                self._commits.add(now_us - proposed_us)
                self._committed_count += last_index - first_index + 1

    def times(self, index: int, name: str, now_us: int) -> EntryTimes | None:
        """Return the times of this entry, or None if they are no longer known.

        `name` is this node's.
        """
        marks = list(self._marks)
        # An entry may have been received several times, if it was overwritten. The last time
        # counts.
        while marks and not 0 < marks[-1][_FIRST_INDEX] <= index:
            marks.pop()
        if not marks or marks[-1][_LAST_INDEX] < index:
            return None
        received = marks[-1]
        later = list(self._marks)[len(marks) - 1 :]

        def ago(step: int) -> int:
            """Return since when the entry has been durable (0), committed (1) or applied (2)."""
            for mark in later:
                if mark[_PROGRESS][step] >= index:
                    return now_us - (mark[_APPLIED_US] if step == 2 else mark[_ADVANCED_US])
            return -1

        return EntryTimes(
            id=self._node.node_id,
            name=name,
            led=received[_LED_TERM] > 0,
            received_us_ago=now_us - received[_ADVANCED_US],
            durable_us_ago=ago(0),
            committed_us_ago=ago(1),
            applied_us_ago=ago(2),
        )

    def status(self) -> CommitStatus:
        """Return how long commits took while this node was the leader."""
        p50_us, p99_us, max_us = self._commits.recent_us()
        return CommitStatus(
            count=self._committed_count,
            p50_us=p50_us,
            p99_us=p99_us,
            max_us=max_us,
            sum_us=self._commits.sum_us,
            histogram=self._commits.histogram(),
        )


def kernel_written_bytes(path: Path = OWN_IO) -> int:
    """Return how many bytes this process has written, as the kernel counts them, or UNKNOWN.

    Source: write_bytes in proc_pid_io(5). It contains the writes of all threads, with and without
    the page cache, but not those of the file system itself, such as its journal. With the page
    cache it can be far too high: ext4 on Linux 6.18 counted up to 256 KB for 512 bytes, probably
    the large folio that contained them, although only one page was written to the disk. So it is
    good for comparisons, not as a measure of wear.
    """
    try:
        data = path.read_bytes()
    except OSError:
        return UNKNOWN  # the kernel or the container does not provide this file
    _, _, rest = data.partition(_FIELD)
    number = rest.partition(b"\n")[0]
    return int(number) if number.isdigit() else UNKNOWN


class WearCounts(NamedTuple):
    """The counts since the start of the process. `WearSpan` describes the fields."""

    handed_bytes: int = 0
    page_bytes: int = 0
    kernel_bytes: int = 0
    sync_count: int = 0
    batch_count: int = 0
    acknowledged_bytes: int = 0


class Sample(NamedTuple):
    """The counts at one moment."""

    now_us: int
    counts: WearCounts


class WearMeter:
    """Keeps samples of the counts: one a minute for an hour, and one each half hour for a day.

    The times come from `raftpi.system.clock`, because the date of a board may be wrong. Nothing is
    stored on disk, since that would cause wear itself, so a restart begins at zero.
    """

    def __init__(
        self, count: Callable[[], WearCounts], *, endurance_bytes: int, now_us: int
    ) -> None:
        """Take a function `count` that returns the current counts.

        `endurance_bytes` is how much can be written to the disk in its life, or 0 if unknown.
        """
        self._count = count
        self._endurance_bytes = endurance_bytes
        self._first = Sample(now_us, WearCounts())
        self._last_hour = _Window(self._first, slot_us=MINUTE_US, slot_count=60)
        self._last_day = _Window(self._first, slot_us=30 * MINUTE_US, slot_count=48)
        self._due_us = now_us
        self._status = WearStatus(endurance_bytes=endurance_bytes)

    def note(self, now_us: int) -> None:
        """Update the figures if that is due. Call this often, even if nothing is written."""
        if now_us < self._due_us:
            return
        self._due_us = now_us + REFRESH_US
        sample = Sample(now_us, self._count())
        self._last_hour.note(sample)
        self._last_day.note(sample)
        self._status = WearStatus(
            since_start=_span(self._first, sample),
            last_hour=_span(self._last_hour.base, sample),
            last_day=_span(self._last_day.base, sample),
            endurance_bytes=self._endurance_bytes,
        )

    def status(self, now_us: int) -> WearStatus:
        """Return the figures, which are at most `REFRESH_US` old."""
        self.note(now_us)
        return self._status


class _Window:
    """Samples at intervals of `slot_us`. The oldest one is the beginning of the time span."""

    def __init__(self, first: Sample, *, slot_us: int, slot_count: int) -> None:
        self._slot_us = slot_us
        self._span_us = slot_us * slot_count
        self._samples: deque[Sample] = deque([first], maxlen=slot_count + 2)

    @property
    def base(self) -> Sample:
        """Return the newest sample that is old enough for the whole span, or else the first one."""
        return self._samples[0]

    def note(self, sample: Sample) -> None:
        samples = self._samples
        if sample.now_us - samples[-1].now_us >= self._slot_us:
            samples.append(sample)
        while len(samples) > 1 and sample.now_us - samples[1].now_us >= self._span_us:
            samples.popleft()


def _span(base: Sample, end: Sample) -> WearSpan:
    before, after = base.counts, end.counts
    is_known = after.kernel_bytes != UNKNOWN
    return WearSpan(
        over_us=end.now_us - base.now_us,
        handed_bytes=after.handed_bytes - before.handed_bytes,
        page_bytes=after.page_bytes - before.page_bytes,
        kernel_bytes=after.kernel_bytes - before.kernel_bytes if is_known else UNKNOWN,
        sync_count=after.sync_count - before.sync_count,
        batch_count=after.batch_count - before.batch_count,
        acknowledged_bytes=after.acknowledged_bytes - before.acknowledged_bytes,
    )


class RecentTerms:
    """Counts the terms with a leader that began in the last 15 minutes, except the first one."""

    SPAN_US = 15 * 60_000_000

    def __init__(self) -> None:
        self._term = self._transfer_term = 0
        self._led_us = 0  # when this node last knew a leader
        # When each began, and whether without a transfer or a drill.
        self._changes: deque[tuple[int, bool]] = deque()

    @property
    def count(self) -> int:
        return len(self._changes)

    @property
    def failover_count(self) -> int:
        """How many of them neither the former leader nor a drill had asked for."""
        return sum(is_failover for _, is_failover in self._changes)

    def received(self, message: RequestVote | TimeoutNow) -> None:
        """Note which term a transfer begins."""
        if isinstance(message, TimeoutNow):
            self._transfer_term = message.term + 1
        elif message.leadership_transfer:
            self._transfer_term = message.term

    def note(self, term: int, has_leader: bool, now_us: int, drill_end_us: int = -1) -> None:
        """Take the current term. An election that needs several terms counts once.

        A leader that was lost before `drill_end_us` has not failed, however late the next is.
        """
        if has_leader and term != self._term:
            if self._term:
                is_failover = term != self._transfer_term and self._led_us > drill_end_us
                self._changes.append((now_us, is_failover))
            self._term = term
        if has_leader:
            self._led_us = now_us
        while self._changes and now_us - self._changes[0][0] > self.SPAN_US:
            self._changes.popleft()
