"""The commands `lock`, `once` and `locks`."""

import os
import socket
import sys
from collections.abc import Callable
from contextlib import nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.connection import TIMEOUT_S, connect
from raftpi.cli.guard.guard_processes import CANNOT_RUN
from raftpi.cli.guard.guarded_program import Ended, Guard, end_by_signal, ended_by_signals
from raftpi.cli.output import columns, print_json, print_line, print_note, shown, shown_lock_pause
from raftpi.cli.wait_limit import WaitLimit
from raftpi.errors import LeaseLost, LockLost, LockTaken, Refused, Timeout, Unavailable, UsageError

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client, Lock

# Parts of the TTL. SIGKILL is sent this long before the lock can be lost, and SIGTERM
# STOP_PERCENT earlier. A lease is renewed when a third of its time is over. What then remains is
# enough to find a new leader, also with the shortest TTL.
RESERVE_PERCENT, STOP_PERCENT = 5, 20
# As `env` and shells do.
NOT_FOUND = 127

ANONYMOUS = "another program"
HEAD = ("NAME", "HELD BY", "TOKEN", "WAITING")


def lock(arguments: "Namespace") -> int:
    """Run a program while the lock is held. Return the program's exit code."""
    return _with_guard(arguments, _run_with_lock)


def once(arguments: "Namespace") -> int:
    """Run a program if it is due. Return its exit code, or 0 if it is done or stopped."""
    return _with_guard(arguments, _run_once)


def _with_guard(arguments: "Namespace", run: "Callable[[Namespace, Guard], int]") -> int:
    from shutil import which

    if not arguments.name:
        raise UsageError("NAME must not be empty")
    program = arguments.program[0]
    if which(program) is None:
        if which(program, os.F_OK) or ("/" in program and Path(program).is_dir()):
            print_note(f"cannot run {program}: Permission denied")
            return CANNOT_RUN
        print_note(f"there is no program {program}")
        return NOT_FOUND
    try:
        # A signal while we wait makes us leave the queue for the lock.
        with Guard() as guard, ended_by_signals():
            code = run(arguments, guard)
    except Ended as ended:
        code = -ended.number
    return end_by_signal(-code) if code < 0 else code


def _run_with_lock(arguments: "Namespace", guard: Guard) -> int:
    """Return the exit code, or a negative number if a signal has ended the program."""
    from raftpi.cli import standby
    from raftpi.system.systemd import open_notifier

    name = os.fsencode(arguments.name)
    notifier = open_notifier(os.environ, os.getpid(), print_note)

    def tell(reason: str) -> None:
        print_note(reason)
        notifier.set_status(reason)

    def name_holder(value: bytes) -> None:
        notifier.set_status(_waiting_text(name, shown(value) or ANONYMOUS))

    if standby.is_service():
        standby.report_ready(notifier)
    value = socket.gethostname() if arguments.value is None else arguments.value
    limit = WaitLimit(arguments.wait, arguments.timeout or TIMEOUT_S)
    with connect(arguments, limit.spare_s()) as client:
        new_lock = partial(client.lock, name, arguments.ttl, value=os.fsencode(value))
        following = standby.following_holder(client, name, name_holder)
        with following if notifier.is_supervised else nullcontext():
            held = _acquire(client, name, new_lock, tell, limit)
        try:
            notifier.set_status(f"holds the lock {shown(name)}")
            return _run_program(held, arguments.program, guard)
        finally:
            held.release()


def _run_once(arguments: "Namespace", guard: Guard) -> int:
    from raftpi.one_board import PREFIX
    from raftpi.one_board.jobs import calendar, job

    job.new_run(arguments.calendar)  # refuses a wrong one
    calendar.wait_for_clock()
    board = socket.gethostname()
    with connect(arguments) as client:
        held = client.lock(PREFIX + arguments.name, arguments.ttl, value=board)
        if first := _first_time(client, held.name_text, arguments.calendar):
            print_note(f"{arguments.name} is new, and first due at {first}")
            return 0
        attempt = partial(_run_program, held, arguments.program, guard)

        def tell_pause() -> None:
            if pause := _pause(client):
                print_note(f"{arguments.name} is due, but waits: {pause}")

        result = job.run_if_due(
            client, held, arguments.calendar, board, attempt, before_wait=tell_pause
        )
    if not isinstance(result, job.Skipped):
        return result
    if result is job.Skipped.LEFT_TO_ANOTHER_BOARD:
        # A script may go on after 0, so that must not stand for a job that is still to succeed.
        raise Refused(f"{arguments.name} has failed here, so another board may try first")
    notes = {
        job.Skipped.DONE: f"is not due; see `raftpi get {held.name_text}`",
        job.Skipped.STOPPED: f"is stopped until `raftpi one-board start {arguments.name}`",
    }
    if sys.stderr.isatty():  # cron would send it as a mail
        print_note(f"{arguments.name} {notes[result]}")
    return 0


def _first_time(client: "Client", key: str, times: str) -> str | None:
    """Store and return the time for which a new job must wait, or return None.

    Raises UsageError for a calendar that is probably a mistake, unless the job has it already.
    """
    from raftpi.one_board.jobs import calendar, job

    mistake = calendar.misreading(times)
    if mistake and not job.has_calendar(client, key, times):
        raise UsageError(mistake)
    if mistake:
        print_note(f"warning: {mistake}")
    if client.get(key) is not None or job.is_just_due(times):
        return None
    if job.new_run(times).next == calendar.NEVER:
        raise UsageError(f"the calendar {times!r} has no time in the future")
    return job.schedule_if_new(client, key, times)


def _waiting_text(name: bytes, holder: str) -> str:
    return f"waits for the lock {shown(name)}, which {holder} holds"


def _acquire(
    client: "Client",
    lock_name: bytes,
    new_lock: "Callable[..., Lock]",
    tell: Callable[[str], None],
    limit: WaitLimit,
) -> "Lock":
    """Wait for the lock, and tell why. Raises what `Lock.acquire` does."""
    name, told = shown(lock_name), ""
    while True:
        try:
            if limit.wait_s != 0:
                holder = _holder(client, lock_name, limit.question_s())
                pause = _pause(client, limit.question_s())
                if pause:
                    tell(f"waits for the lock {name}: {pause}")
                elif holder:
                    tell(_waiting_text(lock_name, holder))
            held = new_lock(wait_s=limit.lock_s())
            held.acquire()
        except LockTaken as error:
            pause = _pause(client, limit.last_question_s())
            if pause:
                raise LockTaken(f"did not get the lock {name}: {pause}") from error
            raise
        except (Timeout, Unavailable) as error:
            # A service must also start when the other boards do not run yet.
            if limit.wait_s is not None:
                raise
            reason = f"waits for the lock {name}: {error}"
            if reason != told:
                told = reason
                tell(reason)
        else:
            return held


def _holder(client: "Client", name: bytes, limit_s: float | None) -> str:
    """Return who holds a lock, or "". Only without `limit_s`, a missing answer is an error."""
    # The request for the lock will fail with a better reason.
    with suppress(Refused) if limit_s is None else suppress(Refused, Timeout, Unavailable):
        for state in client.locks(name, timeout_s=limit_s):
            if state.name == name and state.token:
                return shown(state.value) or ANONYMOUS
    return ""


def _pause(client: "Client", limit_s: float | None = None) -> str:
    """Return for how long no lock is granted after a restore or a recovery, or ""."""
    with suppress(Refused, Timeout, Unavailable):  # the request for the lock will say why
        return shown_lock_pause(int(client.lock_pause_s(timeout_s=limit_s) * 1_000_000))
    return ""


def _run_program(held: "Lock", program: list[str], guard: Guard) -> int:
    """Run the program and return its exit code. Raises LockLost if it had to be ended."""
    ttl_us = int(held.ttl_s * 1_000_000)
    reserve_us = ttl_us * RESERVE_PERCENT // 100
    try:
        code, have_ended = guard.run_while(
            program,
            {**os.environ, "RAFTPI_LOCK_TOKEN": str(held.token)},
            left_us=lambda: max(0, int(held.left_s * 1_000_000) - reserve_us),
            stop_us=ttl_us * STOP_PERCENT // 100,
        )
    except OSError as error:
        print_note(f"cannot run {program[0]}: {error.strerror}")
        return CANNOT_RUN
    if not have_ended:
        print_note("a process has not ended: it runs as another user, or waits for a disk")
    if code is None:
        reason = f"the lock {shown(held.name)} was not renewed in time"
        try:
            held.check()
        except LockLost as loss:
            reason = str(loss)
        raise LockLost(f"{reason}, so the program was ended")
    return code


def locks(arguments: "Namespace") -> int:
    """Print the locks that somebody holds or waits for."""
    if arguments.free is not None:
        return _free(arguments)
    if arguments.end_pause:
        return _end_pause(arguments)
    with connect(arguments) as client:
        found = client.locks(os.fsencode(arguments.prefix))
        pause = _pause(client)
    if pause:
        print_note(pause)
    if arguments.json:
        from raftpi.formats.json_documents import lock_document

        print_json({"locks": [lock_document(state) for state in found]})
        return 0
    from raftpi.health.lock_pause import PAUSE_HOLDER

    rows = [HEAD]
    for state in found:
        is_held = state.token and state.value != PAUSE_HOLDER
        holder = (shown(state.value) or "?", str(state.token)) if is_held else ("-", "-")
        rows.append((shown(state.name), *holder, str(state.waiting_count)))
    for line in columns(rows, rights=frozenset({2, 3})):
        print_line(line)
    return 0


def _free(arguments: "Namespace") -> int:
    from raftpi.formats.units import shown_duration

    name = os.fsencode(arguments.free)
    if not name or arguments.prefix or arguments.end_pause:
        raise UsageError("--free takes the name of one lock, and neither PREFIX nor --end-pause")
    with connect(arguments) as client:
        lease = next((state.lease for state in client.locks(name) if state.name == name), 0)
        if not lease:
            raise Refused(f"nobody holds the lock {shown(name)}")
        try:
            left_s = client.expire_lease(lease)
        except LeaseLost as error:
            reason = _pause(client) or "its holder has just lost it"
            raise Refused(f"did not free the lock {shown(name)}: {reason}") from error
    if arguments.json:
        print_json({"lease": lease, "left_s": left_s})
    else:
        left = "its TTL" if left_s is None else shown_duration(int(left_s * 1_000_000))
        print_line(
            f"the lock {shown(name)} cannot be renewed any more, and passes on within {left}"
        )
    return 0


def _end_pause(arguments: "Namespace") -> int:
    if arguments.prefix:
        raise UsageError("--end-pause ends the pause of all locks, so it takes no PREFIX")
    with connect(arguments) as client:
        was_paused = client.end_lock_pause()
    if arguments.json:
        print_json({"ended": was_paused})
    else:
        print_line("locks are granted again" if was_paused else "nothing to do: there is no pause")
    return 0
