"""Runs `raftpi notify --test` in a copy of the installed unit, and so in its sandbox.

The unit itself may be busy with a comparison for many minutes. The copy has the owner's drop-ins.
"""

import os
import re
import signal
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from raftpi.errors import RaftpiError
from raftpi.system.systemctl import run_systemctl

UNIT, TIMER = "raftpi-notify.service", "raftpi-notify.timer"
# It exists only while systemd runs (sd_booted(3)), and systemd finds new files without a reload.
RUNTIME_UNITS = Path("/run/systemd/system")
IS_COPY = "NOTIFY_TEST_IN_UNIT"


def installed_unit() -> str:
    """Return the text of the unit, or "" if there is none or this process runs in its copy."""
    if IS_COPY in os.environ or not RUNTIME_UNITS.is_dir():
        return ""
    # Each file begins with its path, and must not continue the last section of the one before.
    text = re.sub(r"(?m)^# /\S+\.conf$", "[X-Drop-In]", run_systemctl("cat", UNIT).stdout)
    return text if _commands(text) else ""


def is_timer_stopped() -> bool:
    """Return whether systemd runs, but would start no real check."""
    if IS_COPY in os.environ or not RUNTIME_UNITS.is_dir():
        return False
    return not installed_unit() or run_systemctl("is-active", TIMER).returncode != 0


def run_test(unit_text: str) -> int:
    """Print the output of the test, and return its exit code. Needs root. Raises RaftpiError."""
    copy = RUNTIME_UNITS / f"raftpi-notify-test-{os.getpid()}.service"
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)  # so that the copy is deleted
    with TemporaryDirectory(dir="/run") as directory:
        output, errors = Path(directory, "output"), Path(directory, "errors")
        output.touch()
        errors.touch()
        try:
            copy.touch(0o600)  # a drop-in may have a secret
            copy.write_text(
                f"{unit_text}\n[Service]\nExecStart=\n{_commands(unit_text)[-1]} --test\n"
                f"Environment={IS_COPY}=1\n"
                f"StandardOutput=append:{output}\nStandardError=append:{errors}\n"
            )
            has_failed = run_systemctl("start", copy.name).returncode != 0
            code = run_systemctl(
                "show", "--value", "-p", "ExecMainStatus", copy.name
            ).stdout.strip()
        finally:
            run_systemctl("stop", copy.name)
            run_systemctl("reset-failed", copy.name)
            copy.unlink(missing_ok=True)
        said = [path.read_text(errors="replace") for path in (output, errors)]
    if not any(said):
        raise RaftpiError(f"systemd does not run the test; see `systemctl status {UNIT}`")
    print(said[0], end="", flush=True)
    print(said[1], end="", file=sys.stderr)
    return (int(code or 0) or 1) if has_failed else 0


def _commands(unit_text: str) -> list[str]:
    lines = map(str.strip, unit_text.replace("\\\n", " ").splitlines())
    return [line for line in lines if line.startswith("ExecStart=")]
