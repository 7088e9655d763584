"""What a follower says that hears its leader, but is not heard or gets no entries."""

import pytest

from raftpi.coordination import Watch, unpack_watched
from raftpi.health.status_led import CUT_OFF, FOLLOWER, LEARNER, led_state
from raftpi.raft.configuration import PROFILES
from raftpi.raft.messages import RequestReadIndex
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.network import NetworkConditions
from tests.unit.health.test_readiness import reason, status, write
from tests.unit.node.cluster import followers

SECOND_US = 1_000_000


def watched_follower(profile="wifi"):
    cluster = VirtualCluster(3, seed=1, start=False, timing=PROFILES[profile])
    for node_id in cluster.boards:
        cluster.start(node_id)
    leader = cluster.elect()
    cluster.run_for_us(2 * SECOND_US)
    follower = followers(cluster, leader)[0]
    watch = Watch(locks=False, prefix=b"", exact=False, after=cluster.node(leader).applied_index)
    cluster.boards[follower].watch("watch", watch, 600 * SECOND_US)
    return cluster, leader, follower


def shown(cluster, node_id):
    """Return the LED, why the node is not ready, and whether each answer to the watch was stale."""
    led = led_state(status(cluster, node_id), age_us=0, connected=True)
    answers = [unpack_watched(one.body) for one in cluster.boards[node_id].outcomes]
    return led, reason(cluster, node_id), [one.is_stale for one in answers]


def take_probes_for_reads(node):
    """Let a leader pass probes to the algorithm, as earlier releases do."""

    def receive(message, now_us):
        node._driver.step(message, now_us)
        return ()

    node.probe.receive = receive


@pytest.mark.parametrize("profile", ["wired", "wifi"])
@pytest.mark.parametrize("knows_probes", [True, False])
def test_an_unheard_follower_of_an_idle_cluster_says_so_until_it_is_heard(profile, knows_probes):
    cluster, leader, follower = watched_follower(profile)
    if not knows_probes:
        take_probes_for_reads(cluster.node(leader))
    cluster.network.cut(follower, leader)
    cluster.run_for_us(4 * SECOND_US)
    led, *rest = shown(cluster, follower)
    assert led != FOLLOWER
    assert rest == ["the node has no connection to the leader", [True]]
    cluster.run_for_us(6 * SECOND_US)
    assert shown(cluster, follower)[0] == CUT_OFF
    cluster.heal()
    cluster.run_for_us(SECOND_US)
    assert shown(cluster, follower)[:2] == (FOLLOWER, "")


@pytest.mark.parametrize("lost", ["answers", "entries"])
def test_a_follower_that_cannot_apply_one_write_is_behind_after_an_election_timeout(lost):
    cluster, leader, follower = watched_follower("wired")
    if lost == "answers":
        cluster.network.cut(follower, leader)
    else:
        cluster.network.blocked_bulk.add((leader, follower))
    write(cluster, leader, 1)
    cluster.run_for_us(450_000)
    assert shown(cluster, follower)[::2] == (LEARNER, [True])
    cluster.run_for_us(2 * SECOND_US)
    assert reason(cluster, follower)


@pytest.mark.slow
def test_a_slow_link_that_loses_some_messages_changes_nothing():
    cluster, _, follower = watched_follower()
    cluster.network.conditions = NetworkConditions(
        delay_min_us=200_000, delay_max_us=500_000, loss=0.05
    )
    assert not cluster.run_until(
        lambda: shown(cluster, follower) != (FOLLOWER, "", []), 60 * SECOND_US
    )


def test_a_time_without_heartbeats_does_not_count_against_a_probe():
    cluster, _, follower = watched_follower()
    node = cluster.node(follower)
    for after_s in (2, 60):
        assert node.probe.heartbeat_received(cluster.now_us + after_s * SECOND_US)
    assert node.probe.unheard_us == 0


def test_a_new_leader_that_hears_the_follower_ends_its_report():
    cluster, leader, follower = watched_follower()
    cluster.network.cut(follower, leader)
    cluster.run_for_us(5 * SECOND_US)
    cluster.crash(leader)
    cluster.elect()
    assert status(cluster, follower).reaches_leader


def test_probes_are_few_and_cause_no_further_heartbeats():
    cluster, leader, _ = watched_follower()
    cluster.sent.clear()
    cluster.run_for_us(15 * SECOND_US)
    assert 16 <= sum(isinstance(one, RequestReadIndex) for _, _, one in cluster.sent) <= 20
    progress = cluster.node(leader).raft.state.leadership.progress
    assert all(one.serves_reads_until_us == 0 for one in progress.values())
