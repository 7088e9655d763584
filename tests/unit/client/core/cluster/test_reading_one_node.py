"""`read_node`: the keys of one node as they are at one revision, whatever is written meanwhile."""

import pytest

from raftpi.client import Client, Delete, KeyChange, Put
from raftpi.coordination import Transaction, Watched, pack_watched
from raftpi.errors import Refused, Unavailable, UsageError
from raftpi.transport.client_protocol import (
    RejectedReply,
    Reply,
    Request,
    StateRequest,
    SuccessReply,
    WatchRequest,
)
from tests.support.fake_node import FakeCluster, FakeNode


class Keys(dict[bytes, bytes | None]):
    """The last value that was reported for each key."""

    def take(self, change: KeyChange) -> None:
        self[change.key] = change.value

    def existing(self) -> dict[bytes, bytes | None]:
        return {key: value for key, value in self.items() if value is not None}


def test_all_keys_are_from_one_revision_while_others_write(
    cluster: FakeCluster, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftpi.kv.state_machine.ANSWER_ITEMS", 4)
    states: dict[int, dict[bytes, bytes]] = {}
    state = dict.fromkeys(cluster.fill(20), b"v")

    def write_between_pages(node: FakeNode, request: Request) -> None:
        if isinstance(request, StateRequest):
            step = len(states)
            new, old = b"k%05d+" % (step * 7 % 20), b"k%05d" % (step * 3 % 20)
            operations = [Put(key=new, value=b"new"), Put(key=old, value=b"%d" % step)]
            gone = b"k%05d" % (19 - step)
            cluster.run(Transaction(operations=(*operations, Delete(key=gone))))
            state.update({one.key: one.value for one in operations})
            state.pop(gone, None)
            states[cluster.index] = dict(state)

    cluster.nodes[2].script = write_between_pages  # type: ignore[assignment]
    found = Keys()
    revision = client.read_node("pi2", found.take)
    assert len(states) > 4
    assert found.existing() == states[revision]
    assert cluster.nodes[1].asked(StateRequest) == cluster.nodes[3].asked(StateRequest) == 0


def test_keys_of_leases_are_left_out_on_request(cluster: FakeCluster, client: Client) -> None:
    client.put("room/lamp", "on")
    client.put("room/here", "pi1", ttl_s=100)
    client.put("other", "x")
    found, lasting = Keys(), Keys()
    client.read_node(2, found.take, "room/")
    client.read_node(2, lasting.take, "room/", lasting=True)
    assert found.existing() == {b"room/here": b"pi1", b"room/lamp": b"on"}
    assert lasting.existing() == {b"room/lamp": b"on"}
    exact = Keys()
    client.read_node(2, exact.take, "room/lam", exact=True)
    assert exact == {}


def test_a_node_without_a_majority_is_read_on_request(cluster: FakeCluster, client: Client) -> None:
    revision = client.put("k", "v")
    cluster.leader, cluster.alive_count = 0, 1
    cluster.stale = {1, 2, 3}
    found = Keys()
    assert client.read_node(3, found.take, stale=True) == revision
    assert found == {b"k": b"v"}


def test_why_a_node_cannot_be_read(
    cluster: FakeCluster, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(_: FakeNode, request: Request) -> Reply | None:
        if isinstance(request, StateRequest):
            return RejectedReply(request_id=request.request_id, reason="no such kind")
        return None

    def forget(_: FakeNode, request: Request) -> Reply | None:
        if isinstance(request, WatchRequest):
            body = pack_watched(Watched(revision=cluster.index, is_reset=True))
            return SuccessReply(
                request_id=request.request_id, body=body, index=0, acks=0, voter_count=0
            )
        if isinstance(request, StateRequest):
            cluster.put(b"k", b"v")
        return None

    monkeypatch.setattr("raftpi.kv.state_machine.ANSWER_ITEMS", 4)
    cluster.fill(10)
    cluster.nodes[2].script = refuse
    with pytest.raises(Refused, match="no such kind"):
        client.read_node(2, Keys().take)
    cluster.nodes[2].script = forget
    with pytest.raises(Refused, match="change faster than they can be read"):
        client.read_node(2, Keys().take)
    cluster.nodes[2].stop()
    with pytest.raises(Unavailable):
        client.read_node(2, Keys().take)
    with pytest.raises(UsageError, match="there is no node pi9"):
        client.read_node("pi9", Keys().take)
