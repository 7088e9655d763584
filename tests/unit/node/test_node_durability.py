"""Messages and replies that must wait for a sync, and those after a lost leadership."""

from raftpi.command import Get, pack_query
from raftpi.node import CommandCommitted, NotLeader, OutcomeUnknown, RequestOutcome
from raftpi.raft.messages import AppendEntriesResponse
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, put

STALL_US = 120_000


def test_a_follower_acknowledges_entries_only_after_its_sync() -> None:
    cluster = VirtualCluster(3, seed=1)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    for node_id in followers(cluster, leader):
        cluster.boards[node_id].device.sync_us = STALL_US
    outcomes = cluster.boards[leader].outcomes
    sent_us = cluster.now_us
    cluster.submit(leader, put(1))
    assert cluster.run_until(lambda: bool(outcomes))
    assert isinstance(outcomes[0], CommandCommitted)
    assert cluster.now_us - sent_us >= STALL_US


def test_a_waiting_acknowledgement_is_sent_after_the_sync() -> None:
    cluster = VirtualCluster(3, seed=2)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    slow = followers(cluster, leader)[0]
    cluster.boards[slow].device.sync_us = STALL_US
    cluster.submit(leader, put(1))
    last_index = cluster.node(leader).raft.state.log.last_index
    cluster.sent.clear()

    def acknowledged() -> bool:
        return any(
            source == slow
            and isinstance(message, AppendEntriesResponse)
            and message.match_index >= last_index
            for source, _, message in cluster.sent
        )

    cluster.run_for_us(STALL_US - 20_000)
    assert not acknowledged()
    cluster.run_for_us(40_000)
    assert acknowledged()


def test_every_request_during_a_leadership_transfer_gets_an_outcome() -> None:
    cluster = VirtualCluster(3, seed=3)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    target = followers(cluster, leader)[0]
    node = cluster.node(leader)
    node.submit([("before", put(1))], cluster.now_us)
    node.transfer("hand over", target, cluster.now_us)
    node.submit([("after", put(2))], cluster.now_us)
    cluster.advance(cluster.boards[leader])
    outcomes: list[RequestOutcome] = cluster.boards[leader].outcomes
    assert cluster.run_until(lambda: len(outcomes) == 3)
    assert {outcome.request for outcome in outcomes} == {"before", "hand over", "after"}
    late = next(outcome for outcome in outcomes if outcome.request == "after")
    assert isinstance(late, NotLeader)


def test_a_pending_read_gets_an_outcome_after_leadership_is_lost() -> None:
    cluster = VirtualCluster(3, seed=4)
    leader = cluster.elect()
    cluster.isolate(leader)
    cluster.ask(leader, pack_query(Get(key=b"k")), "read")
    outcomes = cluster.boards[leader].outcomes
    assert cluster.run_until(lambda: bool(outcomes))
    assert isinstance(outcomes[0], OutcomeUnknown)
    assert outcomes[0].request == "read"


def test_a_follower_rejects_a_transfer_and_names_the_leader() -> None:
    cluster = VirtualCluster(3, seed=5)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    other = followers(cluster, leader)[0]
    cluster.node(other).transfer("t", leader, cluster.now_us)
    cluster.advance(cluster.boards[other])
    [said] = cluster.boards[other].outcomes
    assert isinstance(said, NotLeader)
    assert said.leader == leader


def test_after_a_dropped_message_the_leader_probes_before_it_sends_more() -> None:
    cluster = VirtualCluster(3, seed=6)
    leader = cluster.elect()
    cluster.run_for_us(200_000)
    other = followers(cluster, leader)[0]
    cluster.node(leader).bulk_message_dropped(other, cluster.now_us)
    cluster.submit(leader, put(1))
    last_index = cluster.node(leader).raft.state.log.last_index
    assert cluster.node(other).raft.state.log.last_index < last_index
    assert cluster.run_until(
        lambda: cluster.node(other).raft.state.log.last_index == last_index, 300_000
    )
