"""The status tells how often a leader was elected recently, and whom a node cannot reach."""

import pytest

from bench.turns.cluster import Cluster
from raftpi.daemon.measurements import RecentTerms
from raftpi.transport.client_protocol import TransferRequest


def test_each_successful_election_counts_for_a_while() -> None:
    terms = RecentTerms()
    for now_us, (term, has_leader) in enumerate([(7, True), (8, False), (9, True), (10, True)]):
        terms.note(term, has_leader, now_us)
    assert terms.count == 2
    terms.note(10, True, RecentTerms.SPAN_US + 3)
    assert terms.count == 1


def test_a_leader_that_was_lost_in_a_drill_has_not_failed() -> None:
    terms = RecentTerms()
    for now_us, term, has_leader in [(10, 7, True), (15, 8, False), (90, 9, True)]:
        terms.note(term, has_leader, now_us, drill_end_us=20)
    assert (terms.count, terms.failover_count) == (1, 0)
    terms.note(10, True, 100, drill_end_us=20)
    assert (terms.count, terms.failover_count) == (2, 1)


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path, '[cluster]\ntiming = "slow"\n[storage]\nsegment_bytes = 2359296')
    yield cluster
    cluster.stop(*cluster.boards)


def statuses_after(cluster, duration_s):
    until_us = cluster.now_us + duration_s * 1_000_000
    cluster.run_until(lambda: cluster.now_us >= until_us)
    return [one.loop.status(cluster.now_us) for one in cluster.boards.values()]


def test_each_voter_tells_a_transfer_from_a_failover(cluster):
    def counts():
        return [(s.recent_term_count, s.recent_failover_count) for s in statuses_after(cluster, 2)]

    target = cluster.settle().id % 3 + 1
    cluster.take_replies(cluster.send([TransferRequest(request_id=1, target=target)]))
    assert counts() == [(1, 0)] * 3
    cluster.stop(target)
    cluster.settle()
    assert counts() == [(2, 1)] * 2


def test_a_member_is_unreached_after_half_a_minute_until_it_is_connected(cluster):
    cluster.boards[1].loop.is_connected = lambda node_id: node_id == 2
    assert statuses_after(cluster, 29)[0].unreached == ()
    assert statuses_after(cluster, 3)[0].unreached == ("pi3",)
    cluster.boards[1].loop.is_connected = lambda _node_id: True
    assert statuses_after(cluster, 2)[0].unreached == ()
