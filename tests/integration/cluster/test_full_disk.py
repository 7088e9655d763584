"""Nodes whose disks become full during writes, on small file systems (root)."""

import errno
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from raftpi.client import Client, Put
from raftpi.errors import Timeout, Unavailable
from raftpi.health.status_led import NEEDS_PERSON, led_state
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import NodeStatus
from raftpi.verification.linearizability import SearchResult, check
from tests.integration.cluster.waiting import status_of, wait_until_whole
from tests.integration.cluster.workload import Workload
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.slow]

IMAGE_BYTES = 24 * 1024 * 1024
CLIENT_COUNT = 4
OPERATION_COUNT = 500
# A node checks for free space every two seconds.
RESUMES_S = 8.0
FIRST, SECOND = 1, 2


class SmallDisk:
    """A separate file system, which the test can fill to the last byte."""

    def __init__(self, image: Path, mounted: Path) -> None:
        self.mounted = mounted
        with image.open("wb") as file:
            file.truncate(IMAGE_BYTES)
        mounted.mkdir()
        run("mkfs.ext4", "-q", "-m", "0", str(image))
        run("mount", "-o", "loop", str(image), str(mounted))

    def fill(self) -> None:
        """Write smaller and smaller pieces until there is no space left."""
        descriptor = os.open(self.mounted / "fill", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        size = 1024 * 1024
        while size >= 1:
            try:
                os.write(descriptor, bytes(size))
            except OSError as error:
                assert error.errno == errno.ENOSPC
                size //= 2
        os.close(descriptor)

    def empty(self) -> None:
        (self.mounted / "fill").unlink()

    def unmount(self) -> None:
        run("umount", "--lazy", str(self.mounted))


def run(*words: str) -> None:
    done = subprocess.run(words, check=False, capture_output=True, text=True)
    assert done.returncode == 0, f"{words}: {done.stderr}"


@pytest.fixture
def disks(tmp_path: Path) -> Iterator[dict[int, SmallDisk]]:
    made: dict[int, SmallDisk] = {}
    for node_id in (FIRST, SECOND, 3):
        made[node_id] = SmallDisk(tmp_path / f"{node_id}.img", tmp_path / f"disk{node_id}")
    yield made
    for disk in made.values():
        disk.unmount()


@pytest.fixture
def cluster(disks: dict[int, SmallDisk], make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Return three nodes whose data are on these file systems."""
    cluster = make_cluster(3)
    for node_id, disk in disks.items():
        node = cluster.node(node_id)
        path = Path(node.config)
        text = path.read_text(encoding="utf-8")
        path.write_text(text.replace(node.data, str(disk.mounted / "data")), encoding="utf-8")
    cluster.start()
    wait_until_whole(cluster)
    return cluster


def status(cluster: LocalCluster, node_id: int) -> NodeStatus:
    found = status_of(cluster, node_id)
    assert found is not None, f"pi{node_id} answers, whatever its disk does"
    return found


def lead(cluster: LocalCluster, node_id: int) -> None:
    if status(cluster, node_id).role != "leader":
        with Client(cluster.endpoints()) as client:
            client.transfer(node_id)
    wait_until(lambda: status(cluster, node_id).role == "leader", f"pi{node_id} leads")
    wait_until_whole(cluster)


def is_full(cluster: LocalCluster, node_id: int) -> bool:
    return status(cluster, node_id).condition == "disk_full"


def check_directories(cluster: LocalCluster, disks: dict[int, SmallDisk]) -> None:
    """Check that every data directory is undamaged."""
    cluster.stop_all()
    for disk in disks.values():
        run(sys.executable, "-m", "raftpi", "fsck", str(disk.mounted / "data"))


def fill_under_load(cluster: LocalCluster, disk: SmallDisk, node_id: int, load: Workload) -> None:
    """Fill a node's disk, check that the node continues, and free the space again."""
    load.wait_for_progress(100, 20)
    disk.fill()
    wait_until(lambda: is_full(cluster, node_id), "it says that it is full", 30)
    load.wait_for_progress(OPERATION_COUNT, 60)
    wait_until(lambda: status(cluster, node_id).role == "follower", "it follows")
    found = status(cluster, node_id)
    assert "bytes" in found.needs_person
    assert led_state(found, age_us=0, connected=True) == NEEDS_PERSON
    assert found.durable_index < status(cluster, found.leader).commit_index
    disk.empty()
    wait_until(lambda: not is_full(cluster, node_id), "it goes on", RESUMES_S)


@pytest.mark.limit_s(300)
def test_full_disks_of_a_leader_and_a_follower_lose_no_write(
    cluster: LocalCluster, disks: dict[int, SmallDisk]
) -> None:
    lead(cluster, FIRST)
    pids = [cluster.pid(node.id) for node in cluster.nodes]
    with Workload(cluster.endpoints(), CLIENT_COUNT, seed=1) as load:
        fill_under_load(cluster, disks[FIRST], FIRST, load)
        if status(cluster, SECOND).role == "leader":
            lead(cluster, 3)
        fill_under_load(cluster, disks[SECOND], SECOND, load)
    wait_until_whole(cluster)
    assert [cluster.pid(node.id) for node in cluster.nodes] == pids, "nobody was restarted"
    report = check(load.recorder.operations())
    assert report.verdict is SearchResult.LINEARIZABLE, report.text
    log = cluster.log(FIRST).read_text(encoding="utf-8")
    assert log.count("the disk is full") == log.count("has space on the disk again") == 1
    check_directories(cluster, disks)


def put_with_known_outcome(client: Client) -> None:
    """Write a key. The timeout may end during one of the rejected attempts, so try a few times."""
    for _ in range(10):
        with suppress(Timeout):
            client.put("key", "x")
            return


def test_if_all_disks_are_full_commands_are_rejected_and_reads_answered(
    cluster: LocalCluster, disks: dict[int, SmallDisk]
) -> None:
    with Client(cluster.endpoints(), timeout_s=2) as client:
        client.put("before", "full")
        lead(cluster, 3)
        # The leader's disk comes last. Otherwise it may transfer its leadership to a node that does
        # not know yet that its own disk is full, and then nobody leads.
        for node_id, disk in disks.items():
            disk.fill()

            def is_full_after_write(node_id: int = node_id) -> bool:
                with suppress(Timeout, Unavailable):
                    client.submit(Put(key=b"key", value=bytes(300_000)), timeout_s=0.3)
                return is_full(cluster, node_id)

            wait_until(is_full_after_write, f"the disk of pi{node_id} is full")
        with pytest.raises(Unavailable, match="disk full on pi"):
            put_with_known_outcome(client)
        entry = client.get("before")
        assert entry is not None
        assert entry.value == b"full"
        for disk in disks.values():
            disk.empty()
        wait_until(lambda: not any(is_full(cluster, n) for n in disks), "they go on", RESUMES_S)
        client.put("after", "full")


def test_a_node_can_start_with_a_full_disk(
    cluster: LocalCluster, disks: dict[int, SmallDisk]
) -> None:
    with Client(cluster.endpoints()) as client:
        lead(cluster, 3)
        for number in range(200):
            client.put(f"key{number}", "x" * 900)
        disks[FIRST].fill()
        for _ in range(3):
            cluster.kill(FIRST)
            cluster.start_node(FIRST)
            wait_until(lambda: is_full(cluster, FIRST), "it says that it is full")
        for number in range(200):
            client.put(f"key{number}", "y" * 900)
        disks[FIRST].empty()
        wait_until(lambda: not is_full(cluster, FIRST), "it goes on", RESUMES_S)
        wait_until_whole(cluster)
        check_directories(cluster, disks)
