"""What the regular check needs to compare a board's entries with other boards and its units."""

import hashlib
import json
from dataclasses import replace
from pathlib import Path

from raftpi.errors import ConfigurationError
from raftpi.health.entries import NO_ENTRIES
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.one_board.entries import Entry, read_entries
from raftpi.one_board.jobs import calendar
from raftpi.one_board.systemd import unit_files
from raftpi.status import ReportStatus
from raftpi.system import clock

DIGEST_CHARS = 16


def entries_report(path: Path) -> ReportStatus:
    """Return a report with the fields about the entries in this file, which must exist.

    They are unknown if the file is invalid. That is a problem of its own.
    """
    try:
        entries = read_entries(path)
    except ConfigurationError:
        return ReportStatus()
    report = ReportStatus(
        entries_digest=_digest(entries),
        service_names=tuple(entry.name for entry in entries if not entry.calendar),
        job_names=tuple(entry.name for entry in entries if entry.calendar),
    )
    if report.job_names:
        report = replace(report, utc_offsets_s=calendar.utc_offsets_s())
        # Until then, the board may still be waiting for the time from the network.
        if clock.now_us() > calendar.CLOCK_WAIT_US:
            report = replace(report, written_s=calendar.wall_s())
    return report


def _digest(entries: list[Entry]) -> str:
    if not entries:
        return NO_ENTRIES
    text = json.dumps({entry.name: _public_settings(entry) for entry in entries}, sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:DIGEST_CHARS]


def _public_settings(entry: Entry) -> dict[str, object]:
    # Boards of different releases compare the result. Without the defaults, one can add a setting.
    settings = {
        name: value
        for name, value in entry._asdict().items()
        if value != Entry._field_defaults.get(name)
    }
    if entry.check:
        # It may contain a password, and every client could test guesses against the digest.
        settings["check"] = True
    return settings


def unit_problems(path: Path, board: str) -> list[Problem]:
    """Return a problem if this board lacks the guards or units for the entries in this file."""
    problem_id = Kind.ENTRIES_NOT_INSTALLED.id(board)
    try:
        entries = read_entries(path)
        names = [entry.name for entry in entries if not unit_files.is_installed(entry, board)]
    except ConfigurationError:
        return []  # `entry_problems` reports it
    except OSError as error:
        reason = f"{board} cannot check the units of its services and jobs ({error})"
        return [Problem(problem_id, reason, "let every user read that file and its directory")]
    if not names:
        return []
    reason = f"the units on {board} are missing or have other settings for {', '.join(names)}"
    return [
        Problem(problem_id, reason, "run `make boards`, or `sudo raftpi one-board apply` there")
    ]
