"""The entries of one-board.toml, which are those of raftpi_one_board in the inventory."""

import re
from collections.abc import Callable, Mapping, Sequence
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, NamedTuple

from raftpi.errors import ConfigurationError, UsageError
from raftpi.formats.toml_file import format_table, read_toml
from raftpi.formats.units import parse_duration_s

NAME = re.compile(r"\w[\w.-]{0,63}(@\w[\w.-]{0,63})?", re.ASCII)
# Without these, a standby could no longer be reached or repaired.
NEEDED_EVERYWHERE = re.compile(
    r"raftpi(-(led|web|strip|backup|notify|wifi|holder@.*|fence@.*))?"
    r"|sshd?|dbus|NetworkManager|wpa_supplicant|avahi-daemon|systemd-[^@]*"
)
OTHER_UNIT_TYPES = (".socket", ".timer", ".path", ".target", ".mount")
LONGEST_TIME_S = 3600
# The owner's answer to whether a service keeps state in files. Only `apply` needs it, so it is no
# part of an Entry, and reaches neither the installed file nor the units' checksum.
LOCAL_FILES = "local_files"


class Entry(NamedTuple):
    """A service or a job, with its settings.

    `unit` is "" for an address alone. Without `boards`, every member may have the entry.
    `prefer` is the board to which a service or an address returns.
    """

    name: str
    unit: str = ""
    address: str = ""
    check: str = ""
    calendar: str = ""
    boards: tuple[str, ...] = ()
    start_s: float = 60.0
    stop_s: float = 10.0
    prefer: str | None = None

    @property
    def title(self) -> str:
        """What a message calls it, like "the job 'backup'"."""
        kind = "job" if self.calendar else "service"
        return f"the {kind} {self.name!r}"

    @property
    def is_service_with_unit(self) -> bool:
        """Whether it is neither a job nor an address alone."""
        return bool(self.unit) and not self.calendar

    def is_for(self, board: str) -> bool:
        """Return whether the member with this name may have the entry."""
        return not self.boards or board in self.boards


def read_entries(path: Path) -> list[Entry]:
    """Return the entries in a file. Raises ConfigurationError."""
    return parse_entries(read_document(path))


def read_document(path: Path) -> dict[str, Any]:
    """Return the settings in a file by name, unchecked. Raises ConfigurationError."""
    try:
        return read_toml(path)
    except OSError as error:
        raise ConfigurationError(f"cannot read {path}: {error.strerror}") from error
    except (ValueError, RecursionError) as error:
        raise ConfigurationError(f"{path} is not TOML in UTF-8: {error}") from error


def parse_entries(document: object) -> list[Entry]:
    """Return the entries, from their settings by name. Raises ConfigurationError."""
    if not isinstance(document, Mapping):
        raise ConfigurationError(
            "write each service or job as a name with its settings, like "
            "heater: {local_files: false}"
        )
    entries: list[Entry] = []
    for name, settings in document.items():
        try:
            entry = _entry(str(name).removesuffix(".service"), {} if settings is None else settings)
        except ValueError as error:
            raise ConfigurationError(f"the service or job {name!r}: {error}") from error
        for other in entries:
            has_same_address = bool(entry.address) and entry.address == other.address
            if entry.name == other.name or has_same_address:
                raise ConfigurationError(f"{entry.title} has the name or address of {other.name}")
        entries.append(entry)
    return entries


def local_files_by_name(document: Mapping[str, Any]) -> dict[str, bool]:
    """Return LOCAL_FILES for each entry that has this setting. The document must be valid."""
    return {
        name.removesuffix(".service"): _yes_or_no(settings[LOCAL_FILES])
        for name, settings in document.items()
        if LOCAL_FILES in settings
    }


def entries_text(entries: Sequence[Entry]) -> str:
    """Return TOML from which `read_entries` gets these entries."""
    tables = []
    for entry in entries:
        settings: dict[str, Any] = {
            key: str(value) if isinstance(value, float) else value
            for key, value in entry._asdict().items()
            if key != "name" and value != Entry._field_defaults[key]
        }
        settings["unit"] = None if entry.unit else False
        tables.append(format_table(f'["{entry.name}"]', **settings))
    return "\n".join(tables)


def check_boards(entries: Sequence[Entry], members: Sequence[str]) -> None:
    """Raise ConfigurationError if an entry names a board that is not among `members`."""
    for entry in entries:
        unknown = sorted(set(entry.boards) - set(members))
        if unknown:
            raise ConfigurationError(
                f"{entry.title}: there is no board {unknown[0]!r}, only {', '.join(members)}"
            )
        if entry.prefer is not None and entry.prefer not in members:
            raise ConfigurationError(
                f"{entry.title}: there is no board {entry.prefer!r}, "
                f"only {', '.join(members)}. Change or delete `prefer`"
            )


def _entry(name: str, settings: object) -> Entry:
    if name in _SETTINGS and not isinstance(settings, Mapping):
        raise ValueError("this is a setting, so it belongs below the name of a service or job")
    if not NAME.fullmatch(name) or name.endswith(OTHER_UNIT_TYPES):
        raise ValueError("the name must be that of a service, like mosquitto")
    if not isinstance(settings, Mapping):
        raise ValueError("write its settings as NAME: VALUE, or {} for none")  # noqa: TRY004
    values = {}
    for key, value in settings.items():
        if key not in _SETTINGS:
            raise ValueError(f"there is no setting {key!r}, only {', '.join(_SETTINGS)}")
        try:
            values[key] = _SETTINGS[key](value)
        except (ValueError, UsageError) as error:
            raise ValueError(f"{key}: {error}") from error
    has_local_files = values.pop(LOCAL_FILES, False)
    entry = Entry(name, f"{name}.service" if values.pop("unit", True) else "", **values)
    if entry.unit and NEEDED_EVERYWHERE.fullmatch(name):
        raise ValueError("every board needs this unit")
    if not entry.unit and (not entry.address or values.keys() & {"calendar", "start_s", "stop_s"}):
        raise ValueError("without a unit it needs an address, and has no calendar or times")
    if entry.calendar and values.keys() & {"address", "check", "start_s"}:
        raise ValueError("with a calendar it is a job, which has no address, check or start_s")
    if has_local_files and not entry.is_service_with_unit:
        raise ValueError(f"only a service with a unit has {LOCAL_FILES}")
    if entry.prefer is not None:
        if entry.calendar:
            raise ValueError("a job has no `prefer`. To limit it to some boards, use `boards`")
        if not entry.is_for(entry.prefer):
            raise ValueError(
                f"prefer: {entry.prefer} is not among its boards, {', '.join(entry.boards)}"
            )
    return entry


def _text(value: object) -> str:
    # YAML reads 13:00 as the number 780.
    if not isinstance(value, str) or not value.strip() or "\0" in value:
        raise ValueError("write a text in quotes")
    return value.strip()


def _yes_or_no(value: object, advice: str = "write true or false") -> bool:
    if str(value).lower() not in ("true", "false"):
        raise ValueError(advice)
    return str(value).lower() == "true"


def _truth(value: object) -> bool:
    return _yes_or_no(value, "write false for an address alone. A service is named like its unit")


def _address(value: object) -> str:
    try:
        # Users of keepalived add the length of the subnet, which the routes tell us.
        address = IPv4Address(re.sub(r"/\d\d?$", "", _text(value)))
    except ValueError:
        raise ValueError(f"write an IPv4 address like 192.168.1.50, not {value!r}") from None
    if address.is_loopback or address.is_multicast or address.is_unspecified or address.is_reserved:
        raise ValueError(f"a board cannot have {address}")
    return str(address)


def _boards(value: object) -> tuple[str, ...]:
    names = value.replace(",", " ").split() if isinstance(value, str) else value
    if not isinstance(names, list) or not names:
        raise ValueError("name at least one board, like [pi1, pi2]")
    return tuple(sorted(set(map(str, names))))


def _board(value: object) -> str:
    if not isinstance(value, str) or not re.fullmatch(r"[^\s,]+", value.strip()):
        raise ValueError("name one board, like pi1")
    return value.strip()


def _calendar(value: object) -> str:
    if isinstance(value, list):
        raise ValueError(  # noqa: TRY004
            'a job has one calendar, not a list. Write "06,18:30" for 06:30 and 18:30. '
            "Times with different minutes need a job each"
        )
    return " ".join(_text(value).split())


def _seconds(value: object) -> float:
    if not 1 <= (seconds := parse_duration_s(str(value))) <= LONGEST_TIME_S:
        raise ValueError(f"write 1 to {LONGEST_TIME_S} seconds")
    return seconds


_SETTINGS: dict[str, Callable[[object], Any]] = {
    "address": _address,
    "check": _text,
    "calendar": _calendar,
    "boards": _boards,
    "unit": _truth,
    "start_s": _seconds,
    "stop_s": _seconds,
    "prefer": _board,
    LOCAL_FILES: _yes_or_no,
}
SETTING_NAMES = frozenset(_SETTINGS)
