"""Requests to single nodes instead of the leader."""

import time

import pytest

from raftpi.cli.connection import ask_all
from raftpi.client import Client, Offline
from raftpi.client.find_cluster import from_endpoints
from raftpi.errors import Refused, Unavailable, UsageError
from raftpi.status import NodeStatus
from raftpi.system import clock
from raftpi.transport import client_protocol
from raftpi.transport.client_protocol import (
    CommandRequest,
    CrashRequest,
    DiscoverReply,
    DiscoverRequest,
    EntriesRequest,
    FaultRequest,
    HeldLog,
    NotLeaderReply,
    Reply,
    Request,
    SuccessReply,
    TransferRequest,
    pack_held_log,
)
from tests.support.clocks import within_virtual
from tests.support.fake_node import HANG_UP, SILENCE, FakeCluster, FakeNode
from tests.support.ports import closed_endpoint
from tests.support.waiting import TIMEOUT_S
from tests.unit.client.async_adapter import MakeClient


def test_a_survey_through_any_endpoint_returns_every_member(
    cluster: FakeCluster, make_client: MakeClient
) -> None:
    cluster.nodes[3].stop()
    with make_client(cluster.nodes[2].endpoint) as client:
        with within_virtual(0):
            found = client.survey()
        assert [member.id for member in found] == [1, 2, 3]
        assert [type(member) for member in found] == [NodeStatus, NodeStatus, Offline]
        assert found[2] == Offline(id=3, name="pi3", endpoint=cluster.nodes[3].endpoint)
        assert [status.role for status in client.status()] == ["leader", "follower"]


def test_a_survey_does_not_wait_long_for_a_hung_member(
    cluster: FakeCluster, client: Client
) -> None:
    cluster.nodes[1].script = lambda node, request: SILENCE
    with within_virtual(2.0):
        assert [type(member) for member in client.survey()] == [Offline, NodeStatus, NodeStatus]


def test_a_survey_without_any_answer_is_all_offline(make_client: MakeClient) -> None:
    endpoint = closed_endpoint()
    with make_client(endpoint) as client:
        assert client.survey() == [Offline(id=0, name="", endpoint=endpoint)]
        assert client.status() == []


def test_a_transfer_goes_to_the_leader(cluster: FakeCluster, client: Client) -> None:
    client.transfer("pi2")
    client.transfer()
    transfers = [r for r in cluster.nodes[1].requests if isinstance(r, TransferRequest)]
    assert [transfer.target for transfer in transfers] == [2, 0]
    with pytest.raises(UsageError, match="pi9"):
        client.transfer("pi9")


def test_a_late_reply_to_an_earlier_call_does_not_end_the_wait_for_members(cluster, make_client):
    def answer_the_request_before(node, request):
        earlier = node.requests[0].request_id
        return SuccessReply(request_id=earlier, body=b"", index=0, acks=0, voter_count=0)

    node = cluster.nodes[1]
    with make_client(node.endpoint, timeout_s=0.5) as client, within_virtual(TIMEOUT_S):
        node.script = lambda node, request: SILENCE
        assert client.status() == []
        node.script = answer_the_request_before
        start_us = clock.now_us()
        with pytest.raises(Unavailable):
            client.members()
        assert clock.now_us() - start_us >= 500_000


def test_members_are_not_taken_from_a_late_reply(cluster, make_client):
    def answer_the_first_request(node, request):
        return members_reply(node, node.requests[0], leader=1, members=(1, 2, 3))

    node = cluster.nodes[1]
    with make_client(node.endpoint, timeout_s=0.5) as client, within_virtual(TIMEOUT_S):
        node.script = lambda node, request: SILENCE
        assert client.status() == []
        node.script = answer_the_first_request
        for other in (2, 3):
            cluster.nodes[other].script = lambda node, request: SILENCE
        with pytest.raises(Unavailable):
            client.members()


def members_reply(node, request, *, leader, members):
    nodes = node.cluster.nodes
    return DiscoverReply(
        request_id=request.request_id,
        node_id=node.node_id,
        leader=leader,
        commit_index=node.cluster.index,
        members=tuple((one, f"pi{one}", nodes[one].endpoint, "") for one in members),
        alive_count=len(members),
        voter_count=len(members),
        condition="running",
        cluster_id=node.cluster.cluster_id,
        member_ids=members,
    )


def naming(*members, leader):
    def script(node, request):
        if isinstance(request, DiscoverRequest):
            return members_reply(node, request, leader=leader, members=members)
        return None

    return script


def test_a_node_with_an_old_file_hides_no_member(cluster, client):
    cluster.nodes[2].script = naming(1, 2, leader=1)
    assert [one.name for one in client.survey()] == ["pi1", "pi2", "pi3"]
    cluster.nodes[1].script = cluster.nodes[3].script = lambda node, request: SILENCE
    assert [one.name for one in client.members()] == ["pi1", "pi2", "pi3"]
    assert [one.name for one in client.survey()] == ["pi1", "pi2", "pi3"]


def test_members_come_with_their_endpoints(cluster: FakeCluster, client: Client) -> None:
    members = client.members()
    assert [(member.node_id, member.name) for member in members] == [
        *((1, "pi1"), (2, "pi2"), (3, "pi3"))
    ]
    assert [member.endpoint for member in members] == [
        cluster.nodes[node].endpoint for node in (1, 2, 3)
    ]


def test_a_node_is_asked_why_it_rejects_writes(cluster: FakeCluster, client: Client) -> None:
    def alone(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, CommandRequest):
            return None
        return NotLeaderReply(
            request_id=request.request_id,
            leader=0,
            reason="no quorum",
            alive_count=1,
            voter_count=3,
        )

    cluster.nodes[3].script = alone
    assert client.refusal(3) == "no quorum (1/3)"
    client.put("?", "a key like any other")
    assert client.refusal("pi1") == ""
    assert client.get("?") is not None
    assert cluster.nodes[2].asked(CommandRequest) == 0


def test_faults_are_injected_into_one_node_only(cluster: FakeCluster, client: Client) -> None:
    client.chaos(
        "pi3",
        blocked_in=[1],
        blocked_out=[1, 2],
        delay_ms=5,
        loss_percent=6,
        card_delay_ms=7,
        card_is_full=True,
        duration_ms=100,
    )
    [chaos] = [r for r in cluster.nodes[3].requests if isinstance(r, FaultRequest)]
    assert (chaos.blocked_in, chaos.blocked_out) == ((1,), (1, 2))
    assert (chaos.delay_ms, chaos.duration_ms, chaos.loss_percent) == (5, 100, 6)
    assert (chaos.card_delay_ms, chaos.card_is_full) == (7, True)
    assert cluster.nodes[1].asked(FaultRequest) == cluster.nodes[2].asked(FaultRequest) == 0
    cluster.nodes[3].stop()
    with pytest.raises(Unavailable, match="node 3"):
        client.chaos(3, duration_ms=1)


def test_a_crash_is_done_when_the_connection_ends(cluster: FakeCluster, client: Client) -> None:
    def refuse(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, CrashRequest):
            return None
        return client_protocol.RejectedReply(request_id=request.request_id, reason="chaos is off")

    def die(node: FakeNode, request: Request) -> Reply | str | None:
        return HANG_UP if isinstance(request, CrashRequest) else None

    cluster.nodes[3].script = refuse
    with pytest.raises(Refused, match="chaos is off"):
        client.crash(3, down_ms=50)
    cluster.nodes[3].script = die
    client.crash(3, down_ms=50)
    assert [r.down_ms for r in cluster.nodes[3].requests if isinstance(r, CrashRequest)] == [50, 50]
    assert cluster.nodes[1].asked(CrashRequest) == cluster.nodes[2].asked(CrashRequest) == 0
    with pytest.raises(Unavailable, match="node 3"):
        client.crash(3, down_ms=50)


def test_log_entries_are_read_from_the_node_at_an_endpoint(
    cluster: FakeCluster, make_client: MakeClient
) -> None:
    held = HeldLog(cluster_id=5, first_index=1, last_index=9, entries=((4, 2, b"payload"),))

    def script(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, EntriesRequest):
            return None
        assert (request.first, request.last) == (4, 7)
        body = pack_held_log(held)
        return SuccessReply(
            request_id=request.request_id, body=body, index=0, acks=0, voter_count=0
        )

    follower = cluster.nodes[3]
    follower.script = script
    with make_client(follower.endpoint) as client:
        assert client.held_log(follower.endpoint, 4, 7) == held
    assert cluster.nodes[1].asked(EntriesRequest) == cluster.nodes[2].asked(EntriesRequest) == 0
    follower.stop()
    with (
        make_client(follower.endpoint) as client,
        pytest.raises(Unavailable, match="no connection"),
    ):
        client.held_log(follower.endpoint, 4, 7)


def test_a_node_that_has_moved_is_asked_at_its_new_address(
    cluster: FakeCluster, client: Client
) -> None:
    assert client.refusal(3) == "not leader (3/3)"
    cluster.nodes[3].stop()
    cluster.nodes[3] = FakeNode(cluster, 3)
    cluster.nodes[3].start()
    assert client.refusal(3) == "not leader (3/3)"


def test_a_command_with_a_timeout_waits_for_a_late_member_that_no_node_hears(cluster):
    # The delay is what is tested. A survey makes two requests.
    cluster.nodes[3].script = lambda node, request: time.sleep(0.4)  # noqa: TID251
    statuses, _ = ask_all(from_endpoints(cluster.nodes[1].endpoint, "--endpoints"), 15)
    assert [status.id for status in statuses] == [1, 2, 3]
