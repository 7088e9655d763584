"""The arguments of the commands for locks."""

from raftpi.cli.parser import (
    Commands,
    add_cluster_options,
    add_timeout,
    bare_command,
    command,
    seconds,
    seconds_or_0,
)

LOCK = """\
Wait until this program holds the lock NAME, and run COMMAND as long as it
does. So COMMAND runs on one board only, and another board continues if this
one fails.

If the lock cannot be renewed, because the board has lost its network for
example, COMMAND and all processes that it has started get SIGTERM, and SIGKILL
before another board can hold the lock. They have a fifth of --ttl to end. When
COMMAND ends, so do the processes that it leaves behind.

COMMAND can read the token of the lock in RAFTPI_LOCK_TOKEN. It grows with
every holder.

exit codes: that of COMMAND; 5 the lock was lost, 4 another program holds it
(with --wait), 126 COMMAND cannot be run, 127 it does not exist"""
LOCK_EXAMPLE = """\
raftpi lock heater python3 heater.py
  raftpi lock --wait 0 backup ./backup.sh --all"""


def add_lock(commands: Commands) -> None:
    text = "run a program while holding a lock: on one board only"
    lock = bare_command(commands, "lock", text, LOCK_EXAMPLE, "raftpi.cli.commands.lock:lock")
    lock.takes_program = True
    lock.description = LOCK
    lock.add_argument("name", metavar="NAME", help="the name of the lock")
    lock.add_argument("program", metavar="COMMAND", nargs="+", help="the program and its arguments")
    lock.add_argument(
        "--ttl",
        type=seconds,
        default=10.0,
        metavar="SECONDS",
        help="how long the lock stays taken after this board has failed (default: 10). The cluster "
        "may choose a longer time",
    )
    lock.add_argument(
        "--wait",
        type=seconds_or_0,
        metavar="SECONDS",
        help="how long to wait for the lock; 0: not at all (default: without limit)",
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
        "passes on when the time to live is over. The other locks and keys of that lease end too",
    )
    locks.add_argument(
        "--end-pause",
        action="store_true",
        help="after a restore or recovery: grant locks now. Stop all programs first that may still "
        "hold a lock of the old cluster",
    )


COMMANDS = {"lock": add_lock, "locks": add_locks}
