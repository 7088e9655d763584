"""Frames between nodes: they are unpacked as they were packed; others raise ProtocolError."""

from collections.abc import Callable, Sequence
from dataclasses import fields

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftpi.errors import ProtocolError
from raftpi.raft.configuration import PROFILES, Configuration, Member
from raftpi.raft.log import EntryKind, LogEntry, SnapshotMeta
from raftpi.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Heartbeat,
    HeartbeatResponse,
    Hello,
    InstallSnapshot,
    InstallSnapshotResponse,
    LinkProbe,
    MemberReport,
    Message,
    RequestPreVote,
    RequestPreVoteResponse,
    RequestReadIndex,
    RequestReadIndexResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from raftpi.transport import peer_protocol
from raftpi.transport.peer_protocol import (
    Frame,
    FramePacker,
    pack_entries,
    pack_frame,
    unpack_frame,
)

FLAT = (
    RequestPreVote,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
    AppendEntriesResponse,
    Heartbeat,
    HeartbeatResponse,
    TimeoutNow,
    InstallSnapshotResponse,
    RequestReadIndex,
    RequestReadIndexResponse,
    MemberReport,
    LinkProbe,
)

numbers = st.integers(min_value=0, max_value=2**64 - 1)
configurations = st.builds(
    Configuration,
    cluster_id=numbers,
    members=st.lists(
        st.builds(Member, replica_id=numbers, node_id=numbers, name=st.text(), voter=st.booleans()),
        max_size=5,
        unique_by=lambda member: member.replica_id,
    ).map(tuple),
    timing=st.sampled_from(list(PROFILES.values())),
    machine_settings=st.binary(),
)
hellos = st.builds(
    Hello,
    sender=numbers,
    receiver=numbers,
    node_id=numbers,
    name=st.text(),
    fresh=st.booleans(),
    view=numbers,
    settings_digest=numbers,
    configuration=st.none() | configurations,
    is_member=st.booleans(),
)


@st.composite
def appends(draw: st.DrawFn) -> AppendEntries:
    prev_log_index = draw(st.integers(min_value=0, max_value=2**64 - 10))
    entries = []
    for index in range(prev_log_index + 1, prev_log_index + 1 + draw(st.integers(0, 4))):
        kind = draw(st.sampled_from(EntryKind))
        entries.append(
            LogEntry(
                index=index,
                term=draw(numbers),
                kind=kind,
                command=draw(st.binary()) if kind is EntryKind.COMMAND else b"",
                configuration=draw(configurations) if kind is EntryKind.CONFIGURATION else None,
            )
        )
    return AppendEntries(
        sender=draw(numbers),
        receiver=draw(numbers),
        term=draw(numbers),
        prev_log_index=prev_log_index,
        prev_log_term=draw(numbers),
        commit_index=draw(numbers),
        entries=tuple(entries),
    )


flat = st.sampled_from(FLAT).flatmap(
    lambda kind: st.builds(
        kind, **{f.name: st.booleans() if f.type is bool else numbers for f in fields(kind)}
    )
)


@st.composite
def chunks(draw: st.DrawFn) -> InstallSnapshot:
    configuration_index = draw(st.integers(1, 2**60))
    return InstallSnapshot(
        sender=draw(numbers),
        receiver=draw(numbers),
        term=draw(numbers),
        size_bytes=draw(numbers),
        offset_bytes=draw(numbers),
        snapshot=SnapshotMeta(
            index=configuration_index + draw(st.integers(0, 2**60)),
            term=draw(st.integers(1, 2**60)),
            configuration_index=configuration_index,
            configuration=draw(configurations),
        ),
        data=draw(st.binary()),
    )


messages = flat | appends() | hellos | chunks()
leaves = st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | st.floats() | st.binary()
garbage = st.recursive(
    leaves | st.text(), lambda inner: st.lists(inner, max_size=12), max_leaves=20
)


@given(numbers, messages)
def test_a_frame_is_unpacked_as_it_was_packed(cluster_id: int, message: Message | Hello) -> None:
    frame = unpack_frame(pack_frame(cluster_id, message))
    assert frame == Frame(cluster_id=cluster_id, message=message)


@settings(max_examples=60, derandomize=True)
@given(numbers, messages)
def test_the_frame_packer_returns_the_bytes_of_pack_frame(
    cluster_id: int, message: Message | Hello
) -> None:
    packer = FramePacker()
    expected = pack_frame(cluster_id, message)
    assert packer.pack(cluster_id, message) == expected
    assert packer.pack(cluster_id, message) == expected


@settings(max_examples=100, derandomize=True)
@given(
    st.tuples(st.integers(-1, 3) | garbage, st.integers(0, 4) | garbage, st.binary() | garbage).map(
        list
    )
    | garbage
)
def test_the_fast_path_for_commands_agrees_with_the_general_one(item: object) -> None:
    def outcome(unpack: Callable[[], object]) -> object:
        try:
            return unpack()
        except ProtocolError as error:
            return str(error)

    fast = outcome(lambda: peer_protocol._unpack_entries(6, [item])[0])
    assert fast == outcome(lambda: peer_protocol._unpack_entry(7, item))


@given(st.binary())
def test_any_bytes_are_a_frame_or_a_protocol_error(data: bytes) -> None:
    expect_frame_or_protocol_error(data)


@given(st.integers(0, 15), st.lists(garbage, max_size=9))
def test_any_fields_are_a_frame_or_a_protocol_error(code: int, items: list[object]) -> None:
    expect_frame_or_protocol_error(msgpack.packb([1, 7, code, *items]))


@given(messages, st.data())
def test_frames_with_one_other_field_are_a_frame_or_a_protocol_error(
    message: Message | Hello, data: st.DataObject
) -> None:
    items = msgpack.unpackb(pack_frame(7, message))
    items[data.draw(st.integers(0, len(items) - 1))] = data.draw(garbage)
    expect_frame_or_protocol_error(msgpack.packb(items))


@given(messages, st.data())
def test_a_frame_with_one_other_byte_is_a_frame_or_a_protocol_error(
    message: Message | Hello, data: st.DataObject
) -> None:
    frame = bytearray(pack_frame(7, message))
    frame[data.draw(st.integers(0, len(frame) - 1))] ^= data.draw(st.integers(1, 255))
    expect_frame_or_protocol_error(bytes(frame))


@given(messages, st.data())
def test_a_truncated_frame_is_a_protocol_error(
    message: Message | Hello, data: st.DataObject
) -> None:
    frame = pack_frame(7, message)
    with pytest.raises(ProtocolError):
        unpack_frame(frame[: data.draw(st.integers(0, len(frame) - 1))])


@pytest.mark.parametrize(
    "items",
    [
        [2, 7, 9, 1, 2, 3],  # another version
        [True, 7, 9, 1, 2, 3],
        [1, -7, 9, 1, 2, 3],  # no cluster id
        [1, 7, 99, 1, 2, 3],  # no such message
        [1, 7, True, 1, 2, 3, 4, 5],
        [1, 7, 9, 1, 2],  # a field is missing
        [1, 7, 9, 1, 2, 3, 4],  # there is another field
        [1, 7, 9, 1, 2, True],  # a flag instead of a number
        [1, 7, 4, 1, 2, 3, 1],  # a number instead of a flag
        [1, 7, 9, 1, 2, -3],
        [1, 7, 5, 1, 2, 3, 2**64 - 1, 3, 0, [[1, 1, b""]]],  # an index beyond 64 bits
        [1, 7, 5, 1, 2, 3, 4, 3, 0, [[1, 1, b"x"]]],  # a no-op with a payload
        [1, 7, 5, 1, 2, 3, 4, 3, 0, [[1, 9, b""]]],  # no such kind
        [1, 7, 5, 1, 2, 3, 4, 3, 0, [[1, 2]]],
    ],
)
def test_malformed_frames_are_refused(items: list[object]) -> None:
    with pytest.raises(ProtocolError):
        unpack_frame(msgpack.packb(items))


@pytest.mark.parametrize(
    "broken",
    [
        {"cluster_id": "x"},
        {"members": [["x", 1, "pi1", True]]},
        {"members": [[1, 1, 5, True]]},
        {"members": [[1, 1, "pi1", 1]]},
        {"timing": [1.0, 2.0, 3.0]},
        {"machine": "x"},
    ],
)
def test_a_configuration_with_a_field_of_another_type_is_refused(broken: dict[str, object]) -> None:
    sound = {"cluster_id": 1, "members": [[1, 1, "pi1", True]], "timing": [1, 2, 3], "machine": b""}
    hello = [1, 0, 10, 1, 0, 1, "pi1", False, 5, 5]
    unpack_frame(msgpack.packb([*hello, msgpack.packb(sound), False]))
    with pytest.raises(ProtocolError):
        unpack_frame(msgpack.packb([*hello, msgpack.packb(sound | broken), False]))


def expect_frame_or_protocol_error(data: bytes) -> None:
    try:
        frame = unpack_frame(data)
    except ProtocolError:
        return
    # What is accepted can be packed again and stays the same.
    assert unpack_frame(pack_frame(frame.cluster_id, frame.message)) == frame


CLUSTER_ID = 2**63 + 1


def append(receiver: int, entries: tuple[LogEntry, ...], commit_index: int = 3) -> AppendEntries:
    return AppendEntries(
        sender=2**64 - 1,
        receiver=receiver,
        term=4,
        prev_log_index=300,
        prev_log_term=4,
        commit_index=commit_index,
        entries=entries,
    )


def commands(count: int) -> tuple[LogEntry, ...]:
    return tuple(LogEntry(index=301 + n, term=4, command=b"x" * n) for n in range(count))


def test_appends_with_the_same_entries_differ_in_their_heads_only_and_are_packed_as_ever() -> None:
    packer = FramePacker()
    for entries in (commands(1), commands(15), commands(16), commands(70_000 // 64)):
        for message in (append(7, entries), append(8, entries), append(9, entries, 200)):
            assert packer.pack(CLUSTER_ID, message) == pack_frame(CLUSTER_ID, message)


@pytest.mark.parametrize("kind", [EntryKind.COMMAND, EntryKind.EXTENDED])
@pytest.mark.parametrize("size_bytes", [65_535, 65_536, 70_000])
def test_a_large_command_is_packed_like_others(size_bytes: int, kind: EntryKind) -> None:
    entries = (LogEntry(index=8, term=300, kind=kind, command=bytes(size_bytes)),)
    message = append(7, entries)
    assert FramePacker().pack(CLUSTER_ID, message) == pack_frame(CLUSTER_ID, message)


def test_the_same_entries_are_packed_once_until_they_are_forgotten(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    counts: list[int] = []

    def counting(entries: Sequence[LogEntry]) -> bytes:
        counts.append(len(entries))
        return pack_entries(entries)

    monkeypatch.setattr(peer_protocol, "pack_entries", counting)
    packer, entries = FramePacker(), commands(3)
    for receiver in (7, 8, 9):
        packer.pack(CLUSTER_ID, append(receiver, entries))
    assert counts == [3]
    packer.forget()
    packer.pack(CLUSTER_ID, append(7, entries))
    assert counts == [3, 3]


def test_other_entries_of_the_same_length_are_not_taken_for_those_before() -> None:
    packer = FramePacker()
    for command in (b"one", b"two"):
        message = append(7, (LogEntry(index=301, term=4, command=command),))
        assert packer.pack(CLUSTER_ID, message) == pack_frame(CLUSTER_ID, message)
    noop = append(7, (LogEntry(index=301, term=4, kind=EntryKind.NOOP),))
    assert packer.pack(CLUSTER_ID, noop) == pack_frame(CLUSTER_ID, noop)


def test_what_holds_no_entries_is_packed_as_ever_too() -> None:
    packer = FramePacker()
    beat = Heartbeat(sender=1, receiver=2, term=3, round=4, commit_index=5, leader_commit_index=6)
    for message in (append(7, ()), beat):
        assert packer.pack(CLUSTER_ID, message) == pack_frame(CLUSTER_ID, message)
    packer.forget()
    assert packer.pack(CLUSTER_ID, append(7, commands(2))) == pack_frame(
        CLUSTER_ID, append(7, commands(2))
    )
