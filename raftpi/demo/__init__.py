"""`raftpi demo`: a live cluster on this computer, with simulated LEDs in the terminal.

This module only checks the packages and the terminal. The rest is imported afterwards.
"""

import importlib.util
import os
import sys

from raftpi.errors import UsageError
from raftpi.system.extras import install_advice


def run_demo(nodes: int | None, directory: str | None, base_port: int | None, *, web: bool) -> int:
    """Run the demo until the user ends it, stop all nodes, and return the exit code.

    `directory` None: a temporary one, which is removed at the end. `nodes` None: as many as the
    directory has, or three. `web`: also start the dashboard, if its packages are installed.
    On a terminal the demo has a screen, otherwise it prints lines.

    Raises UsageError if a package is missing, and the errors of `raftpi.local_cluster`.
    """
    screen = on_a_terminal()
    require_packages(screen=screen)
    from raftpi.demo.run import run_session

    return run_session(nodes, directory, base_port, screen=screen, web=web and has_web())


def has_web() -> bool:
    """Return whether the packages for the HTTP gateway are installed."""
    names = ("starlette", "uvicorn", "prometheus_client")
    return all(importlib.util.find_spec(name) is not None for name in names)


def require_packages(*, screen: bool) -> None:
    """Raise UsageError, which says what to install, if a package is missing.

    Only the screen needs Textual.
    """
    titles = {"gpiozero": "gpiozero"}
    if screen:
        titles["textual"] = "Textual"
    missing = [title for name, title in titles.items() if importlib.util.find_spec(name) is None]
    if missing:
        raise UsageError(f"the demo needs {' and '.join(missing)}. {install_advice('demo')}")


def on_a_terminal() -> bool:
    """Return whether standard input, output and error are a terminal that can show the screen.

    Textual draws on standard error.
    """
    streams = (sys.stdin, sys.stdout, sys.stderr)
    return all(stream is not None and stream.isatty() for stream in streams) and os.environ.get(
        "TERM", ""
    ) not in ("", "dumb")
