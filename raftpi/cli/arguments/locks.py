"""The arguments of the commands for locks."""

from raftpi.cli.parser import (
    Commands,
    Parser,
    SingleValue,
    add_cluster_options,
    add_timeout,
    bare_command,
    command,
    seconds,
    seconds_or_0,
)
from raftpi.system.durations import plain_number

LOCK = """\
Wait until this program holds the lock NAME, and run COMMAND as long as it
does. So COMMAND runs on one board only, and another board continues if this
one fails.

If the lock cannot be renewed, because the board has lost its network for
example, COMMAND and all processes that it has started get SIGTERM, and SIGKILL
before another board can hold the lock. They have a fifth of --ttl to end. When
COMMAND ends, so do the processes that it leaves behind.

COMMAND can read the fencing token in RAFTPI_LOCK_TOKEN. It grows with every
holder.

SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 are passed on to COMMAND.
Ctrl-Z also stops the renewals, so continue within a third of --ttl. If you use
setsid, add --wait, or COMMAND seems to end immediately.

A short job would run on one board after the other. Use `raftpi once` for it.

exit codes: that of COMMAND, or 128 plus the signal that ended it; 5 the lock
was lost, 126 COMMAND cannot be run, 127 it does not exist. With --wait also 4
another program holds the lock, 3 or 4 no quorum"""
LOCK_EXAMPLE = """\
raftpi lock heater python3 heater.py
  raftpi once --calendar 03:00 backup ./backup.sh --all"""
ONCE = """\
Run COMMAND unless it has succeeded on any board since the last time of
--calendar. Start this on every board, from a timer or cron: at that time, and
now and then in between, for a run that was missed or has failed.

A new job waits for its first time, which the first call prints. That call runs
COMMAND only if a time has passed within the last 17 minutes, and so does the
first call with another calendar. Times during a stop are skipped.

While COMMAND runs, all other calls wait, and one takes over if it fails.
There are three attempts for each time, the last usually in a call after ten
minutes. A board that has not tried is preferred. COMMAND is ended as with
`raftpi lock`, but not by `raftpi one-board stop`.

exit codes: that of COMMAND; 0 also if it is not due or is stopped, 1 also if no
attempt is left for this board now, 3 or 4 no quorum, 5 the lock was lost"""
ONCE_EXAMPLE = "raftpi once --calendar 03:00 backup ./backup.sh --all"


def _add_program(parser: Parser, what: str, ttl_s: float) -> None:
    parser.takes_program = True
    parser.add_argument("name", metavar="NAME", help=f"the name of the {what}")
    parser.add_argument(
        "program", metavar="COMMAND", nargs="+", help="the program and its arguments"
    )
    parser.add_argument(
        "--ttl",
        type=seconds,
        default=ttl_s,
        metavar="SECONDS",
        help="how long the lock stays taken after this board has failed "
        f"(default: {plain_number(ttl_s)}). The cluster may choose a longer time",
    )


def add_once(commands: Commands) -> None:
    text = "run a job once for each due time, on any board"
    once = bare_command(commands, "once", text, ONCE_EXAMPLE, "raftpi.cli.commands.lock:once")
    once.description = ONCE
    _add_program(once, "job", 60.0)
    once.add_argument(
        "--calendar",
        action=SingleValue,
        required=True,
        metavar="TIMES",
        help="local times as for a timer of systemd, like 03:00, 'Mon 15:00' or hourly",
    )
    add_cluster_options(once)
    add_timeout(once)


def add_lock(commands: Commands) -> None:
    text = "run a program while holding a lock: on one board only"
    lock = bare_command(commands, "lock", text, LOCK_EXAMPLE, "raftpi.cli.commands.lock:lock")
    lock.description = LOCK
    _add_program(lock, "lock", 10.0)
    lock.add_argument(
        "--wait",
        type=seconds_or_0,
        metavar="SECONDS",
        help="how long to wait for the lock; 0: not at all (default: without limit). A wait of "
        "1 or more also limits how long the cluster may take to answer",
    )
    lock.add_argument(
        "--value", metavar="TEXT", help="what `raftpi locks` shows (default: name of this board)"
    )
    add_cluster_options(lock)
    add_timeout(lock)


def add_locks(commands: Commands) -> None:
    text = "print who holds which lock, and how many wait for it"
    locks = command(commands, "locks", text, "raftpi locks", "raftpi.cli.commands.lock:locks")
    locks.takes_values = True
    locks.add_argument(
        "prefix", metavar="PREFIX", nargs="?", default="", help="only locks that start with PREFIX"
    )
    locks.add_argument(
        "--free",
        metavar="NAME",
        help="free a stuck lock safely: its holder cannot renew its lease any more, and the lock "
        "passes on when the TTL is over. The other locks and keys of that lease end too",
    )
    locks.add_argument(
        "--end-pause",
        action="store_true",
        help="after a restore or recovery: grant locks now. Stop all programs first that may still "
        "hold a lock of the old cluster",
    )


COMMANDS = {"lock": add_lock, "locks": add_locks, "once": add_once}
