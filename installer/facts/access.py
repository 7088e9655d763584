"""Compare the client keys, tokens and people of the inventory with those of the boards."""

import hashlib
import json
from collections.abc import Sequence

from installer import yaml_text
from installer.facts.members import current
from installer.facts.state import State, Table
from installer.rules import access as access_rules
from installer.rules import record as record_rules
from installer.rules.access import Access
from installer.rules.record import identity

CLIENT_NAME = "laptop"
# How messages name each key, token and person, by a public key, a hash, or "USER on HOST".
Grants = dict[str, str]


def wanted(states: Sequence[State]) -> list[Table]:
    keys = [one for state in with_keys(states) for one in state.wanted.clients]
    return keys + [one for state in states for one in state.wanted.tokens]


def with_keys(states: Sequence[State]) -> list[State]:
    return [state for state in states if not state.wanted.is_insecure]


def removed_identities(states: Sequence[State]) -> set[str]:
    lists = [[*state.record.get("removed", []), *state.removed] for state in current(states)]
    return {one for entries in lists for one in entries}


def changes(states: Sequence[State]) -> tuple[list[str], list[str]]:
    """Return the labels of the entries that are new or changed, and of those that are removed."""
    before, after = replaced(current(states)), wanted(states)
    hashes, identities = {*map(digest, before)}, {*map(identity, after)}
    return (
        sorted({label(one) for one in after if digest(one) not in hashes}),
        sorted({label(one) for one in before if identity(one) not in identities})
        + _leaving_people(states),
    )


def takes_away(states: Sequence[State]) -> bool:
    """Return whether the inventory removes a key, a token or a person, or limits rights."""
    return any(
        access_rules.takes_away(
            Access(replaced([one]), one.people), Access(wanted([one]), _staying(one))
        )
        for one in current(states)
    )


def label(entry: Table) -> str:
    return f"the {'key' if 'public' in entry else 'token'} {yaml_text.value(entry.get('name'))}"


def person(name: str, host: str) -> str:
    """Return the name in `Grants`. No key or hash has a space."""
    return f"{name} on {host}"


def person_label(name: str) -> str:
    return f"the user {yaml_text.value(name)} (group raftpi)"


def replaced(states: Sequence[State]) -> list[Table]:
    """Return the entries in those files of the boards that the playbook replaces."""
    tokens = [one for state in states if state.wanted.tokens_path for one in state.tokens]
    return [one for state in with_keys(states) for one in state.clients] + tokens


def _leaving_people(states: Sequence[State]) -> list[str]:
    names = {name for one in current(states) for name in {*one.people} - {*_staying(one)}}
    return sorted(map(person_label, names))


def _staying(state: State) -> list[str]:
    return [*state.wanted.people, *state.staying_people]


def digest(entry: Table) -> str:
    """Return the hash of a key or token with its rights."""
    rights = record_rules.rights(entry)
    return hashlib.sha256(json.dumps([identity(entry), *rights]).encode()).hexdigest()
