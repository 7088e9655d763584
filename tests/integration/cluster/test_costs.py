"""System calls and syncs that real daemons need for each put.

The kernel counts read(2), write(2) and similar calls for each process. This includes the writes of
the log and the bytes with which one thread wakes another, but not the use of sockets.
"""

import time
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from tests.integration.cluster.waiting import status_of, wait_until_whole

WARM_UP_COUNT, COUNT = 20, 200
# A leader needs 15 of them for a put, and a follower 9. Heartbeats add to that, and there are more
# of them the longer it takes.
CALLS_PER_PUT, IDLE_CALLS_PER_S = 17, 500
VALUE = b"v" * 256


def calls(cluster: LocalCluster, node_id: int) -> int:
    """Return how many system calls of this kind the daemon has made so far."""
    lines = Path(f"/proc/{cluster.pid(node_id)}/io").read_text().splitlines()
    fields = dict(line.split(": ") for line in lines)
    return int(fields["syscr"]) + int(fields["syscw"])


def syncs(cluster: LocalCluster, node_id: int) -> int:
    status = status_of(cluster, node_id)
    assert status is not None
    return status.sync.count


def put(client: Client, count: int) -> None:
    for number in range(count):
        client.put(f"key/{number % 7}", VALUE)


@pytest.mark.slow
def test_a_put_needs_few_system_calls_and_one_sync_per_daemon(three: LocalCluster) -> None:
    ids = [node.id for node in three.nodes]
    with Client(three.endpoints()) as client:
        put(client, WARM_UP_COUNT)
        wait_until_whole(three)
        calls_before = {node_id: calls(three, node_id) for node_id in ids}
        syncs_before = {node_id: syncs(three, node_id) for node_id in ids}
        began_s = time.monotonic()
        put(client, COUNT)
        wait_until_whole(three)
        limit = CALLS_PER_PUT * COUNT + IDLE_CALLS_PER_S * (time.monotonic() - began_s)
        for node_id in ids:
            assert calls(three, node_id) - calls_before[node_id] < limit
            assert (syncs(three, node_id) - syncs_before[node_id]) / COUNT < 1.1
