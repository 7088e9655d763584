"""What makes an entry unsafe, and whether this board has such an entry already.

`apply` refuses a hazard, unless the board has the entry with that hazard already. The role decides
in the same way for all boards together. It asks for `local_files` itself, before any change.
"""

from collections.abc import Callable, Collection, Sequence
from enum import StrEnum
from typing import NamedTuple

from raftpi.config.file import Config
from raftpi.one_board.entries import Entry
from raftpi.one_board.install import marks
from raftpi.one_board.install.always_passes import check_hazard
from raftpi.one_board.install.containers import container_hazard
from raftpi.one_board.install.quadlets import pod_hazard
from raftpi.one_board.jobs import calendar
from raftpi.one_board.systemd.unit_files import is_installed


class Cause(StrEnum):
    """The part of an entry that can be unsafe."""

    CALENDAR = "calendar"
    CHECK = "check"
    CONTAINER = "container"
    FILES = "files"


class Hazard(NamedTuple):
    """Why the entry `name` is unsafe. `apply --json` prints these fields for the role.

    `text` has the remedy. `awaits_program` is true for the unit of a new entry, which the
    owner may still change after the guards are installed.
    """

    name: str
    cause: Cause
    text: str
    awaits_program: bool


# installer/rules/entries.py has the same text, because the role cannot import this package.
FILES_QUESTION = (
    "files do not move with a service, so choose for each: `local_files: false` if it keeps no "
    "state in files, `local_files: true` if each board may have its own files, or one board in its "
    "`boards` if it needs its files, as a database does. "
    "See docs/SERVICES.md#which-services-can-move"
)
# A board has a service with these hazards only once it has accepted the unit.
_IN_PROGRAM = (Cause.CONTAINER, Cause.FILES)
_FINDERS: dict[Cause, Callable[[Entry], str | None]] = {
    Cause.CALENDAR: lambda entry: calendar.misreading(entry.calendar),
    Cause.CHECK: check_hazard,
    Cause.CONTAINER: lambda entry: pod_hazard(entry.unit) or container_hazard(entry.unit),
    Cause.FILES: lambda _: FILES_QUESTION,
}


def find(entries: Sequence[Entry], answered: Collection[str], config: Config) -> list[Hazard]:
    """Return the hazards of the entries that this board may run. Raises RaftpiError and OSError.

    `answered` are the names of the entries that have the setting `local_files`.
    """
    found = []
    for entry in entries:
        if not entry.is_for(config.me.name):
            continue
        for cause in _settings_by_cause(entry, config):
            if cause is Cause.FILES and entry.name in answered:
                continue
            if text := _FINDERS[cause](entry):
                awaits_program = cause is Cause.CONTAINER and marks.is_new(entry)
                found.append(Hazard(entry.name, cause, f"{entry.name}: {text}", awaits_program))
    return found


def lines(found: Sequence[Hazard]) -> list[str]:
    """Return a line for each hazard, but only one for all services without `local_files`."""
    texts = [one.text for one in found if one.cause is not Cause.FILES]
    if names := [one.name for one in found if one.cause is Cause.FILES]:
        texts.append(f"{', '.join(names)}: {FILES_QUESTION}")
    return texts


def tolerated(
    entries: Sequence[Entry], installed: Sequence[Entry], config: Config
) -> list[tuple[str, Cause]]:
    """Return the names and causes for which `entries` change nothing that this board has already.

    `installed` are those of its one-board.toml. Raises RaftpiError and OSError.
    """
    by_name = {entry.name: entry for entry in installed}
    found = []
    for entry in entries:
        # The units also tell if one-board.toml is damaged.
        old = entry if is_installed(entry, config.me.name) else by_name.get(entry.name)
        if old is None:
            continue
        before = _settings_by_cause(old, config)
        for cause, setting in _settings_by_cause(entry, config).items():
            if before.get(cause) == setting and not (cause in _IN_PROGRAM and marks.is_new(entry)):
                found.append((entry.name, cause))
    return found


def _settings_by_cause(entry: Entry, config: Config) -> dict[Cause, str]:
    """Return the causes that can apply to an entry, each with the setting that decides."""
    settings = {Cause.CALENDAR: entry.calendar, Cause.CHECK: entry.check}
    if len(entry.boards or config.members) > 1:
        settings[Cause.CONTAINER] = entry.unit
        settings[Cause.FILES] = "" if entry.calendar else entry.unit
    return {cause: setting for cause, setting in settings.items() if setting}
