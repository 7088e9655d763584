"""The commands below `one-board` that stop, start and move an entry, from any computer."""

from argparse import Namespace

from raftpi.cli.connection import connect
from raftpi.cli.output import print_json, print_line, print_note
from raftpi.client import Client
from raftpi.one_board.control import Control


def stop(arguments: Namespace) -> int:
    """Stop an entry on all boards."""
    with connect(arguments) as client:
        _control(client, arguments).stop()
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
