"""Find the settings that an outdated inventory would set back.

A board's value that is not that of the inventory was either edited here, or applied from another
computer. So this clone keeps the hashes of the values that it has applied. While a run is not
finished, a board may have the value from before the run or that of the inventory, and both count.
"""

import hashlib
import json
from collections.abc import Sequence
from typing import NamedTuple, TypedDict

from installer import paths
from installer.members import current
from installer.rules.record import SETTINGS
from installer.rules.variables import as_list
from installer.state import State, Table
from raftpi.system.durable_file import replace_file

PEOPLE = "raftpi_people"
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
    found, applied = Differences({}, {}), _read()
    for state in states:
        own, present = applied.get(str(state.wanted.id)), _present(state, states)
        for name in SETTINGS:
            if not _is_explained(name, present, state.wanted.settings, own):
                kind = found.foreign if own else found.unrecorded
                kind.setdefault(name, []).append(state.wanted.name)
    return found


def remember(states: Sequence[State], *, accepts_all: bool = False) -> None:
    """Note the values of the inventory, and those that the boards still have. Raises OSError.

    Without `accepts_all`, the settings that `compare` returns stay as they are noted.
    """
    applied = _read()
    for state in (one for one in states if one.wanted.id):
        own, present = applied.get(str(state.wanted.id)), _present(state, states)
        both = (present, state.wanted.settings)
        names = [one for one in SETTINGS if accepts_all or _is_explained(one, *both, own)]
        if not own and len(names) < len(SETTINGS):
            continue
        own = own or Applied(hashes={}, people=[])
        hashes = own["hashes"] | {
            name: sorted({_hash(one, name) for one in both}) for name in names
        }
        people = {str(name) for one in both for name in as_list(one.get(PEOPLE))}
        applied[str(state.wanted.id)] = Applied(
            hashes={name: values for name, values in hashes.items() if values != [NOT_SET]},
            people=sorted(people) if PEOPLE in names else own["people"],
        )
    if applied != _read():
        text = f"{json.dumps(applied, indent=1)}\n"
        replace_file(paths.APPLIED_SETTINGS, text.encode(), mode=0o600)


def added_elsewhere(state: State) -> list[str]:
    """Return the people of a board whom the inventory lacks, and has never had. Raises OSError."""
    own = _read().get(str(state.wanted.id))
    if not own:
        return []
    return [one for one in state.people if one not in (*own["people"], *state.wanted.people)]


def _present(state: State, states: Sequence[State]) -> Table:
    """Return the settings that were last applied to a board, also if its SD card is new.

    For a board that is new to the cluster, these are the settings of the inventory.
    """
    sources = sorted(current(states), key=lambda one: one is not state)
    copies = (one.stored_settings(state.wanted.id) for one in sources)
    return next((one for one in copies if one is not None), state.wanted.settings)


def _is_explained(name: str, present: Table, wanted: Table, own: Applied | None) -> bool:
    noted = own["hashes"].get(name, [NOT_SET]) if own else []
    return _hash(present, name) in (_hash(wanted, name), *noted)


def _hash(settings: Table, name: str) -> str:
    if name not in settings:
        return NOT_SET
    return hashlib.sha256(json.dumps(settings[name], sort_keys=True).encode()).hexdigest()


def _read() -> dict[str, Applied]:
    """Return the content of the file, by raftpi_id. A missing or damaged file has none."""
    try:
        document = json.loads(paths.APPLIED_SETTINGS.read_bytes())
        return {
            number: Applied(hashes=dict(one["hashes"]), people=list(one["people"]))
            for number, one in document.items()
        }
    except (FileNotFoundError, ValueError, KeyError, TypeError, AttributeError):
        return {}
