"""Linearizable reads without a log entry (thesis 6.4), and reads with a leader lease (6.4.1)."""

from dataclasses import replace

import pytest

from raftpi.raft.events import ConnectionLost, Propose, Read, TransferLeadership
from raftpi.raft.messages import NO_ROUND, Heartbeat, RequestReadIndex, RequestReadIndexResponse
from raftpi.raft.read_index import CONFIRMS_LEADER, SERVES_READS_US
from raftpi.raft.ready import Role
from raftpi.raft.replication import append_configuration
from tests.unit.raft.bench import TIMING, Replica


def committed_leader(count: int = 3) -> Replica:
    replica = Replica(count)
    replica.win()
    for peer in replica.state.peers():
        replica.acknowledge(peer, 2)
    replica.take_sent()
    return replica


def ask(replica: Replica, *read_ids: int) -> None:
    for read_id in read_ids:
        replica.do(Read(read_id))


def test_a_read_is_confirmed_by_a_round_of_heartbeats_begun_after_it() -> None:
    replica = committed_leader()
    round_before = replica.state.leadership.heartbeat_round
    ask(replica, 7)
    assert len(replica.take_sent(Heartbeat)) == 2
    replica.answer_heartbeat(2, round=round_before)
    assert not replica.ready.reads
    replica.answer_heartbeat(2)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 2)]


def test_a_read_writes_nothing_to_the_log() -> None:
    replica = committed_leader()
    last_index = replica.state.log.last_index
    ask(replica, 7)
    replica.answer_heartbeat(2)
    assert replica.state.log.last_index == last_index
    assert replica.ready.batch is None


def test_reads_that_come_while_a_round_is_under_way_share_the_next_one() -> None:
    replica = committed_leader()
    ask(replica, 1)
    first = replica.state.leadership.heartbeat_round
    replica.take_sent()
    ask(replica, 2, 3)
    assert replica.take_sent(Heartbeat) == []
    replica.answer_heartbeat(2, round=first)
    assert [r.read_id for r in replica.ready.reads] == [1]
    assert len(replica.take_sent(Heartbeat)) == 2
    replica.answer_heartbeat(3)
    assert [r.read_id for r in replica.ready.reads] == [2, 3]


def test_no_read_is_confirmed_before_an_entry_of_the_own_term_has_committed() -> None:
    replica = Replica(3)
    replica.win()
    ask(replica, 7)
    replica.answer_heartbeat(2)
    assert not replica.ready.reads
    replica.acknowledge(2, 2)
    replica.answer_heartbeat(2)
    assert [r.read_id for r in replica.ready.reads] == [7]


def test_reads_are_lost_with_the_leadership() -> None:
    replica = committed_leader()
    ask(replica, 1, 2)
    replica.receive_heartbeat(2, replica.raft.current_term + 1)
    assert sorted(replica.ready.reads_lost) == [1, 2]


def test_a_disconnected_leader_confirms_no_read() -> None:
    replica = committed_leader()
    ask(replica, 1)
    while replica.raft.role is Role.LEADER:
        assert not replica.ready.reads
        replica.time_out()
    assert replica.ready.reads_lost == [1]


def test_a_single_node_reads_at_once() -> None:
    replica = Replica(1)
    replica.win()
    ask(replica, 9)
    assert [r.read_id for r in replica.ready.reads] == [9]


def test_a_read_is_lost_at_once_where_no_leader_is_known() -> None:
    replica = Replica(3)
    ask(replica, 1)
    assert replica.ready.reads_lost == [1]


# --- on followers ---------------------------------------------------------------------------


def follower(start_id: int = 1) -> Replica:
    replica = Replica(3, term=2, start_id=start_id)
    replica.receive_heartbeat(2, 2)
    replica.sync()
    replica.take_sent()
    return replica


def index_from(replica: Replica, request_id: int, index: int, leader: int = 2) -> None:
    replica.do(
        RequestReadIndexResponse(
            sender=leader,
            receiver=1,
            term=replica.raft.current_term,
            request_id=request_id,
            index=index,
        )
    )


def request_of(replica: Replica) -> RequestReadIndex:
    (request,) = replica.take_sent(RequestReadIndex)
    assert isinstance(request, RequestReadIndex)
    return request


def test_a_follower_asks_its_leader_for_the_index_and_answers_itself() -> None:
    replica = follower()
    ask(replica, 7)
    request = request_of(replica)
    assert request.receiver == 2
    assert not replica.ready.reads
    index_from(replica, request.request_id, 5)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 5)]


def test_reads_that_come_while_a_request_is_under_way_share_the_next_one() -> None:
    replica = follower()
    ask(replica, 7)
    first = request_of(replica)
    ask(replica, 8, 9)
    assert replica.take_sent(RequestReadIndex) == []
    index_from(replica, first.request_id, 5)
    assert [r.read_id for r in replica.ready.reads] == [7]
    second = request_of(replica)
    assert second.request_id != first.request_id
    index_from(replica, first.request_id, 5)
    assert not replica.ready.reads
    index_from(replica, second.request_id, 6)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(8, 6), (9, 6)]


def test_a_lost_read_index_request_is_repeated_after_a_heartbeat() -> None:
    replica = follower()
    ask(replica, 7)
    first = request_of(replica)
    replica.receive_heartbeat(2, 2)
    assert replica.take_sent(RequestReadIndex) == []
    replica.now_us += TIMING.heartbeat_us
    replica.receive_heartbeat(2, 2)
    assert request_of(replica) == first


def test_a_later_read_does_not_join_a_repeated_request() -> None:
    """The answer may be to the first copy, and then lacks what was committed in between."""
    replica = follower()
    ask(replica, 7)
    first = request_of(replica)
    ask(replica, 8)
    replica.now_us += TIMING.heartbeat_us
    replica.receive_heartbeat(2, 2)
    assert request_of(replica) == first
    index_from(replica, first.request_id, 5)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 5)]
    index_from(replica, request_of(replica).request_id, 6)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(8, 6)]


def test_a_recent_read_index_request_is_not_repeated() -> None:
    replica = follower()
    replica.now_us += 2 * TIMING.heartbeat_us
    ask(replica, 7)
    request_of(replica)
    replica.now_us += TIMING.heartbeat_us - 1
    replica.receive_heartbeat(2, 2)
    assert replica.take_sent(RequestReadIndex) == []


def test_a_follower_without_reads_sends_no_request() -> None:
    replica = follower()
    for _ in range(5):
        replica.now_us += TIMING.heartbeat_us
        replica.receive_heartbeat(2, 2)
    assert replica.take_sent(RequestReadIndex) == []


def test_a_read_index_from_a_replica_that_does_not_lead_is_ignored() -> None:
    replica = follower()
    ask(replica, 7)
    request = request_of(replica)
    index_from(replica, request.request_id, 5, leader=3)
    assert not replica.ready.reads
    index_from(replica, request.request_id, 6)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 6)]


def test_a_read_index_does_not_commit_entries_of_another_term() -> None:
    replica = Replica(3, (1, 1), term=2)
    replica.receive_heartbeat(2, 2)
    ask(replica, 7)
    index_from(replica, request_of(replica).request_id, 3)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 3)]
    assert replica.state.commit_index == 0


def test_the_reads_of_a_follower_are_lost_with_its_leader() -> None:
    for lose in (
        lambda r: r.do(ConnectionLost(2)),
        lambda r: r.receive_heartbeat(3, 3),
        lambda r: r.time_out(),
    ):
        replica = follower()
        ask(replica, 7, 8)
        lose(replica)
        assert sorted(replica.ready.reads_lost) == [7, 8]


def test_an_answer_to_a_request_from_before_the_restart_is_ignored() -> None:
    asked = []
    for start_id in (1_000, 2_000):
        replica = follower(start_id)
        ask(replica, 7)
        asked.append(request_of(replica).request_id)
    index_from(replica, asked[0], 5)
    assert not replica.ready.reads
    index_from(replica, asked[1], 6)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 6)]


def test_a_leader_confirms_a_followers_read_with_a_round_like_its_own() -> None:
    replica = committed_leader()
    replica.do(RequestReadIndex(sender=2, receiver=1, term=1 + 1, request_id=44))
    assert len(replica.take_sent(Heartbeat)) == 2
    replica.answer_heartbeat(3)
    (answer,) = replica.take_sent(RequestReadIndexResponse)
    assert isinstance(answer, RequestReadIndexResponse)
    assert (answer.receiver, answer.request_id, answer.index) == (2, 44, 2)


# --- a request that confirms the leader -------------------------------------------------------


def is_answered_at_once(leader: Replica, sender: int) -> bool:
    leader.do(RequestReadIndex(sender=sender, receiver=1, term=2, request_id=CONFIRMS_LEADER | 44))
    return bool(leader.take_sent(RequestReadIndexResponse))


@pytest.mark.parametrize(
    ("voters", "outgoing", "confirming"),
    [
        ((1, 2, 3), (), [2, 3]),
        ((1, 2, 3, 4), (), []),
        ((1,), (), [2, 3, 4]),
        ((1, 2, 4), (1, 2, 3), [2]),
        ((2, 3, 4), (1, 2, 3), []),
        ((2, 3), (), []),
    ],
)
def test_a_request_needs_no_round_if_the_two_are_a_quorum(
    voters: tuple[int, ...], outgoing: tuple[int, ...], confirming: list[int]
) -> None:
    replica = committed_leader(4)
    log = replica.state.log
    members = [
        replace(one, voter=one.replica_id in voters, outgoing=one.replica_id in outgoing)
        for one in log.cluster.members
    ]
    append_configuration(replica.state, replace(log.cluster, members=tuple(members)))
    assert [peer for peer in (2, 3, 4) if is_answered_at_once(replica, peer)] == confirming


def test_the_request_of_a_replica_that_is_no_member_needs_a_round() -> None:
    assert not is_answered_at_once(committed_leader(), 9)


def test_a_request_confirms_no_other_read_and_extends_no_lease() -> None:
    replica = with_leases(committed_leader())
    ask(replica, 7)
    replica.now_us += 1_000
    assert is_answered_at_once(replica, 2)
    assert not replica.ready.reads
    assert replica.raft.lease_until_us() == 0
    assert replica.raft.quorum_silence_us(replica.now_us) == 1_000


@pytest.mark.parametrize("answered", [0, 1])
def test_a_repeated_request_may_confirm_the_leader_and_either_answer_counts(answered: int) -> None:
    replica = follower(start_id=43)
    ask(replica, 7)
    ids = [request_of(replica).request_id]
    replica.now_us += TIMING.heartbeat_us
    replica.receive_heartbeat(2, 2, commit=1)
    ids.append(request_of(replica).request_id)
    assert ids == [44, 44 + 2**62]
    index_from(replica, ids[answered], 5)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 5)]


@pytest.mark.parametrize("role", ["follower", "candidate"])
def test_a_heartbeat_of_an_earlier_term_lets_no_request_confirm(role: str) -> None:
    replica = follower()
    replica.receive_heartbeat(2, 2, commit=1)
    if role == "candidate":
        replica.receive_timeout_now(2, 2)
    assert replica.state.role is Role[role.upper()]
    replica.append(3, 3, (1, 1), [3])
    replica.sync()
    ask(replica, 7)
    assert not request_of(replica).request_id & CONFIRMS_LEADER


def test_a_read_index_commits_an_entry_of_its_term_before_that_is_durable() -> None:
    replica = follower()
    replica.append(2, 2, (1, 1), [2, 2])
    ask(replica, 7)
    index_from(replica, request_of(replica).request_id, 2)
    assert (replica.state.durability.durable_index, replica.state.commit_index) == (1, 2)


def test_a_second_copy_of_an_answer_has_no_effect() -> None:
    """The search relies on that when it drops answers."""
    replica = follower()
    ask(replica, 7)
    request_id = request_of(replica).request_id
    index_from(replica, request_id, 2)
    replica.append(2, 2, (1, 1), [2])
    before = replica.state.key()
    index_from(replica, request_id, 2)
    assert replica.state.key() == before


# --- leases ---------------------------------------------------------------------------------


def with_leases(replica: Replica) -> Replica:
    """Return the same replica in a cluster with `lease_reads`."""
    log = replica.state.log
    log.cluster = replace(log.cluster, lease_reads=True)
    return replica


def test_with_a_valid_lease_a_read_needs_no_round() -> None:
    replica = with_leases(committed_leader())
    replica.answer_heartbeat(2)
    replica.take_sent()
    ask(replica, 7)
    assert [(r.read_id, r.index) for r in replica.ready.reads] == [(7, 2)]
    assert replica.take_sent(Heartbeat) == []


def test_without_leases_in_the_configuration_there_is_always_a_round() -> None:
    replica = committed_leader()
    replica.answer_heartbeat(2)
    replica.take_sent()
    ask(replica, 7)
    assert not replica.ready.reads


def test_a_lease_ends_before_another_leader_can_be_elected() -> None:
    replica = with_leases(committed_leader())
    replica.answer_heartbeat(2)
    replica.now_us = replica.state.leadership.lease_start_us + TIMING.election_min_us * 9 // 10
    replica.take_sent()
    ask(replica, 7)
    assert not replica.ready.reads
    assert len(replica.take_sent(Heartbeat)) == 2


def test_no_lease_is_used_after_a_timeout_now_even_if_the_transfer_fails() -> None:
    replica = with_leases(committed_leader())
    index = replica.do(Propose((b"x",))).index
    assert replica.do(TransferLeadership(2)).refusal == ""
    replica.acknowledge(2, index)
    assert replica.state.leadership.timeout_now_sent
    for _ in range(12):
        replica.answer_heartbeat(2)
        replica.pass_time(TIMING.heartbeat_us)
    replica.answer_heartbeat(2)
    assert not replica.raft.is_transferring_leadership
    replica.take_sent()
    ask(replica, 7)
    assert not replica.ready.reads


def test_with_leases_a_lost_connection_starts_no_early_pre_vote() -> None:
    replica = with_leases(follower())
    deadline_us = replica.raft.next_deadline_us()
    replica.do(ConnectionLost(2))
    assert replica.raft.leader_id == 2
    assert replica.raft.next_deadline_us() == deadline_us


def test_with_leases_a_restarted_replica_grants_no_vote_for_an_election_timeout() -> None:
    replica = with_leases(Replica(3, term=2))
    replica.request_pre_vote(3, 3, (1, 1))
    replica.request_vote(3, 2, (1, 1))
    replica.request_vote(3, 3, (1, 1))
    replica.sync()
    assert replica.state.voted_for == 0
    replica.now_us += TIMING.election_min_us
    replica.request_vote(3, 3, (1, 1))
    assert replica.state.voted_for == 3


def test_a_former_leader_does_not_report_the_reads_of_followers_as_lost() -> None:
    # The follower chose this number, so a read of the leader could have the same one.
    replica = committed_leader()
    replica.do(RequestReadIndex(sender=2, receiver=1, term=2, request_id=44))
    ask(replica, 7)
    replica.receive_heartbeat(3, 3)
    assert replica.ready.reads_lost == [7]


def test_a_former_leader_returns_no_read_index() -> None:
    replica = follower()
    replica.do(RequestReadIndex(sender=3, receiver=1, term=2, request_id=44))
    replica.answer_heartbeat(3)
    assert replica.take_sent() == []


def test_with_leases_the_target_of_a_transfer_gets_votes_at_once() -> None:
    replica = with_leases(follower())
    replica.request_vote(3, 3, (1, 1))
    assert replica.raft.current_term == 2
    replica.request_vote(3, 3, (1, 1), transfer=True)
    assert (replica.raft.current_term, replica.state.voted_for) == (3, 3)


def leader_asked_by(peer: int) -> Replica:
    replica = committed_leader()
    term = replica.raft.current_term
    replica.do(RequestReadIndex(sender=peer, receiver=replica.id, term=term, request_id=1))
    replica.answer_heartbeat(peer)
    replica.take_sent()
    return replica


def commit_indexes_sent(replica: Replica) -> list[tuple[int, int]]:
    sent = replica.take_sent(Heartbeat)
    return [(one.receiver, one.commit_index) for one in sent if one.round == NO_ROUND]


def test_only_a_follower_that_serves_reads_gets_a_new_commit_index_at_once() -> None:
    replica = leader_asked_by(2)
    replica.do(Propose([b"x"]))
    replica.sync()
    assert commit_indexes_sent(replica) == []
    replica.acknowledge(2, 3)
    assert commit_indexes_sent(replica) == [(2, 3)]
    replica.acknowledge(3, 3)
    assert commit_indexes_sent(replica) == []


def test_a_follower_gets_the_commit_index_only_when_it_has_acknowledged_the_entry() -> None:
    replica = leader_asked_by(2)
    replica.do(Propose([b"x"]))
    replica.sync()
    replica.acknowledge(3, 3)
    assert replica.state.commit_index == 3
    assert commit_indexes_sent(replica) == []
    replica.acknowledge(2, 3)
    assert commit_indexes_sent(replica) == [(2, 3)]


def test_a_follower_that_has_stopped_reading_waits_for_the_next_round_again() -> None:
    replica = leader_asked_by(2)
    for _ in range(SERVES_READS_US // TIMING.heartbeat_us):
        replica.pass_time(TIMING.heartbeat_us)
        replica.answer_heartbeat(2)
    replica.do(Propose([b"x"]))
    replica.sync()
    replica.acknowledge(2, 3)
    assert replica.state.commit_index == 3
    assert commit_indexes_sent(replica) == []


def test_a_heartbeat_without_a_round_commits_and_is_not_answered() -> None:
    follower = Replica(3)
    follower.append(2, 2, (1, 1), [2])
    follower.take_sent()
    follower.receive_heartbeat(2, 2, commit=2, round=NO_ROUND)
    assert follower.state.commit_index == 2
    assert follower.take_sent() == []


def test_the_answer_of_an_older_release_to_a_heartbeat_without_a_round_confirms_no_read() -> None:
    replica = leader_asked_by(2)
    ask(replica, 7)
    replica.answer_heartbeat(2, round=NO_ROUND)
    assert not replica.ready.reads
    replica.answer_heartbeat(2)
    assert [read.read_id for read in replica.ready.reads] == [7]
