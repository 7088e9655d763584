"""Start and stop the unit of an entry and its fence, with systemctl."""

import os
import subprocess
import time

from raftpi.one_board.entries import Entry
from raftpi.one_board.systemd.unit_files import Units
from raftpi.one_board.systemd.unit_state import (
    is_job,
    is_stopped,
    parse_properties,
    properties,
    unit_obstacle,
)
from raftpi.system import clock
from raftpi.system.systemctl import systemctl

# systemd keeps such a link for the journal while a unit runs. It only saves a call of systemctl.
INVOCATION_LINK = "/run/systemd/units/invocation:"
# While the unit runs, the holder must go on extending its timer and the address. systemd does not
# answer during a daemon-reload.
ANSWER_S = 1.5


class SystemdUnit:
    """`interfaces.Unit` on a board."""

    def __init__(self, entry: Entry) -> None:
        self._name = entry.name
        self._unit = entry.unit
        self._own = Units(entry.name)
        self._waiter: subprocess.Popen[bytes] | None = None

    def obstacle(self) -> str | None:
        return unit_obstacle(self._unit) or None

    def start(self) -> None:
        systemctl("reset-failed", self._unit, may_fail=True)
        self._own.flag.with_suffix(".next").touch()
        systemctl("start", self._own.fence)
        # It goes on waiting during a restart.
        self._waiter = subprocess.Popen(["systemctl", "start", "--wait", self._unit])

    def is_queued(self) -> bool:
        if os.path.lexists(f"{INVOCATION_LINK}{self._unit}"):
            return False
        state, job = self._ask_briefly("ActiveState", "Job")
        return state in ("inactive", "failed") and is_job(job)

    def is_active(self) -> bool:
        return self._ask_briefly("ActiveState") in (["active"], ["reloading"])

    def changed_us(self) -> int:
        (changed_us,) = self._ask_briefly("StateChangeTimestampMonotonic")
        systemd_now_us = time.monotonic_ns() // 1000  # noqa: TID251  # the clock of systemd
        return clock.now_us() - (systemd_now_us - int(changed_us or 0))

    def has_ended(self) -> bool:
        return self._waiter is not None and self._waiter.poll() is not None

    def failure(self) -> str | None:
        assert self._waiter is not None
        names = ("ConditionResult", "Result", "ExecMainCode", "ExecMainStatus")
        condition, result, end, status = properties(self._unit, *names)
        if self._waiter.returncode:
            return f"its unit has failed{_detail(result, status)}; see `journalctl -u {self._name}`"
        if condition != "yes":
            return "a condition in its unit is not met"
        if end == str(os.CLD_KILLED):  # systemd takes SIGTERM for a success
            return "a signal has ended its unit"
        if not self._own.flag.exists():
            return "its fence was stopped"
        return None

    def stop(self) -> None:
        if self._waiter is not None:
            self._waiter.kill()
            self._waiter.wait()
            self._waiter = None
        # A stop also reaches each unit that requires this one, even if this one does not run.
        if not (_is_idle(self._own.fence) and _is_idle(self._unit)):
            systemctl("stop", "--no-block", self._own.fence, self._unit, may_fail=True)

    def is_fence_active(self) -> bool:
        return properties(self._own.fence, "ActiveState") == ["active"]

    def is_stopped(self) -> bool:
        return is_stopped(self._own.fence) and is_stopped(self._unit)

    def _ask_briefly(self, *names: str) -> list[str]:
        output = systemctl("show", f"--property={','.join(names)}", self._unit, limit_s=ANSWER_S)
        found = parse_properties(output)
        return [found.get(name, "") for name in names]


def _is_idle(unit: str) -> bool:
    """Return whether a unit is stopped, and nobody has asked for its start."""
    state, group, job = properties(unit, "ActiveState", "ControlGroup", "Job")
    return state in ("inactive", "failed") and not group and not is_job(job)


def _detail(result: str, status: str) -> str:
    """Return systemd's Result= of a failed unit for people."""
    if result == "exit-code" and status != "0":
        return f" with exit code {status}"
    if result in ("signal", "core-dump"):
        return f" by signal {status}"
    if result in ("", "success"):  # a unit that it requires has failed
        return ""
    return f" with the result {result}"
