"""Parses unit files (systemd.syntax(7))."""

from dataclasses import dataclass
from pathlib import Path

UNITS = Path(__file__).parents[3] / "systemd"
DAEMON = UNITS / "raftpi.service"
LAMP = UNITS / "raftpi-led.service"
STRIP = UNITS / "raftpi-strip.service"
GATEWAY = UNITS / "raftpi-web.service"
BACKUP = UNITS / "raftpi-backup.service"
BACKUP_TIMER = UNITS / "raftpi-backup.timer"
NOTIFY = UNITS / "raftpi-notify.service"
NOTIFY_TIMER = UNITS / "raftpi-notify.timer"
WIFI = UNITS / "raftpi-wifi.service"
WIFI_TIMER = UNITS / "raftpi-wifi.timer"
WIFI_COPY = UNITS / "raftpi-wifi-copy.service"
WIFI_COPY_PATH = UNITS / "raftpi-wifi-copy.path"
HEATER = UNITS.parent / "examples" / "heater" / "heater.service"
MQTT = UNITS.parent / "examples" / "mqtt" / "raftpi-mqtt.service"
SYSUSERS = UNITS / "raftpi.sysusers"
STRIP_SYSUSERS = UNITS / "raftpi-strip.sysusers"
TMPFILES = UNITS / "raftpi.tmpfiles"


@dataclass(frozen=True, slots=True, kw_only=True)
class Unit:
    """A unit. `settings` are (section, key, value) in the order of the file."""

    settings: tuple[tuple[str, str, str], ...]

    def all(self, key: str, section: str = "Service") -> list[str]:
        """Return all values of a key."""
        return [value for where, name, value in self.settings if (where, name) == (section, key)]

    def one(self, key: str, section: str = "Service") -> str:
        """Return the value of a key that must be given once."""
        [value] = self.all(key, section)
        return value

    def words(self, key: str, section: str = "Service") -> set[str]:
        """Return the words of all values of a key."""
        return {word for value in self.all(key, section) for word in value.split()}


def read_unit(path: Path) -> Unit:
    """Parse a unit file. Raise AssertionError for a line with wrong syntax."""
    section = ""
    settings = []
    for line in path.read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        if line.startswith("["):
            section = line.strip("[]")
            continue
        key, equals, value = line.partition("=")
        assert equals and section, f"{path.name}: what is {line!r}?"
        settings.append((section, key, value))
    return Unit(settings=tuple(settings))


def seconds(text: str) -> float:
    """Return the seconds of a time span with one number and unit, like "8s" (systemd.time(7))."""
    for unit, factor in (("ms", 0.001), ("s", 1.0), ("min", 60.0)):
        if text.endswith(unit) and text.removesuffix(unit).isdecimal():
            return int(text.removesuffix(unit)) * factor
    raise AssertionError(f"{text!r} is no time span of one number and unit")


def table(path: Path) -> list[list[str]]:
    """Return the fields of each line of a sysusers or tmpfiles file."""
    lines = path.read_text().splitlines()
    return [line.split() for line in lines if line and not line.startswith("#")]
