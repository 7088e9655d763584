"""The keys of a backup are sorted, and each has the value that was reported last."""

from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st

from raftpi.cli.key_spool import KeySpool
from raftpi.coordination import KeyChange, LeasedKey

KEYS = st.binary(min_size=1, max_size=2)
VALUES = st.none() | st.binary(max_size=3)


@given(
    pages=st.dictionaries(KEYS, VALUES),
    changes=st.lists(st.tuples(st.integers(0, 9), KEYS, VALUES)),
)
@settings(max_examples=80, deadline=None)
def test_the_last_report_of_each_key_counts(
    pages: dict[bytes, bytes | None], changes: list[tuple[int, bytes, bytes | None]]
) -> None:
    expected: dict[bytes, bytes | None] = {}
    with KeySpool(None) as spool:
        spool.take(KeyChange(key=b"old", value=b"forgotten", revision=1))
        spool.clear()

        def take(key: bytes, value: bytes | None) -> None:
            spool.take(KeyChange(key=key, value=value, revision=len(expected) + 1))
            expected[key] = value

        read_to = b""
        for number, (key, value) in enumerate(sorted(pages.items())):
            take(key, value)
            read_to = key
            for after, changed, new in changes:
                if after == number and changed <= read_to:
                    take(changed, new)
        for _, changed, new in changes:
            take(changed, new)
        found = [(item.key, item.value) for item in spool]
        assert found == [(item.key, item.value) for item in spool]
    assert found == sorted((key, value) for key, value in expected.items() if value is not None)


def test_no_file_is_left(tmp_path: Path) -> None:
    with KeySpool(str(tmp_path)) as spool:
        spool.take(KeyChange(key=b"a", value=b"v", revision=1))
        assert list(spool)
    assert list(tmp_path.iterdir()) == []


def test_the_last_report_says_whether_a_key_has_a_ttl_or_is_left_out():
    with KeySpool(None) as spool:
        spool.take(LeasedKey(key=b"a", value=b"1", revision=1, lease=1, ttl_ms=9))
        spool.take(LeasedKey(key=b"b", value=b"2", revision=2, lease=2, ttl_ms=0))
        assert ([item.left_ms for item in spool], spool.left_out) == ([9], {b"b"})
        spool.take(LeasedKey(key=b"a", value=b"3", revision=3, lease=2, ttl_ms=0))
        spool.take(KeyChange(key=b"b", value=b"4", revision=4))
        assert spool.left_out == {b"a"}
        assert [(item.key, item.value) for item in spool] == [(b"b", b"4")]
