"""What all stand-ins share: the events on stdout, the commands on stdin, and the process's end."""

import json
import select
import sys
from collections.abc import Callable
from typing import Any, NoReturn

import ffi  # type: ignore[import-not-found]

libc = ffi.open("libc.so.6")
_write = libc.func("i", "write", "iPi")
_exit = libc.func("v", "_exit", "i")
_hold, _release = libc.func("i", "sighold", "i"), libc.func("i", "sigrelse", "i")

# Unlike the chip, the unix port raises KeyboardInterrupt in the signal handler. If that interrupts
# the garbage collector, the heap stays locked. So the signal arrives only in `wait`.
_SIGINT = 2
_hold(_SIGINT)

# stdout is for events alone. What the firmware prints on its serial console goes to stderr.
_EVENTS_FD = libc.func("i", "dup", "i")(1)
libc.func("i", "dup2", "ii")(2, 1)

# By the first word of a line on stdin. Each function gets the rest of the line.
commands: dict[str, Callable[[str], None]] = {}
poller: Any = select.poll()
poller.register(sys.stdin, select.POLLIN)


def emit(name: str, value: object) -> None:
    line = json.dumps({name: value}) + "\n"
    _write(_EVENTS_FD, line, len(line))


def end(event: bytes, status: int = 0) -> NoReturn:  # type: ignore[misc]
    """End at once, so that no open file is saved. Allocates nothing: a signal handler calls it."""
    _write(_EVENTS_FD, event, len(event))
    _exit(status)


def refuse(reason: str) -> NoReturn:
    """End for a wrong use of the stand-ins. The firmware would catch an exception."""
    print("run.py:", reason)
    end(b"", 2)


def wait(timeout_ms: int) -> None:
    """Wait for a datagram or a command, and carry the command out. End if stdin is closed."""
    try:
        _release(_SIGINT)
    finally:
        _hold(_SIGINT)
    for source, _ in poller.poll(timeout_ms):
        if source is sys.stdin:
            line = sys.stdin.readline()
            if not line:
                end(b"")
            name, _, argument = line.strip().partition(" ")
            if name in commands:
                commands[name](argument)
            elif name:
                refuse(f"unknown command {name}")
