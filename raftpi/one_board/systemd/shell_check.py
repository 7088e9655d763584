"""Run the owner's check in a shell, as the user nobody."""

import subprocess
import threading
from collections.abc import Callable
from dataclasses import dataclass

from raftpi.system.shell_command import failure_of

LIMIT_S = 10.0
NOBODY = 65534
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "LANG": "C.UTF-8"}
# The check comes in a variable. In the shell's command line, `pgrep -f NAME` would always find it.
RUN_CHECK = 'eval "unset CHECK; $CHECK"'


@dataclass(slots=True)
class ShellRun:
    """`interfaces.CheckRun` on a board."""

    is_done: bool = False
    failure: str | None = None


class ShellCheck:
    """`interfaces.CheckCommand` on a board. Each run has a thread, which ends with `on_done`."""

    def __init__(self, command: str, on_done: Callable[[], None]) -> None:
        self._command = command
        self._on_done = on_done

    def begin(self, *, shows_errors: bool) -> ShellRun:
        run = ShellRun()
        threading.Thread(target=self._run, args=(run, shows_errors), daemon=True).start()
        return run

    def _run(self, run: ShellRun, shows_errors: bool) -> None:
        failure = failure_of(
            RUN_CHECK,
            LIMIT_S,
            user=NOBODY,
            group=NOBODY,
            extra_groups=[],
            env=ENVIRONMENT | {"CHECK": self._command},
            cwd="/",
            stdout=subprocess.DEVNULL,
            stderr=None if shows_errors else subprocess.DEVNULL,
            may_leave_children=False,
        )
        run.failure = failure or None
        run.is_done = True
        self._on_done()
