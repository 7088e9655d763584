"""The JSON of `history`, `revert` and `forget`, which the CLI and the gateway share.

Users' programs read these documents, so names and values must stay as they are.
"""

from collections.abc import Sequence
from datetime import UTC, datetime

from raftpi.formats.json_entries import json_text
from raftpi.history import Forgotten, History, HistoryChange, Reverted, RevertedKey

Document = dict[str, object]


def history_document(history: History) -> Document:
    """Return the changes and the calls of `forget`, the oldest first."""
    return {
        "revision": history.revision,
        "complete_after": history.complete_after,
        "changes": [
            {**_origin(change), **_values(change), "kind": change.kind.value}
            for change in history.changes
        ],
        "forgotten": [
            {**_origin(one), **name_document(one.name, one.is_prefix)} for one in history.forgotten
        ],
    }


def reverted_document(reverted: Reverted, *, is_dry_run: bool) -> Document:
    """Return what a revert has changed, or would change."""
    outcome = "committed" if reverted.revision else "unchanged"
    return {
        "outcome": "dry run" if is_dry_run else outcome,
        "revision": reverted.revision or None,
        "to": reverted.to,
        "changes": list(map(_values, reverted.changes)),
        "keys_with_ttl": _keys(reverted.keys_with_ttl),
        "other_keys": _keys(reverted.other_keys),
    }


def forget_document(name: bytes, is_prefix: bool, revision: int) -> Document:
    """Return the outcome of `forget`."""
    return {"outcome": "committed", "revision": revision, **name_document(name, is_prefix)}


def name_document(name: bytes, is_prefix: bool) -> Document:
    """Return a key or a prefix, under its own field."""
    return json_text("prefix" if is_prefix else "key", name)


def _origin(event: HistoryChange | Forgotten) -> Document:
    author, time_s = event.author, event.time_s
    return {
        "revision": event.revision,
        "time": None
        if time_s is None
        else f"{datetime.fromtimestamp(time_s, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "time_is_synchronised": event.time_is_synchronised,
        "author": {
            "text": str(author),
            "key": author.key,
            "is_admin": author.is_admin,
            "acts_for": author.acts_for,
        },
    }


def _values(change: HistoryChange | RevertedKey) -> Document:
    document = json_text("key", change.key)
    for name, value in (("old_value", change.old_value), ("value", change.value)):
        document |= {name: None} if value is None else json_text(name, value)
    return document


def _keys(keys: Sequence[bytes]) -> list[Document]:
    return [json_text("key", key) for key in keys]
