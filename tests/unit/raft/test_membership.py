"""Membership changes: joint consensus (thesis 4.3) and learners (thesis 4.2.1)."""

from dataclasses import replace

import pytest

from raftpi.raft import membership
from raftpi.raft.configuration import (
    Configuration,
    Member,
    VoteOutcome,
    is_quorum,
    quorum_value,
    vote_outcome,
)
from raftpi.raft.events import (
    ChangeMembership,
    DiskCapacity,
    DiskCapacityChanged,
    MessageDropped,
    Propose,
    TransferLeadership,
)
from raftpi.raft.log import EntryKind
from raftpi.raft.messages import AppendEntries, RequestVote, TimeoutNow
from raftpi.raft.ready import Role
from raftpi.raft.state import ProgressState
from tests.unit.raft.bench import Replica, configuration


def leader_of(count: int = 3) -> Replica:
    """Return a leader whose no-op entry, index 2, is committed."""
    replica = Replica(count)
    replica.win()
    for peer in replica.state.peers():
        replica.acknowledge(peer, 2)
    replica.take_sent()
    assert replica.state.commit_index == 2
    return replica


def learner(number: int, *, joining: bool = False) -> Member:
    return Member(
        replica_id=number, node_id=number, name=f"pi{number}", voter=False, joining=joining
    )


def change(replica: Replica, members: tuple[Member, ...]) -> str:
    return replica.do(ChangeMembership(members)).refusal


def present(replica: Replica) -> Configuration:
    configuration = replica.raft.configuration
    assert configuration is not None
    return configuration


def add_learner(replica: Replica, number: int, *, joining: bool = False) -> None:
    members = membership.with_learner(present(replica), learner(number, joining=joining))
    assert change(replica, members) == ""
    replica.sync()
    commit_all(replica)


def commit_all(replica: Replica, *, but: tuple[int, ...] = ()) -> None:
    """Acknowledge all entries from all peers, until nothing remains to be committed."""
    replica.sync()
    for peer in replica.state.peers():
        if peer not in but:
            replica.acknowledge(peer, replica.state.log.last_index)
    replica.sync()


JOINT = Configuration(
    cluster_id=7,
    members=(
        Member(replica_id=1, node_id=1, name="pi1", voter=False, outgoing=True),
        Member(replica_id=2, node_id=2, name="pi2", voter=True, outgoing=True),
        Member(replica_id=3, node_id=3, name="pi3", voter=False, outgoing=True),
        Member(replica_id=4, node_id=4, name="pi4", voter=True),
        Member(replica_id=5, node_id=5, name="pi5", voter=True),
        Member(replica_id=6, node_id=6, name="pi6", voter=False),
    ),
    timing=configuration(1).timing,
)


def test_while_joint_both_majorities_must_agree() -> None:
    assert JOINT.is_joint
    assert JOINT.electorates() == ((2, 4, 5), (1, 2, 3))
    assert not is_quorum(JOINT, (4, 5, 6))
    assert not is_quorum(JOINT, (1, 2, 3))
    assert is_quorum(JOINT, (1, 2, 4))
    assert quorum_value(JOINT, {1: 9, 2: 9, 3: 9, 4: 3, 5: 1}) == 3
    assert vote_outcome(JOINT, {4: True, 5: True}) is VoteOutcome.PENDING
    assert vote_outcome(JOINT, {4: True, 5: True, 1: True, 3: True}) is VoteOutcome.WON
    assert vote_outcome(JOINT, {1: False, 3: False, 4: True, 5: True}) is VoteOutcome.LOST


def test_a_learner_is_added_without_a_joint_configuration_and_gets_the_log() -> None:
    replica = leader_of()
    assert change(replica, membership.with_learner(present(replica), learner(4))) == ""
    assert not present(replica).is_joint
    assert 4 in replica.state.leadership.progress
    assert present(replica).voters() == (1, 2, 3)
    sent = [m for m in replica.take_sent(AppendEntries) if m.receiver == 4]
    assert sent


def test_a_learner_does_not_count() -> None:
    replica = leader_of()
    add_learner(replica, 4)
    index = replica.do(Propose((b"x",))).index
    replica.sync()
    replica.acknowledge(4, index)
    assert replica.state.commit_index < index
    replica.acknowledge(2, index)
    assert replica.state.commit_index == index


def test_one_change_can_replace_all_voters() -> None:
    replica = leader_of()
    for number in (4, 5, 6):
        add_learner(replica, number)
        catch_up(replica, number)
    newcomers = tuple(replace(learner(n), voter=True) for n in (4, 5, 6))
    assert change(replica, newcomers) == ""
    joint = present(replica)
    assert joint.electorates() == ((4, 5, 6), (1, 2, 3))
    commit_all(replica)
    assert present(replica).electorates() == ((4, 5, 6),)
    assert [m.replica_id for m in present(replica).members] == [4, 5, 6]


def catch_up(replica: Replica, number: int) -> None:
    """Acknowledge the complete log from this learner."""
    replica.acknowledge(number, replica.state.log.last_index)
    assert replica.state.leadership.progress[number].caught_up


def test_the_joint_configuration_ends_automatically_once_it_is_committed() -> None:
    replica = leader_of()
    without_three = membership.without(present(replica), 3)
    assert change(replica, without_three) == ""
    assert present(replica).is_joint
    joint_index = replica.state.log.configuration_index
    replica.sync()
    assert present(replica).is_joint
    replica.acknowledge(2, joint_index)
    assert replica.state.commit_index == joint_index
    assert not present(replica).is_joint
    assert present(replica).voters() == (1, 2)
    assert 3 not in replica.state.leadership.progress


def test_while_joint_nothing_commits_without_the_old_majority() -> None:
    replica = leader_of()
    for number in (4, 5):
        add_learner(replica, number)
        catch_up(replica, number)
    newcomers = tuple(replace(learner(n), voter=True) for n in (4, 5))
    assert change(replica, newcomers) == ""
    index = replica.state.log.last_index
    replica.sync()
    replica.acknowledge(4, index)
    replica.acknowledge(5, index)
    assert replica.state.commit_index < index
    replica.acknowledge(2, index)
    assert replica.state.commit_index >= index


def test_a_second_change_during_the_first_is_refused() -> None:
    replica = leader_of()
    assert change(replica, membership.without(present(replica), 3)) == ""
    refusal = change(replica, membership.without(present(replica), 2))
    assert "another change of the membership is under way" in refusal


def test_no_change_before_an_entry_of_the_own_term_has_committed() -> None:
    replica = Replica(3)
    replica.win()
    refusal = change(replica, membership.without(present(replica), 3))
    assert "has not committed anything yet" in refusal


def test_no_change_is_accepted_during_a_transfer_or_by_a_follower() -> None:
    replica = leader_of()
    members = membership.without(present(replica), 3)
    replica.do(Propose((b"x",)))
    assert replica.do(TransferLeadership(2)).refusal == ""
    assert "handed over" in change(replica, members)
    follower = Replica(3)
    assert "is not the leader" in change(follower, members)


def test_no_change_while_the_leaders_disk_is_full() -> None:
    replica = leader_of(1)
    replica.do(DiskCapacityChanged(DiskCapacity.VOTES))
    assert "full" in change(replica, membership.with_learner(present(replica), learner(2)))


@pytest.mark.parametrize("members", [(), (learner(4),)])
def test_a_cluster_without_voters_is_refused(members: tuple[Member, ...]) -> None:
    assert "at least one member must vote" in change(leader_of(), members)


def test_a_member_named_twice_is_refused() -> None:
    replica = leader_of()
    members = (*present(replica).members, present(replica).members[0])
    assert "twice" in change(replica, members)


def test_a_new_member_gets_no_vote_before_it_has_caught_up() -> None:
    replica = leader_of()
    add_learner(replica, 4)
    replica.state.leadership.progress[4].caught_up = False
    members = membership.promoted(present(replica), 4)
    assert "pi4 has not caught up yet" in change(replica, members)
    catch_up(replica, 4)
    assert change(replica, members) == ""


def test_a_learner_that_is_too_slow_has_not_caught_up() -> None:
    replica = leader_of()
    assert change(replica, membership.with_learner(present(replica), learner(4))) == ""
    progress = replica.state.leadership.progress[4]
    for _ in range(3):
        end = replica.state.log.last_index
        replica.acknowledge(4, end - 1)
        replica.do(Propose((b"x",)))
        replica.now_us += replica.state.timing.election_min_us
        replica.acknowledge(4, end)
        assert not progress.caught_up
    replica.now_us += replica.state.timing.election_min_us - 1
    replica.do(Propose((b"x",)))
    replica.acknowledge(4, progress.round_end_index)
    assert progress.caught_up


def test_a_learner_with_the_complete_log_has_caught_up() -> None:
    replica = leader_of()
    assert change(replica, membership.with_learner(present(replica), learner(4))) == ""
    replica.acknowledge(4, replica.state.log.last_index)
    assert replica.state.leadership.progress[4].caught_up


def test_a_learner_that_joins_is_promoted_once_it_has_caught_up() -> None:
    replica = leader_of()
    members = membership.with_learner(present(replica), learner(4, joining=True))
    assert change(replica, members) == ""
    replica.sync()
    replica.acknowledge(2, replica.state.log.last_index)
    assert not present(replica).is_joint
    catch_up(replica, 4)
    assert present(replica).is_joint
    commit_all(replica)
    assert present(replica).voters() == (1, 2, 3, 4)
    assert not any(member.joining for member in present(replica).members)


def test_a_learner_with_the_complete_log_is_promoted_after_a_dropped_message() -> None:
    replica = leader_of()
    members = membership.with_learner(present(replica), learner(4, joining=True))
    assert change(replica, members) == ""
    replica.sync()
    replica.acknowledge(2, replica.state.log.last_index)
    replica.do(MessageDropped(4))
    assert replica.state.leadership.progress[4].state is ProgressState.PROBE
    catch_up(replica, 4)
    assert present(replica).is_joint


def test_a_replacement_takes_the_place_of_the_old_member_in_one_step() -> None:
    replica = leader_of()
    newcomer = Member(replica_id=33, node_id=3, name="pi3", joining=True)
    members = membership.with_learner(present(replica), newcomer, replaces=3)
    assert change(replica, members) == ""
    assert present(replica).member_by_node_id(3) == replace(newcomer, voter=False, replaces=3)
    commit_all(replica, but=(3, 33))
    assert not present(replica).is_joint
    catch_up(replica, 33)
    commit_all(replica, but=(3,))
    assert present(replica).voters() == (1, 2, 33)
    assert present(replica).member(3) is None


def test_a_leader_elected_while_joint_ends_the_change() -> None:
    replica = Replica(3)
    replica.receive_heartbeat(2, 2)
    joint = replace(
        present(replica),
        members=tuple(
            replace(m, outgoing=True, voter=m.replica_id != 3) for m in present(replica).members
        ),
    )
    entry = replica.state.log.entry(1)
    replica.do(
        AppendEntries(
            sender=2,
            receiver=1,
            term=2,
            prev_log_index=1,
            prev_log_term=1,
            commit_index=1,
            entries=(replace(entry, index=2, term=2, configuration=joint),),
        )
    )
    replica.sync()
    replica.win()
    assert present(replica).is_joint
    replica.acknowledge(2, replica.state.log.last_index)
    assert not present(replica).is_joint
    assert present(replica).voters() == (1, 2)


def test_an_uncommitted_configuration_is_in_force_until_its_entry_is_removed() -> None:
    replica = Replica(3)
    replica.receive_heartbeat(2, 2)
    entry = replica.state.log.entry(1)
    smaller = replace(present(replica), members=present(replica).members[:2])
    append = AppendEntries(
        sender=2,
        receiver=1,
        term=2,
        prev_log_index=1,
        prev_log_term=1,
        commit_index=1,
        entries=(replace(entry, index=2, term=2, configuration=smaller),),
    )
    replica.do(append)
    assert present(replica).voters() == (1, 2)
    replica.receive_heartbeat(3, 3)
    replica.append(3, 3, (1, 1), (3,))
    assert present(replica).voters() == (1, 2, 3)


def test_a_replica_without_a_vote_does_not_campaign() -> None:
    replica = Replica(3, replica_id=4)
    assert replica.raft.role is Role.LEARNER
    replica.time_out()
    replica.time_out()
    assert replica.raft.role is Role.LEARNER
    replica.receive_heartbeat(1, 2)
    replica.receive_timeout_now(1, 2)
    assert replica.raft.role is Role.LEARNER
    assert replica.take_sent(RequestVote) == []


def test_a_new_voter_votes_before_it_has_the_configuration() -> None:
    replica = Replica(3, replica_id=4)
    replica.now_us += 1_000_000
    replica.request_vote(1, 2, (1, 1))
    replica.sync()
    assert replica.state.voted_for == 1


def test_leadership_can_be_transferred_while_joint() -> None:
    replica = leader_of()
    assert change(replica, membership.without(present(replica), 3)) == ""
    replica.sync()
    assert replica.do(TransferLeadership(2)).refusal == ""
    replica.take_sent()
    replica.acknowledge(2, replica.state.log.last_index)
    assert [m.receiver for m in replica.take_sent(TimeoutNow)] == [2]


def test_the_bootstrap_entry_is_a_configuration() -> None:
    assert Replica(3).state.log.entry(1).kind is EntryKind.CONFIGURATION
