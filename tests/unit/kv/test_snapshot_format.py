"""The blocks of a snapshot: encoding, decoding, and malformed bytes."""

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftpi.coordination import FEATURE_LEVEL
from raftpi.errors import NewerVersion, ProtocolError
from raftpi.kv.leases import Claim, Lease, LockRecord
from raftpi.kv.snapshot_format import (
    FORMAT_VERSION,
    Block,
    Content,
    ItemsPart,
    LeasesPart,
    LocksPart,
    SessionPiece,
    SessionsPart,
    StateHeader,
    StateTrailer,
    pack_block,
    unpack_block,
)

WHOLE = st.integers(0, 2**64 - 1)
RESULTS = st.lists(st.tuples(WHOLE, st.binary(max_size=9)), max_size=4)
PIECES = st.builds(
    lambda head, results: SessionPiece(
        session_id=head[0],
        floor=head[1],
        last_index=head[2],
        sequences=tuple(sequence for sequence, _ in results),
        results=tuple(result for _, result in results),
    ),
    st.tuples(WHOLE, WHOLE, WHOLE),
    RESULTS,
)
ENTRIES = st.lists(st.tuples(st.binary(max_size=9), st.binary(max_size=9), WHOLE), max_size=4)
LEASES = st.tuples(WHOLE, st.builds(Lease, WHOLE, st.booleans(), st.booleans()))
CLAIMS = st.lists(st.builds(Claim, WHOLE, WHOLE, st.binary(max_size=9)), max_size=3)
LOCKS = st.tuples(st.binary(max_size=9), st.builds(LockRecord, WHOLE, CLAIMS.map(tuple)))
CONTENTS = st.one_of(
    st.builds(
        StateHeader,
        settings=st.binary(),
        applied_index=WHOLE,
        horizon=WHOLE,
    ),
    st.builds(
        StateHeader,
        settings=st.binary(),
        applied_index=WHOLE,
        horizon=WHOLE,
        level=st.just(FEATURE_LEVEL),
        longest_ttl_ms=WHOLE,
        all_locks_lease=WHOLE,
    ),
    st.builds(LeasesPart, leases=st.lists(LEASES, max_size=3).map(tuple)),
    st.builds(LocksPart, locks=st.lists(LOCKS, max_size=3).map(tuple)),
    st.builds(SessionsPart, pieces=st.lists(PIECES, max_size=3).map(tuple)),
    st.builds(
        lambda triples: ItemsPart(
            keys=tuple(key for key, _, _ in triples),
            entries=tuple((value, revision) for _, value, revision in triples),
        ),
        ENTRIES,
    ),
    st.just(
        ItemsPart(
            keys=(b"a", b"b", b"c"),
            entries=((b"v", 1), (b"\xd3" * 9, 2), (b"", 3)),
            leases=(0, 7, 8),
        )
    ),
    st.builds(StateTrailer, session_count=WHOLE, result_count=WHOLE, item_count=WHOLE),
    st.builds(
        StateTrailer,
        session_count=WHOLE,
        result_count=WHOLE,
        item_count=WHOLE,
        lease_count=st.integers(1, 2**64 - 1),
        lock_count=WHOLE,
    ),
)
BLOCKS = st.builds(Block, number=WHOLE, previous_crc=st.integers(0, 2**32 - 1), content=CONTENTS)


@given(block=BLOCKS)
def test_a_block_is_decoded_as_it_was_encoded(block: Block) -> None:
    assert unpack_block(pack_block(block)) == block


@given(data=st.binary(max_size=60))
def test_random_bytes_are_a_block_or_a_protocol_error(data: bytes) -> None:
    try:
        unpack_block(data)
    except ProtocolError as error:
        assert "state snapshot" in str(error)


@given(block=BLOCKS, data=st.data())
def test_a_changed_block_is_a_block_or_a_protocol_error(block: Block, data: st.DataObject) -> None:
    packed = bytearray(pack_block(block))
    at = data.draw(st.integers(0, len(packed) - 1))
    packed[at] = data.draw(st.integers(0, 255))
    try:
        unpack_block(bytes(packed))
    except NewerVersion:
        assert isinstance(block.content, StateHeader) or at == 1  # the byte with the kind
    except ProtocolError as error:
        assert "state snapshot" in str(error)


def head_fields(form: object = 1) -> list[object]:
    return [1, 0, 0, form, b"", 7, 0]


@pytest.mark.parametrize(
    "fields",
    [
        7,
        [],
        [1, 0],
        [9, 0, 0],
        [True, 0, 0, 1, b"", 7, 0],
        [1, -1, 0, 1, b"", 7, 0],
        [1, 0, 0],
        [1, 0, 0, 1],
        [1, 0, 0, 1, "", 7, 0],
        [1, 0, 0, 1, b"", 7.0, 0],
        [1, 0, 0, 1, b"", 7, 0, 0],
        [1, 0, 0, FORMAT_VERSION, b"", 7, 0],
        [1, 0, 0, 2, b"", 7, 0],
        [1, 0, 0, 2, b"", 7, 0, True],
        [1, 0, 0, FORMAT_VERSION, b"", 7, 0, 2],
        [1, 0, 0, FORMAT_VERSION, b"", 7, 0, 2, 0, b""],
        [2, 0, 0],
        [2, 0, 0, 5],
        [2, 0, 0, [5]],
        [2, 0, 0, [[1, 1, 1, [1]]]],
        [2, 0, 0, [[1, 1, 1, [1], []]]],
        [2, 0, 0, [[1, 1, 1, [b"1"], [b"r"]]]],
        [2, 0, 0, [[1, 1, 1, [1], ["r"]]]],
        [2, 0, 0, [[1, 1, 1, {b"1": 1}, [b"r"]]]],
        [3, 0, 0, [b"k"]],
        [3, 0, 0, [b"k"], []],
        [3, 0, 0, {b"k": 1}, [[b"v", 1]]],
        [3, 0, 0, [b"k"], {b"k": 1}],
        [3, 0, 0, ["k"], [[b"v", 1]]],
        [3, 0, 0, [b"k"], [[None, 1]]],
        [3, 0, 0, [b"k"], [[b"v", "1"]]],
        [3, 0, 0, [b"k"], [[b"v"]]],
        [3, 0, 0, [b"k"], [b"v"]],
        [3, 0, 0, [b"k"], [[b"v", 1, 1, 1]]],
        [3, 0, 0, [b"k"], [[b"v", b"1", 1]]],
        [5, 0, 0],
        [5, 0, 0, [[1, 1, True]]],
        [5, 0, 0, [[1, 1, True, 0]]],
        [5, 0, 0, [[b"1", 1, True, True]]],
        [6, 0, 0, [[b"l", 1]]],
        [6, 0, 0, [["l", 1, []]]],
        [6, 0, 0, [[b"l", 1, [[1, 1]]]]],
        [6, 0, 0, [[b"l", 1, [[1, 1, "v"]]]]],
        [4, 0, 0, 1, 1],
        [4, 0, 0, 1, 1, 1, 1],
        [4, 0, 0, 1, 1, None],
    ],
)
def test_an_array_with_wrong_fields_is_not_a_block(fields: object) -> None:
    with pytest.raises(ProtocolError, match="invalid block of a state snapshot"):
        unpack_block(msgpack.packb(fields))


@pytest.mark.parametrize(
    "fields",
    [
        head_fields(FORMAT_VERSION + 1),
        [*head_fields(FORMAT_VERSION + 1), 5],
        [*head_fields(2), FEATURE_LEVEL + 1],
        [*head_fields(3), FEATURE_LEVEL + 1, 0, 0],
        [*head_fields(3), FEATURE_LEVEL + 1, 0, 0, {"new": "field"}],
    ],
)
def test_a_header_of_a_later_release_is_not_taken_for_damage(fields: list[object]) -> None:
    with pytest.raises(NewerVersion, match="install a newer one"):
        unpack_block(msgpack.packb(fields))


@pytest.mark.parametrize("fields", [head_fields(0), head_fields("1"), [*head_fields(2), "9"]])
def test_a_header_with_an_impossible_version_or_level_is_invalid(fields: list[object]) -> None:
    with pytest.raises(ProtocolError, match="invalid block of a state snapshot"):
        unpack_block(msgpack.packb(fields))


def test_the_encoded_bytes_of_level_2_do_not_change() -> None:
    contents: list[Content] = [
        StateHeader(
            settings=b"s",
            applied_index=9,
            horizon=2,
            level=2,
            longest_ttl_ms=6000,
            all_locks_lease=4,
        ),
        LeasesPart(leases=((3, Lease(5000)), (4, Lease(6000, False, True)))),
        LocksPart(locks=((b"l", LockRecord(5, (Claim(3, 5, b"me"),))),)),
        ItemsPart(keys=(b"a", b"b"), entries=((b"v", 1), (b"w", 2)), leases=(0, 4)),
        StateTrailer(session_count=1, result_count=2, item_count=2, lease_count=2, lock_count=1),
    ]
    packed = [pack_block(Block(number=1, previous_crc=5, content=one)) for one in contents]
    assert [block.hex() for block in packed] == [
        "9a01010503c40173090202" + "cd177004",
        "940501059294" + "03cd1388c3c2" + "94" + "04cd1770c2c3",
        "9406010591" + "93c4016c0591930305c4026d65",
        "9503010592c40161c4016292"
        + "92c60000000176cf0000000000000001"
        + "93c60000000177cf0000000000000004d30000000000000002",
        "9804010501020202" + "01",
    ]


def test_a_header_of_level_2_without_a_past_is_shorter() -> None:
    header = StateHeader(settings=b"s", applied_index=9, horizon=2, level=2)
    block = Block(number=1, previous_crc=5, content=header)
    assert pack_block(block).hex() == "9801010502c40173090202"
    assert unpack_block(pack_block(block)) == block


def test_the_encoded_bytes_do_not_change() -> None:
    """Nodes of different versions exchange snapshots: a new layout needs a new FORMAT_VERSION."""
    contents: list[Content] = [
        StateHeader(settings=b"s", applied_index=9, horizon=2),
        SessionsPart(
            pieces=(
                SessionPiece(
                    session_id=7, floor=1, last_index=3, sequences=(1, 2), results=(b"x", b"y")
                ),
            )
        ),
        ItemsPart(keys=(b"a", b"b"), entries=((b"v", 1), (b"w", 2))),
        StateTrailer(session_count=1, result_count=2, item_count=2),
    ]
    packed = [
        pack_block(Block(number=number, previous_crc=5, content=content))
        for number, content in enumerate(contents)
    ]
    assert [block.hex() for block in packed] == [
        "9701000501c401730902",
        "940201059195070103920102" + "92c40178c40179",
        "9503020592c40161c4016292"
        + "92c60000000176cf0000000000000001"
        + "92c60000000177cf0000000000000002",
        "96040305010202",
    ]
