"""`transfer` and `change_members` wait for a node that only needs time."""

from dataclasses import replace

import pytest

from raftpi.errors import Refused
from raftpi.status import PeerStatus
from raftpi.transport.client_protocol import MembershipRequest, RejectedReply, TransferRequest

UNFIT = "no transfer: the target still applies its log, or its disk is slow or full"
NOBODY = "no transfer: no other healthy voter has answered recently"


def refuse(cluster, reason, count, kind=TransferRequest):
    def script(node, request):
        is_refused = isinstance(request, kind) and node.asked(kind) <= count
        return RejectedReply(request_id=request.request_id, reason=reason) if is_refused else None

    cluster.nodes[1].script = script


@pytest.mark.parametrize(("target", "reason"), [("pi2", UNFIT), (None, NOBODY)])
def test_it_is_repeated_until_the_target_is_fit(cluster, client, target, reason):
    refuse(cluster, reason, 2)
    client.transfer(target)
    assert cluster.nodes[1].asked(TransferRequest) == 3


def test_the_refusal_is_raised_when_the_time_is_over(cluster, client, monkeypatch):
    monkeypatch.setattr("raftpi.client.core.cluster.cluster_calls.WAITING_PERCENT", 2)
    refuse(cluster, UNFIT, 1000)
    with pytest.raises(Refused, match=UNFIT):
        client.transfer(2)


@pytest.mark.parametrize(
    ("target", "reason"), [(2, UNFIT), (None, NOBODY), (3, "the target is not a voter")]
)
def test_it_does_not_wait_if_time_cannot_help(cluster, client, target, reason):
    full = replace(cluster.nodes[2]._status(), condition="disk_full")
    cluster.nodes[2]._status = lambda: full
    cluster.nodes[3].stop()
    refuse(cluster, reason, 1)
    with pytest.raises(Refused, match=reason):
        client.transfer(target)


def test_a_removal_waits_only_if_a_majority_would_work_afterwards(cluster, client):
    full = replace(cluster.nodes[2]._status(), condition="disk_full")
    peer = PeerStatus(
        id=2, name="pi2", replica_id=2, voter=True, heard_us_ago=0, match_index=0, delay_us=0
    )
    leader = replace(cluster.nodes[1]._status(), peers=(peer,))
    cluster.nodes[1]._status, cluster.nodes[2]._status = lambda: leader, lambda: full
    refuse(cluster, "no change: writes would stop. 2 of the 2 voters", 2, MembershipRequest)
    with pytest.raises(Refused):
        client.change_members("remove", 3)
    client.change_members("remove", 2)
    assert cluster.nodes[1].asked(MembershipRequest) == 3


def test_a_leader_that_was_elected_meanwhile_is_not_asked_to_leave(cluster, client):
    def script(node, request):
        if not isinstance(request, TransferRequest):
            return None
        cluster.leader = 2
        return RejectedReply(request_id=request.request_id, reason=NOBODY)

    restarted = replace(cluster.nodes[3]._status(), leader=0)
    cluster.nodes[3]._status = lambda: restarted
    cluster.nodes[1].script = script
    with pytest.raises(Refused):
        client.transfer()
    assert cluster.nodes[2].asked(TransferRequest) == 0
