"""Run a job once for each due time. Its last run is in a key with the name of its lock."""

import json
from collections.abc import Callable
from typing import NamedTuple

from raftpi.client import Client, Lock, Put
from raftpi.errors import LockLost, Refused, Timeout, Unavailable
from raftpi.one_board import calendar
from raftpi.system import clock

ATTEMPT_LIMIT_COUNT = 3
# What the job needs may be away for a moment, as after a power cut.
LAST_ATTEMPT_AFTER_S = 600
# Clocks without internet drift apart.
CLOCK_TOLERANCE_S = 3600
# If a success is not stored, the job runs again.
STORE_LIMIT_US = 600_000_000


class Run(NamedTuple):
    """`began` and `next` are local times. `began_s` counts from 1970. `board` has tried last."""

    calendar: str
    began: str
    began_s: int
    next: str
    board: str = ""
    attempt_count: int = 0
    is_done: bool = False

    def text(self) -> str:
        """Return the value of its key."""
        return json.dumps(self._asdict())


def new_run(times: str) -> Run:
    """Return a run that begins now. `times` is its calendar. Raises UsageError."""
    now_s = calendar.wall_s()
    now = calendar.local_time(now_s)
    return Run(times, now, now_s, calendar.next_time(times, now))


def last_run(client: Client, key: str, times: str) -> Run | None:
    """Return the stored run. Raises Refused if it cannot be right, and the client's errors."""
    if (found := client.get(key)) is None:
        return None
    try:
        values = json.loads(found.value)
        run = Run(**{name: kind(values[name]) for name, kind in Run.__annotations__.items()})
    except (ValueError, TypeError, KeyError, OverflowError, RecursionError):
        raise Refused(f"the key {key} does not describe a run; delete it") from None
    if run.began_s > calendar.wall_s() + CLOCK_TOLERANCE_S:
        raise Refused(
            f"the last run is dated {run.began}, which is in the future. Correct the clocks. If "
            f"that date is wrong, delete the key {key}"
        )
    if run.calendar != times:
        return run._replace(calendar=times, next=calendar.next_time(times, run.began))
    return run


def run_if_due(
    client: Client, lock: Lock, times: str, board: str, attempt: Callable[[], int]
) -> int | None:
    """Make one attempt if one is due, and return its exit code. Return None if the job is done.

    While another board tries, this waits. Raises Refused if no attempt is left now, what
    `attempt` raises, and the client's errors.
    """
    key = lock.name_text
    if (run := _open_run(client, key, times)) is None:
        return None
    if not any(one.name == lock.name for one in client.locks(key)):
        _check_attempts(run)  # a request for the lock would be a write
    lock.acquire()
    try:
        if (run := _open_run(client, key, times)) is None:
            return None
        _check_attempts(run)
        # Counted first, because the job may be what crashes its board.
        run = run._replace(board=board, attempt_count=run.attempt_count + 1)
        revision = client.transaction([Put(key, run.text())], conditions=[lock.condition])
        if not revision:
            raise LockLost(f"the lock {key} was lost before the job began")
        if not (code := attempt()):
            _store(client, key, run._replace(is_done=True), revision)
        return code
    finally:
        lock.release()


def _open_run(client: Client, key: str, times: str) -> Run | None:
    run = last_run(client, key, times)
    if run is None or calendar.local_time(calendar.wall_s()) >= run.next:
        return new_run(times)
    return None if run.is_done else run


def _check_attempts(run: Run) -> None:
    failed = f"{run.attempt_count} attempts have failed, the last on {run.board}"
    if run.attempt_count >= ATTEMPT_LIMIT_COUNT:
        raise Refused(f"{failed}. The next run is due at {run.next}")
    last_s = run.began_s + LAST_ATTEMPT_AFTER_S
    if run.attempt_count == ATTEMPT_LIMIT_COUNT - 1 and calendar.wall_s() < last_s:
        raise Refused(f"{failed}. One more is due at {calendar.local_time(last_s)}")


def _store(client: Client, key: str, run: Run, revision: int) -> None:
    """Store the result unless another attempt has begun. That needs no lock."""
    until_us = clock.now_us() + STORE_LIMIT_US
    while True:
        try:
            client.put(key, run.text(), revision=revision)
        except (Timeout, Unavailable):
            if clock.now_us() > until_us:
                raise
        else:
            return
