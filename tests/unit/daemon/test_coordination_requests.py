"""Requests of clients for watches, leases and the feature level."""

import pytest

from raftpi.command import Put, Stamp
from raftpi.coordination import (
    FEATURE_LEVEL,
    Changed,
    Transaction,
    pack_extended,
    unpack_extended_result,
    unpack_state_page,
    unpack_watched,
)
from raftpi.status import unpack_status
from raftpi.transport.client_protocol import (
    WATCH_KEYS,
    WATCH_LOCKS,
    CallerRole,
    CommandRequest,
    EndPauseRequest,
    NotLeaderReply,
    RejectedReply,
    RenewRequest,
    StateRequest,
    StatusRequest,
    SuccessReply,
    UpgradeRequest,
    WatchRequest,
)
from raftpi.verification.sim.cluster import VirtualCluster
from tests.support.request_frames import frame_for
from tests.unit.daemon.test_client_api import Front
from tests.unit.node.coordination.cluster import new_cluster


def new_front(seed: int) -> Front:
    cluster = new_cluster(seed)
    return Front(cluster, cluster.leader())


def watch(*, kind: int = WATCH_KEYS, prefix: bytes = b"", after: int = 0, wait_ms: int = 0):
    return WatchRequest(
        request_id=3, kind=kind, prefix=prefix, exact=False, after=after, wait_ms=wait_ms
    )


def state(*, kind: int = WATCH_KEYS, prefix: bytes = b""):
    return StateRequest(
        request_id=4, kind=kind, prefix=prefix, exact=False, after_name=b"", revision=0
    )


def run(front: Front, command: Transaction, sequence: int = 1) -> Changed:
    packed = pack_extended(Stamp(1, sequence, sequence, 0), command)
    reply = front.call(CommandRequest(request_id=sequence, command=packed))
    assert isinstance(reply, SuccessReply), reply
    result = unpack_extended_result(reply.body)
    assert isinstance(result, Changed)
    return result


def test_a_watch_is_answered_with_its_revision() -> None:
    front = new_front(1)
    changed = run(front, Transaction(operations=(Put(key=b"a", value=b"1"),)))
    reply = front.call(watch(after=changed.revision - 1, wait_ms=1_000))
    assert isinstance(reply, SuccessReply)
    assert (reply.request_id, reply.index) == (3, changed.revision)
    assert [change.key for change in unpack_watched(reply.body).keys] == [b"a"]
    reply = front.call(watch(kind=WATCH_LOCKS, after=changed.revision))
    assert isinstance(reply, SuccessReply)
    assert not unpack_watched(reply.body).locks


def test_a_watch_waits_for_a_minute_at_most() -> None:
    front = new_front(2)
    began_us = front.cluster.now_us
    after = front.cluster.node(front.node_id).applied_index
    front.send(frame_for(watch(after=after, wait_ms=10**9), front.cluster_id))
    board = front.cluster.boards[front.node_id]
    assert front.cluster.run_until(lambda: bool(board.outcomes), 70_000_000)
    assert 59_000_000 < front.cluster.now_us - began_us < 61_000_000


def test_the_state_is_answered_with_its_revision() -> None:
    front = new_front(3)
    changed = run(front, Transaction(operations=(Put(key=b"a", value=b"1"),)))
    reply = front.call(state())
    assert isinstance(reply, SuccessReply)
    page = unpack_state_page(reply.body)
    assert reply.index == page.revision >= changed.revision
    assert [change.value for change in page.keys] == [b"1"]


@pytest.mark.parametrize(
    "request_",
    [watch(kind=9), watch(prefix=b"x" * 65_537), state(kind=9), state(prefix=b"x" * 99_999)],
)
def test_invalid_watches_are_rejected(request_) -> None:
    reply = new_front(4).call(request_)
    assert isinstance(reply, RejectedReply)


def test_a_lease_is_renewed_by_the_leader_only() -> None:
    front = new_front(5)
    lease = run(front, Transaction(ttl_ms=10_000)).revision
    reply = front.call(RenewRequest(request_id=6, lease=lease), standing=CallerRole.ORDINARY)
    assert isinstance(reply, SuccessReply)
    assert reply.body == b""
    assert isinstance(front.call(RenewRequest(request_id=6, lease=lease + 1)), RejectedReply)
    follower = Front(front.cluster, front.node_id % 3 + 1)
    reply = follower.call(RenewRequest(request_id=6, lease=lease))
    assert isinstance(reply, NotLeaderReply)
    assert reply.leader == front.node_id


@pytest.mark.parametrize(
    ("kind", "what"),
    [(UpgradeRequest, "raising the feature level"), (EndPauseRequest, "ending the pause of locks")],
)
def test_requests_of_an_operator_need_an_admin_key(kind, what) -> None:
    front = new_front(7)
    request = kind(request_id=8)
    reply = front.call(request, standing=CallerRole.ORDINARY)
    assert isinstance(reply, RejectedReply)
    assert reply.reason.startswith(f"{what} needs an admin key")
    for role in (CallerRole.ADMIN, CallerRole.LOCAL, CallerRole.OPEN):
        assert isinstance(front.call(request, standing=role), SuccessReply)


def test_the_status_counts_leases_locks_and_watches() -> None:
    front = new_front(9)
    run(front, Transaction(ttl_ms=10_000))
    run(front, Transaction(ttl_ms=10_000), 2)
    after = front.cluster.node(front.node_id).applied_index
    front.send(frame_for(watch(after=after, wait_ms=9_000), front.cluster_id))
    reply = front.call(StatusRequest(request_id=1))
    assert isinstance(reply, SuccessReply)
    status = unpack_status(reply.body)
    assert (status.level, status.known_level) == (FEATURE_LEVEL, FEATURE_LEVEL)
    assert (status.lease_count, status.lock_count, status.watch_count) == (2, 0, 1)


def test_a_cluster_of_the_first_level_rejects_the_new_commands() -> None:
    cluster = VirtualCluster(3, seed=10, feature_level=1)
    front = Front(cluster, cluster.elect())
    cluster.run_for_us(2_000_000)  # a new leader first waits for the reports of the members
    packed = pack_extended(Stamp(1, 1, 1, 0), Transaction())
    reply = front.call(CommandRequest(request_id=1, command=packed))
    assert isinstance(reply, RejectedReply)
    assert "needs feature level 3" in reply.reason
