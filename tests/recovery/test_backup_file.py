"""Backup files: what is written is read again, and damage is found before anything is used."""

import gzip
import io
import json
from collections.abc import Callable

import pytest

from raftpi.command import Item
from raftpi.errors import NewerVersion, RaftpiError, Refused, UsageError
from raftpi.recovery.backup_file import BackupHeader, KeyFile, compressed, entry_line, write_backup

HEADER = BackupHeader(
    cluster_id=0xF0,
    revision=57,
    term=3,
    level=2,
    longest_ttl_ms=15_000,
    made="2026-12-22T10:24:00Z",
)
ITEMS = [
    Item(key=b"a", value=b"", revision=7),
    Item(key=b"b\n", value="ä\u2028\r\n".encode(), revision=57),
    Item(key=b"\xff", value=b"\x00\xfe", revision=9),
]


def backup_of(items: list[Item], header: BackupHeader = HEADER) -> bytes:
    file = io.BytesIO()
    assert write_backup(file, header, items) == len(items)
    return file.getvalue()


def opened(data: bytes) -> KeyFile:
    return KeyFile(io.BytesIO(data), "FILE")


def test_a_backup_is_read_as_it_was_written() -> None:
    for items in (ITEMS, []):
        data = backup_of(items)
        packed = io.BytesIO()
        with compressed(packed) as file:
            write_backup(file, HEADER, items)
        assert gzip.decompress(packed.getvalue()) == data
        for file_data in (data, packed.getvalue()):
            found = opened(file_data)
            assert (found.header, found.count) == (HEADER, len(items))
            assert list(found.items()) == list(found.items()) == items


def test_the_format_is_the_one_in_the_documentation() -> None:
    header, *keys, end = backup_of(ITEMS).splitlines(keepends=True)
    assert json.loads(header) == {
        "format": "raftpi backup",
        "version": 1,
        "cluster_id": "00000000000000f0",
        "revision": 57,
        "term": 3,
        "level": 2,
        "longest_ttl_ms": 15_000,
        "made": "2026-12-22T10:24:00Z",
    }
    assert keys == [entry_line(item) for item in ITEMS]
    assert json.loads(keys[2]) == {
        "key": None,
        "key_base64": "/w==",
        "value": None,
        "value_base64": "AP4=",
        "revision": 9,
    }
    assert json.loads(end)["keys"] == 3


def test_every_damaged_byte_and_every_shortened_file_is_refused() -> None:
    data = backup_of(ITEMS)
    packed = gzip.compress(data)
    for good in (data, packed):
        for at in range(len(good)):
            for bad in (good[:at] + bytes([good[at] ^ 1]) + good[at + 1 :], good[:at]):
                try:
                    found = opened(bad)
                except RaftpiError:
                    continue
                # Without its first line it is no backup. The last line break means nothing, nor do
                # some bytes of a gzip file.
                assert found.header is None or list(found.items()) == ITEMS


@pytest.mark.parametrize(
    ("change", "kind", "cause"),
    [
        (lambda data: data.replace(b'"version": 1', b'"version": 2'), NewerVersion, "newer"),
        (lambda data: data[: data.rindex(b"{")], Refused, "last line is missing, after 2 keys"),
        (lambda data: data[:-9], Refused, "last line is missing, after 3 keys"),
        (lambda data: data.replace(b": 7}", b": 8}"), Refused, "checksum"),
        (lambda data: data.replace(b"57", b'"x"', 1), Refused, "first line is wrong"),
        (lambda data: gzip.compress(data)[:-20], Refused, "damaged"),
    ],
)
def test_the_cause_is_named(
    change: Callable[[bytes], bytes], kind: type[RaftpiError], cause: str
) -> None:
    with pytest.raises(kind, match=cause):
        opened(change(backup_of(ITEMS)))


LINES = '{"key": "a", "value": "1"}\r\n\r\n{"key": "ä", "value": null, "value_base64": "AP4="}'
SAVED = [
    Item(key=b"a", value=b"1", revision=0),
    Item(key="ä".encode(), value=b"\x00\xfe", revision=0),
]


@pytest.mark.parametrize(
    "data",
    [
        LINES.encode(),
        LINES.encode("utf-8-sig"),
        LINES.encode("utf-16"),  # what `>` writes in PowerShell
        gzip.compress(LINES.encode()),
        b"\n\n" + LINES.encode() + b"\n",
        ("[" + LINES.replace("\r\n\r\n", ",") + "]").encode(),
        json.dumps(
            {"entries": [json.loads(line) for line in LINES.splitlines() if line]}, indent=2
        ).encode(),
    ],
    ids=["lines", "byte order mark", "UTF-16", "gzip", "empty lines", "array", "list --json"],
)
def test_what_people_save_is_read(data: bytes) -> None:
    found = opened(data)
    assert found.header is None
    assert list(found.items()) == list(found.items()) == SAVED


def test_an_empty_file_has_no_keys() -> None:
    assert list(opened(b"").items()) == list(opened(b"\n").items()) == []


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b'{"key": "a", "value": "1"}\n\n{"key": "b"}\n', "FILE, line 3: it needs value as text"),
        (b'{"key": "a", "value": 1}', "line 1: it needs value as text"),
        (b'{"key": "a", "value": "1"}\n{"key": "b", "value"', "line 2: no JSON: .*, at character"),
        (b'{"key": "", "value": "1"}', "line 1: the key is empty"),
        (b'{"key": "a", "value": "1", "ttl": 5}', "line 1: 'ttl' does not belong here"),
        (b'{"key": "a", "value_base64": "???"}', "line 1: value: "),
        (b'{"key": "a\xff", "value": "1"}', "line 1: it is not in UTF-8"),
        (b"key,value\na,1\n", "line 1: no JSON"),
        (b'[{"key": "a", "value": "1"}, 5]', "entry 2: it must be like"),
        (b'{"entries": [], "error": "unknown", "message": "no answer"}', "not complete: no answer"),
        (b"5", "has no keys"),
    ],
)
def test_a_mistake_is_named_with_its_place(data: bytes, cause: str) -> None:
    found = opened(data)
    with pytest.raises(UsageError, match=cause):
        list(found.items())
