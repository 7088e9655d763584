"""Run a short command of the user in a shell."""

import os
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from typing import Any


def failure_of(command: str, limit_s: float, arguments: Sequence[str] = (), **options: Any) -> str:
    """Return how the command has failed, or "". `options` are those of `subprocess.Popen`.

    After `limit_s`, or if the wait is interrupted, its process group is killed.
    """
    words = ["/bin/sh", "-c", command, "sh", *arguments]
    try:
        process = subprocess.Popen(
            words, stdin=subprocess.DEVNULL, start_new_session=True, **options
        )
    except OSError as error:
        return f"could not be started ({error.strerror})"
    try:
        code = process.wait(limit_s)
    except subprocess.TimeoutExpired:
        return f"took more than {limit_s:g} s"
    finally:
        if process.returncode is None:
            with suppress(OSError, subprocess.TimeoutExpired):
                os.killpg(process.pid, signal.SIGKILL)
                process.wait(1)
    if not code:
        return ""
    return f"ended with exit code {code}" if code > 0 else f"ended with signal {-code}"
