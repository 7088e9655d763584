"""`survey` and `members` leave out a board only on the word of a leader with a quorum."""

from dataclasses import replace

import pytest

from raftpi.status import PeerStatus, pack_status, unpack_status
from raftpi.transport.client_protocol import DiscoverReply, StatusRequest
from tests.support.fake_node import SILENCE

ALL, WITHOUT_PI3 = [1, 2, 3], [1, 2]


def has_members(node, member_ids, **fields):
    """Let a node have these members in its log. Its file still names all boards."""
    peers = tuple(
        PeerStatus(
            id=one,
            name=f"pi{one}",
            replica_id=one,
            voter=True,
            heard_us_ago=-1,
            match_index=-1,
            delay_us=-1,
        )
        for one in member_ids
        if one != node.node_id
    )

    def script(node, request):
        reply = node.reply(request)
        if isinstance(reply, DiscoverReply) and "leader" in fields:
            return replace(reply, leader=fields["leader"])
        if not isinstance(request, StatusRequest):
            return reply
        status = replace(unpack_status(reply.body), peers=peers, voter_count=len(member_ids))
        return replace(reply, body=pack_status(replace(status, **fields)))

    node.script = script


@pytest.fixture(params=["survey", "members"])
def ids(request, cluster, make_client):
    """Return a function that asks one open client for the ids. pi1 leads, and pi3 is off."""
    cluster.nodes[3].stop()
    with make_client(cluster.nodes[2].endpoint) as client:
        if request.param == "survey":
            yield lambda: [one.id for one in client.survey(others_s=10)]
        else:
            yield lambda: [one.node_id for one in client.members()]


def test_a_removed_board_is_left_out_until_it_is_added_again(cluster, ids):
    has_members(cluster.nodes[2], ALL)  # its log is old
    for members in (ALL, WITHOUT_PI3, ALL):
        has_members(cluster.nodes[1], members)
        assert ids() == members


def test_a_removed_board_stays_out_without_a_leader(cluster, ids):
    has_members(cluster.nodes[1], WITHOUT_PI3)
    has_members(cluster.nodes[2], ALL)
    assert ids() == WITHOUT_PI3
    cluster.leader = 0
    assert ids() == WITHOUT_PI3


def test_a_follower_with_an_old_log_removes_no_board(cluster, ids):
    has_members(cluster.nodes[2], WITHOUT_PI3)
    cluster.nodes[1].stop()
    assert ids() == ALL


def test_a_leader_without_a_quorum_removes_no_board(cluster, ids):
    has_members(cluster.nodes[1], WITHOUT_PI3, quorum_silence_us=2, election_max_us=1)
    assert ids() == ALL


@pytest.mark.parametrize("leader", [0, 1])
def test_a_node_that_may_know_better_keeps_its_member(cluster, client, leader):
    cluster.nodes[3].stop()
    has_members(cluster.nodes[1], WITHOUT_PI3)
    assert [one.id for one in client.survey(others_s=10)] == WITHOUT_PI3
    cluster.leader = leader
    has_members(cluster.nodes[2], ALL, commit_index=11)
    assert [one.id for one in client.survey(others_s=10)] == ALL


def test_a_removed_board_that_runs_is_no_member_but_has_a_status(cluster, make_client):
    has_members(cluster.nodes[1], WITHOUT_PI3)
    has_members(cluster.nodes[3], ALL, leader=0)
    with make_client(cluster.nodes[3].endpoint) as client:
        assert [one.node_id for one in client.members()] == WITHOUT_PI3
        assert [one.id for one in client.survey(others_s=10)] == ALL


def test_a_silent_leader_does_not_fail_the_call(cluster, make_client):
    cluster.nodes[1].script = lambda node, request: SILENCE
    with make_client(cluster.nodes[2].endpoint) as client:
        assert [one.node_id for one in client.members()] == ALL
