"""What one run of the timer leaves for the next.

All of it is in the runtime directory. The last message and the last comparison are also on the
disk, so that they outlast a restart. That file is written only when they change.
"""

import json
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from raftpi.config.file import Config
from raftpi.config.report_file import SERVICE_RUNTIME, report_path
from raftpi.notify.comparisons import Comparisons, Finding
from raftpi.notify.schedule import Message, Schedule
from raftpi.system.durable_file import replace_file

SERVICE_STATE = Path("/var/lib/raftpi-notify")


@dataclass(slots=True, kw_only=True)
class State:
    """The state of messages and comparisons."""

    schedule: Schedule = field(default_factory=Schedule)
    comparisons: Comparisons = field(default_factory=Comparisons)


def state_paths(config: Config) -> tuple[Path, Path]:
    """Return the file in memory and the one on the disk."""
    is_service = config.node.runtime == SERVICE_RUNTIME
    directory = SERVICE_STATE if is_service else Path(f"{config.node.data}-notify")
    return report_path(config).with_name("state.json"), directory / "last.json"


def load_state(config: Config, uptime_s: float) -> State:
    """Return the state. If its files are damaged, a message and a comparison are repeated."""
    for path in state_paths(config):
        with suppress(OSError, ValueError, TypeError, KeyError):
            found = json.loads(path.read_bytes())
            schedule, comparisons = found["schedule"], found["comparisons"]
            schedule["last"] = Message(**schedule["last"])
            comparisons["last"] = Finding(**comparisons["last"])
            if found.get("uptime_s", 0) <= uptime_s:
                return State(schedule=Schedule(**schedule), comparisons=Comparisons(**comparisons))
    return State()


def save_state(config: Config, state: State, uptime_s: float) -> None:
    """Store the state. Raises OSError; the file in memory is written even if the disk fails."""
    in_memory, on_disk = state_paths(config)
    document = asdict(state)
    replace_file(in_memory, json.dumps(document | {"uptime_s": uptime_s}).encode())
    if not state.schedule.last.number and state.comparisons.last == Finding():
        return
    data = json.dumps({name: {"last": part["last"]} for name, part in document.items()}).encode()
    if not on_disk.exists() or on_disk.read_bytes() != data:
        on_disk.parent.mkdir(exist_ok=True)
        replace_file(on_disk, data)
