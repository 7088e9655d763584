"""Who raises the feature level, and who prevents it."""

import sys
from unittest import mock

import pytest

from raftpi.coordination import FEATURE_LEVEL, Changed, Transaction, unpack_extended_result
from raftpi.node import (
    CommandCommitted,
    MembershipChangeStarted,
    NotLeader,
    QueryAnswered,
    RequestRejected,
)
from raftpi.node.status import status_of
from raftpi.raft.messages import AppendEntries
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import Session, call, new_cluster

COMMAND = Transaction()
LONG_US = 5_000_000
NEEDS = "this call needs feature level 3, which the cluster gets once all members have announced it"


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
    cluster = VirtualCluster(count, seed=count)
    cluster.elect()
    assert cluster.run_until(lambda: levels(cluster) == {FEATURE_LEVEL}, 500_000)
    journal = cluster.boards[1].journal
    assert (
        len([line for line in journal if line.endswith(f"uses feature level {FEATURE_LEVEL}")]) == 1
    )
    assert isinstance(Session(cluster).run(COMMAND), Changed)


def test_nodes_that_know_only_the_first_level_change_nothing():
    cluster = VirtualCluster(3, seed=4, feature_level=1)
    cluster.elect()
    cluster.run_for_us(LONG_US)
    assert levels(cluster) == {1}


def test_a_new_cluster_that_restarts_before_its_first_election_raises_the_level():
    cluster = VirtualCluster(3, seed=1)
    assert cluster.run_until(lambda: all(node.configuration for node in cluster.live()))
    cluster.run_for_us(20_000)
    assert not cluster.leader()
    for node_id in cluster.boards:
        cluster.crash(node_id, hint=True)
    for node_id in cluster.boards:
        cluster.start(node_id)
    assert cluster.run_until(lambda: levels(cluster) == {3}, LONG_US)


def test_a_call_waits_for_the_reports_and_then_names_an_old_member():
    cluster = mixed_cluster(5, 3)
    lead(cluster, 1)
    board = cluster.boards[1]
    board.node.levels.leadership_gained(board.local_us())
    session = Session(cluster)
    assert isinstance(session.ask(COMMAND), NotLeader)
    cluster.run_for_us(LONG_US)
    outcome = session.ask(COMMAND)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason == f"{NEEDS}. pi3 runs an older release: upgrade it"
    outcome = finish(cluster)
    assert isinstance(outcome, RequestRejected)
    assert outcome.reason.startswith("pi3 runs an older release")
    assert levels(cluster) == {1}


@pytest.mark.parametrize("level", [1, 2])
def test_after_the_last_upgrade_the_level_rises_unasked(level):
    cluster = VirtualCluster(3, seed=6, feature_level=level)
    cluster.elect()
    for node_id in cluster.boards:
        cluster.run_for_us(LONG_US)
        assert levels(cluster) == {level}
        restart(cluster, node_id, FEATURE_LEVEL)
    assert cluster.run_until(lambda: levels(cluster) == {3}, LONG_US)
    assert isinstance(Session(cluster).run(COMMAND), Changed)
    last_index = cluster.node(cluster.leader()).raft.state.log.last_index
    assert isinstance(finish(cluster), QueryAnswered)
    assert cluster.node(cluster.leader()).raft.state.log.last_index == last_index


def held_down_by_an_offline_member(count):
    """Return a cluster in which all but the last node run this release. pi1 leads."""
    cluster = VirtualCluster(count, seed=7, feature_level=1)
    cluster.elect()
    for node_id in range(1, count):
        restart(cluster, node_id, FEATURE_LEVEL)
    lead(cluster, 1)
    cluster.crash(count, hint=True)
    cluster.run_for_us(LONG_US)
    return cluster


def test_a_member_that_is_offline_holds_the_level_down_until_it_returns():
    cluster = held_down_by_an_offline_member(3)
    steps = "pi3 is offline: start or remove it"
    assert Session(cluster).ask(COMMAND).reason == f"{NEEDS}. {steps}"
    assert finish(cluster).reason == f"{steps}, then run `raftpi upgrade finish`"
    start(cluster, 3, FEATURE_LEVEL)
    assert cluster.run_until(lambda: levels(cluster) == {3}, 1_000_000)


def test_the_level_rises_once_the_offline_member_is_removed():
    cluster = held_down_by_an_offline_member(3)
    cluster.boards[1].change_members("remove", "remove", 3)
    assert cluster.run_until(lambda: levels(cluster) == {3}, 500_000)


def test_a_member_that_has_returned_to_the_older_release_blocks_the_change():
    cluster = mixed_cluster(8, 2)
    lead(cluster, 1)
    restart(cluster, 3, 1)
    restart(cluster, 2, FEATURE_LEVEL)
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
    cluster.run_for_us(LONG_US)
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
    cluster = VirtualCluster(3, seed=18, spares=1, start=False)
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
    cluster = VirtualCluster(3, seed=18, spares=1)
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
    cluster.run_for_us(LONG_US)
    assert levels(cluster) == {level}, "a board can still return to the release before"
    assert isinstance(finish(cluster), QueryAnswered)
    assert cluster.run_until(lambda: levels(cluster) == {level + 1})
    assert isinstance(Session(cluster, 6).run(COMMAND), Changed)


def upgraded_with_an_old_spare(seed):
    """Return a cluster whose leader is about to raise the level, with a new node that is old."""
    cluster = VirtualCluster(3, seed=seed, spares=1, feature_level=1)
    cluster.elect()
    with level_held_down():
        for node_id in (1, 2, 3):
            restart(cluster, node_id, FEATURE_LEVEL)
        cluster.run_for_us(2_000_000)
        return cluster, cluster.boards[cluster.elect()]


def level_held_down():
    """Return a context in which no leader raises the level unasked."""
    return mock.patch("raftpi.node.peers.feature_level.BASE_LEVEL", 1)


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
