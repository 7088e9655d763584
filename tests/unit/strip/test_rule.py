"""What the strip shows for the statuses of production nodes, on virtual time."""

import random
from dataclasses import replace

import pytest

from raftpi.health.status_led import (
    CUT_OFF,
    ELECTION,
    FOLLOWER,
    LEADER,
    NEEDS_PERSON,
    OFFLINE,
    Color,
    led_state,
)
from raftpi.node.status import status_of
from raftpi.raft.configuration import PROFILES
from raftpi.strip.rule import pixel_states
from raftpi.verification.sim.cluster import VirtualCluster

TURN_US = 25_000


def statuses_of(cluster):
    """Return the statuses of the nodes that run and do not hang."""
    return {
        i: status_of(board.node, name=board.name, now_us=board.local_us())
        for i, board in cluster.boards.items()
        if board.node is not None and not board.is_suspended
    }


def settled(count=3, seed=1, **options):
    """Return the statuses of a healthy cluster, that of the leader first."""
    cluster = VirtualCluster(count, seed, **options)
    cluster.elect()
    cluster.run_for_us(2 * cluster.context.timing.heartbeat_us)
    return sorted(statuses_of(cluster).values(), key=lambda status: status.role != "leader")


def shown(*statuses, ages_us=(0, 0, 0, 0, 0)):
    latest = {one.id: (one, age_us) for one, age_us in zip(statuses, ages_us, strict=False)}
    return pixel_states([one.id for one in statuses], latest)


@pytest.fixture(scope="module")
def three():
    return settled()


def test_a_leader_needs_a_majority_of_the_voters(three):
    leader, one, other = three
    assert shown(leader, one, other) == [LEADER, FOLLOWER, FOLLOWER]
    assert shown(leader, one) == [LEADER, FOLLOWER]
    assert shown(leader) == [ELECTION]
    assert shown(*settled(1)) == [LEADER]


@pytest.mark.parametrize(
    "change",
    [{"term": 99}, {"leader": 0}, {"replica_id": 7}, {"cluster_id": 7}, {"condition": "stopping"}],
)
def test_only_a_voter_that_follows_it_in_its_term_confirms_a_leader(three, change):
    leader, follower, _ = three
    assert shown(leader, replace(follower, **change))[0].color is not Color.BLUE


def test_a_learner_confirms_nothing(three):
    leader, learner, _ = three
    peers = tuple(replace(peer, voter=peer.id != learner.id) for peer in leader.peers)
    assert shown(replace(leader, peers=peers), learner)[0] == ELECTION


def test_a_node_that_is_not_heard_is_red_and_later_with_wifi(three):
    assert shown(*three, ages_us=(0, 500_000, 500_000)) == [ELECTION, OFFLINE, OFFLINE]
    wifi = settled(timing=PROFILES["wifi"])
    assert shown(*wifi, ages_us=(700_000, 700_000, 800_000)) == [LEADER, FOLLOWER, OFFLINE]


def test_a_status_from_the_address_of_another_member_does_not_count(three):
    assert pixel_states([8, 9], {8: (three[1], 0)}) == [OFFLINE, OFFLINE]


def test_the_leader_of_another_cluster_needs_manual_action(three):
    stray = replace(settled(1, seed=2)[0], id=4, leader=4, term=99)
    assert shown(stray) == [LEADER]
    assert shown(*three, stray) == [LEADER, FOLLOWER, FOLLOWER, NEEDS_PERSON]


class Watched:
    """A cluster, and a strip on its first board, which hears the nodes that this board reaches."""

    def __init__(self, cluster, rng):
        self.cluster, self.rng = cluster, rng
        self.received = {}
        self.two_blue_leds_count = 0

    def run(self, span_us, loss=0.0):
        """Check every frame in this time, and return the last one by node id."""
        cluster = self.cluster
        for _ in range(span_us // TURN_US):
            cluster.run_for_us(TURN_US)
            for i, status in statuses_of(cluster).items():
                if not cluster.network.is_cut(i, 1) and self.rng.random() >= loss:
                    self.received[i] = (status, cluster.now_us)
            latest = {i: (one, cluster.now_us - at_us) for i, (one, at_us) in self.received.items()}
            states = dict(zip(cluster.boards, pixel_states([*cluster.boards], latest), strict=True))
            self._check(states, latest)
        return states

    def _check(self, states, latest):
        leds = [led_state(one, age_us=age_us, connected=True) for one, age_us in latest.values()]
        self.two_blue_leds_count += sum(led.color is Color.BLUE for led in leds) > 1
        blue = [latest[i][0] for i, state in states.items() if state.color is Color.BLUE]
        assert len(blue) <= 1
        limit_us = max(400_000, self.cluster.context.timing.election_min_us // 2)
        fresh = {i: one for i, (one, age_us) in latest.items() if age_us <= limit_us}
        assert all(states[i] == OFFLINE for i in states if i not in fresh)
        for leader in blue:
            following = [i for i, one in fresh.items() if one.term == leader.term]
            voters = {peer.id for peer in leader.peers if peer.voter}
            voters |= {leader.id} if leader.standing == "voter" else set()
            assert 2 * len(voters.intersection(following)) > len(voters)

    def fault(self):
        cluster, rng = self.cluster, self.rng
        node_id = rng.choice([1, cluster.leader() or 1, rng.choice([*cluster.boards])])
        leader = cluster.boards[cluster.leader() or 1]
        board = cluster.boards[node_id]
        rng.choice(
            [
                lambda: cluster.isolate(node_id),
                lambda: cluster.network.cut(node_id, rng.choice([*cluster.boards])),
                lambda: board.node and cluster.crash(node_id, hint=rng.random() < 0.5),
                board.suspend,
                lambda: leader.transfer("transfer", rng.choice([*cluster.boards])),
                lambda: leader.change_members("change", rng.choice(["add", "remove"]), 6),
                self.repair,
            ]
        )()

    def repair(self):
        self.cluster.heal()
        for board in self.cluster.boards.values():
            board.resume() if board.node else board.start()


@pytest.mark.parametrize("is_leader", [False, True])
def test_without_its_own_cable_the_strip_shows_no_leader(is_leader):
    cluster = VirtualCluster(3, 1, priorities={1 if is_leader else 2: 10})
    strip = Watched(cluster, random.Random(1))
    assert cluster.run_until(lambda: cluster.leader() == (1 if is_leader else 2), 30_000_000)
    assert LEADER in strip.run(500_000).values()
    cluster.isolate(1)
    assert strip.run(500_000) == {1: ELECTION, 2: OFFLINE, 3: OFFLINE}
    assert strip.run(1_000_000) == {1: CUT_OFF, 2: OFFLINE, 3: OFFLINE}


def run_with_faults(seed, timing):
    """Return how often the status LEDs of two nodes were blue by what the strip had received."""
    cluster = VirtualCluster(5, seed, spares=1, timing=PROFILES[timing], keep_sent=False)
    strip = Watched(cluster, rng := random.Random(seed))
    timeout_us = PROFILES[timing].election_max_us
    strip.run(3 * timeout_us)
    for _ in range(12):
        strip.fault()
        strip.run(rng.randint(TURN_US, 2 * timeout_us), loss=rng.choice([0, 0.7]))
    strip.repair()
    states = strip.run(8 * timeout_us)
    assert states[cluster.leader()].color is Color.BLUE
    assert {states[i].color for i in range(1, 6) if i != cluster.leader()} == {Color.GREEN}
    return strip.two_blue_leds_count


def test_under_faults_at_most_one_pixel_is_blue_and_a_majority_confirms_it():
    assert any(run_with_faults(seed, "wired") for seed in range(25)), "the faults were harmless"


@pytest.mark.soak
@pytest.mark.parametrize("timing", ["wired", "wifi"])
def test_the_same_with_many_seeds(timing):
    assert sum(run_with_faults(seed, timing) for seed in range(25)) > 0
