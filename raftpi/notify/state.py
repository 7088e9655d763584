"""What one run of the timer leaves for the next.

All of it is in the runtime directory. The last message, a missed one and the last comparison are
also on the disk, so that they outlast a restart. That file is written only when they change.

After a way back, the last release must be able to read both files.
"""

import json
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from raftpi.config.file import Config
from raftpi.config.report_file import SERVICE_RUNTIME, report_path
from raftpi.notify.comparisons import Comparisons, Finding
from raftpi.notify.outbox import Missed, Outbox, Retry
from raftpi.notify.recurrence import History, Phase, Recurrence
from raftpi.notify.release_files import ReleaseFiles
from raftpi.notify.schedule import Message, Schedule
from raftpi.system.durable_file import replace_file

SERVICE_STATE = Path("/var/lib/raftpi-notify")


class _Flags(NamedTuple):
    """The fields that stand for the `phase` of a history in the file."""

    has_lasted: bool = False
    was_over: bool = False
    is_recurring: bool = False


_FLAGS_BY_PHASE = {
    Phase.BRIEF: _Flags(),
    Phase.LASTED: _Flags(has_lasted=True),
    Phase.RETURNED: _Flags(has_lasted=True, was_over=True),
    Phase.BRIEF_RECURRING: _Flags(is_recurring=True),
    Phase.LASTED_RECURRING: _Flags(has_lasted=True, is_recurring=True),
    Phase.RETURNED_RECURRING: _Flags(has_lasted=True, was_over=True, is_recurring=True),
}
_PHASES_BY_FLAGS = {flags: phase for phase, flags in _FLAGS_BY_PHASE.items()}


@dataclass(slots=True, kw_only=True)
class State:
    """The state of messages and comparisons."""

    schedule: Schedule = field(default_factory=Schedule)
    comparisons: Comparisons = field(default_factory=Comparisons)
    outbox: Outbox = field(default_factory=Outbox)
    retry: Retry = field(default_factory=Retry)
    recurrence: Recurrence = field(default_factory=Recurrence)
    release: ReleaseFiles = field(default_factory=ReleaseFiles)


def state_paths(config: Config) -> tuple[Path, Path]:
    """Return the file in memory and the one on the disk."""
    is_service = config.node.runtime == SERVICE_RUNTIME
    directory = SERVICE_STATE if is_service else Path(f"{config.node.data}-notify")
    return report_path(config).with_name("state.json"), directory / "last.json"


def load_state(config: Config, uptime_s: float) -> State:
    """Return the state. If its files are damaged, a message and a comparison are repeated."""
    for path in state_paths(config):
        with suppress(OSError, ValueError, TypeError, KeyError, AttributeError):
            found = json.loads(path.read_bytes())
            if found.get("uptime_s", 0) <= uptime_s:
                return _state(found)
    return State()


def _state(found: dict[str, Any]) -> State:
    def with_last(part: dict[str, Any], kind: type) -> dict[str, Any]:
        return part | {"last": kind(**part["last"])}

    histories = found.get("recurrence", {}).get("histories", {})
    return State(
        schedule=Schedule(**with_last(found["schedule"], Message)),
        comparisons=Comparisons(**with_last(found["comparisons"], Finding)),
        outbox=Outbox(**with_last(found.get("outbox", {"last": {}}), Missed)),
        retry=Retry(**found.get("retry", {})),
        release=ReleaseFiles(**found.get("release", {})),
        recurrence=Recurrence({key: _history(stored) for key, stored in histories.items()}),
    )


def _history(stored: dict[str, Any]) -> History:
    flags = {name: value for name, value in stored.items() if name in _Flags._fields}
    others = {name: value for name, value in stored.items() if name not in flags}
    return History(phase=_PHASES_BY_FLAGS[_Flags(**flags)], **others)


def _stored_fields(fields: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return the fields of a dataclass as the file has them."""
    stored: dict[str, Any] = {}
    for name, value in fields:
        if isinstance(value, Phase):
            stored.update(_FLAGS_BY_PHASE[value]._asdict())
        else:
            stored[name] = value
    return stored


def save_state(config: Config, state: State, uptime_s: float) -> None:
    """Store the state. Raises OSError; the file in memory is written even if the disk fails."""
    in_memory, on_disk = state_paths(config)
    document = asdict(state, dict_factory=_stored_fields)
    replace_file(in_memory, json.dumps(document | {"uptime_s": uptime_s}).encode())
    data = _durable(document)
    if data != (on_disk.read_bytes() if on_disk.exists() else _durable(asdict(State()))):
        on_disk.parent.mkdir(exist_ok=True)
        replace_file(on_disk, data)


def _durable(document: dict[str, Any]) -> bytes:
    parts = {name: {"last": part["last"]} for name, part in document.items() if "last" in part}
    return json.dumps(parts).encode()


def tested_path(config: Config) -> Path:
    """Return the file that a successful test touches, so that a failed delivery is tried again."""
    return report_path(config).with_name("tested")
