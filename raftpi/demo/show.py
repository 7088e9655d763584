"""`raftpi show`: the demo's screen for a running cluster. It writes one key, and stops no node."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager

from raftpi.client import Client
from raftpi.demo.monitor import UPDATE_S
from raftpi.demo.run import EXIT_CODE_HANGUP, INTERFACE_LIMIT_S, ended_by_signals
from raftpi.demo.show_session import ShowSession
from raftpi.transport.keys import ClientKey


def run_show(
    client: Client,
    key: ClientKey | None,
    say: Callable[[str], None],
    *,
    screen: bool,
    dashboard: str | None = None,
) -> int:
    """Show the cluster until the user ends it. Return 1 if a confirmed write was lost, else 0.

    `say` gets the result, and without `screen` all sentences. `dashboard` is a line for the screen.
    Raises the error with which the cluster refuses the writes.
    """
    ending = threading.Event()
    session = ShowSession(client, key, ending)
    with closing(session.monitor), ended_by_signals(ending), _writing(session, ending):
        session.services.start()
        if screen:
            from raftpi.demo.screen import ShowScreen

            # Without mouse events, the terminal lets the user click or copy the link.
            ShowScreen(session, dashboard).run(mouse=dashboard is None)
        while not screen and not ending.wait(UPDATE_S):
            for line in session.update():
                say(line)
    if session.writer.refusal is not None:
        raise session.writer.refusal
    say(session.writer.result(is_final=True))
    if session.left_behind:
        say(session.left_behind)
    return 1 if session.writer.lost_count else 0


@contextmanager
def _writing(session: ShowSession, ending: threading.Event) -> Iterator[None]:
    """Write in a thread during the block. End the process if the interface hangs at the end."""
    interface_ended = threading.Event()

    def write() -> None:
        session.write()
        if not interface_ended.wait(INTERFACE_LIMIT_S):
            os._exit(EXIT_CODE_HANGUP)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        interface_ended.set()
        ending.set()
        thread.join()
