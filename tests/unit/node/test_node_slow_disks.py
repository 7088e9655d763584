"""Disks that hang for 1 to 60 s: no false acknowledgement, and heartbeats continue.

After that time the node loses its power, so everything that is not on its disk is lost. What was
acknowledged must still be there. The time is simulated. SOAK=full tests every duration.
"""

from collections.abc import Callable

import pytest

from raftpi.command import Get, pack_query, unpack_listing
from raftpi.node import CommandCommitted
from raftpi.raft.configuration import PROFILES
from raftpi.raft.messages import AppendEntries, AppendEntriesResponse, Heartbeat
from raftpi.verification.sim.cluster import VirtualCluster
from tests.support.soak import soak_except, soak_size
from tests.unit.node.cluster import followers, put

SECOND_US = 1_000_000
SLICE_US = 20_000
PUT_EVERY_SLICES = 5
# A leader transfers its leadership after its disk has hung for two seconds.
STALL_LIMIT_S = 2
LENGTHS = soak_except((1, 2, 3, 10), soak_size((1, 2, 3, 4, 10, 25, 60), full=range(1, 61)))
CHOICES: dict[str, Callable[[VirtualCluster, int], list[int]]] = {
    "the leader": lambda cluster, leader: [leader],
    "a follower": lambda cluster, leader: followers(cluster, leader)[:1],
    "both followers": followers,
}


class Stall:
    """The disks of `stalled` hang, the others work, and clients write all the time."""

    def __init__(self, cluster: VirtualCluster, stalled: list[int], length_us: int) -> None:
        self.cluster = cluster
        self.stalled = stalled
        self.end_us = cluster.now_us + length_us
        self.base_index = cluster.node(stalled[0]).raft.state.log.last_index
        self.longest_gap_us = 0
        self.terms: set[int] = set()
        self.leaders: set[int] = set()
        self._heard_us = dict.fromkeys(cluster.boards, cluster.now_us)
        self._put_count = 0
        for node_id in stalled:
            cluster.boards[node_id].device.stalled_until_us = self.end_us

    def last(self) -> None:
        """Run until just before the disks work again."""
        turn = 0
        while self.cluster.now_us < self.end_us - SLICE_US:
            self.cluster.sent.clear()
            leader = self.cluster.leader()
            if leader and turn % PUT_EVERY_SLICES == 0:
                self._put_count += 1
                command = put(self._put_count)
                self.cluster.submit(leader, command, b"k%d" % self._put_count)
            self.cluster.run_for_us(SLICE_US)
            self._look()
            turn += 1

    def answered(self) -> list[CommandCommitted]:
        """Check that every node has the writes that it acknowledged."""
        told = [outcome for board in self.cluster.boards.values() for outcome in board.outcomes]
        return [outcome for outcome in told if isinstance(outcome, CommandCommitted)]

    def _look(self) -> None:
        now_us = self.cluster.now_us
        for source, target, message in self.cluster.sent:
            if isinstance(message, (AppendEntries, Heartbeat)):
                self._heard_us[target] = self._heard_us[source] = now_us
            elif isinstance(message, AppendEntriesResponse) and source in self.stalled:
                assert message.match_index <= self.base_index, "a false acknowledgement"
        for heard_us in self._heard_us.values():
            self.longest_gap_us = max(self.longest_gap_us, now_us - heard_us)
        self.leaders |= {self.cluster.leader()}
        self.terms |= {node.raft.current_term for node in self.cluster.live()}


def key_is_there(cluster: VirtualCluster, node_id: int, key: bytes) -> bool:
    listing = unpack_listing(cluster.node(node_id).machine.query(pack_query(Get(key=key))))
    return len(listing.items) == 1


@pytest.mark.slow
@pytest.mark.parametrize("seconds", LENGTHS)
@pytest.mark.parametrize("whose", CHOICES)
def test_a_hanging_disk_causes_no_false_acknowledgement_and_stops_no_heartbeats(
    whose: str, seconds: int
) -> None:
    cluster = VirtualCluster(3, seed=seconds)
    leader = cluster.elect()
    cluster.run_for_us(SECOND_US)
    stall = Stall(cluster, CHOICES[whose](cluster, leader), seconds * SECOND_US)
    stall.last()

    assert stall.longest_gap_us < PROFILES["wired"].election_min_us
    answered = stall.answered()
    if whose == "the leader":
        # It commits with the others' disks until it transfers its leadership, without an election.
        assert (len(stall.leaders - {0}) == 1) == (seconds <= STALL_LIMIT_S)
        assert len(stall.terms) <= 2
    else:
        assert stall.leaders == {leader}
        assert len(stall.terms) == 1
    if whose == "both followers":
        assert answered == []
    else:
        assert len(answered) > 7 * seconds
        assert all(outcome.acks == 2 for outcome in answered if outcome.index > stall.base_index)

    for node_id in stall.stalled:
        cluster.crash(node_id)
        cluster.boards[node_id].device.recover()
    for node_id in stall.stalled:
        cluster.start(node_id)
    cluster.elect()
    cluster.run_for_us(2 * SECOND_US)
    cluster.check_everything()
    for outcome in stall.answered():
        assert isinstance(outcome.request, bytes)
        assert all(key_is_there(cluster, node_id, outcome.request) for node_id in cluster.boards)


@pytest.mark.slow
def test_waiting_entries_are_acknowledged_when_the_disk_works_again() -> None:
    cluster = VirtualCluster(3, seed=1)
    leader = cluster.elect()
    cluster.run_for_us(SECOND_US)
    stall = Stall(cluster, followers(cluster, leader), 30 * SECOND_US)
    stall.last()
    assert stall.answered() == []
    cluster.run_for_us(SECOND_US)
    assert len(stall.answered()) > 7 * 30
