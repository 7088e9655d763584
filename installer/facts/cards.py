"""Compare the SD cards with the inventory, by the rule of rules/cards.py."""

import json
from collections.abc import Sequence

from installer.facts import members
from installer.facts.board import Board
from installer.facts.state import State
from installer.rules import cards as card_rules
from installer.rules.cards import Contradiction


def contradictions(listed: Sequence[Board], states: Sequence[State]) -> list[Contradiction]:
    """Return those of the `states`. `listed` are all boards, also those that are off."""
    boards = [
        {"host": one.name, "id": one.id, "name": one.member_name, "address": one.address}
        for one in listed
        if one.id
    ]
    cards = {one.board.name: one.card for one in states if one.card}
    return list(card_rules.contradictions(boards, cards, members.ids(members.of_leader(states))))


def without_doubt(states: Sequence[State], found: Sequence[Contradiction]) -> list[State]:
    """Return the boards that do not count as off."""
    return [one for one in states if one.board.name not in doubtful_hosts(found)]


def doubtful_hosts(found: Sequence[Contradiction]) -> list[str]:
    """Return the hosts that count as off. One with a wrong name or address is the right node."""
    return list(card_rules.doubtful_hosts(one for one in found if one["is_about_id"]))


def options(found: Sequence[Contradiction]) -> list[str]:
    """Return the options that let partial.yml run although these hosts have doubled values."""
    if not found:
        return []
    return ["-e", json.dumps({"_raftpi_contradicted_hosts": [one["host"] for one in found]})]


def text(found: Sequence[Contradiction]) -> str:
    """Return the causes and the remedies."""
    return "\n".join(card_rules.contradiction_lines(found))
