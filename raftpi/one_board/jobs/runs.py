"""The last run of a job, as its key stores it, and when the next run is due.

The stored times are local times, so boards in different zones do not repeat each other's runs.
`began` and `began_s` are the same moment, and so tell in which zone they were written.
"""

import json
from typing import NamedTuple

from raftpi.one_board.jobs import calendar

# No two time zones are further apart.
ZONE_DIFFERENCE_LIMIT_S = 26 * 3600
# If no board of the stored zone has looked at a job for this long, none is left.
ZONE_KEPT_S = 24 * 3600
# The key of every job has these fields.
_REQUIRED_FIELDS = {
    "calendar": str,
    "began": str,
    "began_s": int,
    "next": str,
    "board": str,
    "attempt_count": int,
    "is_done": bool,
}


class Run(NamedTuple):
    """The last run of a job, as its key stores it.

    `began` and `next` are local times. `began_s` counts from 1970. `board` has tried last.
    `earlier_boards` have made the other attempts of this run. `failed_board` is where the job is
    known to have failed last, also in an earlier run. A success clears both.
    `west_since_s`: since when only boards west of the stored zone have looked at the job.
    """

    calendar: str
    began: str
    began_s: int
    next: str
    board: str = ""
    attempt_count: int = 0
    is_done: bool = False
    earlier_boards: tuple[str, ...] = ()
    failed_board: str | None = None
    west_since_s: int | None = None

    def text(self) -> str:
        """Return the value of its key."""
        values = self._asdict().items()
        return json.dumps({k: v for k, v in values if v or k in _REQUIRED_FIELDS})

    def tried_boards(self) -> tuple[str, ...]:
        """Return the board of each attempt."""
        if not self.attempt_count:
            return ()
        return (*self.earlier_boards, self.board)

    def last_failed_board(self) -> str | None:
        """Return where it has failed last since a success, given that no attempt is running."""
        if self.attempt_count and not self.is_done:
            return self.board
        return self.failed_board

    def ahead_s(self) -> int:
        """Return how far the stored zone is ahead of this board's zone, or 0 if it is not."""
        ahead_s = calendar.difference_s(self.began, calendar.local_time(self.began_s))
        return ahead_s if 0 < ahead_s <= ZONE_DIFFERENCE_LIMIT_S else 0

    def due_time(self) -> str:
        """Return this board's local time for the next run, or NEVER. Raises UsageError.

        West of the stored zone, that is the first time of the calendar from the moment at which
        `next` comes in the stored zone. So a board in the stored zone is never later.
        """
        if ahead_s := self.ahead_s():
            return calendar.first_time_from(self.calendar, calendar.shifted(self.next, -ahead_s))
        return self.next


def new_run(times: str) -> Run:
    """Return a run that begins now. `times` is its calendar. Raises UsageError."""
    now_s = calendar.wall_s()
    now = calendar.local_time(now_s)
    return Run(times, now, now_s, calendar.next_time(times, now))


def parse_run(value: bytes) -> Run:
    """Return the run in the value of a key. Raises ValueError."""
    try:
        values = json.loads(value)
        run = Run(**{name: kind(values[name]) for name, kind in _REQUIRED_FIELDS.items()})
        failed_board = values.get("failed_board")
        west_since_s = values.get("west_since_s")
        calendar.shifted(run.next, -run.ahead_s())  # fails unless all three are times
        return run._replace(
            earlier_boards=tuple(map(str, values.get("earlier_boards", ()))),
            failed_board=None if failed_board is None else str(failed_board),
            west_since_s=None if west_since_s is None else int(west_since_s),
        )
    except (TypeError, KeyError, OverflowError, OSError, RecursionError) as error:
        raise ValueError("not a run") from error


def run_after(last: Run | None, times: str) -> Run:
    """Return the run that begins now, and follows `last`. Raises UsageError."""
    run = new_run(times)
    if last is None:
        return run
    run = run._replace(failed_board=last.last_failed_board())
    ahead_s = last.ahead_s()
    began = calendar.shifted(run.began, ahead_s)
    west_since_s = last.west_since_s or run.began_s
    if run.next > began or run.began_s - west_since_s >= ZONE_KEPT_S:
        return run
    # In the stored zone, this board's next time has passed, so a board there would run again.
    return run._replace(
        began=began, next=calendar.shifted(run.next, ahead_s), west_since_s=west_since_s
    )


def seen_from_here(run: Run) -> Run:
    """Return the run as a board of the stored zone keeps it. Raises UsageError."""
    if run.west_since_s is None or run.ahead_s():
        return run
    return run._replace(next=calendar.first_time_from(run.calendar, run.next), west_since_s=None)


def with_calendar(run: Run, times: str, changed_s: int) -> Run:
    """Return the run of a job that has had this calendar since `changed_s`. Raises UsageError.

    Earlier times do not count, except a due time that both calendars have: the same calendar may
    be spelled in two ways. Nor does a time of both count that has had its run in the stored zone.
    """
    if run.calendar == times:
        return run
    changed = calendar.local_time(changed_s)
    began = calendar.shifted(run.began, -run.ahead_s())
    due = calendar.next_time(times, max(began, changed))
    old_due = run.due_time()
    if due <= run.began and due < old_due and _is_time_of(run.calendar, due):
        due = calendar.first_time_from(times, min(old_due, calendar.shifted(run.began, 1)))
    if old_due < due and _is_time_of(times, old_due):
        due = old_due
    if began < changed:
        run = _without_attempts(run)
    return _due_at(run._replace(calendar=times), due)


def skipped_until(run: Run, until_s: int) -> Run:
    """Return the run of a job that was stopped until this time. Raises UsageError."""
    until = calendar.local_time(until_s)
    run = _without_attempts(run)
    if run.due_time() > until:
        return run
    return _due_at(run, calendar.next_time(run.calendar, until))


def _is_time_of(times: str, local: str) -> bool:
    return calendar.first_time_from(times, local) == local


def _without_attempts(run: Run) -> Run:
    """Return a run that gets no further attempt. Its failure stays until a success."""
    return run._replace(is_done=True, earlier_boards=(), failed_board=run.last_failed_board())


def _due_at(run: Run, due: str) -> Run:
    """Return the run with this local time as its next one, in the more eastern of both zones.

    If that time has passed in the stored zone, `next` is the moment at which it comes here.
    """
    ahead_s = run.ahead_s()
    began = calendar.shifted(calendar.local_time(run.began_s), ahead_s)
    if due <= calendar.shifted(calendar.local_time(calendar.wall_s()), ahead_s):
        due = calendar.shifted(due, ahead_s)
    return run._replace(began=began, next=due)
