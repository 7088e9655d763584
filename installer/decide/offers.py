"""Which access this computer lacks to a cluster that exists already."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from installer.facts import access
from installer.facts.gathered import OwnAccess
from installer.facts.state import State
from installer.rules.record import identity


class Offer(NamedTuple):
    """What to add to the inventory for the admin `name`."""

    name: str
    has_key: bool
    has_token: bool

    @property
    def parts(self) -> str:
        return " and ".join(["a key"] * self.has_key + ["a token"] * self.has_token)


def for_computer(states: Sequence[State], own: OwnAccess, token_file_count: int) -> Offer | None:
    """Return None if this computer lacks nothing, or if its key was removed."""
    listed = {*map(identity, access.wanted(states))}
    if own.key in access.removed_identities(states) - listed:
        return None
    needs_key = own.key not in listed and bool(access.with_keys(states))
    needs_token = token_file_count == 1 and not own.has_token and (needs_key or own.wants_token)
    return Offer(_unused_name(states), needs_key, needs_token) if needs_key or needs_token else None


def _unused_name(states: Sequence[State]) -> str:
    """Return the next of laptop, laptop-2 and so on. It fills no gap, which a lost one has left."""
    present = [one for state in states for one in (*state.members, *state.clients, *state.tokens)]
    pattern = rf"{access.CLIENT_NAME}(?:-(\d+))?"
    taken = [re.fullmatch(pattern, str(one.get("name"))) for one in present + access.wanted(states)]
    numbers = [int(match[1] or 1) for match in taken if match]
    if not numbers and not access.removed_identities(states):
        return access.CLIENT_NAME
    return f"{access.CLIENT_NAME}-{max(numbers, default=1) + 1}"
