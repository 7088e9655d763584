"""The result of a check, and the access of the checks to the board.

Checks read files and run commands only through `HostSystem`, so that tests can replace the board.
Each check has a part that reads the board (`check_…`) and one that only evaluates values
(`judge_…`).
"""

import os
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

# It begins a remedy that would, on a copy, take the place of the healthy original away.
UNLESS_COPIED = (
    'if this SD card is a copy of another board\'s, follow "A copied SD card" in '
    "docs/TROUBLESHOOTING.md. Otherwise,"
)


class Severity(Enum):
    """How serious a result is. `UNKNOWN` means that the check was not possible."""

    OK = "ok"
    ADVICE = "advice"
    PROBLEM = "problem"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckResult:
    """One entry of the report. `remedy` says what to do, or is ""."""

    name: str
    severity: Severity
    text: str
    remedy: str = ""


def ok(name: str, text: str) -> CheckResult:
    """Return a result that needs no action."""
    return CheckResult(name=name, severity=Severity.OK, text=text)


def advice(name: str, text: str, remedy: str) -> CheckResult:
    """Return a result for something that works, but should be improved."""
    return CheckResult(name=name, severity=Severity.ADVICE, text=text, remedy=remedy)


def problem(name: str, text: str, remedy: str) -> CheckResult:
    """Return a result for something that does not work, or will soon fail."""
    return CheckResult(name=name, severity=Severity.PROBLEM, text=text, remedy=remedy)


def unknown(name: str, text: str, remedy: str = "") -> CheckResult:
    """Return a result for something that could not be checked."""
    return CheckResult(name=name, severity=Severity.UNKNOWN, text=text, remedy=remedy)


COMMAND_TIMEOUT_S = 1.5
# `iw` is installed there, but an ordinary user's PATH does not contain these directories.
SYSTEM_PATHS = "/usr/sbin:/sbin"

Run = Callable[[Sequence[str]], str | None]


def run_command(words: Sequence[str]) -> str | None:
    """Return the output of a command, or None if it is missing, fails or takes too long."""
    environment = {**os.environ, "LC_ALL": "C"}
    environment["PATH"] = f"{environment.get('PATH', os.defpath)}:{SYSTEM_PATHS}"
    try:
        done = subprocess.run(
            words,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            timeout=COMMAND_TIMEOUT_S,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return None
    return done.stdout.decode(errors="replace").strip() if done.returncode == 0 else None


@dataclass(frozen=True, slots=True, kw_only=True)
class HostSystem:
    """The system files, commands and Python modules of the board.

    `root` contains sys, proc, dev, etc and run; the methods take paths below it. `has_module` tells
    whether Python can import a module, and `may` whether this user has access to a path.
    """

    root: Path
    run: Run
    has_module: Callable[[str], bool]
    may: Callable[[Path, int], bool] = os.access

    def read(self, path: str) -> str | None:
        """Return the text of a system file without surrounding blanks, or None on an error."""
        try:
            data = (self.root / path).read_bytes()
        except OSError:
            return None
        return data.decode(errors="replace").strip("\0 \t\n")

    def names(self, path: str) -> list[str]:
        """Return the sorted names in a system directory, or an empty list on an error."""
        try:
            return sorted(entry.name for entry in (self.root / path).iterdir())
        except OSError:
            return []

    def exists(self, path: str) -> bool:
        """Return whether a system file exists and this user can see it."""
        return self.may(self.root / path, os.F_OK)

    @property
    def model(self) -> str:
        """The model of the board as the firmware reports it, or ""."""
        return self.read("proc/device-tree/model") or ""

    @property
    def is_pi(self) -> bool:
        """Whether this is a Raspberry Pi."""
        return self.model.startswith("Raspberry Pi")
