"""Who raises the feature level, and who prevents it."""

import sys

import pytest

from raftpi.coordination import FEATURE_LEVEL, Changed, Transaction, unpack_extended_result
from raftpi.node import (
    CommandCommitted,
    MembershipChangeStarted,
    NotLeader,
    QueryAnswered,
    RequestRejected,
)
from raftpi.node.peers.feature_level import FOUNDING_US
from raftpi.node.status import status_of
from raftpi.raft.messages import AppendEntries
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import Session, call, new_cluster

COMMAND = Transaction()


def mixed_cluster(seed, *old):
    """Return a cluster in which these nodes run an older release."""
    cluster = VirtualCluster(3, seed=seed, start=False)
    for node_id in cluster.boards:
        start(cluster, node_id, 1 if node_id in old else FEATURE_LEVEL)
    cluster.elect()
    return cluster


def start(cluster, node_id, level):
    cluster.context.feature_level = level
    cluster.start(node_id)


def restart(cluster, node_id, level):
    cluster.crash(node_id, hint=True)
    start(cluster, node_id, level)
    cluster.run_for_us(500_000)


def finish(cluster, node_id=0):
    """Return the outcome of a request to raise the level."""

    def ask(board):
        board.node.raise_level("finish", board.local_us())
        board.advance()

    return call(cluster, node_id or cluster.elect(), ask, 3_000_000)


def levels(cluster):
    return {node.machine.level for node in cluster.live()}


def lead(cluster, node_id):
    """Make this node the leader."""
    while cluster.elect() != node_id:
        cluster.boards[cluster.leader()].transfer("transfer", node_id)
        cluster.run_for_us(500_000)


@pytest.mark.parametrize("count", [1, 2, 3, 5])
def test_a_new_cluster_raises_the_level_at_once(count):
    cluster = VirtualCluster(count, seed=count, feature_level=FEATURE_LEVEL)
    cluster.elect()
    assert cluster.run_until(lambda: levels(cluster) == {FEATURE_LEVEL}, 500_000)
    journal = cluster.boards[1].journal
    assert (
        len([line for line in journal if line.endswith(f"uses feature level {FEATURE_LEVEL}")]) == 1
    )
    assert isinstance(Session(cluster).run(COMMAND), Changed)


def test_nodes_that_know_only_the_first_level_change_nothing():
    cluster = VirtualCluster(3, seed=4)
    cluster.elect()
    cluster.run_for_us(2 * FOUNDING_US)
    assert levels(cluster) == {1}


def test_an_old_member_is_named_after_the_founding():
    cluster = mixed_cluster(5, 3)
    lead(cluster, 1)
    session = Session(cluster)
    outcome = session.ask(COMMAND)
    assert isinstance(outcome, NotLeader)
    assert (outcome.reason, outcome.leader) == ("founding", 0)
    cluster.run_for_us(FOUNDING_US)
    outcome = session.ask(COMMAND)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason == (
        "locks, leases and transactions need feature level 2. pi3 runs an older release: upgrade "
        "it, then run `raftpi upgrade finish`. Afterwards no rollback is possible"
    )
    outcome = finish(cluster)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason.startswith("pi3 runs an older release")
    assert levels(cluster) == {1}


def test_after_the_last_upgrade_an_administrator_raises_the_level():
    cluster = mixed_cluster(6, 1, 2, 3)
    for node_id in cluster.boards:
        restart(cluster, node_id, FEATURE_LEVEL)
    cluster.run_for_us(FOUNDING_US)
    assert levels(cluster) == {1}
    outcome = Session(cluster).ask(COMMAND)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason == (
        "locks, leases and transactions need feature level 2: run `raftpi upgrade finish`. "
        "Afterwards no rollback is possible"
    )
    assert isinstance(finish(cluster), QueryAnswered)
    assert cluster.node(cluster.leader()).machine.level == FEATURE_LEVEL
    assert isinstance(Session(cluster).run(COMMAND), Changed)
    last_index = cluster.node(cluster.leader()).raft.state.log.last_index
    assert isinstance(finish(cluster), QueryAnswered)
    assert cluster.node(cluster.leader()).raft.state.log.last_index == last_index


def test_a_member_that_is_offline_blocks_the_change_unless_it_has_announced_the_level():
    cluster = mixed_cluster(7, 1, 2, 3)
    for node_id in (1, 2):
        restart(cluster, node_id, FEATURE_LEVEL)
    lead(cluster, 1)
    cluster.crash(3, hint=True)
    outcome = finish(cluster)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason == (
        "pi3 is offline: start it with this release, then run `raftpi upgrade finish`"
    )
    start(cluster, 3, FEATURE_LEVEL)
    cluster.run_for_us(1_000_000)
    cluster.crash(3)
    assert isinstance(finish(cluster), QueryAnswered)


def test_a_member_that_has_returned_to_the_older_release_blocks_the_change():
    cluster = mixed_cluster(8, 1, 2, 3)
    for node_id in cluster.boards:
        restart(cluster, node_id, FEATURE_LEVEL)
    lead(cluster, 1)
    restart(cluster, 3, 1)
    outcome = finish(cluster)
    assert isinstance(outcome, RequestRejected)
    assert "pi3 runs an older release" in outcome.reason


def test_a_request_right_after_a_restart_waits_for_the_report():
    cluster = mixed_cluster(9, 1, 2, 3)
    for node_id in (1, 2):
        restart(cluster, node_id, FEATURE_LEVEL)
    lead(cluster, 1)
    cluster.crash(3, hint=True)
    start(cluster, 3, FEATURE_LEVEL)
    assert isinstance(finish(cluster), QueryAnswered)


def test_only_the_leader_raises_the_level():
    cluster = mixed_cluster(10, 1, 2, 3)
    leader = cluster.leader()
    cluster.run_for_us(200_000)
    outcome = finish(cluster, followers(cluster, leader)[0])
    assert isinstance(outcome, NotLeader)
    assert outcome.leader == leader


def test_the_level_survives_restarts_and_snapshots():
    cluster = new_cluster(11)
    for node in cluster.live():
        node._snapshots.request_own(True)
    cluster.run_for_us(1_000_000)
    for node_id in cluster.boards:
        cluster.crash(node_id)
        cluster.start(node_id)
    assert levels(cluster) == {FEATURE_LEVEL}


def test_commands_of_both_levels_keep_their_order():
    cluster = new_cluster(12)
    leader = cluster.leader()
    board, session = cluster.boards[leader], Session(cluster)
    asked = [session.put_or_transaction(number) for number in range(20)]
    board.outcomes.clear()
    cluster.node(leader).submit(list(enumerate(asked)), board.local_us())
    cluster.advance(board)
    assert cluster.run_until(lambda: len(board.outcomes) == 20)
    outcomes = [one for one in board.outcomes if isinstance(one, CommandCommitted)]
    assert [one.request for one in outcomes] == list(range(20))
    indexes = [one.index for one in outcomes]
    assert indexes == list(range(indexes[0], indexes[0] + 20))
    changed = unpack_extended_result(outcomes[1].result)
    assert isinstance(changed, Changed)
    assert changed.revision == indexes[1]


def test_the_status_says_which_levels_there_are():
    cluster = mixed_cluster(13, 1, 2)
    cluster.run_for_us(FOUNDING_US)
    found = [status_of(node, name="", now_us=cluster.now_us) for node in cluster.live()]
    assert [(status.level, status.known_level) for status in found] == [
        (1, 1),
        (1, 1),
        (1, FEATURE_LEVEL),
    ]


def test_a_member_whose_connection_was_lost_for_a_moment_is_not_taken_for_an_old_one():
    cluster = mixed_cluster(17, 1)
    lead(cluster, 2)
    cluster.run_for_us(1_000_000)
    board = cluster.boards[2]
    board.node.connection_lost(3, board.local_us())
    outcome = finish(cluster, 2)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason.startswith("pi1 runs an older release")


def test_a_new_node_with_an_older_release_is_refused_at_once():
    cluster = VirtualCluster(3, seed=18, spares=1, start=False, feature_level=FEATURE_LEVEL)
    for node_id in (1, 2, 3):
        cluster.start(node_id)
    leader = cluster.elect()
    cluster.run_for_us(500_000)
    start(cluster, 4, 1)
    cluster.run_for_us(2_000_000)

    def add(board):
        board.change_members("add", "add", 4)

    outcome = call(cluster, leader, add, 1_000_000)
    assert isinstance(outcome, RequestRejected)
    assert "pi4 runs an older release" in outcome.reason
    restart(cluster, 4, FEATURE_LEVEL)
    cluster.run_for_us(2_000_000)
    assert isinstance(call(cluster, leader, add, 1_000_000), MembershipChangeStarted)
    assert cluster.run_until(lambda: cluster.node(4).machine.level == FEATURE_LEVEL)


def test_the_leader_warns_once_of_a_member_that_went_back_to_an_older_release():
    cluster = new_cluster(19)
    leader = cluster.leader()
    old = followers(cluster, leader)[0]
    cluster.run_for_us(20_000_000)
    text = f"pi{old} runs an older release, which cannot read what this cluster writes now"
    assert not [line for line in cluster.boards[leader].journal if text in line]
    restart(cluster, old, 1)
    cluster.run_for_us(30_000_000)
    assert len([line for line in cluster.boards[leader].journal if text in line]) == 1


def test_a_new_member_that_waits_long_for_its_data_is_not_called_old(monkeypatch):
    cluster = VirtualCluster(3, seed=18, spares=1, feature_level=FEATURE_LEVEL)
    leader = cluster.elect()
    cluster.run_for_us(2_000_000)
    receive = cluster.node(4).receive

    def receive_no_data(cluster_id, message, *more):
        if not isinstance(message, AppendEntries):
            receive(cluster_id, message, *more)

    with monkeypatch.context() as patch:
        patch.setattr(cluster.node(4), "receive", receive_no_data)
        call(cluster, leader, lambda board: board.change_members("add", "add", 4), 1_000_000)
        cluster.run_for_us(15_000_000)
    cluster.run_for_us(15_000_000)
    assert cluster.node(4).machine.level == FEATURE_LEVEL
    assert not [line for line in cluster.boards[leader].journal if "older release" in line]


def test_a_release_that_knows_a_later_level_goes_on_with_locks(monkeypatch):
    cluster = new_cluster(20)
    level = FEATURE_LEVEL
    for name, module in list(sys.modules.items()):
        if name.startswith("raftpi.") and "FEATURE_LEVEL" in vars(module):
            monkeypatch.setattr(module, "FEATURE_LEVEL", level + 1)
    for node_id in cluster.boards:
        restart(cluster, node_id, level + 1)
    assert isinstance(Session(cluster).run(COMMAND), Changed)
    assert levels(cluster) == {level}
    assert isinstance(finish(cluster), QueryAnswered)
    assert cluster.run_until(lambda: levels(cluster) == {level + 1})
    assert isinstance(Session(cluster, 6).run(COMMAND), Changed)


def upgraded_with_an_old_spare(seed):
    """Return a cluster that could raise its level, with a new node of the older release."""
    cluster = VirtualCluster(3, seed=seed, spares=1, start=False)
    for node_id in (1, 2, 3):
        start(cluster, node_id, 1)
    cluster.elect()
    for node_id in (1, 2, 3):
        restart(cluster, node_id, FEATURE_LEVEL)
    start(cluster, 4, 1)
    cluster.run_for_us(2_000_000)
    return cluster, cluster.boards[cluster.elect()]


def test_an_old_node_is_not_added_while_a_new_level_is_in_the_log():
    cluster, board = upgraded_with_an_old_spare(21)
    board.node.raise_level("finish", board.local_us())
    board.advance()
    assert board.node.machine.level == 1
    board.change_members("add", "add", 4)
    cluster.run_for_us(2_000_000)
    outcomes = {one.request: one for one in board.outcomes}
    assert isinstance(outcomes["finish"], QueryAnswered)
    assert isinstance(outcomes["add"], RequestRejected)
    assert "pi4 runs an older release" in outcomes["add"].reason
    assert len([line for line in board.journal if "pi4" in line and "older release" in line]) == 1


def test_the_level_is_not_raised_while_an_old_node_is_being_added():
    cluster, board = upgraded_with_an_old_spare(22)
    board.change_members("add", "add", 4)
    board.node.raise_level("finish", board.local_us())
    board.advance()
    cluster.run_for_us(2_000_000)
    outcomes = {one.request: one for one in board.outcomes}
    assert isinstance(outcomes["add"], MembershipChangeStarted)
    assert isinstance(outcomes["finish"], RequestRejected)
    assert outcomes["finish"].reason.startswith("pi4 runs an older release")
    assert levels(cluster) == {1}
