"""The report that `raftpi notify` leaves for the daemon, which publishes it in its status."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

from raftpi.config.file import Config
from raftpi.system.durable_file import replace_file

SERVICE_RUNTIME = Path("/run/raftpi")
SERVICE_STATE = Path("/var/lib/raftpi-notify")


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


def report_path(config: Config) -> Path:
    """Return the file: in the timer's state directory, or without systemd beside the data."""
    if config.node.runtime == SERVICE_RUNTIME:
        return SERVICE_STATE / "report.json"
    return Path(f"{Path(config.node.data)}-notify") / "report.json"


def read_report(path: Path) -> Report | None:
    """Return the report, or None if there is none. An unusable file counts as a failed check."""
    try:
        values = asdict(Report()) | json.loads(path.read_bytes())
        return Report(
            compared_s=int(values["compared_s"]),
            differing=tuple(map(int, values["differing"])),
            has_majority=bool(values["has_majority"]),
            check_failure=str(values["check_failure"]),
            delivery_failure=str(values["delivery_failure"]),
        )
    except FileNotFoundError:
        return None
    except OSError as error:
        return Report(check_failure=f"cannot read {path}: {error.strerror}")
    except (ValueError, TypeError, OverflowError):
        return Report(check_failure=f"{path} is damaged")


def write_report(path: Path, report: Report) -> None:
    """Store the report, unless the file already has it. Raises OSError."""
    if read_report(path) != report:
        path.parent.mkdir(exist_ok=True)
        replace_file(path, json.dumps(asdict(report)).encode(), mode=0o644)
