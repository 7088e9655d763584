"""Members of a cluster that was replaced come back beside the new one, and stop."""

from dataclasses import replace

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.kv.first_state import LastingState
from raftpi.node import CommandCommitted, Node, PeerMessage
from raftpi.raft.configuration import Configuration
from raftpi.raft.messages import Hello
from raftpi.raft.state import ReplicaState
from raftpi.recovery.new_cluster import found_cluster
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.disk import VirtualDisk
from raftpi.verification.sim.disk_queue import StorageDevice
from raftpi.verification.sim.node_driver import DIRECTORY, CodeUnderTest, SimulatedNode
from raftpi.verification.sim.trace import CommitHistory
from raftpi.verification.sim.virtual_time import DriftingClock

S = 1_000_000


class LaterHistory(CommitHistory):
    """The history of a cluster whose log begins with a snapshot."""

    def record_commits(self, state: ReplicaState, verified_index: int) -> int:
        """Check nothing, because the first entries are unknown."""
        return state.commit_index

    def check_acknowledgement(self, index: int, acks: int, in_force: Configuration) -> None:
        """Check nothing, for the same reason."""


class NodeOfOlderRelease(Node):
    """Ignores that it must stop."""

    @property
    def replaced_by(self) -> int:
        """Return 0, whatever the node was told."""
        return 0

    @replaced_by.setter
    def replaced_by(self, cluster_id: int) -> None:
        pass


def put(number: int) -> bytes:
    return pack_command(Stamp(5, number, number, 0), Put(key=b"k", value=b"v"))


def recovered(seed: int) -> tuple[VirtualCluster, int]:
    """Return three boards that are off, pi1 with a new cluster, and the id of the old one."""
    cluster = VirtualCluster(3, seed=seed, keep_sent=False)
    cluster.submit(cluster.elect(), put(1))
    cluster.run_for_us(S)
    node = cluster.node(1)
    before, term, revision = node.configuration, node.raft.current_term, node.applied_index
    assert before is not None
    for node_id in cluster.boards:
        cluster.crash(node_id)
    device = cluster.boards[1].device
    found_cluster(
        device.disk,
        DIRECTORY,
        node_id=1,
        name="pi1",
        state=LastingState(items=(), revision=revision),
        before=before,
        term=term,
        new_id=cluster.context.rng.new_id,
    )
    cluster.context = replace(cluster.context, commit_history=LaterHistory())
    cluster.context.priorities = dict.fromkeys(cluster.boards, 0)
    put_into_new_cluster(cluster, 1, device)
    return cluster, before.cluster_id


def put_into_new_cluster(cluster: VirtualCluster, node_id: int, device: StorageDevice) -> None:
    """Give a board that is off another disk, and let it share the history of the new cluster."""
    name, clock = f"pi{node_id}", DriftingClock()
    cluster.boards[node_id] = SimulatedNode(cluster.context, node_id, name, device, clock)


def has_stopped(cluster: VirtualCluster, node_id: int) -> bool:
    return any("has replaced its own" in line for line in cluster.boards[node_id].journal)


@pytest.mark.parametrize("seed", range(5))
def test_two_old_members_that_come_back_stop(seed: int) -> None:
    cluster, old_id = recovered(seed)
    for node_id in cluster.boards:
        cluster.start(node_id)
    cluster.run_for_us(2 * S)
    assert [node.node_id for node in cluster.live()] == [1]
    assert has_stopped(cluster, 2)
    assert has_stopped(cluster, 3)
    new = cluster.node(1).configuration
    assert new is not None
    assert new.replaced_clusters == (old_id,)
    cluster.submit(1, put(1), "new")
    cluster.run_for_us(S)
    assert isinstance(cluster.boards[1].outcomes[-1], CommandCommitted)


def test_an_old_leader_confirms_nothing_once_it_is_told() -> None:
    cluster, _ = recovered(6)
    cluster.start(2)
    cluster.start(3)
    leader = cluster.elect()
    board = cluster.boards[leader]
    cluster.run_for_us(S)
    board.outcomes.clear()
    cluster.start(1)
    sent_count = 0
    while board.node is not None:
        sent_count += 1
        cluster.submit(leader, put(1 + sent_count), sent_count)
        cluster.run_for_us(100)
    assert has_stopped(cluster, leader)
    cluster.run_for_us(S)
    assert 0 < len(board.outcomes) < sent_count


def test_a_new_member_is_not_confused_by_an_old_one_of_an_older_release() -> None:
    """Older releases do not understand that they must stop."""
    cluster, old_id = recovered(7)
    cluster.boards[2]._context.code = CodeUnderTest(node=NodeOfOlderRelease)
    cluster.start(2)
    cluster.start(1)
    cluster.run_for_us(S)
    new_disk = StorageDevice(disk=VirtualDisk(), rng=cluster.context.rng.stream("new disk"))
    put_into_new_cluster(cluster, 3, new_disk)
    cluster.start(3)
    cluster.run_for_us(3 * S)
    joining = cluster.node(3).bootstrap
    new, old = cluster.node(1).configuration, cluster.node(2).configuration
    assert joining is not None
    assert joining.lost_memory
    assert new is not None
    assert old is not None
    assert joining.cluster_id == new.cluster_id != old_id == old.cluster_id
    cluster.boards[1].change_members("add", "add", 3)
    assert cluster.run_until(lambda: len(new_voters(cluster)) == 2)


def new_voters(cluster: VirtualCluster) -> tuple[int, ...]:
    configuration = cluster.node(1).configuration
    return configuration.voters() if configuration is not None else ()


def test_a_cluster_that_was_not_replaced_goes_on() -> None:
    cluster, _ = recovered(8)
    cluster.start(1)
    cluster.run_for_us(S)
    other = VirtualCluster(3, seed=9, keep_sent=False)
    leader = other.elect()
    new = cluster.node(1)
    configuration = other.node(leader).configuration
    assert configuration is not None
    assert not new.refuse_replaced(configuration.cluster_id, leader, cluster.boards[1].local_us())


@pytest.mark.parametrize("replaced_id", [0, 1, 77])
def test_a_hello_of_another_cluster_stops_nobody_else(replaced_id: int) -> None:
    cluster = VirtualCluster(1, seed=10, keep_sent=False)
    cluster.elect()
    board = cluster.boards[1]
    hello = Hello(
        sender=5,
        receiver=0,
        node_id=2,
        name="",
        fresh=False,
        view=99,
        settings_digest=replaced_id,
        configuration=None,
    )
    board.receive(2, PeerMessage(node_id=1, cluster_id=0, message=hello, bulk=False))
    assert cluster.node(1).replaced_by == 0
    own = cluster.node(1).configuration
    assert own is not None
    told = replace(hello, settings_digest=own.cluster_id)
    board.receive(2, PeerMessage(node_id=1, cluster_id=0, message=told, bulk=False))
    assert board.node is None
