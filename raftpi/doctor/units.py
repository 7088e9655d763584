"""The state of the units beside the daemon, which stay off after a mistake in raftpi.toml."""

from raftpi.doctor.finding import HostSystem
from raftpi.doctor.hardware import ASK_SYSTEMD, LED_UNIT
from raftpi.doctor.strip import UNIT as STRIP_UNIT

WEB_UNIT = "raftpi-web"
RUNNING = ("active", "reloading")


def state_if_enabled(board: HostSystem, unit: str) -> str | None:
    """Return the unit's ActiveState, or None if it is not enabled or systemd does not answer."""
    if board.run([*ASK_SYSTEMD, "--property=UnitFileState", unit]) != "enabled":
        return None
    return board.run([*ASK_SYSTEMD, "--property=ActiveState", unit])


def stopped_units(board: HostSystem) -> list[str]:
    """Return those of the units that are enabled, but do not run."""
    units = (LED_UNIT, STRIP_UNIT, WEB_UNIT)
    return [unit for unit in units if state_if_enabled(board, unit) not in (None, *RUNNING)]
