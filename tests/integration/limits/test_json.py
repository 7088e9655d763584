"""The limits of the JSON that users give."""

import gzip
from io import BytesIO

import pytest

from raftpi.errors import UsageError
from raftpi.formats.json_input import (
    MAX_DEPTH,
    MAX_DIGITS,
    MAX_JSON_BYTES,
    MAX_PART_COUNT,
    read_object,
)
from raftpi.recovery.backup_file import KeyFile

TABLE = {
    "any JSON": f"{MAX_DEPTH} levels; {MAX_DIGITS} digits",
    "a line or document in a JSON file": f"{MAX_JSON_BYTES >> 20} MiB",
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


def test_too_large_a_transaction_is_refused():
    with pytest.raises(UsageError, match="the text has more than 100 MiB"):
        read_object(bytes(MAX_JSON_BYTES + 1), "the text")


@pytest.mark.slow
def test_too_long_a_line_behind_gzip_is_refused_before_it_is_parsed():
    packed = gzip.compress(b"no JSON") + gzip.compress(b" " * (1 << 20)) * (MAX_JSON_BYTES >> 20)
    with pytest.raises(UsageError, match=r"line 1: a line or a JSON document has more than 100 M"):
        list(KeyFile(BytesIO(packed), "FILE").items())
