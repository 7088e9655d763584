"""What is wrong with the entries, for the regular check of a board."""

import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from raftpi.client import Client
from raftpi.config.file import Config
from raftpi.errors import ConfigurationError, RaftpiError, Refused, UsageError
from raftpi.health.problem import Problem
from raftpi.one_board import PREFIX, calendar
from raftpi.one_board.entries import Entry, read_entries
from raftpi.one_board.job import last_run
from raftpi.system import clock

# Daylight saving skips an hour, and the timer of a job looks every 15 minutes.
OVERDUE_S = 5400
# A result stays in the verdict for two minutes, so it must be more than a move.
SECOND_LOOK_S = 8.0


def entry_problems(client: Client, config: Config, path: Path) -> list[Problem]:
    """Return the problems of the entries in this file."""
    name, members = config.me.name, [member.name for member in config.members]
    try:
        entries = read_entries(path)
        if first := {one.id for one in _look(client, entries, members)}:
            time.sleep(SECOND_LOOK_S)
            return [one for one in _look(client, entries, members) if one.id in first]
    except ConfigurationError as error:
        reason = f"{name} cannot start its services and jobs ({error})"
        return [Problem(f"entries_invalid:{name}", reason, "run `make boards`")]
    except RaftpiError:
        pass  # other problems say why the cluster does not answer
    return []


def _look(client: Client, entries: Sequence[Entry], members: Sequence[str]) -> Iterator[Problem]:
    locks = {lock.name: lock for lock in client.locks(PREFIX) if lock.token}
    for entry in entries:
        name, lock = entry.name, locks.get((PREFIX + entry.name).encode())
        boards = list(filter(entry.is_for, members))
        remedy = f"see `systemctl status raftpi-holder@{name}` on {', '.join(boards)}"
        if entry.calendar:
            yield from _of_job(client, entry, remedy, is_running=lock is not None)
        elif lock is None:
            yield Problem(f"no_holder:{name}", f"{name} runs on no board", remedy)
        elif not lock.waiting_count and len(entry.boards or members) > 1:
            yield Problem(f"no_standby:{name}", f"no board could take over {name}", remedy)


def _of_job(client: Client, entry: Entry, remedy: str, *, is_running: bool) -> Iterator[Problem]:
    name = entry.name
    try:
        run = last_run(client, PREFIX + name, entry.calendar)
    except (Refused, UsageError) as error:
        yield Problem(f"job_failed:{name}", f"the job {name} cannot run", str(error))
        return
    if run is None:
        if clock.now_us() > calendar.CLOCK_WAIT_US:
            remedy = f"the boards try every 15 minutes; {remedy}"
            yield Problem(f"job_overdue:{name}", f"no board has scheduled the job {name}", remedy)
    elif run.next < calendar.local_time(calendar.wall_s() - OVERDUE_S):
        why = ", but its last run has not ended" * is_running
        yield Problem(f"job_overdue:{name}", f"the job {name} was due at {run.next}{why}", remedy)
    elif run.attempt_count and not (run.is_done or is_running):
        remedy = (
            f"see `journalctl -u {name}` there. Then run `sudo raftpi one-board trigger {name}`"
        )
        yield Problem(f"job_failed:{name}", f"the job {name} has failed on {run.board}", remedy)
