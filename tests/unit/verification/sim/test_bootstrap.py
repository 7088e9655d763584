"""Bootstrap creates exactly one cluster, whatever crashes, is isolated or loses its disk."""

import random

import pytest

from raftpi.storage.directory import DataDirectory
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.node_driver import DIRECTORY

BOOTSTRAP_US = 400_000


def cluster_ids(cluster: VirtualCluster) -> set[int]:
    return {n.configuration.cluster_id for n in cluster.live() if n.configuration is not None}


def has_log(cluster: VirtualCluster, board: int) -> bool:
    """Whether the board's disk contains a log, or may contain one."""
    return bool(DataDirectory(cluster.boards[board].device.disk, DIRECTORY).generations())


def inject_faults(cluster: VirtualCluster, rng: random.Random, *, forget: bool) -> None:
    """Crash, restart and isolate boards at random times during bootstrap."""
    end_us = cluster.now_us + BOOTSTRAP_US
    while cluster.now_us < end_us:
        cluster.run_for_us(int(rng.random() * 40_000))
        board = rng.choice(sorted(cluster.boards))
        if cluster.boards[board].node is None:
            if forget and not has_log(cluster, board) and rng.random() < 0.3:
                cluster.replace_disk(board)
            cluster.start(board)
        elif rng.random() < 0.5:
            cluster.crash(board)
        elif rng.random() < 0.5:
            cluster.isolate(board)
        else:
            cluster.heal()
        assert len(cluster_ids(cluster)) <= 1, "two clusters were founded"
    cluster.heal()
    for board in sorted(cluster.boards):
        if cluster.boards[board].node is None:
            cluster.start(board)


@pytest.mark.parametrize("seed", range(30))
def test_crashes_during_bootstrap_leave_one_cluster_with_all_members(seed: int) -> None:
    cluster = VirtualCluster(3, seed)
    inject_faults(cluster, random.Random(seed), forget=False)
    cluster.elect()
    assert cluster.run_until(lambda: all(n.configuration is not None for n in cluster.live()))
    assert len(cluster_ids(cluster)) == 1
    cluster.check_everything()


@pytest.mark.parametrize("seed", range(30))
@pytest.mark.slow
def test_an_empty_disk_during_bootstrap_never_creates_a_second_cluster(
    seed: int,
) -> None:
    cluster = VirtualCluster(3, seed)
    inject_faults(cluster, random.Random(1000 + seed), forget=True)
    cluster.elect()
    cluster.run_for_us(3_000_000)
    assert len(cluster_ids(cluster)) == 1
    for node in cluster.live():
        assert node.configuration is not None or node.has_lost_memory()
    cluster.check_everything()
