"""The documents that users' programs read."""

from dataclasses import replace
from typing import Any

import pytest

from raftpi.command import Delete, Put
from raftpi.coordination import (
    DeletePrefix,
    KeyChange,
    LockIsHeld,
    LockState,
    RevisionIs,
    Transaction,
    ValueIs,
)
from raftpi.errors import UsageError
from raftpi.formats.json_documents import (
    Document,
    NodeInfo,
    NodeView,
    change_document,
    cluster_document,
    lock_document,
    parse_transaction,
    wear_document,
)
from raftpi.formats.json_entries import entry_document
from raftpi.status import NodeStatus, WearSpan, WearStatus

STATUS = NodeStatus(
    id=1,
    name="pi1",
    cluster_id=9,
    replica_id=11,
    condition="running",
    role="follower",
    term=4,
    leader=2,
    voted_for=2,
    last_index=10,
    commit_index=10,
    applied_index=10,
    durable_index=10,
)


def test_bytes_that_are_not_utf8_become_base64() -> None:
    text = {"key": "k", "value": "ä", "revision": 3}
    assert entry_document(b"k", "ä".encode(), 3) == text
    data = {"key": "k", "value": None, "value_base64": "/wA=", "revision": 3}
    assert entry_document(b"k", b"\xff\x00", 3) == data


@pytest.mark.parametrize(
    ("changes", "meaning"),
    [
        ({}, "follower"),
        ({"needs_person": "the disk is full"}, "needs manual action"),
        ({"identify_us": 1_000_000}, "identify"),
    ],
)
def test_the_meaning_of_the_led_has_the_words_of_the_manual(
    changes: dict[str, object], meaning: str
) -> None:
    view = NodeView(replace(STATUS, **changes), 0, connected=True)  # type: ignore[arg-type]
    document = cluster_document({1: view}, {1: NodeInfo("pi1", "")}, home=1, at_ms=0)
    assert document["nodes"][0]["lamp"]["meaning"] == meaning  # type: ignore[index]


def test_the_dashboard_has_the_same_wear_as_the_command() -> None:
    def shown(hours: float) -> Any:
        span = WearSpan(over_us=int(hours * 3_600_000_000), page_bytes=1_000_000)
        wear = WearStatus(since_start=span, last_hour=span, last_day=span)
        view = NodeView(replace(STATUS, wear=wear), 0, connected=True)
        document: Any = cluster_document({1: view}, {1: NodeInfo("pi1", "")}, home=1, at_ms=0)
        command: Any = wear_document(wear)
        rate = command["last_day"]["page_bytes_per_day"]
        return document["nodes"][0]["wear"]["bytes_per_day"], rate

    assert shown(hours=12) == (2_000_000, 2_000_000)
    # In the first hour, people see no rate, because a start writes more than normal work.
    assert shown(hours=0.025) == (None, 960_000_000)


def test_a_transaction_is_read_from_json() -> None:
    document = {
        "conditions": [
            {"key": "a", "value": "1"},
            {"key": "b", "value": None},
            {"key_base64": "/w==", "revision": 7},
            {"lock": "heater", "token": 42},
        ],
        "operations": [
            {"op": "set", "key": "a", "value_base64": "/w=="},
            {"op": "del", "key": "b"},
            {"op": "del", "prefix": "", "allow_empty": True},
        ],
        "lease": 12,
        "ttl_s": 1.5,
    }
    assert parse_transaction(document) == Transaction(
        conditions=(
            ValueIs(key=b"a", value=b"1"),
            ValueIs(key=b"b", value=None),
            RevisionIs(key=b"\xff", revision=7),
            LockIsHeld(name=b"heater", token=42),
        ),
        operations=(
            Put(key=b"a", value=b"\xff"),
            Delete(key=b"b"),
            DeletePrefix(b"", allow_empty=True),
        ),
        lease=12,
        ttl_ms=1500,
    )
    assert parse_transaction({}) == Transaction()


@pytest.mark.parametrize(
    ("document", "problem"),
    [
        ({"condition": []}, "'condition' does not belong here; there are conditions, operations"),
        ({"operations": {}}, "operations must be a list"),
        ({"operations": [{"op": "set", "key": "a"}]}, r"operations\[0\]: .* needs value as text"),
        ({"operations": [{"op": "del", "key": "a"}, 1]}, r"operations\[1\]: op must be set or del"),
        ({"operations": [{"op": "del", "key": "a", "prefix": "a"}]}, "'key' does not belong here"),
        ({"conditions": [{"key": "a"}]}, r"conditions\[0\]: .* needs value as text"),
        ({"conditions": [{"key": "a", "value": "1", "revision": 1}]}, "'value' does not belong"),
        ({"conditions": [{"key": "a", "revision": -1}]}, "revision must be a whole number"),
        ({"conditions": [{"lock": "a", "token": True}]}, "token must be a whole number"),
        ({"conditions": [{"lock": "a\ud800", "token": 1}]}, "lock: .*surrogates not allowed"),
        ({"lease": "a"}, "lease must be a whole number"),
        ({"ttl_s": 0}, "TTL must be a number of seconds above 0"),
        ({"ttl_s": float("nan")}, "TTL"),
        ({"ttl_s": 10**400}, "TTL can be at most 365 days"),
    ],
)
def test_a_wrong_part_of_a_transaction_is_named(document: Document, problem: str) -> None:
    with pytest.raises(UsageError, match=problem):
        parse_transaction(document)


def test_changes_and_locks_as_json() -> None:
    written = KeyChange(key=b"a", value=b"1", revision=5)
    assert change_document(written) == {"key": "a", "value": "1", "revision": 5}
    expired = KeyChange(key=b"a", value=None, revision=6, is_expired=True)
    assert change_document(expired) == {
        "key": "a",
        "revision": 6,
        "deleted": True,
        "expired": True,
    }
    held = LockState(name=b"l", revision=9, token=8, lease=6, request=7, value=b"pi1")
    assert lock_document(held) == {
        "name": "l",
        "revision": 9,
        "token": 8,
        "lease": 6,
        "request": 7,
        "value": "pi1",
        "waiting": 0,
    }
    free = lock_document(LockState(name=b"l", revision=9))
    assert {free[name] for name in ("token", "lease", "request", "value")} == {None}


@pytest.mark.parametrize(("election_max_us", "is_online"), [(300_000, False), (3_000_000, True)])
def test_a_status_stays_fresh_longer_with_a_slower_timing(election_max_us, is_online):
    view = NodeView(replace(STATUS, election_max_us=election_max_us), 600_000, connected=True)
    assert view.is_online is is_online
    assert (view.led.color.value != "red") is is_online
