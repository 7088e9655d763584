"""The limits of the JSON that users give."""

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

TABLE = {
    "JSON for one key in a file, a transaction or a request": f"{MAX_JSON_BYTES >> 20} MiB; "
    f"{MAX_PART_COUNT:,} parts; {MAX_DEPTH} levels; {MAX_DIGITS} digits"
}


def read(value: str):
    return read_object(BytesIO(b'{"a": %s}' % value.encode()), "the text")


@pytest.mark.parametrize(
    ("value", "allowed_count", "refused_count"),
    [
        (lambda count: "9" * count, MAX_DIGITS, MAX_DIGITS + 1),
        (lambda count: "[" * (count - 1) + "]" * (count - 1), MAX_DEPTH, MAX_DEPTH + 1),
        (lambda count: "[" + "0," * count + "0]", MAX_PART_COUNT - 10, MAX_PART_COUNT),
        (lambda count: '"' + "x" * count + '"', 1 << 20, MAX_JSON_BYTES + (1 << 20)),
    ],
)
@pytest.mark.slow
def test_json_beyond_a_limit_is_refused_with_its_line(value, allowed_count, refused_count):
    assert list(read(value(allowed_count))) == ["a"]
    with pytest.raises(UsageError, match="line 1"):
        read(value(refused_count))
