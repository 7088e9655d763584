"""The command `show`."""

from argparse import Namespace

from raftpi.cli import connection
from raftpi.cli.output import print_json, print_line
from raftpi.demo import on_a_terminal, require_packages
from raftpi.demo.observer import TIMEOUT_S


def show(arguments: Namespace) -> int:
    """Show a running cluster until the user ends it: on a screen, or else in lines."""
    screen = on_a_terminal() and not arguments.json
    require_packages(screen=screen)
    from raftpi.demo.show import run_show

    def say(text: str) -> None:
        if arguments.json:
            print_json({"text": text})
        else:
            print_line(text)

    cluster = connection.find(arguments)
    timeout_s = arguments.timeout or TIMEOUT_S
    with connection.open_client(cluster.endpoints, timeout_s, cluster.key) as client:
        connection.await_names(client, cluster)
        return run_show(client, client.key, say, screen=screen)
