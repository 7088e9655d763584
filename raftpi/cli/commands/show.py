"""The command `show`."""

from argparse import Namespace
from collections.abc import Sequence
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING

from raftpi.cli import connection
from raftpi.cli.output import print_json, print_line
from raftpi.demo import has_web, on_a_terminal, require_packages
from raftpi.demo.observer import TIMEOUT_S
from raftpi.errors import RaftpiError
from raftpi.system.extras import install_advice

if TYPE_CHECKING:
    from raftpi.client import Client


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
    with ExitStack() as stack:
        client = stack.enter_context(
            connection.open_client(cluster.endpoints, timeout_s, cluster.key)
        )
        connection.await_names(client, cluster)
        dashboard = None
        if arguments.web:
            dashboard = _start_dashboard(client, cluster.endpoints, stack)
            if not screen:
                say(dashboard)
        return run_show(client, client.key, say, screen=screen, dashboard=dashboard)


def _start_dashboard(client: "Client", endpoints: Sequence[str], stack: ExitStack) -> str:
    """Serve the dashboard until `stack` is closed. Return a line with its link, or with why not.

    Raises the errors of `Client.members`.
    """
    members = client.members()
    if not has_web():
        return f"No dashboard: its packages are missing. {install_advice('demo')}"
    try:
        from raftpi.web.laptop import LaptopGateway

        gateway = stack.enter_context(closing(LaptopGateway(endpoints, members, client.key)))
    except (ImportError, RaftpiError) as error:
        return f"No dashboard: {error}"
    return f"Dashboard: {gateway.link}"
