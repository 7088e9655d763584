"""A leader hands over if its own link is weak, and only then."""

import random

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.raft.configuration import PROFILES
from raftpi.raft.events import Read
from raftpi.raft.messages import LinkProbe
from raftpi.verification.sim.cluster import VirtualCluster

SECOND_US = 1_000_000
RETRANSMISSION_US = (200_000, 300_000)


class Wifi:
    """Boards with the timing `wifi`, led by pi1. As over TCP, a lost message comes late."""

    def __init__(self, seed=1, count=3, **options):
        self.cluster = cluster = VirtualCluster(
            count, seed, timing=PROFILES["wifi"], start=False, **options
        )
        for node_id in cluster.boards:
            cluster.start(node_id)
        self.loss = dict.fromkeys(cluster.boards, 0.0)
        self.delay_us = dict.fromkeys(cluster.boards, 0)
        self._random = random.Random(seed)
        self._transmit, cluster.network.transmit = cluster.network.transmit, self.transmit
        cluster.node(cluster.elect()).transfer("asked", 1, cluster.now_us)
        cluster.run_for_us(2 * SECOND_US)
        assert cluster.leader() == 1

    def transmit(self, source, send):
        link = (source, send.node_id)
        delay_us = sum(self.delay_us[end] for end in link)
        # With more attempts there would be elections, which are not the subject here.
        for _ in range(5):
            if all(self._random.random() >= self.loss[end] for end in link):
                break
            delay_us += self._random.randrange(*RETRANSMISSION_US)
        self.cluster.network.extra_delay_us[link] = min(delay_us, SECOND_US)
        return self._transmit(source, send)

    def new_terms_in(self, seconds):
        before = self.cluster.node(1).raft.current_term
        self.cluster.run_for_us(int(seconds * SECOND_US))
        return self.cluster.node(1).raft.current_term - before

    def probe_count(self):
        return sum(isinstance(message, LinkProbe) for *_, message in self.cluster.sent)


@pytest.mark.parametrize(("seed", "count"), [(1, 3), (2, 3), (3, 5)])
def test_a_leader_with_much_loss_hands_over_once_and_the_probes_end(seed, count):
    wifi = Wifi(seed, count)
    wifi.loss[1] = 0.3
    hand_over_s(wifi)
    assert wifi.new_terms_in(5) == 0
    assert wifi.cluster.leader() != 1
    probe_count = wifi.probe_count()
    assert wifi.new_terms_in(30) == 0
    assert wifi.probe_count() == probe_count > 0


@pytest.mark.parametrize("weak", [(1, 2, 3), (2, 3), (1, 2), (2,)])
@pytest.mark.slow
def test_the_leader_stays_unless_the_others_are_a_quorum_with_good_links(weak):
    wifi = Wifi()
    wifi.loss |= dict.fromkeys(weak, 0.3)
    assert wifi.new_terms_in(60) == 0
    wifi.loss |= dict.fromkeys(weak, 0.0)
    assert wifi.new_terms_in(20) == 0


def test_the_leader_stays_while_a_follower_is_off():
    wifi = Wifi()
    wifi.cluster.crash(3)
    assert (wifi.new_terms_in(20), wifi.probe_count()) == (0, 0)
    wifi.loss[2] = 0.3
    assert wifi.new_terms_in(40) == 0


def test_a_scan_now_and_then_is_no_weak_link():
    wifi = Wifi()
    for _ in range(3):
        wifi.delay_us[1] = 400_000
        assert wifi.new_terms_in(4) == 0
        wifi.delay_us[1] = 0
        assert wifi.new_terms_in(15) == 0
    assert wifi.probe_count() == 0


def test_a_busy_processor_is_no_weak_link():
    wifi = Wifi()
    for _ in range(60):
        wifi.cluster.suspend(1)
        wifi.cluster.run_for_us(600_000)
        wifi.cluster.resume(1)
        assert wifi.new_terms_in(0.0001) == 0
    assert wifi.probe_count() == 0


def test_a_link_that_is_full_of_data_is_not_weak():
    wifi = Wifi()
    wifi.delay_us[1] = 200_000
    for number in range(1, 25):
        stamp = Stamp(session_id=number, sequence=1, first_pending=1, began_index=0)
        wifi.cluster.submit(1, pack_command(stamp, Put("key", "v" * 50_000)))
        assert wifi.new_terms_in(1) == 0
    assert wifi.new_terms_in(20) == 1


@pytest.mark.slow
def test_the_leadership_goes_in_no_circle_if_every_leader_is_slow():
    wifi, term_count = Wifi(), 0
    for _ in range(100):
        wifi.delay_us = {one: 200_000 * (one == wifi.cluster.leader()) for one in wifi.delay_us}
        term_count += wifi.new_terms_in(1)
    assert term_count == 2


@pytest.mark.slow
def test_a_preferred_node_leads_again_only_when_its_link_is_good(monkeypatch):
    monkeypatch.setattr("raftpi.node.peers.weak_link.HOLD_DOWN_US", 30 * SECOND_US)
    wifi = Wifi(priorities={1: 10, 2: 0, 3: 0})
    wifi.loss[1] = 0.3
    assert wifi.new_terms_in(120) == 1
    wifi.loss[1] = 0.0
    assert wifi.new_terms_in(50) == 1
    assert wifi.cluster.leader() == 1


@pytest.mark.slow
def test_a_preferred_node_that_is_late_only_as_a_leader_does_not_lead_again_soon():
    wifi, term_count = Wifi(priorities={1: 10, 2: 0, 3: 0}), 0
    for _ in range(100):
        wifi.delay_us[1] = 200_000 * (wifi.cluster.leader() == 1)
        term_count += wifi.new_terms_in(1)
    assert term_count == 1


@pytest.mark.parametrize(("stalled", "leader", "attempt_count"), [((2,), 3, 1), ((2, 3), 1, 4)])
@pytest.mark.slow
def test_followers_that_get_no_entries_cause_few_attempts(stalled, leader, attempt_count):
    wifi = Wifi()
    cluster = wifi.cluster
    cluster.network.blocked_bulk |= {(1, one) for one in stalled}
    wifi.delay_us |= {1: 200_000, 3: 20_000}
    stamp = Stamp(session_id=1, sequence=1, first_pending=1, began_index=0)
    cluster.submit(1, pack_command(stamp, Put("key", "value")))
    cluster.run_for_us(90 * SECOND_US)
    attempts = [line for line in cluster.boards[1].journal if "often late" in line]
    assert (cluster.leader(), len(attempts)) == (leader, attempt_count)


def hand_over_s(wifi, with_reads=False):
    """Return when pi1 has given up the leadership."""
    board = wifi.cluster.boards[1]
    for number in range(5 * 300):
        if with_reads:
            board.node._driver.step(Read(10**15 + number), board.local_us())
            board.advance()
        if wifi.new_terms_in(0.2):
            return number / 5
    pytest.fail("pi1 still leads after five minutes")


def test_reads_do_not_delay_the_hand_over():
    """Random loss would hide the effect: the hand-over then takes from 11 s to over 30 s."""
    for with_reads in (False, True):
        wifi = Wifi()
        wifi.delay_us[1] = 200_000
        assert 9 <= hand_over_s(wifi, with_reads) <= 12


def test_a_link_that_stays_late_is_given_up_within_twelve_seconds():
    wifi = Wifi()
    wifi.delay_us[1] = 200_000
    assert (wifi.new_terms_in(9), wifi.new_terms_in(3)) == (0, 1)


@pytest.mark.parametrize(("scan_s", "pause_s"), [(4, 3), (4, 6), (2, 8)])
def test_scans_with_pauses_between_them_cause_no_probe(scan_s, pause_s):
    wifi = Wifi()
    for _ in range(4):
        wifi.delay_us[1] = 400_000
        assert wifi.new_terms_in(scan_s) == 0
        wifi.delay_us[1] = 0
        assert wifi.new_terms_in(pause_s) == 0
    assert wifi.probe_count() == 0


def test_probes_without_a_hand_over_do_not_keep_a_preferred_node_from_leading():
    wifi = Wifi(priorities={1: 10, 2: 0, 3: 0})
    wifi.delay_us[1] = 200_000
    assert wifi.new_terms_in(7) == 0
    wifi.delay_us[1] = 0
    assert wifi.new_terms_in(20) == 0 < wifi.probe_count()
    wifi.cluster.node(1).transfer("asked", 2, wifi.cluster.now_us)
    assert (wifi.new_terms_in(60), wifi.cluster.leader()) == (2, 1)
