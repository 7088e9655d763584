"""The record of a holder, in a file in memory."""

import json
from pathlib import Path

from raftpi.config.file import Config
from raftpi.one_board.rules.failures import Finding, FindingKind
from raftpi.one_board.rules.record import Record
from raftpi.system.durable_file import replace_file


def record_path(config: Config, name: str) -> Path:
    """Return the file of an entry. On a board, systemd deletes it when the holder ends."""
    return Path(f"{config.node.runtime}-one-board", name, "record.json")


def write_record(path: Path, record: Record) -> None:
    """Replace the file. Raises OSError."""
    findings = [{**finding._asdict(), "kind": finding.kind.value} for finding in record.findings]
    text = json.dumps({**record._asdict(), "findings": findings})
    path.parent.mkdir(parents=True, exist_ok=True)
    replace_file(path, text.encode(), mode=0o644)


def read_record(path: Path) -> Record | None:
    """Return None if no holder runs, or one of a release that writes no such record."""
    try:
        values = json.loads(path.read_bytes())
        findings = tuple(
            Finding(FindingKind(finding["kind"]), finding["reason"], int(finding["until_us"]))
            for finding in values["findings"]
        )
        error = values.get("cluster_error")
        return Record(int(values["retried_us"]), int(values["settled_us"]), findings, error)
    except (OSError, ValueError, TypeError, KeyError):
        return None


def cluster_error(config: Config, name: str) -> str | None:
    """Return why the running holder of a service cannot use the cluster, if that is so."""
    record = read_record(record_path(config, name))
    return None if record is None else record.cluster_error
