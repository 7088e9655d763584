"""Commands of many clients share a write, and no command waits without need."""

import pytest

from raftpi.node import CommandCommitted, NotLeader, group_commit
from raftpi.raft.state import Limits
from raftpi.verification.sim.cluster import VirtualCluster
from tests.node.test_node import put

SYNC_US = 8_000


def new_cluster(sync_us=SYNC_US, delay_us=200, limits=None):
    cluster = VirtualCluster(3, seed=1, limits=limits)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    for board in cluster.boards.values():
        board.device.sync_us = sync_us
    conditions = cluster.network.conditions
    conditions.delay_min_us, conditions.delay_max_us = delay_us, delay_us * 3 // 2
    return cluster, leader


def writes_in_a_second(client_count, sync_us, delay_us, limits=None):
    """Each client writes again when its answer has crossed the network and come back."""
    cluster, leader = new_cluster(sync_us, delay_us, limits)
    outcomes, counts = cluster.boards[leader].outcomes, [0] * client_count
    due_us = {client: cluster.now_us + 997 * client for client in range(client_count)}
    end_us = cluster.now_us + 1_000_000
    while cluster.now_us < end_us:
        for client in [client for client, at_us in due_us.items() if at_us <= cluster.now_us]:
            del due_us[client]
            cluster.submit(leader, put(counts[client] + 1, session_id=client + 1), client)
        cluster.run_for_us(100)
        while outcomes:
            outcome = outcomes.pop()
            assert isinstance(outcome, CommandCommitted)
            counts[outcome.request] += 1
            due_us[outcome.request] = cluster.now_us + 2 * delay_us + 20 * outcome.request
    cluster.check_everything()
    return sum(counts)


@pytest.mark.parametrize(
    ("client_count", "sync_us", "delay_us", "least_ratio"),
    [
        (1, SYNC_US, 200, 1.0),
        (2, SYNC_US, 200, 1.5),
        (16, SYNC_US, 200, 1.5),
        (16, SYNC_US, 2_500, 0.85),
        (16, 500, 5_000, 0.95),
    ],
)
def test_waiting_gains_with_slow_disks_and_costs_little_with_a_slow_network(
    client_count, sync_us, delay_us, least_ratio
):
    grouped_count = writes_in_a_second(client_count, sync_us, delay_us)
    plain_count = writes_in_a_second(client_count, sync_us, delay_us, Limits(group_wait_us=0))
    assert grouped_count >= least_ratio * plain_count


def submit_three(cluster, leader, value=b"v"):
    """Submit two commands that are appended, and then one that is queued if it is small."""
    for client in (1, 2, 3):
        cluster.submit(
            leader, put(1, session_id=client, value=value if client == 3 else b"v"), client
        )
        cluster.run_for_us(10)
    return cluster.node(leader).raft.state.log.last_index - cluster.node(leader).applied_index


def test_a_command_waits_for_clients_that_do_not_return_at_most_as_long_as_their_write_took():
    cluster, leader = new_cluster()
    began_us, outcomes = cluster.now_us, cluster.boards[leader].outcomes
    assert submit_three(cluster, leader) == 2
    assert cluster.run_until(lambda: len(outcomes) == 2)
    took_us = cluster.now_us - began_us
    log = cluster.node(leader).raft.state.log
    assert cluster.run_until(lambda: log.last_index > outcomes[1].index)
    assert cluster.now_us - began_us <= 2 * took_us


def test_a_large_command_does_not_wait():
    cluster, leader = new_cluster()
    assert submit_three(cluster, leader, b"v" * group_commit.FULL_BYTES) == 3


def test_followers_commit_all_commands_while_the_disk_of_the_leader_is_stalled():
    cluster, leader = new_cluster()
    cluster.boards[leader].device.sync_us = 1_000_000
    submit_three(cluster, leader)
    cluster.run_for_us(10 * SYNC_US)
    assert [type(one) for one in cluster.boards[leader].outcomes] == [CommandCommitted] * 3


def test_a_queued_command_is_appended_after_a_limited_time_although_no_write_ends():
    cluster, leader = new_cluster(sync_us=1_000_000)
    state = cluster.node(leader).raft.state
    submit_three(cluster, leader)
    cluster.run_for_us(state.limits.group_wait_us)
    assert state.log.last_index == state.commit_index + 3


def test_every_command_has_one_outcome_if_the_leadership_is_transferred_meanwhile():
    cluster, leader = new_cluster()
    submit_three(cluster, leader)
    node = cluster.node(leader)
    node.stop(cluster.now_us)
    cluster.run_for_us(500_000)
    outcomes = cluster.boards[leader].outcomes
    assert [one.request for one in outcomes] == [1, 2, 3]
    assert isinstance(outcomes[2], NotLeader)
