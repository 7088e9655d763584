"""The copy of an SD card is told from its original."""

from uuid import uuid4

import pytest

from tests.deployment.ansible.paths import load

copied_card_lines = load("filter_plugins/raftpi_copied_cards.py").copied_card_lines

MEMBERS = [{"host": f"h{n}", "id": n, "name": f"pi{n}"} for n in (1, 2, 3)]


def card(number, key=None, **node):
    key = f"node{number}" if key is None else key
    return {"boot_id": uuid4(), "node_key": key, "settings": {"node": {"id": number, **node}}}


@pytest.mark.parametrize(("copy", "original"), [(3, 2), (1, 2)])
def test_the_steps_are_for_the_copy(copy, original):
    surveys = {f"h{n}": card(original, data="/srv/my data/") for n in (copy, original)}
    text = "\n".join(copied_card_lines(MEMBERS, surveys))
    assert text.count("The SD card of") == 1
    assert f"Leave pi{original} as it is. On pi{copy}, set" in text
    assert "'/srv/my data' '/srv/my data'.copied" in text


@pytest.mark.parametrize(
    "third",
    [card(3), card(2, "of another cluster"), card(3, "node2"), {"node_key": "", "settings": {}}],
    ids=["in order", "same id", "only the key file", "new"],
)
def test_other_cards_are_no_copies(third):
    assert copied_card_lines(MEMBERS, {"h2": card(2), "h3": third}) == []


def test_a_board_that_answers_for_two_is_no_copy():
    assert copied_card_lines(MEMBERS, dict.fromkeys(["h2", "h3"], card(2))) == [
        "The address of pi3 leads to pi2. Nothing was changed.",
        "Correct `ansible_host` of pi3 in the inventory.",
    ]


def test_swapped_cards_are_no_copies():
    assert copied_card_lines(MEMBERS, {"h2": card(3), "h3": card(2)}) == []
