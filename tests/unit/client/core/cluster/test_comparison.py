"""Comparing replicas page by page, while others write."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from raftpi.client import Client, Delete, KeyChange, Put
from raftpi.client.tools.comparison import compare_replicas
from raftpi.coordination import Transaction, pack_watched, unpack_state_page
from raftpi.health.replicas import Comparison
from raftpi.status import NodeStatus, PeerStatus
from raftpi.transport.client_protocol import RejectedReply, Reply, Request, StateRequest
from tests.support.fake_node import FakeCluster, FakeNode


@pytest.fixture(autouse=True)
def three_pages(cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftpi.kv.state_machine.ANSWER_ITEMS", 4)
    monkeypatch.setattr("raftpi.client.core.cluster.comparison.PAUSE_US", 1)
    cluster.fill(12)


@pytest.fixture(autouse=True)
def members(monkeypatch: pytest.MonkeyPatch) -> set[int]:
    """Return the ids that all statuses name as members. A test may change them."""
    ids, plain = {1, 2, 3}, FakeNode._status
    peer = PeerStatus(
        id=0, name="", replica_id=0, voter=True, heard_us_ago=-1, match_index=-1, delay_us=-1
    )

    def status(node: FakeNode) -> NodeStatus:
        peers = [replace(peer, id=n, name=f"pi{n}", replica_id=n) for n in ids - {node.node_id}]
        standing = "voter" if node.node_id in ids else "none"
        return replace(plain(node), peers=tuple(peers), standing=standing)

    monkeypatch.setattr(FakeNode, "_status", status)
    return ids


def compare(cluster: FakeCluster) -> Comparison:
    with Client(cluster.endpoints, timeout_s=10) as client:
        return compare_replicas(client)


def test_writes_between_all_pages_are_no_difference(cluster: FakeCluster) -> None:
    def write(_: FakeNode, request: Request) -> None:
        if isinstance(request, StateRequest):
            step = cluster.index
            new = Put(key=b"k%05d+" % (step * 7 % 12), value=b"%d" % step)
            cluster.run(Transaction(operations=(new, Delete(key=b"k%05d" % (step * 5 % 12)))))

    for node in cluster.nodes.values():
        node.script = write
    found = compare(cluster)
    assert (len(found.compared), found.differing, found.failure) == (3, (), "")


@pytest.mark.parametrize("key", [b"k00003", b"k00011"])
@pytest.mark.parametrize(
    "damage",
    [lambda one: [replace(one, value=b"w")], lambda one: [replace(one, revision=1)], lambda _: []],
    ids=["value", "revision", "missing"],
)
def test_a_difference_at_the_end_of_a_page_is_found(
    cluster: FakeCluster, key: bytes, damage: Callable[[KeyChange], list[KeyChange]]
) -> None:
    def answer(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, StateRequest):
            return None
        reply = node.reply(request)
        page = unpack_state_page(reply.body)
        keys = [new for one in page.keys for new in (damage(one) if one.key == key else [one])]
        return replace(reply, body=pack_watched(replace(page, keys=tuple(keys))))

    cluster.nodes[2].script = answer
    found = compare(cluster)
    assert [one.name for one in found.differing] == ["pi2"]
    assert (found.first_key, found.key_count) == (key, 12)


def test_members_that_cannot_be_read_are_named_and_do_not_differ(cluster: FakeCluster) -> None:
    def refuse(_: FakeNode, request: Request) -> Reply | None:
        if isinstance(request, StateRequest) and request.after_name:
            return RejectedReply(request_id=request.request_id, reason="no right")
        return None

    cluster.nodes[2].script = refuse
    cluster.nodes[3].stop()
    found = compare(cluster)
    assert ([one.name for one in found.compared], found.differing) == (["pi1"], ())
    assert "pi2 was not compared: no right" in found.failure
    assert "pi3 was not compared" in found.failure


@pytest.mark.parametrize("is_running", [True, False])
def test_a_removed_node_is_neither_read_nor_missed(
    cluster: FakeCluster, members: set[int], is_running: bool
) -> None:
    members.remove(1)
    if not is_running:
        cluster.nodes[1].stop()
    found = compare(cluster)
    assert ([one.name for one in found.compared], found.failure) == (["pi2", "pi3"], "")


def test_a_member_without_an_address_is_missed(cluster: FakeCluster, members: set[int]) -> None:
    members.add(4)
    assert compare(cluster).failure == "pi4 was not compared: its address is not known"


def test_a_replica_that_is_replaced_meanwhile_is_left_out(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = cluster.nodes[2]
    before = node._status()

    def status() -> NodeStatus:
        return replace(before, replica_id=999) if node.asked(StateRequest) else before

    monkeypatch.setattr(node, "_status", status)
    assert compare(cluster).failure == "pi2 was not compared: it was stopped or replaced meanwhile"
