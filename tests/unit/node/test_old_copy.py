"""A node starts with an older copy of its data directory."""

from copy import deepcopy

from raftpi.node.status import status_of
from raftpi.raft.ready import Role
from raftpi.raft.replication import CONTRADICTION
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, outcome, put


def start_with_older_copy(cluster: VirtualCluster, node_id: int, *, written: int = 3) -> None:
    """Copy the disk of a node, write something, and start the node with the copy."""
    board = cluster.boards[node_id]
    cluster.crash(node_id)
    copy = deepcopy((board.device.disk, board.log))
    cluster.start(node_id)
    cluster.run_for_us(1_000_000)
    for number in range(1, written + 1):
        cluster.submit(cluster.leader(), put(number))
        outcome(cluster, cluster.leader())
    cluster.run_for_us(1_000_000)
    cluster.crash(node_id)
    cluster.replace_disk(node_id)
    board.device.disk, board.log = copy
    cluster.start(node_id)


def test_it_catches_up_and_votes_again() -> None:
    cluster = VirtualCluster(3, seed=41)
    leader = cluster.elect()
    restored, other = followers(cluster, leader)
    start_with_older_copy(cluster, restored)
    cluster.run_for_us(3_000_000)
    journal = "\n".join(cluster.boards[restored].journal)
    assert journal.index("lacks data that it had confirmed") < journal.index("votes again")
    assert cluster.leader() == leader
    assert cluster.node(restored).applied_index == cluster.node(leader).applied_index
    cluster.crash(other)
    cluster.submit(leader, put(9))
    outcome(cluster, leader)
    cluster.check_everything()


def test_it_does_not_vote_while_the_others_are_no_majority() -> None:
    cluster = VirtualCluster(3, seed=42)
    leader = cluster.elect()
    restored, other = followers(cluster, leader)
    start_with_older_copy(cluster, restored)
    cluster.run_until(lambda: cluster.node(restored).raft.state.doubt_id != 0)
    cluster.crash(other)
    cluster.run_for_us(5_000_000)
    assert cluster.node(leader).raft.role is not Role.LEADER
    status = status_of(cluster.node(restored), name="pi2", now_us=cluster.now_us)
    assert "start them" in status.needs_person
    cluster.start(other)
    cluster.run_for_us(5_000_000)
    status = status_of(cluster.node(restored), name="pi2", now_us=cluster.now_us)
    assert (status.needs_person, status.standing) == ("", "voter")
    assert cluster.node(restored).raft.state.doubt_id == 0


def test_a_node_that_has_what_the_leader_lost_says_how_to_follow_it() -> None:
    cluster = VirtualCluster(3, seed=43)
    node = cluster.node(cluster.elect())
    node.raft.state.refuse(CONTRADICTION)
    needed = status_of(node, name="pi1", now_us=cluster.now_us).needs_person
    assert "`raftpi rejoin --force`" in needed
