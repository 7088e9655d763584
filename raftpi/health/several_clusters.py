"""What to tell people if the nodes of one configuration file belong to different clusters.

This happens if a backup is restored on more than one board. Each of these clusters has a leader and
confirms writes that the others never get. Their data cannot be merged: one cluster is kept.
"""

from collections.abc import Iterable
from typing import NamedTuple


class NodeInCluster(NamedTuple):
    """A node, and the id of its cluster; 0 if it has none yet."""

    id: int
    name: str
    cluster_id: int


def clusters_of(nodes: Iterable[NodeInCluster]) -> list[list[NodeInCluster]]:
    """Return the nodes of each cluster: the largest first, then by their lowest node id."""
    clusters: dict[int, list[NodeInCluster]] = {}
    for node in sorted(nodes):
        if node.cluster_id:
            clusters.setdefault(node.cluster_id, []).append(node)
    return sorted(clusters.values(), key=lambda cluster: -len(cluster))


def split_problem(clusters: list[list[NodeInCluster]]) -> str:
    """Return which clusters there are."""
    listed = "; ".join(_names(cluster) for cluster in clusters)
    return (
        f"the boards are {len(clusters)} separate clusters ({listed}), and a write to one does not "
        "reach the others. Was a backup restored on more than one board?"
    )


def split_remedy(clusters: list[list[NodeInCluster]], local_directory: str = "") -> str:
    """Return how to get back to one cluster.

    `local_directory` is that of a cluster on this computer, or "" for boards. All other nodes must
    stop first, because a node with an empty directory would join any cluster that answers.
    """
    others = sorted(node for cluster in clusters[1:] for node in cluster)
    steps = (
        f"run `sudo systemctl stop raftpi` on {_names(others)}; when all have stopped, run "
        "`sudo raftpi rejoin --force --start` there, on one after the other"
    )
    if local_directory:
        commands = [f"cluster stop {node.id}" for node in others]
        commands += [f"rejoin {node.id} --force --start" for node in others]
        steps = "run " + ", then ".join(f"`raftpi {c} --dir {local_directory}`" for c in commands)
    return (
        "Keep the cluster that has the writes you need. To keep that of "
        f"{_names(clusters[0])}, {steps}. The data of the others is moved to set-aside-N in their "
        "data directories. Stop programs that hold locks first, because no cluster knows the "
        "locks of another. Restart all programs afterwards, because revisions may be lower then"
    )


def _names(nodes: list[NodeInCluster]) -> str:
    return " and ".join(node.name for node in nodes)
