"""Find the settings that an outdated inventory would set back.

A board's value that is not that of the inventory was either edited here, or applied from another
computer. So this clone keeps the hashes of the values that it has applied. While a run is not
finished, a board may have the value from before the run or that of the inventory, and both count.
"""

import hashlib
import json
from collections.abc import Sequence
from statistics import mode
from typing import NamedTuple, TypedDict

from installer import granted, paths
from installer.members import current
from installer.rules.record import SETTINGS, with_only_people
from installer.rules.variables import as_list
from installer.state import State, Table
from raftpi.system.durable_file import replace_file

PEOPLE, PRIORITY = "raftpi_people", "raftpi_priority"
NAMES = (*SETTINGS, PRIORITY)
NOT_SET = ""


class Applied(TypedDict):
    """The `hashes` of each setting of one board, and the `people` in those values.

    A setting that is not listed was not set.
    """

    hashes: dict[str, list[str]]
    people: list[str]


class Differences(NamedTuple):
    """The boards whose value is not that of the inventory, by the name of the setting.

    `foreign` values are not from this clone. For `unrecorded` values, the clone cannot tell.
    """

    foreign: dict[str, list[str]]
    unrecorded: dict[str, list[str]]


def compare(states: Sequence[State]) -> Differences:
    """Return the differences that no edit of this inventory explains. Raises OSError."""
    found, applied = Differences({}, {}), read()
    for state in states:
        own, present = applied.get(str(state.wanted.id)), _present(state, states)
        for name in NAMES:
            if not _is_explained(name, present, _wanted(state), own):
                kind = found.foreign if own else found.unrecorded
                kind.setdefault(name, []).append(state.wanted.name)
    return found


def remember(states: Sequence[State], *, accepts_all: bool = False) -> None:
    """Note the values of the inventory, and those that the boards still have. Raises OSError.

    Without `accepts_all`, the settings that `compare` returns stay as they are noted.
    """
    applied = read()
    for state in (one for one in states if one.wanted.id):
        own, present = applied.get(str(state.wanted.id)), _present(state, states)
        wanted = _wanted(state)
        names = [one for one in NAMES if accepts_all or _is_explained(one, present, wanted, own)]
        if not own and len(names) < len(NAMES):
            continue
        own = own or Applied(hashes={}, people=[])
        # A run that applies no settings still drops the people who leave.
        kept = [with_only_people(one, state.wanted.people) for one in present]
        possible = [wanted, *present, *kept]
        hashes = {name: sorted({_hash(one, name) for one in possible}) for name in names}
        people = {str(name) for one in possible for name in as_list(one.get(PEOPLE))}
        applied[str(state.wanted.id)] = Applied(
            hashes={k: v for k, v in (own["hashes"] | hashes).items() if v != [NOT_SET]},
            people=sorted(people) if PEOPLE in names else own["people"],
        )
    write(applied)


def added_elsewhere(state: State) -> list[str]:
    """Return the people of a board whom the inventory lacks, and has not had. Raises OSError.

    Without hashes, it has had those whom this clone has seen on the board before.
    """
    if own := read().get(str(state.wanted.id)):
        known = own["people"]
    else:
        seen = granted.read()
        known = [one for one in state.people if granted.person(one, state.board.name) in seen]
    return [one for one in state.people if one not in (*known, *state.wanted.people)]


def read() -> dict[str, Applied]:
    """Return the content of the file, by raftpi_id. A missing or damaged file has none."""
    try:
        document = json.loads(paths.APPLIED_SETTINGS.read_bytes())
        return {
            number: Applied(hashes=dict(one["hashes"]), people=list(one["people"]))
            for number, one in document.items()
        }
    except (FileNotFoundError, ValueError, KeyError, TypeError, AttributeError):
        return {}


def write(applied: dict[str, Applied]) -> None:
    """Replace the content of the file. Raises OSError."""
    if applied != read():
        text = f"{json.dumps(applied, indent=1)}\n"
        replace_file(paths.APPLIED_SETTINGS, text.encode(), mode=0o600)


def _wanted(state: State) -> Table:
    return {**state.wanted.settings, **_priority(state.wanted.priority)}


def _present(state: State, states: Sequence[State]) -> list[Table]:
    """Return the copies of the settings that were last applied to a board.

    Its own copy counts alone. For a new SD card, the others have copies, which may be older.
    """
    number, copies = state.wanted.id, {}
    listed = [one for source in current(states) for one in source.members if one["id"] == number]
    # A change reaches all boards. A single raftpi.toml that differs is damaged, and gets repaired.
    priorities = [one.get("priority", 0) for one in listed]
    priority = (
        state.wanted.priority if state.wanted.priority in priorities else mode(priorities or [0])
    )
    for source in current(states):
        if (settings := source.stored_settings(number)) is not None:
            copies[source.board.name] = {**settings, **_priority(priority)}
    return [copies[state.board.name]] if state.board.name in copies else [*copies.values()]


def _priority(value: int) -> Table:
    """Return it as a setting. The boards keep it in raftpi.toml, and not in inventory.json."""
    return {PRIORITY: value} if value else {}


def _is_explained(name: str, present: Sequence[Table], wanted: Table, own: Applied | None) -> bool:
    noted = own["hashes"].get(name, [NOT_SET]) if own else []
    return not present or any(_hash(one, name) in (_hash(wanted, name), *noted) for one in present)


def _hash(settings: Table, name: str) -> str:
    if name not in settings:
        return NOT_SET
    return hashlib.sha256(json.dumps(settings[name], sort_keys=True).encode()).hexdigest()
