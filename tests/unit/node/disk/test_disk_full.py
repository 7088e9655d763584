"""Nodes with a full disk: leadership, replies to clients, and recovery."""

from raftpi.command import Get, pack_query
from raftpi.health.status_led import NEEDS_PERSON, led_state
from raftpi.node import CommandCommitted, NotLeader, QueryAnswered
from raftpi.node.disk.disk_jobs import CHECK_INTERVAL_US
from raftpi.node.status import status_of
from raftpi.raft.messages import AppendEntriesResponse
from raftpi.raft.ready import Role
from raftpi.status import NodeStatus
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, outcome, put

SETTLE_US = 500_000
LIFE_US = 20_000_000
VALUE = b"v" * 5_000


def fill(cluster: VirtualCluster, node_id: int) -> None:
    disk = cluster.boards[node_id].device.disk
    disk.capacity_bytes = disk.used_bytes


def empty(cluster: VirtualCluster, node_id: int) -> None:
    cluster.boards[node_id].device.disk.capacity_bytes = None


def status(cluster: VirtualCluster, node_id: int) -> NodeStatus:
    return status_of(cluster.node(node_id), name=f"pi{node_id}", now_us=cluster.now_us)


def is_full(cluster: VirtualCluster, node_id: int) -> bool:
    return status(cluster, node_id).condition == "disk_full"


def write_until(cluster: VirtualCluster, node_id: int) -> list[int]:
    """Write to the leader until this node's disk is full. Return the committed indexes."""
    committed: list[int] = []
    for number in range(1, 400):
        if is_full(cluster, node_id):
            return committed
        leader = cluster.elect()
        cluster.boards[leader].outcomes.clear()
        cluster.submit(leader, put(number, value=VALUE))
        done = outcome(cluster, leader)
        if isinstance(done, CommandCommitted):
            committed.append(done.index)
    raise AssertionError("the disk was never full")


def told(cluster: VirtualCluster, node_id: int, text: str) -> int:
    return sum(text in line for line in cluster.boards[node_id].journal)


def test_a_leader_with_a_full_disk_transfers_its_leadership() -> None:
    cluster = VirtualCluster(3, seed=1)
    leader = cluster.elect()
    cluster.run_for_us(SETTLE_US)
    life = cluster.boards[leader].incarnation
    fill(cluster, leader)
    committed = write_until(cluster, leader)
    assert cluster.run_until(lambda: cluster.leader() not in (0, leader))
    assert led_state(status(cluster, leader), age_us=0, connected=True) == NEEDS_PERSON
    assert "bytes" in status(cluster, leader).needs_person
    cluster.run_for_us(LIFE_US)
    assert cluster.node(leader).raft.role is Role.FOLLOWER
    assert told(cluster, leader, "the disk is full") == 1

    empty(cluster, leader)
    cluster.run_for_us(CHECK_INTERVAL_US + SETTLE_US)
    assert not is_full(cluster, leader)
    assert told(cluster, leader, "has space on the disk again") == 1
    assert cluster.boards[leader].incarnation == life
    assert cluster.node(leader).raft.state.durability.durable_index >= max(committed)
    cluster.check_everything()


def test_a_follower_with_a_full_disk_acknowledges_nothing_and_catches_up_later() -> None:
    cluster = VirtualCluster(3, seed=2)
    leader = cluster.elect()
    cluster.run_for_us(SETTLE_US)
    full = followers(cluster, leader)[0]
    fill(cluster, full)
    write_until(cluster, full)
    assert cluster.leader() == leader
    durable_index = status(cluster, full).durable_index
    for number in range(1000, 1020):
        cluster.submit(leader, put(number, value=VALUE))
        assert isinstance(outcome(cluster, leader), CommandCommitted)
    cluster.run_for_us(SETTLE_US)
    assert status(cluster, full).durable_index == durable_index
    progress = cluster.node(leader).raft.state.leadership.progress[cluster.boards[full].replica_id]
    assert progress.match_index == durable_index
    assert not progress.disk_healthy
    empty(cluster, full)
    cluster.run_for_us(CHECK_INTERVAL_US + SETTLE_US)
    assert status(cluster, full).durable_index == status(cluster, leader).last_index


def test_if_all_disks_are_full_commands_are_rejected_and_reads_answered() -> None:
    cluster = VirtualCluster(3, seed=3)
    leader = cluster.elect()
    cluster.run_for_us(SETTLE_US)
    for node_id in cluster.boards:
        fill(cluster, node_id)
    write_until(cluster, leader)
    cluster.run_for_us(LIFE_US)
    assert cluster.leader() == leader
    cluster.boards[leader].outcomes.clear()
    cluster.submit(leader, put(1000))
    refused = outcome(cluster, leader)
    assert isinstance(refused, NotLeader)
    assert refused.reason == f"disk full on pi{leader}"
    cluster.boards[leader].ask("read", pack_query(Get(key=b"k1")))
    assert isinstance(outcome(cluster, leader), QueryAnswered)


def test_a_follower_with_a_full_disk_still_votes() -> None:
    cluster = VirtualCluster(3, seed=4)
    leader = cluster.elect()
    cluster.run_for_us(SETTLE_US)
    full, other = followers(cluster, leader)
    fill(cluster, full)
    write_until(cluster, full)
    cluster.run_for_us(SETTLE_US)
    cluster.crash(leader)
    assert cluster.run_until(lambda: cluster.leader() == other)
    assert status(cluster, full).voted_for == other


def test_messages_that_wait_for_a_failed_write_are_never_sent() -> None:
    cluster = VirtualCluster(3, seed=6)
    leader = cluster.elect()
    cluster.run_for_us(SETTLE_US)
    full, other = followers(cluster, leader)
    fill(cluster, full)
    # More than fits into the prepared space, so the write itself fails.
    cluster.submit(leader, put(1, value=b"v" * 300_000))
    assert isinstance(outcome(cluster, leader), CommandCommitted)
    assert cluster.run_until(lambda: is_full(cluster, full))
    durable_index = status(cluster, full).durable_index
    cluster.boards[leader].transfer("hand over", other)
    assert cluster.run_until(lambda: cluster.leader() == other)
    assert cluster.run_until(lambda: status(cluster, full).voted_for == other)
    said = [
        message.match_index
        for source, _, message in cluster.sent
        if source == full and isinstance(message, AppendEntriesResponse)
    ]
    assert max(said) <= durable_index


def test_checking_for_free_space_writes_nothing() -> None:
    cluster = VirtualCluster(3, seed=5)
    leader = cluster.elect()
    cluster.run_for_us(SETTLE_US)
    full = followers(cluster, leader)[0]
    fill(cluster, full)
    write_until(cluster, full)
    cluster.run_for_us(CHECK_INTERVAL_US)
    before = cluster.boards[full].device.disk.effect_count
    cluster.run_for_us(10 * CHECK_INTERVAL_US)
    assert cluster.boards[full].device.disk.effect_count == before
