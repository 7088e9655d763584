"""Which replicas count as alive."""

from raftpi.node.peers.members import PeerLiveness
from tests.unit.raft.bench import TIMING, configuration


def test_a_replica_is_alive_for_two_election_timeouts_after_its_last_message() -> None:
    liveness = PeerLiveness(own_replica_id=1)
    liveness.frame_received(2, 1000)
    until_us = 1000 + 2 * TIMING.election_max_us
    assert liveness.alive_count(configuration(3), until_us) == 2
    assert liveness.alive_count(configuration(3), until_us + 1) == 1


def test_a_replica_without_messages_has_an_unknown_time() -> None:
    liveness = PeerLiveness(own_replica_id=1)
    liveness.frame_received(2, 1000)
    assert liveness.heard_us_ago(2, 1500) == 500
    assert liveness.heard_us_ago(3, 1500) == -1


def test_after_a_lost_connection_a_replica_is_not_alive_until_its_next_message() -> None:
    liveness = PeerLiveness(own_replica_id=1)
    liveness.frame_received(2, 1000)
    liveness.connection_lost(2)
    assert liveness.alive_count(configuration(3), 1000) == 1
    assert liveness.heard_us_ago(2, 1000) == -1
    liveness.frame_received(2, 2000)
    assert liveness.alive_count(configuration(3), 2000) == 2
