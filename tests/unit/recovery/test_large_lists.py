"""A list or an object that is too large to be parsed whole gives the keys that a small one does."""

import io
import json

import pytest

from raftpi.errors import UsageError
from raftpi.formats import json_input
from raftpi.recovery import backup_file
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import ImportOptions

LIMIT_BYTES = 1000
VALUES = {f"küche/{number}": '😀 "a",]}\\\n' * (number % 7) for number in range(100)}
ENTRIES = [{"key": key, "value": value, "revision": 123456} for key, value in VALUES.items()]
ETCD = [{"key": "YQ==", "mod_revision": 4, "lease": 0, "value": "/wA="}] * 100
OBJECT = ImportOptions(is_object=True)


def read(data, options):
    found = KeyFile(io.BytesIO(data), "FILE", options=options)
    return list(found.items()), found.notes


def lower_the_limits(monkeypatch, chunk_bytes=7):
    monkeypatch.setattr(json_input, "MAX_DOCUMENT_BYTES", LIMIT_BYTES)
    monkeypatch.setattr(json_input, "BESIDE_VALUE_BYTES", 0)
    monkeypatch.setattr(backup_file, "CHUNK_BYTES", chunk_bytes)


@pytest.mark.parametrize("chunk_bytes", [1, 7, 500])
@pytest.mark.parametrize("style", [{}, {"indent": 2, "ensure_ascii": False}], ids=["line", "jq"])
@pytest.mark.parametrize(
    ("documents", "is_object"),
    [
        ([{"entries": ENTRIES, "stale": True, "applied": 1234567}], False),
        ([{"items": ENTRIES, "more": True}, {"items": [], "more": False}], False),
        ([{"header": {"raft_term": 2}, "kvs": ETCD, "count": 100}], False),
        ([[{"key": "a", "flags": 0, "value": "/wA="}] * 100], False),
        ([VALUES | {f"n{n}": [n / 8, 1e-9, None, False][n % 4] for n in range(99)}], True),
    ],
    ids=["list", "pages", "etcd", "Consul", "object"],
)
def test_the_keys_are_the_same(monkeypatch, documents, is_object, style, chunk_bytes):
    data = "\n".join(json.dumps(document, **style) for document in documents).encode()
    options = ImportOptions(is_object=is_object)
    whole = read(data, options)
    lower_the_limits(monkeypatch, chunk_bytes)
    assert read(data, options) == whole
    assert len(whole[0]) >= 100


def listing(*last, **fields):
    return json.dumps({"entries": [*ENTRIES, *last], **fields}).encode()


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (listing()[:-2], "line 1: no JSON: Expecting ',' or ']'"),
        (listing()[:-30], "line 1: no JSON"),
        (listing() + b"\n\nrest", "a line or a JSON document has more than"),
        (listing().replace(b"123456", b"12 56"), "line 1: no JSON: Expecting ','"),
        (listing({"key": "?", "value": ""}).replace(b"?", b"\xe4"), "it is not in UTF-8"),
        (listing([1, 2]), "entry 101: it must be like"),
        (listing({"key": "a", "value": "a" * 5 * LIMIT_BYTES}), "an entry has more than"),
        (listing({"key": "a", "value": "", "leased": True}), "add --skip-leased"),
        (listing(more=True), "is only a part"),
        (listing(error="timeout", message="no answer"), "is not complete: no answer"),
        (json.dumps(VALUES).encode(), "a line or a JSON document has more than"),
    ],
    ids=range(11),
)
def test_a_mistake_is_refused(monkeypatch, data, cause):
    lower_the_limits(monkeypatch)
    with pytest.raises(UsageError, match=cause):
        read(data, ImportOptions())


def test_a_large_list_is_no_plain_object(monkeypatch):
    lower_the_limits(monkeypatch)
    with pytest.raises(UsageError, match="import it without --object"):
        read(listing(), OBJECT)
