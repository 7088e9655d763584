"""The arguments of the commands for the history of keys."""

from raftpi.cli.parser import Commands, Parser, command, whole

HISTORY = """\
Print the last changes of a key, the oldest first: when, by whom, and from
which value to which. The cluster keeps up to 10 changes of each key that has
no TTL. Of a long value, the changed lines are shown; --json prints it all.

Times are local. A ? marks a time from a clock that no time server had corrected
for nine hours.
The command needs the right to write the key."""
REVERT = """\
Undo the last change of a key, or put a key or a prefix back to a revision.
Deleted keys come back, and keys that were created since are deleted. With
--prefix, it prints only the names of the keys; --dry-run shows the values.

A revert is one transaction of at most 500 keys. It changes nothing if the
history does not reach back far enough, or if a key that would change has a
TTL, may have had a TTL at that revision, or is one of raftpi's own
records, below one-board/, raftpi/devices/ or raftpi/imports/.

A revert is a change too, so a second `raftpi revert KEY` undoes the first."""
FORGET = """\
Delete the history of a key, with its old values. The present value stays, and
the history says who ran this command. It needs an admin key.

Each running node removes the old values from its disk some seconds later, or
up to an hour later if calls follow each other. Backups and data that was set
aside are not changed."""


def _history_command(commands: Commands, name: str, text: str, example: str, what: str) -> Parser:
    """Add a subcommand that takes a key or a prefix."""
    parser = command(commands, name, text, example, f"raftpi.cli.commands.history:{name}")
    parser.takes_values = True
    parser.set_defaults(ends_soon=True)
    parser.add_argument("key", metavar="KEY", help="the key, like room/attic")
    parser.add_argument("--prefix", action="store_true", help=f"{what} that start with KEY")
    return parser


def add_history(commands: Commands) -> None:
    text = "print who changed a key, when, and from which value"
    example = "raftpi history heating\n  raftpi history --prefix room/"
    history = _history_command(commands, "history", text, example, "print the changes of all keys")
    history.description = HISTORY


def add_revert(commands: Commands) -> None:
    text = "undo the last change of a key, or go back to a revision"
    example = "raftpi revert heating\n  raftpi revert --prefix room/ --to 57 --dry-run"
    revert = _history_command(commands, "revert", text, example, "with --to: revert all keys")
    revert.description = REVERT
    revert.add_argument(
        "--to",
        type=whole,
        metavar="REVISION",
        help="go back to the values just after this revision, which `raftpi history` shows",
    )
    revert.add_argument(
        "--dry-run", action="store_true", help="print what would change, and change nothing"
    )


def add_forget(commands: Commands) -> None:
    text = "delete the old values of a key, such as a password"
    example = "raftpi forget wifi/password\n  raftpi forget --prefix secrets/"
    forget = _history_command(commands, "forget", text, example, "forget those of all keys")
    forget.description = FORGET


COMMANDS = {"history": add_history, "revert": add_revert, "forget": add_forget}
