"""`Client.timeline`: when each node received, synced, committed and applied a log entry."""

import time

import pytest

from raftpi.status import EntryTimes, pack_status
from raftpi.transport.client_protocol import EntryTimesRequest, Reply, Request, SuccessReply
from tests.support.clocks import within_virtual
from tests.support.fake_node import SILENCE, FakeCluster, FakeNode
from tests.unit.client.async_adapter import MakeClient
from tests.unit.client.core.locking.test_locks import pass_s

KNOWN_INDEX = 12
DELAY_US = 40_000


def script(node: FakeNode, request: Request) -> Reply | str | None:
    """Answer as a node that knows one entry. Node 3 answers after a delay."""
    if not isinstance(request, EntryTimesRequest):
        return None
    if node.node_id == 3:
        pass_s(DELAY_US / 1e6)
    times = EntryTimes(
        id=node.node_id,
        name=f"pi{node.node_id}",
        led=node.node_id == 1,
        received_us_ago=3000,
        durable_us_ago=2000,
        committed_us_ago=1000,
        applied_us_ago=-1,
    )
    body = pack_status(times) if request.index == KNOWN_INDEX else b""
    return SuccessReply(request_id=request.request_id, body=body, index=0, acks=0, voter_count=0)


@pytest.fixture
def cluster_with_entry(cluster: FakeCluster) -> FakeCluster:
    for node in cluster.nodes.values():
        node.script = script
    return cluster


def test_each_node_that_knows_the_entry_answers(
    cluster_with_entry: FakeCluster, make_client: MakeClient
) -> None:
    with make_client(cluster_with_entry.nodes[2].endpoint) as client:
        found = client.timeline(KNOWN_INDEX)
        assert client.timeline(KNOWN_INDEX + 1) == ()
    assert [(times.id, times.name, times.led) for times in found] == [
        (1, "pi1", True),
        (2, "pi2", False),
        (3, "pi3", False),
    ]


def test_the_times_refer_to_one_moment_within_half_a_round_trip(
    cluster_with_entry: FakeCluster, make_client: MakeClient
) -> None:
    with make_client(cluster_with_entry.endpoints) as client:
        began_us = time.monotonic_ns() // 1000
        found = client.timeline(KNOWN_INDEX)
        took_us = time.monotonic_ns() // 1000 - began_us
    slow = found[2]
    assert slow.doubt_us >= DELAY_US // 2
    # Node 3 answered at the end of its delay, and the client assumes the middle.
    assert 3000 + slow.doubt_us <= slow.received_us_ago <= 3000 + took_us
    for times in found:
        assert times.received_us_ago - times.committed_us_ago == 2000
        assert times.applied_us_ago == -1
    # The times of the other nodes are corrected by how long the last answer took.
    assert all(times.received_us_ago >= 3000 + DELAY_US // 2 for times in found[:2])


def test_nodes_that_are_silent_or_send_garbage_are_left_out(
    cluster_with_entry: FakeCluster, make_client: MakeClient
) -> None:
    nonsense = SuccessReply(request_id=0, body=b"\xc1", index=0, acks=0, voter_count=0)

    def talk(node: FakeNode, request: Request) -> Reply | str | None:
        if not isinstance(request, EntryTimesRequest):
            return None
        if node.node_id == 2:
            return SILENCE
        return SuccessReply(
            request_id=request.request_id, body=nonsense.body, index=0, acks=0, voter_count=0
        )

    cluster_with_entry.nodes[2].script = cluster_with_entry.nodes[3].script = talk
    with make_client(cluster_with_entry.endpoints) as client:
        with within_virtual(2.0):
            assert [times.id for times in client.timeline(KNOWN_INDEX)] == [1]
        cluster_with_entry.nodes[1].stop()
        assert client.timeline(KNOWN_INDEX, timeout_s=0.3) == ()
