"""A machine restored from a snapshot behaves like the original; malformed ones are refused."""

import zlib
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftpi.command import Put
from raftpi.errors import ProtocolError
from raftpi.kv.leases import Claim, Lease, LockRecord
from raftpi.kv.snapshot_format import (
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
)
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.kv.validation import MachineSettings, pack_settings
from tests.unit.kv.machines import (
    STEPS,
    STEPS_OF_LEVEL_2,
    Step,
    blocks_of,
    do,
    machine_after,
    restored_from,
    settled_machine,
)
from tests.unit.kv.test_state_machine import command


@given(
    before=STEPS | STEPS_OF_LEVEL_2,
    after=STEPS | STEPS_OF_LEVEL_2,
    max_bytes=st.integers(1, 2000),
)
@settings(max_examples=50, deadline=None)
def test_a_restored_machine_gives_the_same_results(
    before: list[Step], after: list[Step], max_bytes: int
) -> None:
    machine = machine_after(before)
    restored = restored_from(blocks_of(machine.view(), max_bytes))
    assert restored.digest() == machine.digest()
    for number, step in enumerate(after, start=len(before) + 1):
        packed = step[1]
        assert restored.refusal(packed) == machine.refusal(packed)
        assert do(restored, 2 * number, step) == do(machine, 2 * number, step)
        assert restored.digest() == machine.digest()
        assert restored.size_bytes == machine.size_bytes
        assert restored.lease_ttls() == machine.lease_ttls()
    assert blocks_of(restored.view(), max_bytes) == blocks_of(machine.view(), max_bytes)


def test_unknown_settings_are_kept() -> None:
    machine = KeyValueMachine()
    known = pack_settings(MachineSettings(key_bytes=3))
    packed = bytes([known[0] + 1]) + known[1:] + b"\xa5later\x07"
    machine.configure(packed)
    restored = restored_from(blocks_of(machine.view()))
    too_long = command(Put(key=b"long", value=b""))
    assert "at most 3 are allowed" in restored.refusal(too_long)
    assert restored._packed_settings == packed


def test_a_command_from_before_the_snapshot_is_not_run_again() -> None:
    machine = settled_machine()
    restored = restored_from(blocks_of(machine.view(), 200))
    with pytest.raises(ValueError, match="after command 400"):
        restored.apply(400, command(Put(key=b"k", value=b"v"), session_id=9, sequence=1))
    again = command(Put(key=b"k399", value=b"v"), session_id=1, sequence=399)
    assert restored.apply(401, again) == machine.apply(401, again)
    assert restored.digest() == machine.digest()


def test_a_restored_machine_shares_nothing_with_the_one_it_came_from() -> None:
    machine = settled_machine()
    restored = restored_from(blocks_of(machine.view()))
    before = machine.digest()
    restored.apply(401, command(Put(key=b"k1", value=b"w"), session_id=1, sequence=900))
    assert machine.digest() == before


# --- missing, repeated, foreign or malformed blocks -------------------------------------------


@given(data=st.data(), max_bytes=st.integers(100, 2000))
@settings(max_examples=25, deadline=None)
def test_a_block_out_of_order_is_refused_and_the_right_one_accepted(
    data: st.DataObject, max_bytes: int
) -> None:
    machine, foreign = settled_machine(), settled_machine()
    foreign.apply(401, command(Put(key=b"k01", value=b"w"), session_id=1, sequence=401))
    blocks, others = blocks_of(machine.view(), max_bytes), blocks_of(foreign.view(), max_bytes)
    wrong_at = data.draw(st.integers(0, len(blocks)))
    restoration = machine.restorer()
    for number, block in enumerate([*blocks, b""]):
        if number == wrong_at:
            candidates = [*blocks[:number], *blocks[number + 1 :], b"garbage", block[:-1]]
            if number:
                candidates += others
            with pytest.raises(ProtocolError):
                restoration.take(data.draw(st.sampled_from(candidates)))
        if block:
            restoration.take(block)
    assert restoration.machine().digest() == machine.digest()


def test_a_block_of_another_snapshot_is_refused() -> None:
    machine, foreign = settled_machine(), settled_machine()
    foreign.apply(401, command(Put(key=b"k01", value=b"w"), session_id=1, sequence=401))
    restoration = machine.restorer()
    restoration.take(blocks_of(machine.view(), 500)[0])
    with pytest.raises(
        ProtocolError, match="block 1 belongs to another snapshot than the blocks before it"
    ):
        restoration.take(blocks_of(foreign.view(), 500)[1])


def test_a_machine_is_not_made_while_blocks_are_missing() -> None:
    blocks = blocks_of(settled_machine().view(), 500)
    restoration = KeyValueMachine().restorer()
    for number, block in enumerate(blocks):
        with pytest.raises(ProtocolError, match=f"incomplete: block {number} is missing"):
            restoration.machine()
        restoration.take(block)
    assert restoration.machine().digest() == settled_machine().digest()


def test_a_block_after_the_trailer_is_refused() -> None:
    blocks = blocks_of(settled_machine().view())
    restoration = KeyValueMachine().restorer()
    for block in blocks:
        restoration.take(block)
    with pytest.raises(ProtocolError, match="the snapshot is complete"):
        restoration.take(blocks[-1])


# --- blocks in the right order that contradict each other -------------------------------------

SETTINGS = pack_settings(MachineSettings(session_limit=2))
HEAD = StateHeader(settings=SETTINGS, applied_index=9, horizon=3)
HEAD_2 = replace(HEAD, level=2)


def piece(session_id: int, last_index: int, *sequences: int, floor: int = 1) -> SessionPiece:
    return SessionPiece(
        session_id=session_id,
        floor=floor,
        last_index=last_index,
        sequences=sequences,
        results=tuple(b"r" for _ in sequences),
    )


def sessions(*pieces: SessionPiece) -> SessionsPart:
    return SessionsPart(pieces=pieces)


def items(*keys: bytes, revision: int = 1) -> ItemsPart:
    return ItemsPart(keys=keys, entries=tuple((b"v", revision) for _ in keys))


def leases(*ids: int) -> LeasesPart:
    return LeasesPart(leases=tuple((lease, Lease(5_000)) for lease in ids))


def lock(name: bytes, *holders: int) -> LocksPart:
    claims = tuple(Claim(lease, 5, b"") for lease in holders)
    return LocksPart(locks=((name, LockRecord(5, claims)),))


def chained(*contents: Content) -> list[bytes]:
    """Return the contents as blocks with correct numbers and checksums."""
    blocks: list[bytes] = []
    crc = 0
    for number, content in enumerate(contents):
        blocks.append(pack_block(Block(number=number, previous_crc=crc, content=content)))
        crc = zlib.crc32(blocks[-1])
    return blocks


def end(session_count: int, result_count: int, item_count: int) -> StateTrailer:
    return StateTrailer(
        session_count=session_count, result_count=result_count, item_count=item_count
    )


def test_a_consistent_snapshot_is_accepted() -> None:
    """Each of the cases below differs from this one in one point."""
    contents = [
        sessions(piece(5, 4, 1), piece(6, 9, 2, 3)),
        sessions(piece(6, 9, 5)),
        items(b"a", b"b"),
        items(b"c", revision=9),
        end(2, 4, 3),
    ]
    restored_from(chained(HEAD, *contents))
    with_leases = [
        leases(2, 3),
        lock(b"l", 2, 3),
        replace(items(b"a", b"b"), leases=(0, 3)),
        replace(end(0, 0, 2), lease_count=2, lock_count=1),
    ]
    restored_from(chained(HEAD_2, *with_leases))


@pytest.mark.parametrize(
    ("contents", "reason"),
    [
        ([HEAD, HEAD], "the first block of a snapshot, and no other one, must be its header"),
        ([items(b"a")], "must be its header"),
        ([StateHeader(settings=b"\xc1", applied_index=9, horizon=3)], "invalid settings"),
        (
            [StateHeader(settings=b"", applied_index=2, horizon=3)],
            "an evicted session was used at the later entry 3",
        ),
        ([HEAD, sessions(piece(5, 4), piece(5, 6))], "session 5 is in the snapshot twice"),
        ([HEAD, sessions(piece(5, 4)), sessions(piece(6, 5), piece(5, 6))], "5 is in the snapshot"),
        ([HEAD, sessions(piece(5, 4), piece(6, 4))], "session 6 of the snapshot is out of order"),
        ([HEAD, sessions(piece(5, 3))], "session 5 of the snapshot is out of order"),
        ([HEAD, sessions(piece(5, 10))], "session 5 of the snapshot is out of order"),
        ([HEAD, sessions(piece(5, 6)), sessions(piece(6, 5))], "6 of the snapshot is out of order"),
        ([HEAD, sessions(piece(5, 4, 2, 2))], "session 5 of the snapshot: result 2 is out of"),
        ([HEAD, sessions(piece(5, 4, 2, floor=3))], "session 5 of the snapshot: result 2"),
        ([HEAD, sessions(piece(5, 4, 2)), sessions(piece(5, 4, 2))], "result 2 is out of"),
        ([HEAD, sessions(piece(5, 4)), sessions(piece(5, 4, 0))], "result 0 is out of"),
        (
            [HEAD, sessions(piece(5, 4, 2)), sessions(piece(5, 5, 3))],
            "the parts of session 5 in the snapshot contradict",
        ),
        ([HEAD, sessions(piece(5, 4), piece(6, 5), piece(7, 6))], "its own limit of 2"),
        ([HEAD, items(b"b", b"a")], "the keys of the snapshot are not in ascending order"),
        ([HEAD, items(b"a"), items(b"a")], "the keys of the snapshot are not in ascending order"),
        ([HEAD, items(b"a", revision=10)], "ends at entry 9, but a key has revision 10"),
        ([HEAD, items(b"a", revision=0)], "a key has revision 0"),
        ([HEAD, end(1, 0, 0)], "should contain 1 sessions, but contains 0"),
        (
            [HEAD, sessions(piece(5, 4, 1)), end(1, 2, 0)],
            "should contain 2 results, but contains 1",
        ),
        ([HEAD, items(b"a"), end(0, 0, 0)], "should contain 0 keys, but contains 1"),
        ([HEAD_2, leases(3, 2)], "lease 2 of the snapshot is out of order"),
        ([HEAD_2, leases(3), leases(3)], "lease 3 of the snapshot is out of order"),
        ([HEAD_2, leases(10)], "lease 10 of the snapshot is out of order"),
        ([HEAD_2, leases(3), lock(b"l", 3), lock(b"a", 3)], "the lock b'a' .* is out of order"),
        ([HEAD_2, leases(3), lock(b"l")], "the lock b'l' of the snapshot has invalid leases"),
        ([HEAD_2, leases(3), lock(b"l", 3, 3)], "has invalid leases"),
        ([HEAD_2, leases(3), lock(b"l", 3, 4)], "has invalid leases"),
        ([HEAD_2, leases(3), replace(items(b"a"), leases=(4,))], "has the unknown lease 4"),
        ([HEAD_2, leases(3), end(0, 0, 0)], "should contain 0 leases, but contains 1"),
    ],
)
def test_an_inconsistent_snapshot_is_refused(contents: list[Content], reason: str) -> None:
    *before, last = chained(*contents)
    restoration = KeyValueMachine().restorer()
    for block in before:
        restoration.take(block)
    with pytest.raises(ProtocolError, match=reason):
        restoration.take(last)
