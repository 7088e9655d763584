"""What the command says on a system that is not Linux."""

import sys

from raftpi.errors import UsageError

# These commands run nodes, whose storage relies on what Linux promises for a sync.
NODE_COMMANDS = ("node", "cluster", "demo")


def is_linux() -> bool:
    return sys.platform == "linux"


def needs_linux() -> UsageError:
    """Return the error for a command that cannot work here."""
    return UsageError(
        "this command needs Linux. On macOS you can use a cluster that runs elsewhere (put, get, "
        "status, backup and so on); on Windows use WSL 2, ssh to a board, or the HTTP API"
    )
