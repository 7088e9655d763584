"""Elections with a timeout of six heartbeats or more: no chance at first, repeated requests."""

import pytest

from raftpi.raft.configuration import PROFILES
from raftpi.raft.events import DiskCapacity, DiskCapacityChanged
from raftpi.raft.messages import RequestPreVote, RequestPreVoteResponse, RequestVote
from raftpi.raft.ready import Role
from raftpi.raft.state import Limits
from tests.unit.raft.bench import Replica

WIFI = PROFILES["wifi"]


def follower(count=3, profile="wifi", chance=0.5):
    """Return a replica that has just heard its leader, replica 3."""
    replica = Replica(count, term=1, chance=chance, limits=Limits(timing=PROFILES[profile]))
    replica.receive_heartbeat(3, 1)
    replica.take_sent()
    return replica


def receivers(replica, kind):
    return [message.receiver for message in replica.take_sent(kind)]


@pytest.mark.parametrize(
    ("profile", "count", "timeout_ms"),
    [("wifi", 3, 1500), ("slow", 3, 3000), ("wifi", 4, 1625), ("wifi", 5, 1625), ("wired", 3, 225)],
)
def test_the_first_timeout_after_a_message_of_the_leader(profile, count, timeout_ms):
    replica = follower(count, profile)
    for _ in range(2):
        assert replica.raft.next_deadline_us() == replica.now_us + 1000 * timeout_ms
        replica.pass_time(100_000)
        replica.receive_heartbeat(3, 1)


def test_a_later_attempt_has_the_full_range():
    replica = follower()
    replica.pass_time(WIFI.election_min_us)
    assert replica.state.timers.election_us == replica.now_us + 2_250_000


@pytest.mark.parametrize("can_campaign", [True, False])
def test_a_follower_that_asked_a_moment_too_early_gets_its_pre_vote(can_campaign):
    replica = follower()
    if not can_campaign:
        replica.do(DiskCapacityChanged(DiskCapacity.VOTES))
    replica.pass_time(WIFI.election_min_us - 1000)
    replica.do(RequestPreVote(sender=2, receiver=1, term=2, last_log_index=1, last_log_term=1))
    replica.pass_time(1000)
    assert [one.granted for one in replica.take_sent(RequestPreVoteResponse)] == [False, True]


def test_a_request_from_before_the_last_message_of_the_leader_is_not_answered_again():
    replica = follower()
    replica.do(RequestPreVote(sender=2, receiver=1, term=2, last_log_index=1, last_log_term=1))
    replica.pass_time(1000)
    replica.receive_heartbeat(3, 1)
    replica.pass_time(WIFI.election_min_us)
    assert [one.granted for one in replica.take_sent(RequestPreVoteResponse)] == [False]


def test_the_voters_that_have_not_answered_are_asked_again_after_each_heartbeat_interval():
    replica = follower(5, chance=0)
    replica.pass_time(WIFI.election_min_us)
    assert receivers(replica, RequestPreVote) == [2, 3, 4, 5]
    replica.grant_pre_vote(2)
    replica.pass_time(WIFI.heartbeat_us)
    assert receivers(replica, RequestPreVote) == [3, 4, 5]
    replica.grant_pre_vote(4)
    replica.pass_time(2 * WIFI.heartbeat_us)
    assert (replica.take_sent(), replica.held) == ([], []), "its own vote is not durable yet"
    replica.sync()
    assert receivers(replica, RequestVote) == [2, 3, 4, 5]
    replica.grant_vote(5)
    replica.pass_time(2 * WIFI.heartbeat_us)
    assert receivers(replica, RequestVote) == [2, 3, 4] * 2
    replica.grant_vote(2)
    assert (replica.raft.role, replica.raft.current_term) == (Role.LEADER, 2)


def test_a_pre_candidate_whose_disk_has_become_full_asks_no_more():
    replica = follower()
    replica.pass_time(WIFI.election_min_us)
    replica.take_sent()
    replica.do(DiskCapacityChanged(DiskCapacity.NONE))
    replica.pass_time(3 * WIFI.election_max_us)
    assert replica.take_sent() == []


def test_with_a_short_timeout_no_request_is_repeated():
    replica = follower(profile="wired")
    replica.pass_time(2 * 225_000 - 1)
    assert receivers(replica, RequestPreVote) == [2, 3]
