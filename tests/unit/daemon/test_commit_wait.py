"""Real event loops on virtual time: when waiting entries are the outage `no_writes`."""

from collections import Counter
from dataclasses import replace

import pytest

from bench.turns.cluster import Board, Cluster
from raftpi.attribution import NO_KEY
from raftpi.daemon.counting_journal import CountingJournal
from raftpi.health.cluster_health import assess
from raftpi.transport.client_protocol import CallerRole, CommandRequest, pack_request
from raftpi.transport.peer_protocol import CommitNotice, PeerFrame, pack_frame
from tests.unit.node.cluster import put

S = 1_000_000


class Links:
    """A cluster whose entries take `delay_us`, or get lost. Heartbeats always arrive at once."""

    def __init__(self, directory, monkeypatch):
        self.are_entries_lost = False
        self.delay_us = 0
        self.journal = []
        self._under_way = []
        self._put_count = 0
        self._deliver = Board.send
        monkeypatch.setattr(Board, "send", lambda *arguments: self._send(*arguments))
        monkeypatch.setattr(CountingJournal, "log", self._log)
        settings = '[cluster]\ntiming = "slow"\n[storage]\nsegment_bytes = 2359296\n'
        self.cluster = Cluster(directory, settings)
        self.leader = self.cluster.settle()

    def put(self):
        self._put_count += 1
        request = CommandRequest(request_id=self._put_count, command=put(self._put_count))
        self.leader.arrived.append(
            (b"client", self.leader.named(pack_request(request)), CallerRole.LOCAL, NO_KEY)
        )

    def run(self, duration_s):
        until_us = self.cluster.now_us + duration_s * S

        def is_over():
            while self._under_way and self._under_way[0][0] <= self.cluster.now_us:
                self._deliver(*self._under_way.pop(0)[1])
            return self.cluster.now_us >= until_us

        self.cluster.run_until(is_over)

    def statuses(self):
        return [board.loop.status(self.cluster.now_us) for board in self.cluster.boards.values()]

    def waits_s(self):
        return sorted(status.commit_wait_us / S for status in self.statuses())

    def problem_ids(self):
        return [problem.id for problem in assess(self.statuses()).problems]

    def _send(self, board, node_id, frame, bulk):
        if bulk and self.are_entries_lost:
            return True
        if bulk and self.delay_us:
            due_us = self.cluster.now_us + self.delay_us
            self._under_way.append((due_us, (board, node_id, frame, bulk)))
            return True
        return self._deliver(board, node_id, frame, bulk)

    def _log(self, text, severity="info", fields=None):
        if fields and fields.get("topic") == "commits":
            self.journal.append((severity, text))


@pytest.fixture
def links(tmp_path, monkeypatch):
    links = Links(tmp_path, monkeypatch)
    yield links
    links.cluster.stop(*links.cluster.boards)


def test_an_entry_that_waits_30_s_is_an_outage_until_the_next_commit(links):
    links.are_entries_lost = True
    links.put()
    links.run(28)
    assert (links.problem_ids(), links.journal) == ([], [])
    links.put()
    links.run(5)
    assert links.waits_s() == [pytest.approx(32, abs=2)] * 3
    assert links.problem_ids() == ["no_writes"]
    followers = [status for status in links.statuses() if status.role != "leader"]
    assert assess(followers).problems[0].id == "no_writes"
    assert not any("garbage from peers" in status.counters for status in followers)
    links.run(30)
    ((severity, text),) = links.journal
    assert severity == "error"
    assert "MTU" in text
    assert "net.ipv4.tcp_mtu_probing=1" in text

    links.are_entries_lost = False
    links.cluster.settle()
    assert links.problem_ids() == []
    links.run(6)
    assert links.waits_s() == [0, 0, 0]
    assert links.journal[1:] == [("info", "writes are committed again")]


def test_an_idle_cluster_is_healthy_and_writes_nothing(links):
    links.are_entries_lost = True
    before = [status.last_index for status in links.statuses()]
    links.run(40)
    assert [status.last_index for status in links.statuses()] == before
    assert (links.waits_s(), links.problem_ids()) == ([0, 0, 0], [])


def test_a_slow_link_that_commits_is_no_outage_although_entries_always_wait(links):
    links.delay_us = 10 * S
    for _ in range(25):
        links.put()
        links.run(2)
        status = links.leader.loop.status(links.cluster.now_us)
        assert status.commit_index < status.last_index
        assert status.commit_wait_us < 12 * S
    assert (links.problem_ids(), links.journal) == ([], [])


def test_a_new_leader_counts_from_its_election(links):
    links.are_entries_lost = True
    links.put()
    links.run(35)
    links.cluster.stop(links.leader.id)
    links.cluster.run_until(lambda: any(one.role == "leader" for one in links.statuses()))
    assert max(links.waits_s()) < 2
    links.run(25)
    assert "no_writes" not in links.problem_ids()
    links.run(8)
    assert "no_writes" in links.problem_ids()


def test_a_follower_believes_only_the_notice_of_its_leader(links):
    other, follower = (one for one in links.cluster.boards.values() if one is not links.leader)
    now_us = links.cluster.now_us
    status = follower.loop.status(now_us)
    true = CommitNotice(node_id=status.leader, term=status.term, wait_us=40 * S)

    def status_after(data, sender=status.leader):
        follower.loop.frames.append(PeerFrame(node_id=sender, data=data))
        follower.turn()
        return follower.loop.status(now_us)

    for cluster_id, notice, sender in (
        (status.cluster_id, replace(true, term=true.term - 1), true.node_id),
        (7, true, true.node_id),
        (status.cluster_id, replace(true, node_id=other.id), other.id),
        (status.cluster_id, true, other.id),
    ):
        assert status_after(pack_frame(cluster_id, notice), sender).commit_wait_us == 0
    after = status_after(pack_frame(status.cluster_id, true))
    assert after.commit_wait_us == 40 * S
    counted = Counter(after.counters) - Counter(status.counters)
    assert counted == {"frames in another board's name": 1}


def test_the_bytes_of_a_notice_stay_the_same():
    notice = CommitNotice(node_id=2, term=4, wait_us=30 * S)
    assert pack_frame(9, notice).hex() == "960109120204ce01c9c380"


def test_the_silence_of_a_member_rises_after_its_connection_is_lost(links):
    lost, restarted = (one for one in links.cluster.boards if one != links.leader.id)

    def heard(node_id):
        status = links.cluster.boards[node_id].loop.status(links.cluster.now_us)
        (peer,) = (peer for peer in status.peers if peer.id == lost)
        return peer.heard_us_ago, peer.silence_us / S

    links.cluster.stop(lost)
    links.run(20)
    assert heard(links.leader.id) == (-1, pytest.approx(20, abs=1))
    links.cluster.stop(restarted)
    links.cluster.start(restarted)
    links.run(10)
    assert heard(restarted) == (-1, pytest.approx(10, abs=1))
    assert heard(links.leader.id) == (-1, pytest.approx(30, abs=2))
