"""Names in messages."""

import pytest

from raftpi.system.wording import closest_name, join_names


@pytest.mark.parametrize(
    ("names", "text"), [("", ""), ("a", "a"), ("ab", "a and b"), ("abcd", "a, b, c and d")]
)
def test_names_are_joined_as_in_a_sentence(names: str, text: str) -> None:
    assert join_names(iter(names)) == text


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("pot", "put"),
        ("PUT", "put"),
        ("retsore", "restore"),
        ("node_di", "NODE_ID"),
        ("restart", None),
        ("get", None),
        ("", None),
    ],
)
def test_only_a_misspelling_has_a_closest_name(typed: str, meant: str | None) -> None:
    assert closest_name(typed, ("put", "restore", "NODE_ID")) == meant
