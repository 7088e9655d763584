"""Waiting for real processes."""

import json
import urllib.request

from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import NodeStatus
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until


def status_of(cluster: LocalCluster, node_id: int) -> NodeStatus | None:
    """Return the status of this node, or None if it does not answer."""
    for status in cluster.statuses(timeout_s=1):
        if status.id == node_id:
            return status
    return None


def wait_for_journal(cluster: LocalCluster, node_id: int, text: str) -> None:
    """Wait until the node has logged `text`. It does so only after its status shows the event."""
    log = cluster.log(node_id)
    wait_until(lambda: text.encode() in log.read_bytes(), f"{log} has {text!r}")


def wait_for_standing(cluster: LocalCluster, node_id: int, standing: str) -> NodeStatus:
    """Return the node's status once it has this standing. The leader knows of a change earlier."""
    found: list[NodeStatus | None] = [None]

    def has_it() -> bool:
        found[0] = status_of(cluster, node_id)
        return found[0] is not None and found[0].standing == standing

    wait_until(has_it, f"the standing of pi{node_id} is {standing}")
    assert found[0] is not None
    return found[0]


def wait_until_online(url: str, **headers: str) -> None:
    """Wait until the gateway at `url` has the status of every node. It listens before that."""

    def are_online() -> bool:
        request = urllib.request.Request(f"{url}/client/status", headers=headers)
        with urllib.request.urlopen(request, timeout=30) as answer:
            return all(node["online"] for node in json.load(answer)["nodes"])

    wait_until(are_online, f"all nodes are online at {url}")


def wait_until_whole(cluster: LocalCluster | GuardedCluster) -> int:
    """Wait until all members follow one leader and have its log. Return the leader's id.

    All have synced and applied the log that the leader had when it was first seen here. That
    includes its first entry of the term, and a change of the members that it has started.
    """
    found: list[int] = []
    last_index_by_term: dict[int, int] = {}

    def is_whole() -> bool:
        statuses = cluster.statuses(timeout_s=1)
        leaders = {status.leader for status in statuses}
        if len(statuses) < len(cluster.nodes) or len(leaders) != 1 or leaders == {0}:
            return False
        found[:] = list(leaders)
        [leader] = [status for status in statuses if status.id == found[0]]
        index = last_index_by_term.setdefault(leader.term, leader.last_index)
        return all(min(one.durable_index, one.applied_index) >= index for one in statuses) and all(
            peer.match_index >= leader.commit_index and 0 <= peer.heard_us_ago < 500_000
            for peer in leader.peers
        )

    wait_until(is_whole, "all members have caught up")
    return found[0]
