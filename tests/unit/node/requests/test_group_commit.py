"""Commands of many clients share a write, and no command waits without need."""

import random
import statistics

import pytest

from raftpi.node import CommandCommitted, NotLeader
from raftpi.node.requests.group_commit import FULL_BYTES, GROUP_COUNT
from raftpi.raft.ready import Role
from raftpi.raft.state import Limits
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import put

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
        (3, SYNC_US, 200, 1.0),
        (8, SYNC_US, 200, 1.5),
        (16, SYNC_US, 200, 1.5),
        (16, SYNC_US, 2_500, 0.85),
        (16, 500, 5_000, 0.95),
    ],
)
@pytest.mark.slow
def test_waiting_gains_with_slow_disks_and_costs_little_with_a_slow_network(
    client_count, sync_us, delay_us, least_ratio
):
    grouped_count = writes_in_a_second(client_count, sync_us, delay_us)
    plain_count = writes_in_a_second(client_count, sync_us, delay_us, Limits(group_wait_us=0))
    assert grouped_count >= least_ratio * plain_count


def mean_latency_us(writes_per_s, limits):
    """Each client writes once, at a random time."""
    cluster, leader = new_cluster(limits=limits)
    outcomes, rng, sent_us, latencies_us = cluster.boards[leader].outcomes, random.Random(1), [], []
    while len(latencies_us) < 150:
        if rng.random() < writes_per_s / 2_000:
            cluster.submit(leader, put(1, session_id=len(sent_us) + 1), len(sent_us))
            sent_us.append(cluster.now_us)
        cluster.run_for_us(500)
        while outcomes:
            latencies_us.append(cluster.now_us - sent_us[outcomes.pop().request])
    return statistics.fmean(latencies_us)


@pytest.mark.parametrize(("writes_per_s", "most_ratio"), [(50, 1.05), (400, 1.2)])
def test_waiting_costs_clients_little_that_do_not_write_again(writes_per_s, most_ratio):
    plain_us = mean_latency_us(writes_per_s, Limits(group_wait_us=0))
    assert mean_latency_us(writes_per_s, None) <= most_ratio * plain_us


def submit_group_and_one(cluster, leader, last_value=b"v"):
    """Return how many entries are not applied: all, if the last command was not queued."""
    for client, value in enumerate([b"v"] * GROUP_COUNT + [last_value]):
        cluster.submit(leader, put(1, session_id=client + 1, value=value), client)
        cluster.run_for_us(10)
    return cluster.node(leader).raft.state.log.last_index - cluster.node(leader).applied_index


def test_a_command_waits_for_clients_that_do_not_return_at_most_as_long_as_their_write_took():
    cluster, leader = new_cluster()
    began_us, outcomes = cluster.now_us, cluster.boards[leader].outcomes
    assert submit_group_and_one(cluster, leader) == GROUP_COUNT
    assert cluster.run_until(lambda: len(outcomes) == GROUP_COUNT)
    took_us = cluster.now_us - began_us
    log = cluster.node(leader).raft.state.log
    assert cluster.run_until(lambda: log.last_index > outcomes[-1].index)
    assert cluster.now_us - began_us <= 2 * took_us


def test_a_large_command_does_not_wait():
    cluster, leader = new_cluster()
    assert submit_group_and_one(cluster, leader, b"v" * FULL_BYTES) == GROUP_COUNT + 1


def test_followers_commit_all_commands_while_the_disk_of_the_leader_is_stalled():
    cluster, leader = new_cluster()
    cluster.boards[leader].device.sync_us = 1_000_000
    submit_group_and_one(cluster, leader)
    cluster.run_for_us(10 * SYNC_US)
    kinds = [type(one) for one in cluster.boards[leader].outcomes]
    assert kinds == [CommandCommitted] * (GROUP_COUNT + 1)


def test_a_queued_command_is_appended_after_a_limited_time_although_no_write_ends():
    cluster, leader = new_cluster(sync_us=1_000_000)
    state = cluster.node(leader).raft.state
    submit_group_and_one(cluster, leader)
    cluster.run_for_us(state.limits.group_wait_us)
    assert state.log.last_index == state.commit_index + GROUP_COUNT + 1


@pytest.mark.parametrize("is_removed", [False, True])
def test_a_queued_command_is_rejected_at_once_when_the_leadership_ends(is_removed):
    cluster, leader = new_cluster()
    board, node = cluster.boards[leader], cluster.node(leader)
    if is_removed:
        board.change_members("remove", "remove", leader)
    submit_group_and_one(cluster, leader)
    if not is_removed:
        node.stop(board.local_us())
    assert cluster.run_until(lambda: node.raft.role is not Role.LEADER)
    cluster.run_for_us(1_000)
    by_client = {one.request: one for one in board.outcomes if one.request != "remove"}
    assert sorted(by_client) == list(range(GROUP_COUNT + 1))
    assert isinstance(by_client[GROUP_COUNT], NotLeader)
