"""The leader's cable is pulled, with the timing `wifi`: the failover and the LEDs."""

import pytest

from raftpi.health.status_led import ELECTION, Color, led_state
from raftpi.node.status import status_of
from raftpi.raft.configuration import PROFILES
from raftpi.raft.messages import (
    RequestPreVote,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
)
from raftpi.raft.ready import Role
from raftpi.verification.sim.cluster import VirtualCluster

WIFI = PROFILES["wifi"]
# The round trips and syncs of one election.
ELECTION_US = 100_000


def with_pulled_cable(count, seed, **options):
    """Return a cluster whose leader has just been cut off, and the other nodes."""
    cluster = VirtualCluster(count, seed, timing=WIFI, keep_sent=False, **options)
    leader = cluster.elect()
    cluster.run_for_us(500_000 + seed * 61_000)
    cluster.isolate(leader)
    return cluster, [node for node in cluster.live() if node.node_id != leader]


def has_leader(nodes):
    return any(node.raft.role is Role.LEADER for node in nodes)


@pytest.mark.parametrize("lease_reads", [False, True])
@pytest.mark.parametrize("seed", range(4))
def test_two_followers_elect_a_leader_after_the_shortest_timeout(seed, lease_reads):
    cluster, others = with_pulled_cable(3, seed, lease_reads=lease_reads)
    term = others[0].raft.current_term
    assert cluster.run_until(lambda: has_leader(others), WIFI.election_min_us + ELECTION_US)
    assert {node.raft.current_term for node in others} == {term + 1}


@pytest.mark.parametrize(
    "kind", [RequestPreVote, RequestPreVoteResponse, RequestVote, RequestVoteResponse]
)
def test_lost_messages_of_an_election_cost_a_heartbeat_interval(kind):
    cluster, others = with_pulled_cable(3, 1)
    transmit, until_us = cluster.network.transmit, cluster.now_us + WIFI.election_min_us + 50_000
    lost = []

    def lose(source, send):
        if isinstance(send.message, kind) and cluster.now_us < until_us:
            lost.append(send)
            return True
        return transmit(source, send)

    cluster.network.transmit = lose
    limit_us = WIFI.election_min_us + WIFI.heartbeat_us + ELECTION_US
    assert cluster.run_until(lambda: has_leader(others), limit_us)
    assert lost


@pytest.mark.parametrize("count", [3, 5])
@pytest.mark.parametrize("seed", range(3))
def test_the_old_leader_is_yellow_before_another_led_is_blue(count, seed):
    cluster, others = with_pulled_cable(count, seed)
    [old] = [node for node in cluster.live() if node not in others]

    def led(node):
        now_us = cluster.boards[node.node_id].local_us()
        return led_state(status_of(node, name="", now_us=now_us), age_us=0, connected=True)

    assert led(old).color is Color.BLUE
    assert cluster.run_until(lambda: any(led(node).color is Color.BLUE for node in others))
    for _ in range(10):
        assert led(old) == ELECTION
        cluster.run_for_us(100_000)
