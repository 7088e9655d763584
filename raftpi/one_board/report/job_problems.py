"""What is wrong with a job, for the regular check of a board."""

from collections.abc import Iterator

from raftpi.client import Client
from raftpi.errors import Refused, UsageError
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.one_board import PREFIX
from raftpi.one_board.entries import Entry
from raftpi.one_board.jobs import calendar
from raftpi.one_board.jobs.job import last_run
from raftpi.one_board.systemd.unit_files import Units
from raftpi.system import clock

# Daylight saving skips an hour, and the timer of a job looks every 15 minutes.
OVERDUE_S = 5400


def job_problems(
    client: Client, entry: Entry, remedy: str, *, is_running: bool
) -> Iterator[Problem]:
    """Yield the problems of a job. A failure stays until a success. Raises the client's errors."""
    name = entry.name
    changed_s = Units(name).timer_written_s() or calendar.wall_s()
    try:
        run = last_run(client, PREFIX + name, entry.calendar, changed_s)
    except (Refused, UsageError) as error:
        yield Problem(Kind.JOB_FAILED.id(name), f"the job {name} cannot run", str(error))
        return
    if run is None:
        if clock.now_us() > calendar.CLOCK_WAIT_US:
            remedy = f"the boards try every 15 minutes; {remedy}"
            yield Problem(
                Kind.JOB_OVERDUE.id(name), f"no board has scheduled the job {name}", remedy
            )
        return
    if (due := run.due_time()) < calendar.local_time(calendar.wall_s() - OVERDUE_S):
        reason = f"the job {name} was due at {due}"
        if is_running:
            reason += ", but its last run has not ended"
        yield Problem(Kind.JOB_OVERDUE.id(name), reason, remedy)
    failed_board = run.failed_board if is_running else run.last_failed_board()
    if failed_board is not None:
        reason = f"the job {name} has failed on {failed_board}"
        remedy = f"see `journalctl -u {name}` there"
        if is_running:
            reason += ", and is being tried again"
        else:
            remedy += f". Then run `sudo raftpi one-board trigger {name}`"
        yield Problem(Kind.JOB_FAILED.id(name), reason, remedy)
