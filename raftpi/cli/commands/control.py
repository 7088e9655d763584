"""The commands below `one-board` that stop, start and move an entry, from any computer."""

from argparse import Namespace

from raftpi.cli.connection import connect
from raftpi.cli.output import print_json, print_line, print_note
from raftpi.client import Client
from raftpi.errors import Timeout, Unavailable
from raftpi.one_board.control import Control


def stop(arguments: Namespace) -> int:
    """Stop an entry on all boards."""
    control = None
    try:
        with connect(arguments) as client:
            control = _control(client, arguments)
            control.stop()
    except (Timeout, Unavailable) as error:
        if control is None or not control.is_stop_stored:
            # Without a majority the service ends by itself, which looks like a success.
            error.args = (f"the stop is not confirmed, so {arguments.name} may run again: {error}",)
        raise
    return 0


def start(arguments: Namespace) -> int:
    """End a stop, and the pauses after failures."""
    with connect(arguments) as client:
        _control(client, arguments).start()
    return 0


def move(arguments: Namespace) -> int:
    """Move a service to a standby."""
    with connect(arguments) as client:
        _control(client, arguments).move(arguments.board)
    return 0


def _control(client: Client, arguments: Namespace) -> Control:
    def say(result: str) -> None:
        if arguments.json:
            print_json({"message": result})
        else:
            print_line(result)

    return Control(client, arguments.name, arguments.wait, say, print_note)
