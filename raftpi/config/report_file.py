"""The report that `raftpi notify` leaves for the daemon, which publishes it in its status."""

import json
import os
from dataclasses import asdict, dataclass
from pathlib import Path

from raftpi.config.file import Config
from raftpi.system.durable_file import replace_file

SERVICE_RUNTIME = Path("/run/raftpi")
ENABLED_TIMER = Path("/etc/systemd/system/timers.target.wants/raftpi-notify.timer")


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """See `raftpi.status.ReportStatus`. Every client may read the texts: put no secret into them.

    `compared_s` is in whole seconds of the wall clock, or 0 if nothing was compared yet.
    """

    compared_s: int = 0
    differing: tuple[int, ...] = ()
    has_majority: bool = True
    check_failure: str = ""
    delivery_failure: str = ""
    can_send: bool = False
    message_number: int = 0
    message_digest: str = ""


def report_path(config: Config) -> Path:
    """Return the file. It is beside the runtime directory, which on a board is in memory."""
    return Path(f"{config.node.runtime}-notify") / "report.json"


def is_timer_enabled(config: Config) -> bool:
    """Return whether systemd should run the timer for this node, so that a report is expected."""
    return config.node.runtime == SERVICE_RUNTIME and os.path.lexists(ENABLED_TIMER)


def read_report(path: Path) -> Report | None:
    """Return the report, or None if there is none. An unusable file counts as a failed check."""
    try:
        values = asdict(Report()) | json.loads(path.read_bytes())
        return Report(
            compared_s=_number(values["compared_s"]),
            differing=tuple(map(_number, values["differing"])),
            has_majority=bool(values["has_majority"]),
            check_failure=str(values["check_failure"]),
            delivery_failure=str(values["delivery_failure"]),
            can_send=bool(values["can_send"]),
            message_number=_number(values["message_number"]),
            message_digest=str(values["message_digest"]),
        )
    except FileNotFoundError:
        return None
    except OSError as error:
        return Report(check_failure=f"cannot read {path}: {error.strerror}")
    except (ValueError, TypeError, RecursionError):
        return Report(check_failure=f"{path} is damaged")


def write_report(path: Path, report: Report) -> None:
    """Store the report. Its date tells the daemon that the timer still runs. Raises OSError."""
    path.parent.mkdir(exist_ok=True)
    replace_file(path, json.dumps(asdict(report)).encode(), mode=0o644)


def _number(value: object) -> int:
    """Return a whole number that a status can encode. Raises ValueError."""
    if not isinstance(value, int | float) or not 0 <= value < 1 << 64:
        raise ValueError(value)
    return int(value)
