"""The report that `raftpi notify` leaves for the daemon, which publishes it in its status."""

import json
import os
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from raftpi.config.file import Config
from raftpi.status import ProblemStatus, ReportStatus
from raftpi.system.durable_file import replace_file

SERVICE_RUNTIME = Path("/run/raftpi")
ENABLED_TIMER = Path("/etc/systemd/system/timers.target.wants/raftpi-notify.timer")
FAILURE_CHARS = 300
PROBLEM_LIMIT_COUNT = 16
# The limit of POSIX for the variable TZ.
LONGEST_UTC_OFFSET_S = 25 * 3600


class Report(NamedTuple):
    """The daemon adds the ages to `status`. Every client may read it: put no secret into it.

    `compared_s` is in whole seconds of the wall clock, or 0 if nothing was compared yet.
    """

    status: ReportStatus = ReportStatus()
    compared_s: int = 0
    problems: tuple[ProblemStatus, ...] = ()


def report_path(config: Config) -> Path:
    """Return the file. It is beside the runtime directory, which on a board is in memory."""
    return Path(f"{config.node.runtime}-notify") / "report.json"


def settings_path(config_path: str) -> Path:
    """Return the file with the destinations of notifications."""
    return Path(config_path).parent / "notify.toml"


def read_change_numbers(config_path: str) -> dict[str, int]:
    """Return `NodeStatus.change_numbers`. The hashes in that file must not be published."""
    try:
        found = json.loads(settings_path(config_path).with_name("changes.json").read_bytes())
        return {shortened(name): _number(one["number"]) for name, one in found.items()}
    except (OSError, ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return {}


def is_report_expected(config: Config, config_path: str) -> bool:
    """Return whether the owner relies on regular checks: there is a timer or a destination."""
    # A timer that has run since the boot counts even if it is disabled now.
    signs = (ENABLED_TIMER, report_path(config))
    has_timer = config.node.runtime == SERVICE_RUNTIME and any(map(os.path.lexists, signs))
    return has_timer or os.path.lexists(settings_path(config_path))


def read_report(path: Path) -> Report | None:
    """Return the report, or None if there is none. An unusable file counts as a failed check."""
    try:
        values = _document(Report()) | json.loads(path.read_bytes())
        entries_digest = values["entries_digest"]
        written_s = values["written_s"]
        status = ReportStatus(
            differing=tuple(map(shortened, values["differing"])),
            has_majority=bool(values["has_majority"]),
            check_failure=shortened(values["check_failure"]),
            delivery_failure=shortened(values["delivery_failure"]),
            can_send=bool(values["can_send"]),
            message_number=_number(values["message_number"]),
            message_digest=shortened(values["message_digest"]),
            entries_digest=None if entries_digest is None else shortened(entries_digest),
            service_names=tuple(map(shortened, values["service_names"])),
            job_names=tuple(map(shortened, values["job_names"])),
            written_s=None if written_s is None else _number(written_s),
            utc_offsets_s=tuple(map(_utc_offset_s, values["utc_offsets_s"])),
        )
        problems = [
            ProblemStatus(id=one["id"], reason=one["reason"], remedy=one["remedy"])
            for one in values["problems"]
        ]
        return Report(status, _number(values["compared_s"]), bounded(problems))
    except FileNotFoundError:
        return None
    except OSError as error:
        failure = f"cannot read {path}: {error.strerror}"
    except (ValueError, TypeError, KeyError, RecursionError):
        failure = f"{path} is damaged"
    return Report(ReportStatus(check_failure=shortened(failure)))


def write_report(path: Path, report: Report) -> None:
    """Store the report. Its date tells the daemon that the timer still runs. Raises OSError."""
    path.parent.mkdir(exist_ok=True)
    replace_file(path, json.dumps(_document(report)).encode(), mode=0o644)


def shortened(text: object) -> str:
    """Return the beginning of a text, in characters that a status can encode."""
    return str(text)[:FAILURE_CHARS].encode(errors="replace").decode()


def bounded(problems: Sequence[ProblemStatus]) -> tuple[ProblemStatus, ...]:
    """Return as much of these problems as a status takes."""
    return tuple(
        ProblemStatus(**{name: shortened(text) for name, text in asdict(one).items()})
        for one in problems[:PROBLEM_LIMIT_COUNT]
    )


def _document(report: Report) -> dict[str, object]:
    problems = list(map(asdict, report.problems))
    return asdict(report.status) | {"compared_s": report.compared_s, "problems": problems}


def _utc_offset_s(value: object) -> int:
    """Return the offset of a time zone. Raises ValueError."""
    if not isinstance(value, int) or abs(value) > LONGEST_UTC_OFFSET_S:
        raise ValueError(value)
    return value


def _number(value: object) -> int:
    """Return a whole number that a status can encode. Raises ValueError."""
    if not isinstance(value, int | float) or not 0 <= value < 1 << 64:
        raise ValueError(value)
    return int(value)
