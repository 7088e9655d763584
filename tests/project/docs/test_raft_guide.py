"""docs/RAFT.md says what the code does."""

from dataclasses import fields
from typing import get_args

import pytest

from raftpi.raft.messages import Message
from raftpi.verification.search.scenarios import DEPARTURES
from tests.project.docs.raft_guide import PAGE, diagram, drawn

HEAD = ("sender", "receiver", "term")


def test_the_diagram_is_the_transition_table() -> None:
    assert drawn() == diagram(), "run: python -m tests.project.docs.raft_guide"


@pytest.mark.parametrize("kind", get_args(Message), ids=lambda kind: kind.__name__)
def test_every_message_is_described_with_all_its_fields(kind: type) -> None:
    (row,) = [line for line in PAGE.read_text().splitlines() if f"| `{kind.__name__}` |" in line]
    named = row.split("|")[2].replace("`", "").split()
    assert named == [field.name for field in fields(kind) if field.name not in HEAD]


def test_the_pairs_of_the_search_name_headings_of_the_page() -> None:
    headings = {f"### {heading}" for heading, _ in DEPARTURES.values()}
    assert len(headings) == 8  # as the manual says
    assert headings <= set(PAGE.read_text().splitlines())
