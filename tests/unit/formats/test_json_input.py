"""JSON from users is read as `json.loads` reads it, line by line, and within limits."""

import json
from itertools import chain, repeat
from random import Random

import pytest

from raftpi.config.schema import keys_of
from raftpi.errors import UsageError
from raftpi.formats import json_input
from raftpi.formats.json_input import MAX_PART_COUNT, read_documents, read_object, split_lines
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import entry_line

TEXT = '{"a": [1, -2.5e3, true, null, {}\n],\n "b\\"": "x\\\\\\u00e4[", "c":\n\n{"d": [[], "}"]}}'


def test_changed_text_is_judged_as_by_the_standard_library_in_pieces_of_any_size() -> None:
    random = Random(1)
    for _ in range(2000):
        at = random.randrange(1, len(TEXT))
        text = (
            TEXT[:at] + random.choice(["", *'"\\[]{},: \n1x\0']) + TEXT[at + random.randrange(2) :]
        )
        size = random.choice([1, 2, 7, 1000])
        lines = split_lines(text[i : i + size] for i in range(0, len(text), size))
        try:
            expected = json.JSONDecoder().raw_decode(text)[0]
        except json.JSONDecodeError as error:
            with pytest.raises(UsageError, match=f"line {error.lineno}: .* {error.colno}$"):
                next(read_documents(lines, "IN"))
        else:
            assert next(read_documents(lines, "IN")) == (1, expected)


def test_each_document_has_the_line_in_which_it_begins() -> None:
    text = '\n{} []\r\n{\n"a": "\u2028"\n}\n\n[\n{}\n]\n[1]'
    found = list(read_documents(split_lines([text]), "IN"))
    assert found == [(2, {}), (2, []), (3, {"a": "\u2028"}), (7, [{}]), (10, [1])]


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b" ", "IN is not JSON: it is empty"),
        (b"{}\n {}", "IN, line 2: no JSON: more follows after its end"),
        (b'{"a": [{"b": 1, "b": 1}]}', "the field 'b' is given twice$"),
        (b'{"a": %s}' % (b"9" * 5000), "a number has more than 100 digits"),
        (b"[" * 101 + b"]" * 101, "nested more than 100 levels"),
        # Some versions of Python can parse this, and others cannot.
        (b'{"a":' * 5000 + b"1" + b"}" * 5000, "nested more than 100 levels"),
        (b"[" * 40_000 + b"]" * 40_000, "nested more than 100 levels"),
        ('{\n"a": "ä"}'.encode("latin-1"), "line 2: it is not in UTF-8"),
        ('{\n"a": "ä"}'.encode("utf-16"), "line 2: it is not in UTF-8"),
        ('{"a": "b'.encode("utf-16")[:-1], "no JSON: Unterminated string"),
    ],
    ids=range(10),
)
def test_a_mistake_is_named(data: bytes, cause: str) -> None:
    with pytest.raises(UsageError, match=cause):
        read_object(data, "IN")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
def test_ascii_is_read_in_the_encodings_of_json(encoding: str) -> None:
    assert read_object('{"a":\r\n"\\u00e4"}\r\n'.encode(encoding), "IN") == {"a": "ä"}


@pytest.mark.parametrize("part", ["{},", "[],", "[[[[]]]],", '"ab",', "1.5,"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_too_many_parts_are_refused_before_they_are_parsed(part: str, encoding: str) -> None:
    text = 'no JSON {"a": "\\\\", "b": "\\"", "c": [' + part * MAX_PART_COUNT
    with pytest.raises(UsageError, match=f"^IN has more than {MAX_PART_COUNT} parts"):
        read_object(text.encode(encoding), "IN")


def test_a_value_that_is_json_itself_is_one_part() -> None:
    document = {"value": json.dumps([{"a": "\\"}] * MAX_PART_COUNT)}
    assert read_object(json.dumps(document).encode(), "IN") == document


@pytest.mark.parametrize(
    ("start", "piece"), [('"', "ä" * 100), ("[\n", "{}," * 30 + "\n"), ("[\n{}\n", ",{}\n")]
)
def test_an_endless_line_or_document_is_refused(
    start: str, piece: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(json_input, "MAX_DOCUMENT_BYTES", 10_000)
    monkeypatch.setattr(json_input, "BESIDE_VALUE_BYTES", 0)
    pieces = repeat(piece, 10_000 // len(piece.encode()) + 2)
    with pytest.raises(UsageError, match="line 2: a line or a JSON document has more than"):
        list(read_documents(split_lines(chain(["{}\n", start], pieces)), "IN"))
    assert list(pieces) != []


@pytest.mark.parametrize("indent", [None, 2])
def test_a_file_of_keys_has_no_size_limit(
    indent: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(json_input, "MAX_DOCUMENT_BYTES", 100)
    monkeypatch.setattr(json_input, "BESIDE_VALUE_BYTES", 0)
    key = {"key": "a}", "value": "b"}
    lines = split_lines(repeat(json.dumps(key, indent=indent) + "\r\n", 100))
    assert [document for _, document in read_documents(lines, "IN")] == [key] * 100


def test_the_limits_allow_the_longest_line_of_any_cluster() -> None:
    date = {"made": "2026-12-22T03:59:32Z", "is_clock_synchronised": False}

    def line_bytes(data: bytes) -> int:
        item = ExpiringItem(key=data, value=data, revision=2**64, lease=2**64, left_ms=2**64)
        return len(entry_line(item, is_stale=True, date=date))

    keys = keys_of("cluster")
    assert keys["value_bytes"].maximum == json_input.MAX_VALUE_BYTES
    letters = [*(bytes([byte]) for byte in range(256)), *(letter.encode() for letter in "ä€😀")]
    growth = max((line_bytes(one * 6) - line_bytes(one * 3)) / (6 * len(one)) for one in letters)
    for value_bytes in (1, 1 << 20, 4 << 20, json_input.MAX_VALUE_BYTES):
        longest_bytes = growth * (keys["key_bytes"].maximum + value_bytes) + line_bytes(b"\xff")
        assert longest_bytes < json_input.line_limit_bytes(value_bytes) < json_input.MAX_JSON_BYTES


@pytest.mark.parametrize("between", ["", "\n"])
def test_a_document_with_too_many_parts_is_not_parsed(between, monkeypatch):
    monkeypatch.setattr(json_input, "MAX_DOCUMENT_PART_COUNT", 100)

    def read(count):
        text = f"[{between}" + f"[],{between}" * count + '"' + "," * 500 + '"]'
        return next(read_documents(split_lines([text]), "IN"))[1]

    assert len(read(49)) == 50
    with pytest.raises(UsageError, match=r"^IN, line 1: .* has more than 100 parts\. Write each"):
        read(50)
