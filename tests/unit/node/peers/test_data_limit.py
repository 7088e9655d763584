"""The limit on the data: what is refused, what is not, and who decides."""

import pytest

from raftpi.command import Delete, Put, Stamp, Written, pack_command, unpack_result
from raftpi.coordination import Transaction, pack_extended
from raftpi.node import CommandCommitted, NotLeader, OutcomeUnknown, RequestRejected
from raftpi.node.peers.data_limit import REPORT_INTERVAL_US, MemberLimits
from raftpi.node.requests import client_requests
from raftpi.node.status import status_of
from raftpi.raft.messages import MemberReport
from raftpi.raft.ready import Role
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, outcome
from tests.unit.node.coordination.cluster import new_cluster

SETTLE_US = 500_000
VALUE_BYTES = 10_000


class Writer:
    """Sends commands of one session to the leader."""

    def __init__(self, cluster, session_id=5):
        self.cluster = cluster
        self.session_id = session_id
        self.sequence = 0

    def command(self, operation):
        self.sequence += 1
        return pack_command(Stamp(self.session_id, self.sequence, self.sequence, 0), operation)

    def run(self, operation):
        return self.send(self.command(operation))

    def send(self, command):
        leader = self.cluster.elect()
        self.cluster.boards[leader].outcomes.clear()
        self.cluster.submit(leader, command)
        return outcome(self.cluster, leader)

    def put(self, key, size_bytes=VALUE_BYTES):
        return self.run(Put(key=key, value=b"v" * size_bytes))

    def delete(self, key):
        return self.run(Delete(key=key))


def cluster_with(seed, **limits):
    """Return a cluster in which these nodes (pi1=...) have a limit, and its leader."""
    cluster = VirtualCluster(3, seed=seed)
    leader = cluster.elect()
    for name, limit_bytes in limits.items():
        set_limit(cluster, int(name[2:]), limit_bytes)
    cluster.run_for_us(SETTLE_US)
    return cluster, leader


def set_limit(cluster, node_id, limit_bytes):
    cluster.node(node_id).data_limits.own_bytes = limit_bytes


def size(cluster, node_id):
    return cluster.node(node_id).machine.size_bytes


def is_written(done):
    return isinstance(done, CommandCommitted) and isinstance(unpack_result(done.result), Written)


def test_the_leader_refuses_what_exceeds_the_smallest_limit_and_names_it():
    cluster, leader = cluster_with(1, pi1=90_000, pi2=70_000, pi3=80_000)
    writer = Writer(cluster)
    done = [writer.put(b"%d" % number) for number in range(8)]
    assert [is_written(one) for one in done] == [True] * 6 + [False] * 2
    assert isinstance(done[-1], RequestRejected)
    assert done[-1].reason == (
        "the data would exceed the memory limit of pi2 (70 KB): delete keys, or set "
        "store.limit_bytes there"
    )
    last_index = cluster.node(leader).raft.state.log.last_index
    assert isinstance(writer.put(b"6"), RequestRejected)
    assert cluster.node(leader).raft.state.log.last_index == last_index


def test_exactly_the_limit_is_accepted_and_one_byte_more_is_not():
    cluster, leader = cluster_with(2, pi1=1 << 40)
    writer = Writer(cluster)
    writer.put(b"old")
    limit_bytes = size(cluster, leader) + 1_000
    for node_id in cluster.boards:
        set_limit(cluster, node_id, limit_bytes)
    cluster.run_for_us(REPORT_INTERVAL_US + SETTLE_US)
    assert isinstance(writer.put(b"old", VALUE_BYTES + 1_001), RequestRejected)
    assert is_written(writer.put(b"old", VALUE_BYTES + 1_000))
    assert size(cluster, leader) == limit_bytes


def test_above_the_limit_only_growth_is_refused():
    cluster, _ = cluster_with(3)
    writer = Writer(cluster)
    for key in (b"a", b"b", b"c"):
        writer.put(key)
    for node_id in cluster.boards:
        set_limit(cluster, node_id, 100)
    cluster.run_for_us(SETTLE_US)
    assert isinstance(writer.put(b"a", VALUE_BYTES + 1), RequestRejected)
    assert is_written(writer.put(b"a", VALUE_BYTES))
    assert is_written(writer.put(b"a", 10))
    for key in (b"a", b"b", b"c"):
        assert is_written(writer.delete(key))
    set_limit(cluster, 1, 20_000)
    set_limit(cluster, 2, 20_000)
    set_limit(cluster, 3, 20_000)
    cluster.run_for_us(REPORT_INTERVAL_US + SETTLE_US)
    assert is_written(writer.put(b"a"))


def test_many_writes_at_once_do_not_exceed_the_limit():
    cluster, leader = cluster_with(4, pi1=75_000, pi2=75_000, pi3=75_000)
    commands = [
        Writer(cluster, session_id).command(Put(key=b"%d" % session_id, value=b"v" * VALUE_BYTES))
        for session_id in range(1, 41)
    ]
    cluster.boards[leader].outcomes.clear()
    for command in commands:
        cluster.submit(leader, command)
    done = [outcome(cluster, leader) for _ in commands]
    written = [one for one in done if is_written(one)]
    assert len(written) >= 5
    assert all(isinstance(one, RequestRejected) for one in done if one not in written)
    assert size(cluster, leader) <= 75_000


def test_many_small_keys_in_transactions_do_not_exceed_the_limit():
    cluster = new_cluster(6)
    leader = cluster.elect()
    for node_id in cluster.boards:
        set_limit(cluster, node_id, 75_000)
    cluster.run_for_us(SETTLE_US)
    cluster.boards[leader].outcomes.clear()
    for session in range(1, 11):
        puts = tuple(Put(key=b"%d %d" % (session, n), value=b"") for n in range(100))
        stamp = Stamp(session, 1, 1, 0)
        cluster.submit(leader, pack_extended(stamp, Transaction(operations=puts)))
    done = [outcome(cluster, leader) for _ in range(10)]
    assert {type(one) for one in done} == {CommandCommitted, RequestRejected}
    assert size(cluster, leader) <= 75_000


def test_a_command_that_is_sent_again_is_not_refused():
    cluster, _ = cluster_with(5, pi1=25_000, pi2=25_000, pi3=25_000)
    writer, other = Writer(cluster), Writer(cluster, session_id=6)
    first = writer.command(Put(key=b"a", value=b"v" * VALUE_BYTES))
    done = writer.send(first)
    other.delete(b"a")
    assert is_written(other.put(b"b", 2 * VALUE_BYTES))
    assert isinstance(other.put(b"a"), RequestRejected)
    again = writer.send(first)
    assert is_written(again)
    assert again.result == done.result


def test_a_command_in_the_log_that_is_sent_again_is_not_refused():
    cluster, leader = cluster_with(6, pi1=15_000, pi2=15_000, pi3=15_000)
    command = Writer(cluster).command(Put(key=b"a", value=b"v" * VALUE_BYTES))
    cluster.boards[leader].outcomes.clear()
    cluster.submit(leader, command, "first")
    cluster.submit(leader, command, "again")
    done = {one.request: is_written(one) for one in (outcome(cluster, leader) for _ in range(2))}
    assert done == {"first": True, "again": True}


def test_a_new_leader_knows_the_limits_of_members_that_are_off():
    cluster, leader = cluster_with(7, pi1=15_000, pi2=15_000, pi3=15_000)
    small = leader
    for node_id in followers(cluster, leader):
        set_limit(cluster, node_id, 1 << 40)
    cluster.run_for_us(REPORT_INTERVAL_US + SETTLE_US)
    cluster.crash(small)
    writer = Writer(cluster)
    assert is_written(writer.put(b"a"))
    refused = writer.put(b"b")
    assert isinstance(refused, RequestRejected)
    assert f"of pi{small} " in refused.reason


def test_nodes_without_a_report_do_not_limit():
    cluster, leader = cluster_with(8)
    set_limit(cluster, leader, 25_000)
    cluster.run_for_us(SETTLE_US)
    writer = Writer(cluster)
    assert [is_written(writer.put(key)) for key in (b"a", b"b", b"c")] == [True, True, False]


def test_only_voters_limit_and_the_last_report_counts():
    cluster = VirtualCluster(3, seed=9)
    configuration = cluster.node(cluster.elect()).configuration
    first, second, third = configuration.voters()
    limits = MemberLimits(first, 300)
    limits.reported(MemberReport(sender=second, receiver=first, limit_bytes=100))
    limits.reported(MemberReport(sender=99, receiver=first, limit_bytes=1))
    assert limits.smallest(configuration)[0] == 100
    limits.reported(MemberReport(sender=second, receiver=first, limit_bytes=200))
    limits.reported(MemberReport(sender=third, receiver=first, limit_bytes=0))
    assert limits.smallest(configuration)[0] == 200


def test_a_node_warns_once_when_the_data_comes_close_to_its_limit():
    limits = MemberLimits(1, 1_000)
    assert limits.warning(900) is None
    assert "store.limit_bytes" in limits.warning(901).text
    assert limits.warning(1_200) is None
    assert limits.warning(800) is None
    assert limits.warning(901) is not None


def test_the_status_has_the_size_of_the_data_and_the_limit():
    cluster, leader = cluster_with(10, pi1=90_000, pi2=90_000, pi3=90_000)
    Writer(cluster).put(b"a")
    status = status_of(cluster.node(leader), name="pi1", now_us=cluster.now_us)
    assert status.data_bytes == size(cluster, leader) > VALUE_BYTES
    assert status.data_limit_bytes == 90_000


def test_a_node_whose_data_exceeds_its_limit_needs_manual_action():
    cluster, leader = cluster_with(11)
    Writer(cluster).put(b"a")
    now_us = cluster.now_us
    # The reserve for services explains this. The playbook would take no board for healthy.
    set_limit(cluster, leader, size(cluster, leader) * 95 // 100)
    assert status_of(cluster.node(leader), name="pi1", now_us=now_us).needs_person == ""
    set_limit(cluster, leader, size(cluster, leader) * 85 // 100)
    needed = status_of(cluster.node(leader), name="pi1", now_us=now_us).needs_person
    assert "store.limit_bytes" in needed


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("overwrite_count", [0, 10])
def test_the_data_can_grow_after_a_restart_of_all_nodes(count, overwrite_count):
    """Data and log together exceed the limit, or even the log alone. The last entry is a no-op."""
    cluster = VirtualCluster(count, seed=12)
    writer = Writer(cluster)
    for key in [b"a", b"b", b"c"] + [b"a"] * overwrite_count:
        writer.put(key)
    for node_id in cluster.boards:
        cluster.crash(node_id)
    for node_id in cluster.boards:
        cluster.start(node_id)
        set_limit(cluster, node_id, 50_000)
    assert is_written(writer.put(b"d"))
    assert isinstance(writer.put(b"e"), RequestRejected)


def test_refused_commands_do_not_count_as_waiting(monkeypatch):
    monkeypatch.setattr(client_requests, "WAITING_LIMIT_BYTES", 3 * VALUE_BYTES)
    writer = Writer(VirtualCluster(3, seed=13))
    for _ in range(5):
        assert isinstance(writer.put(b""), RequestRejected)
    assert is_written(writer.put(b"a"))


def test_a_held_command_that_waits_for_a_snapshot_does_not_keep_the_node_busy():
    cluster, leader = cluster_with(14)
    node = cluster.node(leader)
    node._requests.proposals.has_accepted_held = True
    node._requests.propose(node.machine, node.applied_index, cluster.now_us, is_log_full=True)
    assert not node._requests.proposals.has_accepted_held


def test_a_command_that_waited_for_the_election_is_not_refused_as_in_an_earlier_term():
    cluster, first = cluster_with(15, pi1=25_000, pi2=25_000, pi3=25_000)
    writer = Writer(cluster)
    writer.put(b"a", 2 * VALUE_BYTES)
    command = Writer(cluster, session_id=6).command(Put(key=b"b", value=b"v" * VALUE_BYTES))
    assert isinstance(writer.send(command), RequestRejected)
    second = followers(cluster, first)[0]
    cluster.boards[first].transfer("transfer", second)
    assert cluster.run_until(lambda: cluster.leader() == second)
    writer.delete(b"a")
    assert is_written(writer.send(command))
    cluster.boards[second].transfer("transfer", first)
    assert cluster.run_until(lambda: cluster.node(first).raft.role is Role.CANDIDATE)
    cluster.boards[first].outcomes.clear()
    cluster.submit(first, command)
    assert is_written(outcome(cluster, first))


@pytest.mark.parametrize("lease_reads", [False, True])
@pytest.mark.parametrize("loses_leadership", [False, True])
def test_a_held_command_waits_for_a_stalled_commit_without_work(lease_reads, loses_leadership):
    cluster = VirtualCluster(3, seed=16, lease_reads=lease_reads)
    leader = cluster.elect()
    set_limit(cluster, leader, 3 * VALUE_BYTES // 2)
    cluster.run_for_us(SETTLE_US)
    cluster.network.blocked_bulk |= {(leader, one) for one in followers(cluster, leader)}
    writer, board = Writer(cluster), cluster.boards[leader]
    for key in (b"a", b"b"):
        cluster.submit(leader, writer.command(Put(key=key, value=b"v" * VALUE_BYTES)))
    before = cluster.scheduler.event_count
    cluster.run_for_us(50_000)
    assert cluster.scheduler.event_count - before < 50
    assert board.outcomes == []
    if loses_leadership:
        cluster.isolate(leader)
    else:
        cluster.heal()
    cluster.run_for_us(2 * SETTLE_US)
    answered = (
        (OutcomeUnknown, NotLeader) if loses_leadership else (CommandCommitted, RequestRejected)
    )
    assert tuple(map(type, board.outcomes)) == answered
    assert board.node._requests.writes.size_bytes() == 0
