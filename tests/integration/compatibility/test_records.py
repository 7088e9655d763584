"""A document of a release is rebuilt from its changes."""

import json
from typing import Any

import pytest

from tests.integration.compatibility.records import apply_change, changes, recorded


@pytest.mark.parametrize(
    ("new", "expected"),
    [
        ({"a": {"b": 1}, "c": [1, 2]}, []),
        ({"a": {"b": 1, "d": None}, "c": [1, 2]}, [[["a", "d"], None]]),
        ({"a": {}, "c": [1, 2]}, [[["a", "b"]]]),
        ({"a": {"b": True}, "c": [1, 2]}, [[["a", "b"], True]]),
        ({"a": {"b": 1}, "c": [1, 3]}, [[["c", 1], 3]]),
        ({"a": None, "c": [1]}, [[["a"], None], [["c"], [1]]]),
    ],
)
def test_the_changes_name_only_what_differs_and_rebuild_it(new: Any, expected: Any) -> None:
    document = {"a": {"b": 1}, "c": [1, 2]}
    assert list(changes(document, new)) == expected
    for change in expected:
        apply_change(document, change)
    assert json.dumps(document) == json.dumps(new)


def test_a_missing_record_is_not_taken_from_the_release_before() -> None:
    assert recorded("e4dc36eb", "inventory")
    with pytest.raises(FileNotFoundError):
        recorded("2e15bc38", "inventory")
