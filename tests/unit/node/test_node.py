"""Whole nodes in simulated time: bootstrap, clients, failover, empty data directories."""

from raftpi.command import Get, List, Written, pack_query, unpack_listing
from raftpi.command import unpack_result as unpacked
from raftpi.node import (
    CommandCommitted,
    NotLeader,
    OutcomeUnknown,
    QueryAnswered,
    RequestRejected,
    TransferStarted,
)
from raftpi.node.status import status_of
from raftpi.raft.messages import AppendEntries, Heartbeat, RequestPreVote, RequestVote
from raftpi.raft.ready import Role
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, outcome, put
from tests.unit.node.sent import appended_bytes, count_sent

ELECTION_US = 300_000


def test_three_new_nodes_create_a_cluster_and_elect_a_leader() -> None:
    cluster = VirtualCluster(3, seed=1)
    cluster.elect()
    ids = {node.configuration.cluster_id for node in cluster.live() if node.configuration}
    assert len(ids) == 1
    cluster.check_everything()


def test_a_put_is_committed_with_its_index_and_acks() -> None:
    cluster = VirtualCluster(3, seed=2)
    leader = cluster.elect()
    cluster.submit(leader, put(1), "mine")
    done = outcome(cluster, leader)
    assert isinstance(done, CommandCommitted)
    assert done.request == "mine"
    assert done.acks >= 2
    assert done.voter_count == 3
    assert unpacked(done.result) == Written(revision=done.index)


def test_a_follower_rejects_a_command_and_names_the_leader() -> None:
    cluster = VirtualCluster(3, seed=3)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    other = followers(cluster, leader)[0]
    cluster.submit(other, put(1))
    said = outcome(cluster, other)
    assert isinstance(said, NotLeader)
    assert (said.leader, said.reason) == (leader, "not leader")


def test_a_read_returns_previously_acknowledged_writes() -> None:
    cluster = VirtualCluster(3, seed=4)
    leader = cluster.elect()
    cluster.submit(leader, put(1, value=b"hot"))
    outcome(cluster, leader)
    cluster.ask(leader, pack_query(Get(key=b"k1")))
    said = outcome(cluster, leader)
    assert isinstance(said, QueryAnswered)
    assert unpack_listing(said.body).items[0].value == b"hot"


def test_a_value_too_large_is_refused_before_it_enters_the_log() -> None:
    cluster = VirtualCluster(3, seed=5)
    leader = cluster.elect()
    last_index = cluster.node(leader).raft.state.log.last_index
    cluster.submit(leader, put(1, value=b"x" * (1024 * 1024 + 1)))
    said = outcome(cluster, leader)
    assert isinstance(said, RequestRejected)
    assert "1048576" in said.reason
    assert cluster.node(leader).raft.state.log.last_index == last_index


def test_a_malformed_command_or_query_is_rejected() -> None:
    cluster = VirtualCluster(3, seed=6)
    leader = cluster.elect()
    cluster.submit(leader, b"\xff garbage")
    assert isinstance(outcome(cluster, leader), RequestRejected)
    cluster.ask(leader, b"\xff garbage")
    assert isinstance(outcome(cluster, leader), RequestRejected)


def test_acknowledged_writes_survive_a_crash_of_all_nodes() -> None:
    cluster = VirtualCluster(3, seed=7)
    leader = cluster.elect()
    for number in range(1, 21):
        cluster.submit(leader, put(number))
    assert cluster.run_until(lambda: len(cluster.boards[leader].outcomes) == 20)
    for node_id in cluster.boards:
        cluster.crash(node_id)
    for node_id in cluster.boards:
        cluster.start(node_id)
    leader = cluster.elect()
    cluster.boards[leader].outcomes.clear()
    cluster.ask(leader, pack_query(List(prefix=b"k", after=b"", limit=100)))
    said = outcome(cluster, leader)
    assert isinstance(said, QueryAnswered)
    assert len(unpack_listing(said.body).items) == 20


def test_the_same_stamp_at_the_next_leader_runs_once() -> None:
    cluster = VirtualCluster(3, seed=8)
    leader = cluster.elect()
    cluster.submit(leader, put(1))
    first = outcome(cluster, leader)
    assert isinstance(first, CommandCommitted)
    cluster.crash(leader)
    second_leader = cluster.elect()
    cluster.submit(second_leader, put(1))
    again = outcome(cluster, second_leader)
    assert isinstance(again, CommandCommitted)
    assert again.index > first.index
    assert unpacked(again.result) == unpacked(first.result)


def test_a_killed_leader_is_replaced_within_milliseconds_of_the_lost_connection() -> None:
    for seed in range(20):
        cluster = VirtualCluster(3, seed=seed)
        leader = cluster.elect()
        cluster.run_for_us(200_000)
        cluster.crash(leader, hint=True)
        killed_us = cluster.now_us
        cluster.elect()
        assert cluster.now_us - killed_us < 30_000


def test_a_silent_leader_is_replaced_within_two_election_timeouts() -> None:
    for seed in range(20):
        cluster = VirtualCluster(3, seed=seed)
        leader = cluster.elect()
        cluster.run_for_us(200_000)
        cluster.crash(leader)
        killed_us = cluster.now_us
        cluster.elect()
        assert cluster.now_us - killed_us < 2 * ELECTION_US


def test_an_isolated_leader_rejects_requests() -> None:
    cluster = VirtualCluster(3, seed=9)
    leader = cluster.elect()
    cluster.isolate(leader)
    cluster.run_for_us(200_000)
    cluster.submit(leader, put(1))
    said = outcome(cluster, leader)
    assert isinstance(said, NotLeader)
    cluster.run_for_us(3 * ELECTION_US)
    cluster.submit(leader, put(1))
    said = outcome(cluster, leader)
    assert isinstance(said, NotLeader)
    assert (said.reason, said.alive_count, said.voter_count) == ("no quorum", 1, 3)


def test_a_leader_that_lost_its_connections_accepts_nothing() -> None:
    cluster = VirtualCluster(3, seed=25)
    leader = cluster.elect()
    cluster.run_for_us(200_000)
    last_index = cluster.node(leader).raft.state.log.last_index
    for other in followers(cluster, leader):
        cluster.crash(other, hint=True)
    cluster.run_for_us(1_000)
    cluster.submit(leader, put(1))
    said = outcome(cluster, leader)
    assert isinstance(said, NotLeader)
    assert (said.reason, said.alive_count) == ("no quorum", 1)
    assert cluster.node(leader).raft.state.log.last_index == last_index


def test_a_pending_command_has_an_unknown_outcome_after_leadership_is_lost() -> None:
    cluster = VirtualCluster(3, seed=10)
    leader = cluster.elect()
    cluster.isolate(leader)
    cluster.submit(leader, put(1))
    assert isinstance(outcome(cluster, leader), OutcomeUnknown)


def test_a_node_that_was_isolated_causes_no_election_when_it_returns() -> None:
    cluster = VirtualCluster(3, seed=11)
    leader = cluster.elect()
    rogue = followers(cluster, leader)[0]
    term = cluster.node(leader).raft.current_term
    cluster.isolate(rogue)
    cluster.run_for_us(10_000_000)
    assert cluster.node(rogue).raft.role is not Role.FOLLOWER
    assert cluster.node(rogue).raft.current_term == term
    cluster.heal()
    cluster.run_for_us(1_000_000)
    assert cluster.leader() == leader
    assert cluster.node(leader).raft.current_term == term
    assert cluster.node(rogue).raft.role is Role.FOLLOWER


def test_a_member_with_an_empty_directory_does_not_vote() -> None:
    cluster = VirtualCluster(3, seed=12)
    leader = cluster.elect()
    forgetful = followers(cluster, leader)[0]
    cluster.crash(forgetful)
    cluster.replace_disk(forgetful)
    cluster.start(forgetful)
    cluster.run_for_us(1_000_000)
    node = cluster.node(forgetful)
    assert node.has_lost_memory()
    assert cluster.leader() == leader
    status = status_of(node, name="x", now_us=cluster.now_us)
    assert status.condition == "lost_memory"
    assert "the data directory is empty" in status.needs_person
    assert any("has an empty data directory" in line for line in cluster.boards[forgetful].journal)
    assert any("has an empty data directory" in line for line in cluster.boards[leader].journal)
    other = followers(cluster, leader)[1]
    cluster.crash(other)
    cluster.run_for_us(3_000_000)
    assert cluster.leader() == 0, "the forgetful board was counted"
    assert not node.configuration


def test_a_member_with_an_empty_directory_rejects_requests() -> None:
    cluster = VirtualCluster(3, seed=13)
    leader = cluster.elect()
    forgetful = followers(cluster, leader)[0]
    cluster.crash(forgetful)
    cluster.replace_disk(forgetful)
    cluster.start(forgetful)
    cluster.run_for_us(1_000_000)
    cluster.submit(forgetful, put(1))
    said = outcome(cluster, forgetful)
    assert isinstance(said, NotLeader)
    assert said.reason == "lost memory"


def test_a_transfer_moves_the_leadership_to_the_given_node() -> None:
    cluster = VirtualCluster(3, seed=14)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    target = followers(cluster, leader)[0]
    cluster.node(leader).transfer("t", target, cluster.now_us)
    cluster.advance(cluster.boards[leader])
    assert isinstance(outcome(cluster, leader), TransferStarted)
    assert cluster.run_until(lambda: cluster.leader() == target, 100_000)


def test_a_transfer_to_an_unknown_node_is_rejected() -> None:
    cluster = VirtualCluster(3, seed=15)
    leader = cluster.elect()
    cluster.node(leader).transfer("t", 9, cluster.now_us)
    cluster.advance(cluster.boards[leader])
    said = outcome(cluster, leader)
    assert isinstance(said, RequestRejected)
    assert "9" in said.reason


def test_a_stopping_leader_transfers_its_leadership_before_it_may_exit() -> None:
    cluster = VirtualCluster(3, seed=16)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    node = cluster.node(leader)
    node.stop(cluster.now_us)
    assert not node.may_exit()
    cluster.advance(cluster.boards[leader])
    assert cluster.run_until(node.may_exit, 100_000)
    assert cluster.run_until(lambda: cluster.leader() not in (0, leader), 100_000)


def test_an_isolated_stopping_leader_may_exit() -> None:
    cluster = VirtualCluster(1, seed=17)
    leader = cluster.elect()
    node = cluster.node(leader)
    node.stop(cluster.now_us)
    assert node.may_exit()


def test_messages_for_other_replicas_are_counted_and_dropped() -> None:
    cluster = VirtualCluster(3, seed=18)
    leader = cluster.elect()
    node = cluster.node(leader)
    assert node.configuration is not None
    mine, peer = node.replica_id, node.raft.state.peers()[0]
    term = node.raft.current_term

    def beat(sender: int, receiver: int) -> Heartbeat:
        return Heartbeat(
            sender=sender,
            receiver=receiver,
            term=term + 5,
            round=1,
            commit_index=0,
            leader_commit_index=0,
        )

    node.receive(99, beat(peer, mine), cluster.now_us)
    node.receive(node.configuration.cluster_id, beat(peer, 12345), cluster.now_us)
    node.receive(node.configuration.cluster_id, beat(12345, mine), cluster.now_us)
    assert node.raft.role is Role.LEADER
    assert node.refused_counts == {
        "frame of another cluster": 1,
        "frame for another replica": 1,
        "frame of a stranger": 1,
    }


def test_each_entry_is_sent_to_each_follower_once() -> None:
    cluster = VirtualCluster(3, seed=19)
    leader = cluster.elect()
    cluster.run_for_us(200_000)
    cluster.sent.clear()
    for number in range(1, 11):
        cluster.submit(leader, put(number, value=b"x" * 5000))
    assert cluster.run_until(lambda: len(cluster.boards[leader].outcomes) == 10)
    assert appended_bytes(cluster) <= 3 * 50_000 + 50_000


def test_ten_entries_and_an_election_need_few_messages() -> None:
    cluster = VirtualCluster(3, seed=20)
    leader = cluster.elect()
    assert 1 <= count_sent(cluster, RequestVote) + count_sent(cluster, RequestPreVote) <= 30
    cluster.run_for_us(200_000)
    cluster.sent.clear()
    for number in range(1, 11):
        cluster.submit(leader, put(number))
        assert cluster.run_until(lambda n=number: len(cluster.boards[leader].outcomes) == n)
    assert count_sent(cluster, AppendEntries) <= 42


def test_a_long_conflicting_log_is_corrected_quickly() -> None:
    cluster = VirtualCluster(5, seed=21)
    leader = cluster.elect()
    cluster.run_for_us(200_000)
    partner = followers(cluster, leader)[0]
    for node_id in followers(cluster, leader)[1:]:
        for other in (leader, partner):
            cluster.network.blocked |= {(node_id, other), (other, node_id)}
    for number in range(1, 51):
        cluster.submit(leader, put(number))
    cluster.run_for_us(2_000_000)
    second = cluster.elect()
    assert second not in (leader, partner)
    for number in range(51, 101):
        cluster.submit(second, put(number, session_id=6))
    cluster.run_for_us(500_000)
    cluster.heal()
    healed_us = cluster.now_us
    last_index = cluster.node(second).raft.state.log.last_index
    assert cluster.run_until(
        lambda: all(n.applied_index >= last_index for n in cluster.live()), 1_000_000
    )
    assert cluster.now_us - healed_us < 300_000
    cluster.check_everything()


def test_a_slow_disk_of_the_leader_stops_neither_heartbeats_nor_commits() -> None:
    cluster = VirtualCluster(3, seed=22)
    leader = cluster.elect()
    cluster.run_for_us(200_000)
    cluster.boards[leader].device.sync_us = 1_500_000
    term = cluster.node(leader).raft.current_term
    cluster.submit(leader, put(1))
    done = outcome(cluster, leader)
    assert isinstance(done, CommandCommitted)
    cluster.run_for_us(1_200_000)
    assert cluster.leader() == leader
    assert cluster.node(leader).raft.current_term == term


def test_the_status_contains_role_lease_and_peers() -> None:
    cluster = VirtualCluster(3, seed=23)
    leader = cluster.elect()
    cluster.run_for_us(300_000)
    status = status_of(cluster.node(leader), name="pi", now_us=cluster.now_us)
    assert (status.role, status.leader, status.condition) == ("leader", leader, "running")
    assert 0 < status.lease_us < 150_000
    assert [peer.match_index for peer in status.peers] == [status.last_index] * 2
    assert (status.alive_count, status.voter_count) == (3, 3)
    other = followers(cluster, leader)[0]
    status = status_of(cluster.node(other), name="pi", now_us=cluster.now_us)
    assert (status.role, status.leader, status.lease_us) == ("follower", leader, 0)


def test_a_leader_with_too_many_waiting_bytes_rejects_the_next_command() -> None:
    cluster = VirtualCluster(3, seed=24)
    leader = cluster.elect()
    cluster.isolate(leader)
    node = cluster.node(leader)
    taken = 0
    while not cluster.boards[leader].outcomes:
        node.submit([("big", put(taken + 1, value=b"x" * 1024 * 1024))], cluster.now_us)
        cluster.advance(cluster.boards[leader])
        taken += 1
        assert taken < 100
    said = cluster.boards[leader].outcomes[0]
    assert isinstance(said, NotLeader)
    assert said.reason == "overloaded"
    assert taken == 65
