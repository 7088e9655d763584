"""Make the units of this board match its entries. Each step can be repeated after a power cut."""

import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from raftpi.config.file import Config
from raftpi.errors import ConfigurationError, UsageError
from raftpi.one_board import calendar, units
from raftpi.one_board.address import Address
from raftpi.one_board.entries import Entry, check_boards
from raftpi.one_board.holder import HOLDS
from raftpi.one_board.job import new_run
from raftpi.one_board.units import Units, is_stopped, properties, systemctl
from raftpi.system.durable_file import replace_file
from raftpi.transport.resolver import last_addresses, look_up_all

LOOKUP_WAIT_S = 3.0


class Change(NamedTuple):
    """`make` raises RaftpiError and OSError. Call it before you ask for the next change."""

    text: str
    make: Callable[[], object]


def check_entries(entries: Sequence[Entry], config: Config) -> None:
    """Raise ConfigurationError for an entry that does not fit this cluster or this board."""
    check_boards(entries, [member.name for member in config.members])
    for entry in entries:
        try:
            _check_entry(entry, config)
        except UsageError as error:
            raise ConfigurationError(f"the entry {entry.name!r}: {error}") from error


def _check_entry(entry: Entry, config: Config) -> None:
    if entry.calendar and new_run(entry.calendar).next == calendar.NEVER:
        raise UsageError(f"the calendar {entry.calendar!r} has no time in the future")
    if entry.address and (owner := _owner_of(entry.address, config)):
        raise UsageError(f"{entry.address} is the address of {owner}. Choose a free one")
    # Later the holder refuses it, so that the other entries still start.
    is_new = not units.is_installed(entry, config.me.name)
    if entry.unit and is_new and (mistake := units.misnamed(entry.unit)):
        raise UsageError(mistake)


def _owner_of(address: str, config: Config) -> str:
    words = ["ip", "-4", "-oneline", "address", "show", "to", address, "-deprecated"]
    if subprocess.run(words, capture_output=True, check=False).stdout:
        return config.me.name
    hosts = {urlsplit(member.peer).hostname or "": member.name for member in config.members}
    # A board resolves its own name to all its addresses.
    look_up_all([host for host, name in hosts.items() if name != config.me.name], LOOKUP_WAIT_S)
    owners = [name for host, name in hosts.items() if address in (host, *last_addresses(host))]
    return owners[0] if owners else Address(address).other_use()


def dropped_names(entries: Sequence[Entry]) -> list[str]:
    """Return the names that are installed, but not among `entries`."""
    return sorted(units.installed_names() - {entry.name for entry in entries})


def guard_changes(entries: Sequence[Entry], board: str) -> Iterator[Change]:
    """Yield what ends dropped and changed entries, installs the files, and stops other copies."""
    for name in dropped_names(entries):
        yield Change(f"stop, disable and drop {name}", partial(_replace, name, {}))
    for entry in entries:
        name, own, files = entry.name, Units(entry.name), units.wanted_files(entry, board)
        if not units.is_installed(entry, board):
            yield Change(f"install the units for {name}", partial(_replace, name, files))
        elif own.installed() != files or _needs_reload(entry):
            yield Change(f"update the units for {name}", partial(_write, files))
        if entry.unit and not is_stopped(entry.unit) and is_stopped(own.fence):
            yield Change(f"stop {name}, which runs without the lock", partial(_stop, entry.unit))


def start_changes(entries: Sequence[Entry], board: str, *, may_move: bool) -> Iterator[Change]:
    """Yield what starts the entries, and restarts those of another release.

    If all boards first do this without `may_move`, an upgrade moves each entry once.
    """
    for entry in (one for one in entries if one.is_for(board)):
        unit = Units(entry.name).timer if entry.calendar else Units(entry.name).holder
        if properties(unit, "UnitFileState", "ActiveState") != ["enabled", "active"]:
            yield Change(f"enable and start {unit}", partial(systemctl, "enable", "--now", unit))
        process_id, status = properties(unit, "MainPID", "StatusText")
        if _is_outdated(process_id) and (may_move or status != HOLDS):
            yield Change(f"restart {unit} with this release", partial(systemctl, "restart", unit))


def _is_outdated(process_id: str) -> bool:
    with suppress(FileNotFoundError, ProcessLookupError):
        return units.RELEASE.encode() not in Path("/proc", process_id, "environ").read_bytes()
    return False


def _needs_reload(entry: Entry) -> bool:
    names = filter(None, [entry.unit, Units(entry.name).holder])
    return any(properties(name, "NeedDaemonReload") == ["yes"] for name in names)


def _replace(name: str, files: dict[str, str]) -> None:
    """End all that runs for an entry, and give it these files."""
    own = Units(name)
    surplus = [one for one in own.installed() if one not in files]
    ended = [own.timer, own.holder, own.fence]
    if own.guard not in files and {own.guard, own.fence}.intersection(surplus):
        ended += [f"{name}.{kind}" for kind in ("timer", "socket", "path", "service")]
    for unit in ended:
        if properties(unit, "UnitFileState") == ["enabled"]:
            systemctl("disable", "--no-reload", unit)
        _stop(unit)
    systemctl("reset-failed", *ended, may_fail=True)
    for path in surplus:
        (units.DIRECTORY / path).unlink()
    with suppress(OSError):  # it may have other files
        (units.DIRECTORY / own.guard).parent.rmdir()
    _write(files)


def _stop(unit: str) -> None:
    if not is_stopped(unit):
        systemctl("stop", unit)
        systemctl("kill", "--signal=KILL", unit, may_fail=True)  # for KillMode=process


def _write(files: dict[str, str]) -> None:
    for name, text in files.items():
        (units.DIRECTORY / name).parent.mkdir(exist_ok=True)
        replace_file(units.DIRECTORY / name, text.encode(), mode=0o644)
    systemctl("daemon-reload")
