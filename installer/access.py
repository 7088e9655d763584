"""Compare the client keys and tokens of the inventory with those of the boards.

An entry that only the boards have was deleted here on purpose, or added on another computer. So
this clone keeps the hashes of the entries that its inventory has had. The boards keep what was
removed.
"""

import hashlib
import json
from collections.abc import Iterable, Sequence

from installer import paths, role, yaml_text
from installer.state import State, Table, current
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file

OTHER_WAYS = """\
Or move the inventory away, and get that of the boards with: make boards BOARDS='{}'
If this inventory is right, add FORCE=1. No board was changed."""
REMOVED_BOARD = """\
{inventory} lists {name}, which was removed from the cluster.
This run would give it its access back, so no board was changed. Delete it in the inventory.
Or add it to the cluster again: make boards-add raftpi_board={name}"""


def check(states: Sequence[State]) -> None:
    """Raise UsageError if the inventory would undo a change that it does not know."""
    removed, known = removed_identities(states), _known() | {*map(_hash, wanted(states))}
    found = [
        f"{label(one)} was removed from the boards. "
        + _remedy(one, "Delete it in raftpi_clients.", states)
        for one in wanted(states)
        if role.identity(one) in removed
    ] + [
        f"{label(one)} was added or changed on the boards. "
        + _remedy(one, f"In raftpi_clients, write:\n      - {yaml_text.value(one)}", states)
        for one in _replaced([state for state in current(states) if state.record])
        if _hash(one) not in known and role.identity(one) not in removed
    ]
    if found:
        head = f"{paths.INVENTORY} is outdated:"
        last = OTHER_WAYS.format(" ".join(state.board.target for state in states))
        raise UsageError("\n".join([head, *yaml_text.indented([*dict.fromkeys(found)]), last]))


def check_boards(states: Sequence[State], *, joining: Sequence[State]) -> None:
    """Raise UsageError if the inventory lists a removed board that is not `joining` again.

    The playbooks let the members trust the keys of each board in the inventory.
    """
    with_data = [state for state in states if state.id and state.has_data]
    for state in (one for one in with_data if one.wanted.id and one not in joining):
        others = [{one["id"] for one in other.members} for other in with_data if other != state]
        # A single board may have missed the change.
        if 2 * sum(state.id not in ids for ids in others) > len(others):
            name = state.wanted.name
            raise UsageError(REMOVED_BOARD.format(inventory=paths.INVENTORY, name=name))


def remember(entries: Iterable[Table], *, are_applied: bool = False) -> None:
    """Note that the inventory has these entries. Raises OSError.

    When they `are_applied`, earlier ones are forgotten: only another computer can bring them back.
    """
    hashes = {*map(_hash, entries)} | (set() if are_applied else _known())
    if hashes != _known():
        replace_file(paths.KNOWN_ACCESS, "".join(f"{one}\n" for one in sorted(hashes)).encode())


def wanted(states: Sequence[State]) -> list[Table]:
    keys = [one for state in with_keys(states) for one in state.wanted.clients]
    return keys + [one for state in states for one in state.wanted.tokens]


def with_keys(states: Sequence[State]) -> list[State]:
    return [state for state in states if not state.wanted.is_insecure]


def removed_identities(states: Sequence[State]) -> set[str]:
    return {one for state in current(states) for one in state.record.get("removed", [])}


def changes(states: Sequence[State]) -> tuple[list[str], list[str]]:
    """Return the labels of the entries that are new or changed, and of those that are removed."""
    before, after = _replaced(current(states)), wanted(states)
    hashes, identities = {*map(_hash, before)}, {*map(role.identity, after)}
    return (
        sorted({label(one) for one in after if _hash(one) not in hashes}),
        sorted({label(one) for one in before if role.identity(one) not in identities}),
    )


def label(entry: Table) -> str:
    return f"the {'key' if 'public' in entry else 'token'} {yaml_text.value(entry.get('name'))}"


def _replaced(states: Sequence[State]) -> list[Table]:
    """Return the entries in those files of the boards that the playbook replaces."""
    tokens = [one for state in states if state.wanted.tokens_path for one in state.tokens]
    return [one for state in with_keys(states) for one in state.clients] + tokens


def _remedy(entry: Table, for_key: str, states: Sequence[State]) -> str:
    if "public" in entry:
        return for_key
    path = paths.PLAYBOOKS / max(state.wanted.tokens_path for state in states)
    return f"Move {path.resolve()} away, and the next run gets that of the boards."


def _known() -> set[str]:
    return set(paths.KNOWN_ACCESS.read_text().split()) if paths.KNOWN_ACCESS.exists() else set()


def _hash(entry: Table) -> str:
    rights = [entry.get("role", "ordinary"), entry.get("read", []), entry.get("write", [])]
    return hashlib.sha256(json.dumps([role.identity(entry), *rights]).encode()).hexdigest()
