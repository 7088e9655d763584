"""What to tell people if the nodes of one configuration file belong to different clusters.

This happens if a backup is restored on more than one board, or if a new cluster does not know an
old one whose boards are switched on again. Each of these clusters may have a leader that
confirms writes that the others never get. Their data cannot be merged: one cluster is kept.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.system.paths import quoted
from raftpi.system.wording import join_names

if TYPE_CHECKING:
    from raftpi.status import NodeStatus


class NodeInCluster(NamedTuple):
    """A node, and the id of its cluster; 0 if it has none yet. Counts are 0 if they are unknown."""

    id: int
    name: str
    cluster_id: int
    recovery_count: int = 0
    voter_count: int = 0


def clusters_of(nodes: Iterable[NodeInCluster]) -> list[list[NodeInCluster]]:
    """Return the nodes of each cluster, the main one first.

    That is the one from the latest restore or recovery, which clients prefer too. Of several such
    clusters it is the largest, and then the one with the lowest node id.
    """
    clusters: dict[int, list[NodeInCluster]] = {}
    for node in sorted(nodes):
        if node.cluster_id:
            clusters.setdefault(node.cluster_id, []).append(node)

    def rank(cluster: list[NodeInCluster]) -> tuple[int, int, int, int]:
        return max((one.recovery_count, len(cluster), one.voter_count, -one.id) for one in cluster)

    return sorted(clusters.values(), key=rank, reverse=True)


def clusters_in(statuses: "Iterable[NodeStatus]") -> list[list[NodeInCluster]]:
    """Return `clusters_of` the nodes with these statuses."""
    return clusters_of(
        NodeInCluster(
            one.id,
            one.name,
            one.cluster_id,
            one.last_index // RECOVERED_INDEX_STEP,
            one.voter_count,
        )
        for one in statuses
    )


def main_cluster_id(statuses: "Iterable[NodeStatus]") -> int:
    """Return the id of the main cluster (see `clusters_of`), or 0 if no node has data."""
    clusters = clusters_in(statuses)
    return clusters[0][0].cluster_id if clusters else 0


def split_problem(clusters: list[list[NodeInCluster]]) -> str:
    """Return which clusters there are, and the likely causes."""
    return f"{split_reason(clusters)}: {split_causes(clusters)}"


def split_reason(clusters: list[list[NodeInCluster]]) -> str:
    """Return which clusters there are."""
    listed = "; ".join(_names(cluster) for cluster in clusters)
    return (
        f"the boards are {len(clusters)} separate clusters ({listed}), and a write to one does not "
        "reach the others"
    )


def split_causes(clusters: list[list[NodeInCluster]]) -> str:
    """Return what to consider before the remedy."""
    return (
        f"{'either' if len(clusters) == 2 else 'each'} cluster may hold confirmed writes. Was a "
        "backup restored on more than one board, or were boards with old data switched on?"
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
        option = f"--dir {quoted(local_directory)}"
        steps = "run " + ", then ".join(f"`raftpi {c} {option}`" for c in commands)
    counts = [max(node.recovery_count for node in cluster) for cluster in clusters]
    newest = ""
    if counts[0] > counts[1]:
        newest = f"That of {_names(clusters[0])} is the newest, and clients prefer it. "
    return (
        f"Keep the cluster that has the writes you need. {newest}To keep that of "
        f"{_names(clusters[0])}, {steps}. The data of the others is moved to set-aside-N in their "
        "data directories. Stop programs that hold locks first, because no cluster knows the "
        "locks of another. Restart all programs afterwards, because revisions may be lower then"
    )


def _names(nodes: list[NodeInCluster]) -> str:
    return join_names(node.name for node in nodes)
