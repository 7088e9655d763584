"""Run partial.yml: the changes that do not need all boards.

It is for a run in which a board is off, and for each run that has to stop but takes access away.
"""

import json
from collections.abc import Sequence
from typing import NoReturn

from installer import access, cards, members, paths, plan, yaml_text
from installer.board import Board
from installer.session import Session
from installer.state import State
from raftpi.errors import UsageError


def stop(
    session: Session, states: Sequence[State], listed: Sequence[Board], reason: str
) -> NoReturn:
    """End the command for this `reason`, but take access away first. Raises UsageError.

    `states` are those of the boards that can be changed, and `listed` all boards of the inventory.
    """
    hosts = _hosts(states, listed)
    if not hosts or not access.takes_away(states):
        raise UsageError(f"{reason}\nNo board was changed.")
    print(f"{reason}\n\nBut the inventory takes access away, which must not wait.")
    play(session, states, listed)
    if session.request.is_dry:
        raise UsageError(f"{reason}\nNo board was changed.")
    raise UsageError(f"{reason}\nThen run the same command again. Only the plan above was applied.")


def play(session: Session, states: Sequence[State], listed: Sequence[Board]) -> list[State]:
    """Apply these changes to the members that are beyond doubt. Return the states after that."""
    request, hosts = session.request, _hosts(states, listed)
    off = [one for one in listed if one.id and one.name not in hosts]
    if off:
        print(f"These boards count as off: {', '.join(one.name for one in off)}.")
    steps = yaml_text.indented(plan.partial_steps(states, has_messages=not session.outdated), 4)
    print("\n".join([f"Plan, only for {', '.join(hosts)}:", *steps]))
    _, removed = access.changes(states)
    if removed and request.can_agree and not request.is_dry:
        request.confirm("Go on?")
    # Ansible takes the last --limit, and has no way to intersect two lists.
    limit = [request.limit, *(f"!{one.name}" for one in off)] if request.limit else hosts
    options = [*cards.options(session.contradictions), "--limit", ",".join(limit)]
    if session.outdated:
        options += ["-e", json.dumps({"_raftpi_keeps_settings": True})]
    session.ansible.inventories = [paths.INVENTORY]
    after = session.play(states, ["partial"], options)
    # Otherwise these lines would ask for the settings of the outdated inventory.
    if not session.outdated:
        session.left += plan.left_after_partial(after, off)
    return after


def _hosts(states: Sequence[State], listed: Sequence[Board]) -> list[str]:
    # With --limit, `states` may have a board whose card is in doubt.
    doubtful = cards.doubtful_hosts(cards.contradictions(listed, states))
    return [one for one in members.certain_hosts(states) if one not in doubtful]
