"""Requests and replies: they are unpacked as they were packed; others raise ProtocolError."""

from contextlib import suppress
from dataclasses import replace

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftpi.errors import ProtocolError
from raftpi.transport import client_protocol
from raftpi.transport.client_protocol import (
    Addressee,
    HeldLog,
    Reply,
    Request,
    pack_held_log,
    pack_reply,
    pack_request,
    unpack_frequent_requests,
    unpack_held_log,
    unpack_reply,
    unpack_request,
)
from tests.support.request_frames import frame_for

WATCH = client_protocol.WatchRequest(
    request_id=1, kind=0, prefix=b"", exact=False, after=0, wait_ms=0
)
numbers = st.integers(0, 2**64 - 1)
ids = st.lists(numbers, max_size=4).map(tuple)
leaves = st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | st.floats() | st.binary()
garbage = st.recursive(leaves | st.text(), lambda inner: st.lists(inner, max_size=6))
requests: st.SearchStrategy[Request] = st.one_of(
    st.builds(client_protocol.DiscoverRequest, request_id=numbers),
    st.builds(client_protocol.CommandRequest, request_id=numbers, command=st.binary()),
    st.builds(client_protocol.QueryRequest, request_id=numbers, query=st.binary()),
    st.builds(client_protocol.StatusRequest, request_id=numbers),
    st.builds(client_protocol.TransferRequest, request_id=numbers, target=numbers),
    st.builds(client_protocol.EntryTimesRequest, request_id=numbers, index=numbers),
    st.builds(client_protocol.EntriesRequest, request_id=numbers, first=numbers, last=numbers),
    st.builds(
        client_protocol.FaultRequest,
        request_id=numbers,
        blocked_in=ids,
        blocked_out=ids,
        delay_ms=numbers,
        duration_ms=numbers,
        loss_percent=numbers,
        card_delay_ms=numbers,
        card_is_full=st.booleans(),
    ),
    st.builds(client_protocol.CrashRequest, request_id=numbers, down_ms=numbers),
)
reported: st.SearchStrategy[Reply] = st.one_of(
    st.builds(
        client_protocol.DiscoverReply,
        request_id=numbers,
        node_id=numbers,
        leader=numbers,
        commit_index=numbers,
        members=st.lists(st.tuples(numbers, st.text(), st.text(), st.text())).map(tuple),
        alive_count=numbers,
        voter_count=numbers,
        condition=st.text(),
    ),
    st.builds(
        client_protocol.SuccessReply,
        request_id=numbers,
        body=st.binary(),
        index=numbers,
        acks=numbers,
        voter_count=numbers,
    ),
    st.builds(client_protocol.RejectedReply, request_id=numbers, reason=st.text()),
    st.builds(
        client_protocol.NotLeaderReply,
        request_id=numbers,
        leader=numbers,
        reason=st.text(),
        alive_count=numbers,
        voter_count=numbers,
    ),
    st.builds(client_protocol.UnknownOutcomeReply, request_id=numbers, leader=numbers),
)


@given(requests)
def test_a_request_is_unpacked_as_it_was_packed(request: Request) -> None:
    assert unpack_request(pack_request(request)) == request


@pytest.mark.parametrize(
    "request_",
    [
        client_protocol.CommandRequest(request_id=1, command=b"c"),
        client_protocol.MembershipRequest(request_id=1, verb="add", node_id=2),
        client_protocol.MembershipRequest(request_id=1, verb="add", node_id=2, force=True),
        WATCH,
        replace(WATCH, more_count=3),
    ],
)
@pytest.mark.parametrize("named", [0, 1, 2**64 - 1])
def test_the_cluster_id_follows_all_other_fields(request_: Request, named: int) -> None:
    frame = client_protocol.with_cluster_id(pack_request(request_), named)
    assert client_protocol.unpack_request_at(frame, named) == (request_, Addressee.OWN)
    for other in (7, None):  # None: a node without data
        assert client_protocol.unpack_request_at(frame, other) == (request_, Addressee.OTHER)
        assert unpack_frequent_requests([frame], other) == [None]
    assert unpack_frequent_requests([frame], named) == [frequent_request_in(frame, named)]
    unnamed = pack_request(request_)
    assert client_protocol.unpack_request_at(unnamed, named) == (request_, Addressee.UNNAMED)
    assert unpack_frequent_requests([unnamed], named) == [None]


@pytest.mark.parametrize("request_id", [1, 70_000, 2**62 + 1])
def test_a_question_who_leads_is_told_from_a_watch(request_id: int) -> None:
    assert client_protocol.is_discovery(
        client_protocol.pack_request(client_protocol.DiscoverRequest(request_id=request_id))
    )
    assert not client_protocol.is_discovery(frame_for(replace(WATCH, request_id=request_id), 0))


def frequent_request_in(data: bytes, cluster_id: int) -> tuple[int, int, bytes, bytes] | None:
    """Return what `unpack_frequent_requests` must find, according to `unpack_request_at`."""
    try:
        request, addressee = client_protocol.unpack_request_at(data, cluster_id)
    except ProtocolError:
        return None
    if addressee is not Addressee.OWN:
        return None
    if isinstance(request, client_protocol.CommandRequest):
        return client_protocol.COMMAND_CODE, request.request_id, request.command, b""
    if isinstance(request, client_protocol.QueryRequest):
        return client_protocol.QUERY_CODE, request.request_id, request.query, b""
    return None


@given(
    st.lists(
        requests.map(lambda request: frame_for(request, 9))
        | st.tuples(
            st.sampled_from([1, 2, True]),
            st.sampled_from([1, 2, 3, 2.0, True]),
            st.integers(-1, 3) | garbage,
            st.binary() | garbage,
            st.just(9),
        ).map(msgpack.packb)
        | st.binary()
    )
)
def test_the_fast_path_accepts_the_same_commands_and_queries(frames: list[bytes]) -> None:
    assert unpack_frequent_requests(frames, 9) == [frequent_request_in(data, 9) for data in frames]


@given(reported)
def test_a_reply_is_unpacked_as_it_was_packed(reply: Reply) -> None:
    assert unpack_reply(pack_reply(reply)) == reply


@given(
    st.binary()
    | st.builds(
        lambda code, items: msgpack.packb([1, code, *items]),
        st.integers(0, 7),
        st.lists(garbage, max_size=8),
    )
)
def test_any_bytes_are_a_request_or_reply_or_a_protocol_error(data: bytes) -> None:
    with suppress(ProtocolError):
        pack_request(unpack_request(data))
    with suppress(ProtocolError):
        pack_reply(unpack_reply(data))


@pytest.mark.parametrize(
    "items",
    [
        [1, 1, -1],
        [1, 1, True],
        [1, True, 1],
        [1, 2, 1, "text"],
        [1, 6, 1, ["x"], [], 0, 0],  # a node id that is not a number
        [1, 6, 1, [], [[1]], 0, 0],
        [1, 6, 1, [], 5, 0, 0],
    ],
)
def test_a_request_with_a_field_of_another_type_is_refused(items: list[object]) -> None:
    with pytest.raises(ProtocolError):
        unpack_request(msgpack.packb(items))


@pytest.mark.parametrize("members", [[[1, "a", "b"]], [[1, "a", "b", 7]], [5], 5])
def test_a_discover_reply_with_malformed_members_is_refused(members: object) -> None:
    with pytest.raises(ProtocolError):
        unpack_reply(msgpack.packb([1, 1, 9, 1, 0, 0, members, 1, 3, "running"]))


HELD = HeldLog(
    cluster_id=2**64 - 1, first_index=3, last_index=9, entries=((3, 1, b""), (4, 2, b"\xff" * 90))
)


def test_held_log_is_unpacked_as_it_was_packed() -> None:
    assert unpack_held_log(pack_held_log(HELD)) == HELD
    empty = HeldLog(cluster_id=0, first_index=1, last_index=0, entries=())
    assert unpack_held_log(pack_held_log(empty)) == empty


@pytest.mark.parametrize(
    "document",
    [
        7,
        [],
        [1, 2, 3],
        [1, 2, 3, 4],
        [1, 2, 3, [[1, 2]]],
        [1, 2, 3, [[1, 2, "text"]]],
        [1, 2, 3, [[-1, 2, b""]]],
        [1, "2", 3, []],
        [1, 2, 3, [7]],
    ],
)
def test_a_malformed_held_log_is_refused(document: object) -> None:
    with pytest.raises(ProtocolError):
        unpack_held_log(msgpack.packb(document))
    with pytest.raises(ProtocolError):
        unpack_held_log(b"\xc1")
