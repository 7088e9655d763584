"""Make the units of this board match its entries. Each step can be repeated after a power cut."""

import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from raftpi.config.file import Config
from raftpi.errors import ConfigurationError, UsageError
from raftpi.one_board.entries import LOCAL_FILES, Entry, check_boards
from raftpi.one_board.install import dependents, edits, marks, quadlets
from raftpi.one_board.install.marks import Mark
from raftpi.one_board.jobs import calendar
from raftpi.one_board.jobs.job import new_run
from raftpi.one_board.network.address import Address
from raftpi.one_board.record_file import cluster_error
from raftpi.one_board.rules.holder import HOLDS
from raftpi.one_board.systemd import unit_files, unit_state
from raftpi.one_board.systemd.unit_files import Units
from raftpi.one_board.systemd.unit_state import is_stopped, properties
from raftpi.system.durable_file import replace_file
from raftpi.system.systemctl import systemctl
from raftpi.transport.resolver import last_addresses, look_up_all

LOOKUP_WAIT_S = 3.0
SHOWN_TIME_COUNT = 3


class Kind(StrEnum):
    """What a change does. `apply --json` prints these values, and the role decides by them."""

    DROP = "drop"
    INSTALL = "install"  # of an entry that is new, or has other settings
    UPDATE = "update"  # of what systemd knows; all goes on running
    STOP_COPY = "stop_copy"
    WRITE_ENTRIES = "write_entries"
    DELETE_ENTRIES = "delete_entries"
    START = "start"
    RESTART_HOLDER = "restart_holder"
    RESTART_UNIT = "restart_unit"


class Change(NamedTuple):
    """One step of `apply`.

    `make` raises RaftpiError and OSError. Call it before you ask for the next change.
    """

    kind: Kind
    text: str
    make: Callable[[], object]


def check_entries(entries: Sequence[Entry], config: Config) -> None:
    """Raise ConfigurationError for an entry that does not fit this cluster or this board."""
    check_boards(entries, [member.name for member in config.members])
    for entry in entries:
        try:
            _check_entry(entry, config)
        except UsageError as error:
            raise ConfigurationError(f"{entry.title}: {error}") from error


def _check_entry(entry: Entry, config: Config) -> None:
    if entry.calendar and new_run(entry.calendar).next == calendar.NEVER:
        raise UsageError(f"the calendar {entry.calendar!r} has no time in the future")
    if entry.address and (owner := _owner_of(entry.address, config)):
        raise UsageError(f"{entry.address} is the address of {owner}. Choose a free one")
    # Later the holder refuses it, so that the other entries still start.
    is_new = not unit_files.is_installed(entry, config.me.name)
    if entry.unit and is_new and (mistake := unit_state.misnamed(entry.unit)):
        raise UsageError(mistake)


def _owner_of(address: str, config: Config) -> str | None:
    words = ["ip", "-4", "-oneline", "address", "show", "to", address, "-deprecated"]
    if subprocess.run(words, capture_output=True, check=False).stdout:
        return config.me.name
    hosts = {urlsplit(member.peer).hostname or "": member.name for member in config.members}
    # A board resolves its own name to all its addresses.
    look_up_all([host for host, name in hosts.items() if name != config.me.name], LOOKUP_WAIT_S)
    owners = [name for host, name in hosts.items() if address in (host, *last_addresses(host))]
    if owners:
        return owners[0]
    return Address(address).other_use() or None


def schedule_notes(entries: Sequence[Entry], board: str) -> list[str]:
    """Return a sentence with the next times of each job that is new, or has other settings."""
    notes = []
    for entry in entries:
        if entry.calendar and not unit_files.is_installed(entry, board):
            times = calendar.next_times(entry.calendar, SHOWN_TIME_COUNT)
            notes.append(f"the job {entry.name} is next due at {', '.join(times)}")
    return notes


def dropped_names(entries: Sequence[Entry]) -> list[str]:
    """Return the names that are installed, but not among `entries`."""
    return sorted(unit_files.installed_names() - {entry.name for entry in entries})


def dropped_jobs(entries: Sequence[Entry]) -> list[str]:
    """Return the names that have a timer on this board, but are no jobs among `entries`."""
    names = unit_files.installed_names() - {entry.name for entry in entries if entry.calendar}
    return sorted(name for name in names if Units(name).timer in Units(name).installed())


def drop_changes(entries: Sequence[Entry]) -> Iterator[Change]:
    """Yield what ends the entries that are installed, but not among `entries`."""
    for name in dropped_names(entries):
        yield Change(Kind.DROP, f"stop, disable and drop {name}", partial(_replace, name, {}))


def guard_changes(entries: Sequence[Entry], board: str, timing_name: str) -> Iterator[Change]:
    """Yield what ends changed entries, installs the files, and stops other copies."""
    for entry in entries:
        name = entry.name
        own = Units(name)
        files = unit_files.wanted_files(entry, board, timing_name)
        if not unit_files.is_installed(entry, board):
            text = f"install the units for {name}"
            yield Change(Kind.INSTALL, text, partial(_replace, name, files))
        elif own.installed() != files or _needs_reload(entry):
            yield Change(Kind.UPDATE, f"update the units for {name}", partial(_write, files))
        if entry.unit and not is_stopped(entry.unit) and is_stopped(own.fence):
            text = f"stop {name}, which runs without the lock"
            yield Change(Kind.STOP_COPY, text, partial(_stop, entry.unit))
    # Otherwise the warnings would be about what these units were before.
    if edited := dependents.not_reloaded(entries):
        text = f"update systemd with the edited {', '.join(edited)}"
        yield Change(Kind.UPDATE, text, partial(systemctl, "daemon-reload"))


def local_files_changes(entries: Sequence[Entry], answers: Mapping[str, bool]) -> Iterator[Change]:
    """Yield what stores the setting `local_files` of each service. `answers` has it by name."""
    for entry in entries:
        answer = answers.get(entry.name) if entry.is_service_with_unit else None
        if marks.local_files(entry.name) != answer:
            value = "not set" if answer is None else str(answer).lower()
            text = f"note that {LOCAL_FILES} of {entry.name} is {value}"
            yield Change(Kind.UPDATE, text, partial(marks.set_local_files, entry.name, answer))


def reload_new_units(entries: Sequence[Entry]) -> None:
    """Let systemd read the edited units of new entries, so that a repair ends their refusal."""
    if any(entry.unit and marks.is_new(entry) and _needs_reload(entry) for entry in entries):
        systemctl("daemon-reload")


def names_to_accept(entries: Sequence[Entry]) -> list[str]:
    """Return the entries that count as new, apart from those whose unit is still missing."""
    return [
        entry.name
        for entry in entries
        if marks.has_mark(entry.name, Mark.NEW) and not unit_state.load_failure(entry.unit)
    ]


def accept_new_units(entries: Sequence[Entry]) -> None:
    """Let the entries of `names_to_accept` no longer count as new."""
    for name in names_to_accept(entries):
        marks.set_mark(name, Mark.NEW, is_set=False)


def start_changes(entries: Sequence[Entry], config: Config, *, may_move: bool) -> Iterator[Change]:
    """Yield what starts the entries, and restarts outdated or cut-off holders and edited services.

    If all boards first do this without `may_move`, a new release or timing moves each entry once.
    """
    for entry in entries:
        if not entry.is_for(config.me.name):
            continue
        own = Units(entry.name)
        unit = own.timer if entry.calendar else own.holder
        if properties(unit, "UnitFileState", "ActiveState") != ["enabled", "active"]:
            start = partial(systemctl, "enable", "--now", unit)
            yield Change(Kind.START, f"enable and start {unit}", start)
        # Each run of a job has a new holder, and starts the unit as it is then.
        if not entry.calendar:
            yield from _restarts(entry, config, may_move=may_move)


def _restarts(entry: Entry, config: Config, *, may_move: bool) -> Iterator[Change]:
    holder = Units(entry.name).holder
    process_id, status = properties(holder, "MainPID", "StatusText")
    if status == HOLDS and not may_move:
        return
    restart = partial(systemctl, "restart", holder)
    if news := _news_for(process_id, config.cluster.timing_name):
        yield Change(Kind.RESTART_HOLDER, f"restart {holder} with {news}", restart)
    elif cluster_error(config, entry.name):
        text = f"restart {holder}, which cannot reach the cluster"
        yield Change(Kind.RESTART_HOLDER, text, restart)
    elif may_move and edits.runs_old_unit(entry):
        text = f"restart {entry.name}, whose unit was edited"
        yield Change(Kind.RESTART_UNIT, text, partial(edits.restart, entry))


def _news_for(process_id: str, timing_name: str) -> str | None:
    """Return what a holder would get by a restart, or None if it is up to date or does not run."""
    try:
        environment = Path("/proc", process_id, "environ").read_bytes().split(b"\0")
    except (FileNotFoundError, ProcessLookupError):
        return None
    if unit_files.RELEASE.encode() not in environment:
        return "this release"
    if unit_files.timing_variable(timing_name).encode() not in environment:
        return f"the timing {timing_name}"
    return None


def _needs_reload(entry: Entry) -> bool:
    names = filter(None, [entry.unit, Units(entry.name).holder])
    return any(properties(name, "NeedDaemonReload") == ["yes"] for name in names)


def _replace(name: str, files: dict[str, str]) -> None:
    """End all that runs for an entry, and give it these files."""
    own = Units(name)
    surplus = [path for path in own.installed() if path not in files]
    ended = [own.timer, own.holder, own.fence]
    if own.guard in files and not {own.guard, own.fence}.intersection(own.installed()):
        marks.set_mark(name, Mark.NEW, is_set=True)
    if own.guard not in files and {own.guard, own.fence}.intersection(surplus):
        ended += [f"{name}.{kind}" for kind in ("timer", "socket", "path", "service")]
        quadlets.disable(f"{name}.service")
    for unit in ended:
        if properties(unit, "UnitFileState") == ["enabled"]:
            systemctl("disable", "--no-reload", unit)
        _stop(unit)
    systemctl("reset-failed", *ended, may_fail=True)
    for path in surplus:
        (unit_files.DIRECTORY / path).unlink()
    if own.guard not in files:
        for mark in Mark:
            marks.set_mark(name, mark, is_set=False)
    with suppress(OSError):  # it may have other files
        (unit_files.DIRECTORY / own.guard).parent.rmdir()
    _write(files)


def _stop(unit: str) -> None:
    # Even for a stopped unit, systemd would stop all units that require it.
    if not is_stopped(unit):
        systemctl("stop", unit)
        systemctl("kill", "--signal=KILL", unit, may_fail=True)  # for KillMode=process


def _write(files: dict[str, str]) -> None:
    for name, text in files.items():
        (unit_files.DIRECTORY / name).parent.mkdir(exist_ok=True)
        replace_file(unit_files.DIRECTORY / name, text.encode(), mode=0o644)
    systemctl("daemon-reload")
