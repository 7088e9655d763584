"""Find the settings that an outdated inventory would set back.

This clone keeps the hashes of the values that it has applied. While a run is not finished, a board
may have the value from before the run or that of the inventory, and both count.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from statistics import mode
from typing import NamedTuple, TypedDict

from installer.facts.access import Grants, person
from installer.facts.foreign import is_foreign
from installer.facts.members import current
from installer.facts.state import State, Table
from installer.rules.record import SETTINGS, with_only_people
from installer.rules.variables import as_list

PEOPLE, PRIORITY = "raftpi_people", "raftpi_priority"
NAMES = (*SETTINGS, PRIORITY)
NOT_SET = ""


class Applied(TypedDict):
    """The `hashes` of each setting of one board, and the `people` in those values.

    A setting that is not listed was not set.
    """

    hashes: dict[str, list[str]]
    people: list[str]


class Difference(NamedTuple):
    """A setting whose value on a board is not from this inventory. None means that it is not set.

    Unless it `is_certain`, the clone has no record of that board, and so cannot tell.
    """

    name: str
    board: str
    present: object
    wanted: object
    is_certain: bool


def compare(states: Sequence[State], applied: Mapping[str, Applied]) -> list[Difference]:
    """Return the differences that no edit of this inventory explains."""
    found = []
    for state in states:
        own, present = applied.get(str(state.wanted.id)), _present(state, states)
        wanted = _wanted(state)
        found += [
            Difference(name, state.wanted.name, present[0].get(name), wanted.get(name), bool(own))
            for name in NAMES
            if not _is_explained(name, present, wanted, own)
        ]
    return found


def updated(
    applied: Mapping[str, Applied], states: Sequence[State], *, applies_inventory: bool = False
) -> dict[str, Applied]:
    """Return the record with the values that the boards have now, except those from elsewhere.

    A run that `applies_inventory` adds the values of the inventory, and those from elsewhere.
    """
    result = dict(applied)
    for state in (one for one in states if one.wanted.id):
        own, present = applied.get(str(state.wanted.id)), _present(state, states)
        wanted = _wanted(state)
        # A run that applies no settings still drops the people who leave.
        values = [*present, *(with_only_people(one, state.wanted.people) for one in present)]
        values += [wanted] if applies_inventory else []
        names = [n for n in NAMES if applies_inventory or _is_explained(n, present, wanted, own)]
        if not values or (not own and len(names) < len(NAMES)):
            continue
        own = own or Applied(hashes={}, people=[])
        hashes = {name: sorted({_hash(one, name) for one in values}) for name in names}
        people = {str(name) for one in values for name in as_list(one.get(PEOPLE))}
        result[str(state.wanted.id)] = Applied(
            hashes={k: v for k, v in (own["hashes"] | hashes).items() if v != [NOT_SET]},
            people=sorted(people) if PEOPLE in names else own["people"],
        )
    return result


def with_staying_people(
    states: Sequence[State], applied: Mapping[str, Applied], granted: Grants
) -> list[State]:
    """Return the states for a run that applies no settings, and so keeps people from elsewhere.

    Without a record of a board, the inventory has had those whom this clone has seen there.
    """
    found = []
    for state in states:
        own = applied.get(str(state.wanted.id))
        seen = [one for one in state.people if person(one, state.board.name) in granted]
        remembered = own["people"] if own else seen
        staying = [one for one in state.people if is_foreign(one, state.wanted.people, remembered)]
        found.append(replace(state, staying_people=staying))
    return found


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
    remembered, hashes = own["hashes"].get(name, [NOT_SET]) if own else [], [_hash(wanted, name)]
    return not present or not all(
        is_foreign(_hash(one, name), hashes, remembered) for one in present
    )


def _hash(settings: Table, name: str) -> str:
    if name not in settings:
        return NOT_SET
    return hashlib.sha256(json.dumps(settings[name], sort_keys=True).encode()).hexdigest()
