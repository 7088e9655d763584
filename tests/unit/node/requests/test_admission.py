"""Which requests a node accepts, and the reasons for which it rejects others."""

from raftpi.node.requests.client_requests import (
    WAITING_LIMIT_BYTES,
    WAITING_LIMIT_COUNT,
    rejection_reason,
)
from raftpi.raft.events import Propose, TransferLeadership
from raftpi.raft.raft import Raft
from raftpi.raft.ready import Role
from tests.unit.raft.bench import TIMING, Replica


def leader() -> Replica:
    replica = Replica(3)
    replica.win()
    for peer in (2, 3):
        replica.acknowledge(peer, 2)
    return replica


def reason(raft: Raft, now_us: int, **changes: int) -> str:
    values = {"is_quorum_alive": True, "waiting_count": 0, "waiting_bytes": 0, "applied_index": 2}
    values.update(changes)
    return rejection_reason(raft, now_us=now_us, **values)


def test_a_leader_with_a_quorum_accepts_requests() -> None:
    replica = leader()
    assert reason(replica.raft, replica.now_us) == ""


def test_a_leader_with_too_few_members_alive_has_no_quorum() -> None:
    replica = leader()
    assert reason(replica.raft, replica.now_us, is_quorum_alive=False) == "no quorum"
    assert reason(replica.raft, replica.now_us, is_quorum_alive=True) == ""


def test_a_leader_without_answers_for_an_election_timeout_has_no_quorum() -> None:
    replica = leader()
    late_us = replica.now_us + TIMING.election_min_us + 1
    assert reason(replica.raft, late_us) == "no quorum"


def test_a_leader_that_transfers_its_leadership_rejects_requests() -> None:
    replica = leader()
    replica.do(Propose((b"x",)))
    replica.do(TransferLeadership(2))
    assert reason(replica.raft, replica.now_us) == "handing over"


def test_requests_can_wait_while_the_successor_catches_up() -> None:
    replica = leader()
    replica.do(Propose((b"x",)))
    replica.do(TransferLeadership(2))
    assert reason(replica.raft, replica.now_us, may_wait=True) == ""
    replica.acknowledge(2, 3)
    assert reason(replica.raft, replica.now_us, may_wait=True) == "handing over"


def test_requests_to_a_candidate_can_wait_for_a_limited_time() -> None:
    replica = Replica(3)
    replica.receive_heartbeat(2, 3)
    replica.receive_timeout_now(2, 3)
    assert replica.raft.role is Role.CANDIDATE
    assert reason(replica.raft, replica.now_us) == "election"
    assert reason(replica.raft, replica.now_us, may_wait=True) == ""
    for changes in ({"waiting_count": WAITING_LIMIT_COUNT}, {"waiting_bytes": WAITING_LIMIT_BYTES}):
        assert reason(replica.raft, replica.now_us, may_wait=True, **changes) == "overloaded"
    late_us = replica.now_us + 2 * TIMING.election_max_us + 1
    assert reason(replica.raft, late_us, may_wait=True) == "no quorum"


def test_a_leader_that_has_applied_nothing_yet_rejects_requests() -> None:
    replica = leader()
    assert reason(replica.raft, replica.now_us, applied_index=0) == "election"


def test_a_leader_with_too_many_waiting_requests_is_overloaded() -> None:
    replica = leader()
    for changes in (
        {"waiting_count": WAITING_LIMIT_COUNT},
        {"waiting_bytes": WAITING_LIMIT_BYTES},
    ):
        assert reason(replica.raft, replica.now_us, **changes) == "overloaded"


def test_a_follower_rejects_requests_with_the_reason() -> None:
    replica = Replica(3)
    assert reason(replica.raft, replica.now_us) == "election"
    assert reason(replica.raft, replica.now_us + 2 * TIMING.election_max_us + 1) == "no quorum"
    replica.receive_heartbeat(2, 3)
    assert replica.raft.role is Role.FOLLOWER
    assert reason(replica.raft, replica.now_us) == "not leader"
