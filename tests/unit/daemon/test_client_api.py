"""Requests of clients and the replies to them."""

from dataclasses import replace
from random import Random
from typing import cast

import msgpack
import pytest

from raftpi.attribution import NO_KEY
from raftpi.command import Get, Put, Stamp, pack_command, pack_query
from raftpi.config.file import check_text
from raftpi.daemon.client_api import MAX_DURATION_US, ClientRequestHandler, IdentifyTimer
from raftpi.daemon.fault_injection import FaultInjector
from raftpi.daemon.faulty_disk import FaultyDisk
from raftpi.formats.entry_codec import pack_payload
from raftpi.node.status import status_of
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.raft.ready import Batch
from raftpi.status import unpack_status, unpack_times
from raftpi.transport.client_protocol import (
    CallerRole,
    CommandRequest,
    CrashRequest,
    DiscoverReply,
    DiscoverRequest,
    EntriesRequest,
    EntryTimesRequest,
    FaultRequest,
    IdentifyRequest,
    NotLeaderReply,
    QueryRequest,
    RejectedReply,
    Reply,
    Request,
    StatusRequest,
    SuccessReply,
    TransferRequest,
    UnknownOutcomeReply,
    WatchRequest,
    pack_request,
    unpack_held_log,
    unpack_reply,
    with_cluster_id,
)
from raftpi.transport.client_socket import ClientSocket
from raftpi.verification.sim.cluster import VirtualCluster
from tests.support.request_frames import frame_for

MEMBERS = "\n".join(
    f'[[member]]\nid = {i}\nname = "pi{i}"\npeer = "tcp://127.0.0.1:{7100 + i}"\n'
    f'client = "tcp://127.0.0.1:{7200 + i}"\nstatus = "tcp://127.0.0.1:{7300 + i}"'
    for i in (1, 2, 3)
)
COMMAND = pack_command(
    Stamp(session_id=1, sequence=1, first_pending=1, began_index=0), Put(key=b"k", value=b"v")
)


class Front:
    """The request handler of one node of a virtual cluster."""

    def __init__(self, cluster: VirtualCluster, node_id: int, *, chaos: bool = False) -> None:
        self.cluster = cluster
        self.node_id = node_id
        self.socket = cast("ClientSocket", object())  # only passed through
        self.crashes: list[int] = []
        self.faults = FaultInjector(names={}, crash=self.crash, random=Random(1), disk=FaultyDisk())
        self.identify_timer = IdentifyTimer()
        node = cluster.node(node_id)
        self.cluster_id = node.configuration.cluster_id if node.configuration else 0
        flag = "true" if chaos else "false"
        self.handler = ClientRequestHandler(
            node=node,
            config=check_text(f"[node]\nid = {node_id}\n[chaos]\nenabled = {flag}\n{MEMBERS}", "t"),
            faults=self.faults,
            identify_timer=self.identify_timer,
            status=lambda now_us: status_of(node, name="pi", now_us=now_us),
        )

    def crash(self, down_ms: int) -> None:
        self.crashes.append(down_ms)
        raise OSError("as if it could not")

    def send(self, data: bytes, *, standing: CallerRole = CallerRole.LOCAL) -> None:
        self.handler.receive(self.socket, [(b"me", data, standing, NO_KEY)], self.cluster.now_us)
        self.cluster.advance(self.cluster.boards[self.node_id])

    def call(self, request: Request, *, standing: CallerRole = CallerRole.LOCAL) -> Reply:
        return self.call_with(frame_for(request, self.cluster_id), standing=standing)

    def call_with(self, data: bytes, *, standing: CallerRole = CallerRole.LOCAL) -> Reply:
        self.send(data, standing=standing)
        board = self.cluster.boards[self.node_id]
        replies = self.handler.take_replies(())
        while not replies:
            assert self.cluster.run_until(lambda: bool(board.outcomes)), "no reply"
            replies = self.handler.take_replies(board.outcomes)
            board.outcomes = []
        [(identity, frame)] = replies[self.socket]
        assert identity == b"me"
        return unpack_reply(frame)


def leader_front(seed: int, *, chaos: bool = False) -> Front:
    cluster = VirtualCluster(3, seed)
    return Front(cluster, cluster.elect(), chaos=chaos)


def follower_front(seed: int) -> Front:
    cluster = VirtualCluster(3, seed)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    return Front(cluster, leader % 3 + 1)


def test_a_command_is_answered_with_index_and_acks() -> None:
    reply = leader_front(1).call(CommandRequest(request_id=7, command=COMMAND))
    assert isinstance(reply, SuccessReply)
    assert (reply.request_id, reply.voter_count) == (7, 3)
    assert reply.index > 0
    assert reply.acks >= 2


def test_a_query_returns_committed_values() -> None:
    reply = leader_front(2).call(QueryRequest(request_id=8, query=pack_query(Get(key=b"k"))))
    assert isinstance(reply, SuccessReply)


def test_fields_that_a_newer_client_adds_are_ignored() -> None:
    front = leader_front(17)
    query = pack_query(Get(key=b"k"))
    for request in (
        CommandRequest(request_id=7, command=COMMAND),
        QueryRequest(request_id=8, query=query),
    ):
        data = msgpack.packb([*msgpack.unpackb(pack_request(request)), front.cluster_id, "more"])
        reply = front.call_with(data)
        assert isinstance(reply, SuccessReply)
        assert reply.request_id == request.request_id


@pytest.mark.parametrize("make_front", [leader_front, follower_front])
def test_a_library_that_names_no_cluster_is_told_to_upgrade(make_front) -> None:
    front = make_front(17)
    log = front.cluster.node(front.node_id).raft.state.log
    last_index = log.last_index
    for request in (
        CommandRequest(request_id=7, command=COMMAND),
        QueryRequest(request_id=8, query=pack_query(Get(key=b"k"))),
        TransferRequest(request_id=9, target=0),
    ):
        reply = front.call_with(pack_request(request))
        assert reply == RejectedReply(request_id=request.request_id, reason=reply.reason)
        assert "older than 0.10.0" in reply.reason
    assert log.last_index == last_index


def test_a_watch_of_an_unknown_kind_for_no_cluster_is_answered_with_who_leads() -> None:
    """This is the first request of a library of 0.11.0."""
    watch = WatchRequest(request_id=7, kind=127, prefix=b"", exact=True, after=0, wait_ms=0)
    front = follower_front(17)
    answer = front.call(DiscoverRequest(request_id=7))
    assert front.call_with(with_cluster_id(pack_request(watch), 0)) == replace(
        answer, is_refusal=True
    )


def test_a_follower_redirects() -> None:
    front = follower_front(3)
    reply = front.call(CommandRequest(request_id=9, command=COMMAND))
    assert isinstance(reply, NotLeaderReply)
    assert (reply.leader, reply.reason) == (front.cluster.leader(), "not leader")


def test_discovery_returns_leader_members_and_commit_index() -> None:
    front = follower_front(4)
    reply = front.call(DiscoverRequest(request_id=1))
    assert isinstance(reply, DiscoverReply)
    assert reply.leader == front.cluster.leader()
    assert reply.members[0] == (1, "pi1", "tcp://127.0.0.1:7201", "tcp://127.0.0.1:7301")
    assert (reply.condition, reply.voter_count) == ("running", 3)


def test_a_status_request_returns_the_encoded_status() -> None:
    front = leader_front(5)
    reply = front.call(StatusRequest(request_id=1))
    assert isinstance(reply, SuccessReply)
    assert unpack_status(reply.body).role == "leader"


def test_entry_times_are_empty_for_an_unknown_entry() -> None:
    front = leader_front(5)
    entry = LogEntry(index=40, term=1, kind=EntryKind.COMMAND, command=b"")
    batch = Batch(number=1, hard_state=None, entries=(entry,))
    front.handler.timeline.note([batch], front.cluster.now_us - 7, front.cluster.now_us)
    known = front.call(EntryTimesRequest(request_id=1, index=40))
    unknown = front.call(EntryTimesRequest(request_id=2, index=41))
    assert isinstance(known, SuccessReply)
    assert isinstance(unknown, SuccessReply)
    times = unpack_times(known.body)
    assert (times.id, times.led, times.received_us_ago) == (front.node_id, True, 7)
    assert times.name == f"pi{front.node_id}"
    assert unknown.body == b""


def test_a_rejected_command_has_a_reason() -> None:
    reply = leader_front(6).call(CommandRequest(request_id=1, command=b"garbage"))
    assert isinstance(reply, RejectedReply)
    assert reply.reason


def test_a_transfer_is_started_or_rejected() -> None:
    front = leader_front(7)
    front.cluster.run_for_us(100_000)
    assert isinstance(front.call(TransferRequest(request_id=1, target=9)), RejectedReply)
    target = front.node_id % 3 + 1
    assert isinstance(front.call(TransferRequest(request_id=2, target=target)), SuccessReply)


def test_the_outcome_of_a_command_is_unknown_after_leadership_is_lost() -> None:
    front = leader_front(8)
    front.cluster.isolate(front.node_id)
    assert isinstance(
        front.call(CommandRequest(request_id=1, command=COMMAND)), UnknownOutcomeReply
    )


def test_malformed_requests_are_counted_and_dropped() -> None:
    front = leader_front(9)
    for data in (
        b"",
        b"\xc1",
        b"GET / HTTP/1.1\r\n",
        pack_request(DiscoverRequest(request_id=1))[:-1],
    ):
        front.send(data)
    assert front.handler.malformed_count == 4
    assert not front.handler.take_replies(())


def cut(request_id: int) -> FaultRequest:
    return FaultRequest(request_id=request_id, blocked_in=(2,), blocked_out=(2,), duration_ms=1000)


def test_faults_are_rejected_unless_they_are_enabled() -> None:
    front = leader_front(10)
    reply = front.call(cut(1))
    assert isinstance(reply, RejectedReply)
    assert "chaos.enabled" in reply.reason
    assert not front.faults.is_active(front.cluster.now_us)


@pytest.mark.parametrize("standing", [CallerRole.OPEN, CallerRole.ORDINARY])
def test_faults_are_rejected_from_other_machines_without_an_admin_key(standing: CallerRole) -> None:
    front = leader_front(11, chaos=True)
    assert isinstance(front.call(cut(1), standing=standing), RejectedReply)
    assert not front.faults.is_active(front.cluster.now_us)


@pytest.mark.parametrize("standing", [CallerRole.LOCAL, CallerRole.ADMIN])
def test_allowed_faults_begin(standing: CallerRole) -> None:
    front = leader_front(12, chaos=True)
    assert isinstance(front.call(cut(1), standing=standing), SuccessReply)
    assert front.faults.is_active(front.cluster.now_us)


def test_a_crash_is_rejected_if_the_process_could_not_come_back() -> None:
    request = CrashRequest(request_id=1, down_ms=70)
    reply = leader_front(10).call(request)
    assert isinstance(reply, RejectedReply)
    assert "chaos.enabled" in reply.reason
    front = leader_front(11, chaos=True)
    assert isinstance(front.call(request, standing=CallerRole.ORDINARY), RejectedReply)
    assert front.crashes == []
    reply = front.call(request)
    assert isinstance(reply, RejectedReply)
    assert "as if it could not" in reply.reason
    assert front.crashes == [70]


def test_a_transfer_is_refused_to_an_ordinary_key() -> None:
    front = leader_front(13)
    front.cluster.run_for_us(100_000)
    target = front.node_id % 3 + 1
    request = TransferRequest(request_id=1, target=target)
    reply = front.call(request, standing=CallerRole.ORDINARY)
    assert isinstance(reply, RejectedReply)
    assert "admin" in reply.reason
    assert isinstance(front.call(request, standing=CallerRole.ADMIN), SuccessReply)


def test_an_ordinary_key_may_read_write_and_get_the_status() -> None:
    front = leader_front(14)
    for request in (
        DiscoverRequest(request_id=1),
        StatusRequest(request_id=2),
        CommandRequest(request_id=3, command=COMMAND),
        QueryRequest(request_id=4, query=pack_query(Get(key=b"k"))),
        IdentifyRequest(request_id=5, duration_ms=1000),
    ):
        assert isinstance(
            front.call(request, standing=CallerRole.ORDINARY), SuccessReply | DiscoverReply
        )


def test_identify_flashes_for_a_while_and_ends_by_itself() -> None:
    front = follower_front(15)
    now_us = front.cluster.now_us
    assert isinstance(front.call(IdentifyRequest(request_id=1, duration_ms=3000)), SuccessReply)
    assert front.identify_timer.left_us(now_us) == 3_000_000
    assert front.identify_timer.left_us(now_us + 3_000_000) == 0
    front.call(IdentifyRequest(request_id=2, duration_ms=0))
    assert front.identify_timer.left_us(now_us) == 0


def test_any_member_returns_its_log_entries() -> None:
    for front in (leader_front(15), follower_front(16)):
        log = front.cluster.node(front.node_id).raft.state.log
        reply = front.call(EntriesRequest(request_id=1, first=1, last=99))
        assert isinstance(reply, SuccessReply)
        held = unpack_held_log(reply.body)
        assert (held.first_index, held.last_index) == (log.first_index, log.last_index)
        assert [(index, term) for index, term, _ in held.entries] == [
            (entry.index, entry.term) for entry in log.between(1, log.last_index)
        ]
        assert held.entries[0][2] == pack_payload(log.entry(1))
        configuration = front.cluster.node(front.node_id).configuration
        assert configuration is not None
        assert held.cluster_id == configuration.cluster_id


def test_an_ordinary_key_may_not_read_the_log() -> None:
    front = leader_front(17)
    reply = front.call(EntriesRequest(request_id=1, first=1, last=1), standing=CallerRole.ORDINARY)
    assert isinstance(reply, RejectedReply)
    assert "admin" in reply.reason


def test_the_identify_timer_is_off_at_first() -> None:
    assert IdentifyTimer().left_us(0) == 0


def test_the_identify_timer_ends_by_itself_and_has_a_limit() -> None:
    identify_timer = IdentifyTimer()
    identify_timer.begin(2_000, 500)
    assert identify_timer.left_us(500) == 2_000_000
    assert identify_timer.left_us(2_000_500) == 0
    identify_timer.begin(10**12, 0)
    assert identify_timer.left_us(0) == MAX_DURATION_US


def test_a_new_identify_request_replaces_the_previous_one() -> None:
    identify_timer = IdentifyTimer()
    identify_timer.begin(9_000, 0)
    identify_timer.begin(0, 1_000)
    assert identify_timer.left_us(1_000) == 0
