"""Other processes: with /proc and prctl on Linux, and with ps on macOS."""

import os
import subprocess
import sys
from pathlib import Path

from raftpi.system.portable import IS_MACOS

# Runs a command that the kernel kills when the parent ends, also if either was paused or the parent
# was killed.
_END_WITH_PARENT = str(Path(__file__).with_name("process_control.py"))
# The same without prctl. A child watches the parent, because the command itself may be paused.
_WATCH_PARENT = """\
import os, signal, sys, time
parent, command = int(sys.argv[1]), os.getpid()
if os.fork():
    os.execv(sys.argv[2], sys.argv[2:])
while os.getppid() == command:
    try:
        os.kill(parent, 0)
    except OSError:
        os.kill(command, signal.SIGKILL)
        break
    time.sleep(0.2)
"""


def ending_with_parent(*command: str) -> tuple[str, ...]:
    """Return a command line that runs this one, and kills it when this process ends."""
    program = ("-c", _WATCH_PARENT) if IS_MACOS else (_END_WITH_PARENT,)
    return (sys.executable, "-IS", *program, str(os.getpid()), *command)


def process_state(pid: int) -> str:
    """Return the state as one letter, see ps(1), or "" if there is no such process."""
    if IS_MACOS:
        return _ask_ps(pid, "state")[:1]
    try:
        return Path(f"/proc/{pid}/stat").read_text("utf-8", "replace").rpartition(")")[2].split()[0]
    except OSError:
        return ""


def has_arguments(pid: int, *arguments: str) -> bool:
    """Return whether a process has these arguments in a row. A zombie has none."""
    if IS_MACOS:
        return f" {' '.join(arguments)} " in _ask_ps(pid, "command") + " "
    try:
        line = Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False
    return b"\0" + b"\0".join(map(os.fsencode, arguments)) + b"\0" in line


def _ask_ps(pid: int, field: str) -> str:
    command = ["/bin/ps", "-ww", "-o", f"{field}=", "-p", str(pid)]
    # Without such a locale, ps escapes the letters of a path that are not ASCII.
    done = subprocess.run(command, env={"LC_ALL": "en_US.UTF-8"}, capture_output=True, check=False)
    return os.fsdecode(done.stdout).strip()
