"""The limits of the JSON that users give."""

import gzip
from io import BytesIO

import pytest

from raftpi.errors import UsageError
from raftpi.formats.json_input import (
    ESCAPED_BYTES,
    MAX_DEPTH,
    MAX_DIGITS,
    MAX_DOCUMENT_BYTES,
    MAX_DOCUMENT_PART_COUNT,
    MAX_JSON_BYTES,
    MAX_PART_COUNT,
    MAX_WRITTEN_PART_COUNT,
    read_object,
)
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import ImportOptions

TABLE = {
    "any JSON": f"{MAX_DEPTH} levels; {MAX_DIGITS} digits",
    "a line or document in a JSON file": (
        f"{MAX_DOCUMENT_BYTES >> 20} MiB; {ESCAPED_BYTES} times; "
        f"{MAX_DOCUMENT_PART_COUNT:,} parts ({MAX_WRITTEN_PART_COUNT:,} with"
    ),
    "JSON of a transaction or an HTTP request": f"{MAX_PART_COUNT:,} parts",
}


def read(value: str):
    return read_object(b'{"a": %s}' % value.encode(), "the text")


@pytest.mark.parametrize(
    ("value", "allowed_count", "cause"),
    [
        (lambda count: "9" * count, MAX_DIGITS, "digits"),
        (lambda count: "[" * (count - 1) + "]" * (count - 1), MAX_DEPTH, "levels"),
        (lambda count: "[" + "0," * (count - 3) + "0]", MAX_PART_COUNT, "parts"),
    ],
)
def test_json_beyond_a_limit_is_refused(value, allowed_count, cause):
    assert list(read(value(allowed_count))) == ["a"]
    with pytest.raises(UsageError, match=f"more than {allowed_count} {cause}"):
        read(value(allowed_count + 1))


@pytest.mark.parametrize(
    ("is_object", "count"), [(False, MAX_DOCUMENT_PART_COUNT), (True, MAX_WRITTEN_PART_COUNT)]
)
def test_a_file_with_too_many_parts_is_refused_before_it_is_parsed(is_object, count):
    file, options = BytesIO(b"no JSON" + b"," * (count + 1)), ImportOptions(is_object=is_object)
    with pytest.raises(UsageError, match=f"line 1: .* has more than {count} parts"):
        list(KeyFile(file, "FILE", options=options).items())


def test_too_large_a_transaction_is_refused():
    with pytest.raises(UsageError, match="the text has more than 100 MiB"):
        read_object(bytes(MAX_JSON_BYTES + 1), "the text")


@pytest.mark.parametrize(("value_mib", "line_mib"), [(1, 16), (4, 24)])
@pytest.mark.slow
def test_too_long_a_line_behind_gzip_is_refused_before_it_is_parsed(value_mib, line_mib):
    def keys(mib):
        line = gzip.compress(b'{"key": "a", "value": "1"}') + gzip.compress(b" " * (1 << 20)) * mib
        source = KeyFile(BytesIO(line), "FILE", value_limit_bytes=lambda: value_mib << 20)
        return [item.key for item in source.items()]

    assert keys(line_mib - 1) == [b"a"]
    with pytest.raises(UsageError, match=f"line 1: .* JSON document has more than {line_mib} MiB"):
        keys(line_mib + 1)
