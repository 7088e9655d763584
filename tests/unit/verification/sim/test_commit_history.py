"""The commit history finds broken promises of the cluster."""

from dataclasses import replace

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.raft.log import LogEntry
from raftpi.raft.messages import RequestVote, RequestVoteResponse
from raftpi.raft.ready import Role
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.trace import CommitHistory
from raftpi.verification.sim.virtual_time import Violation


def cluster_with_entry() -> tuple[VirtualCluster, int]:
    cluster = VirtualCluster(3, seed=31)
    leader = cluster.elect()
    stamp = Stamp(session_id=5, sequence=1, first_pending=1, began_index=0)
    cluster.submit(leader, pack_command(stamp, Put(key=b"k", value=b"v")))
    cluster.run_for_us(500_000)
    return cluster, leader


def test_every_committed_entry_is_recorded() -> None:
    cluster, leader = cluster_with_entry()
    state = cluster.node(leader).raft.state
    assert cluster.context.commit_history.committed_count == state.commit_index == 4
    assert cluster.context.commit_history.configuration == state.configuration


def test_another_entry_at_a_committed_index_is_found() -> None:
    cluster, leader = cluster_with_entry()
    state = cluster.node(leader).raft.state
    commit_history = cluster.context.commit_history
    commit_history.record_commits(state, 0)
    state.log._entries[2] = LogEntry(index=3, term=state.current_term, command=b"another")
    with pytest.raises(Violation, match="committed another entry at 3"):
        commit_history.record_commits(state, 0)


def test_a_gap_before_the_first_committed_entry_is_found() -> None:
    cluster, leader = cluster_with_entry()
    with pytest.raises(Violation, match="after a gap"):
        CommitHistory().record_commits(cluster.node(leader).raft.state, 1)


def test_a_second_leader_in_one_term_is_found_even_if_the_first_is_gone() -> None:
    cluster, leader = cluster_with_entry()
    other = next(n for n in cluster.live() if n.node_id != leader).raft.state
    other.role = Role.LEADER
    with pytest.raises(Violation, match="two leaders in term"):
        cluster.context.commit_history.record_leader(other)


def test_a_leader_without_a_committed_entry_is_found() -> None:
    cluster, leader = cluster_with_entry()
    state = cluster.node(leader).raft.state
    state.current_term += 1
    state.log.truncate_from(3)
    with pytest.raises(Violation, match="without entry 3"):
        cluster.context.commit_history.record_leader(state)


def test_a_second_vote_in_one_term_is_found() -> None:
    commit_history = CommitHistory()
    commit_history.record_vote(RequestVoteResponse(sender=1, receiver=2, term=5, granted=True))
    commit_history.record_vote(RequestVoteResponse(sender=1, receiver=2, term=5, granted=True))
    commit_history.record_vote(RequestVoteResponse(sender=1, receiver=3, term=5, granted=False))
    with pytest.raises(Violation, match="voted twice in term 5"):
        commit_history.record_vote(RequestVoteResponse(sender=1, receiver=3, term=5, granted=True))


def test_a_candidate_has_voted_for_itself() -> None:
    request = RequestVote(
        sender=1,
        receiver=2,
        term=5,
        last_log_index=1,
        last_log_term=1,
        leadership_transfer=False,
    )
    commit_history = CommitHistory()
    commit_history.record_vote(request)
    commit_history.record_vote(replace(request, receiver=3))
    with pytest.raises(Violation, match="voted twice in term 5"):
        commit_history.record_vote(RequestVoteResponse(sender=1, receiver=3, term=5, granted=True))


def test_a_client_result_before_the_commit_is_found() -> None:
    cluster, leader = cluster_with_entry()
    configuration = cluster.node(leader).raft.state.cluster
    commit_history = cluster.context.commit_history
    commit_history.check_acknowledgement(4, 3, configuration)
    with pytest.raises(Violation, match="told that 5 is committed"):
        commit_history.check_acknowledgement(5, 1, configuration)


def test_a_state_machine_with_another_state_is_found() -> None:
    cluster, leader = cluster_with_entry()
    cluster.check_everything()
    other = next(n for n in cluster.live() if n.node_id != leader)
    other.machine = KeyValueMachine()
    with pytest.raises(Violation, match="has another state after entry 4"):
        cluster.check_everything()


def test_failures_of_one_kind_have_one_signature() -> None:
    one = Violation("invariant", "replica 77 committed another entry at 12\nsecond line")
    other = Violation("invariant", "replica 8 committed another entry at 3")
    assert one.signature == other.signature == ("invariant: replica # committed another entry at #")
    assert Violation("liveness", "x").signature != Violation("invariant", "x").signature
