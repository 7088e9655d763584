"""Find the keys, tokens and people that the inventory has lost, and that a board still accepts.

A command may end before it has seen the boards, or without one of them. So this clone keeps what
the boards have granted, until it has seen all members without it.
"""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from installer.computer import inventory, notes
from installer.facts import access, members, settings
from installer.facts.access import Grants
from installer.facts.members import current
from installer.facts.state import State, Table
from installer.playbooks import Ansible
from installer.rules.record import identity
from installer.rules.variables import as_list
from raftpi.errors import UsageError

UNKNOWN = "every key, token and user as before, because the inventory cannot be read"
UNTIL_HEARD = " (only on a board that has not heard of the removal from another)"


class Outcome(NamedTuple):
    """`last_line` is "Still accepted: …", or "" if every removal is in effect.

    `people` have left the group raftpi on a board since this clone last saw it.
    """

    last_line: str
    people: Collection[str] = ()


class Listing(NamedTuple):
    """The keys and tokens of the inventory, and its people by host."""

    entries: Sequence[Table]
    people: Mapping[str, Sequence[str]]


def outcome(ansible: Ansible, *, may_log_in: bool) -> Outcome:
    """Return what has become of the removals, at the end of a command. Raises OSError."""
    accepted = notes.read_granted()
    for states in ansible.descriptions:
        accepted |= _granted(current(states))
    if not accepted or not inventory.exists():
        return Outcome("")
    listing = _listing(ansible)
    wanted = _wanted(listing, accepted, _latest(ansible)) if listing else None
    if may_log_in and ansible.is_outdated and accepted.keys() - (wanted or set()):
        # A playbook has failed, perhaps only after the removal.
        with suppress(UsageError):
            ansible.describe([one.board for one in _latest(ansible)])
    states = [] if ansible.is_outdated else current(_latest(ansible))
    hosts = tuple(access.person("", one.board.name) for one in states)
    unseen = {} if members.are_all(states) else accepted
    gone = accepted.keys() - _granted(states).keys() - (wanted or set())
    people = {one.rpartition(" on ")[0] for one in gone if one.endswith(hosts)}
    accepted = {one: unseen[one] for one in unseen if not one.endswith(hosts)} | _granted(states)
    notes.write_granted(accepted)
    if wanted is None:
        return Outcome(f"Still accepted: {UNKNOWN}")
    told = {one for state in _latest(ansible) for one in state.removed}
    labels = [
        sorted({accepted[one] for one in accepted.keys() - wanted if (one in told) == is_told})
        for is_told in (False, True)
    ]
    parts = [", ".join(labels[0]), ", ".join(labels[1]) + UNTIL_HEARD * bool(labels[1])]
    line = f"Still accepted: {'; '.join(filter(None, parts))}" if any(parts) else ""
    return Outcome(line, people)


def _latest(ansible: Ansible) -> list[State]:
    return [*{one.board.name: one for states in ansible.descriptions for one in states}.values()]


def _granted(states: Sequence[State]) -> Grants:
    people = {
        access.person(name, state.board.name): access.person_label(name)
        for state in settings.with_staying_people(
            states, notes.read_applied(), notes.read_granted()
        )
        for name in state.people
        if name not in state.staying_people
    }
    return {identity(one): access.label(one) for one in access.replaced(states)} | people


def _listing(ansible: Ansible) -> Listing | None:
    """Return None if the inventory cannot be read."""
    states = _latest(ansible)
    if members.are_all(states):
        return Listing(access.wanted(states), {one.board.name: one.wanted.people for one in states})
    if not ansible.inventories:  # it has a syntax error, which was reported already
        return None
    try:
        found = ansible.describe_access()
    except UsageError:
        return None
    entries = [entry for one in found for entry in one["entries"]]
    return Listing(entries, {one["host"]: as_list(one["people"]) for one in found})


def _wanted(listing: Listing, accepted: Grants, states: Sequence[State]) -> set[str]:
    """Return the names in `Grants` that are no removals.

    To delete a board in the inventory removes none of its people. They count as removed only if
    that board is still a member, and the inventory has them on no other board.
    """
    people = {access.person(name, host) for host, names in listing.people.items() for name in names}
    anywhere = {name for names in listing.people.values() for name in names}
    member_names = {one["name"] for one in members.in_files(current(states))}
    for grant in accepted:
        name, _, host = grant.partition(" on ")
        if host and host not in listing.people and (name in anywhere or host not in member_names):
            people.add(grant)
    return {*map(identity, listing.entries), *people}
