"""Finds nodes of the configuration file that belong to another cluster, and reports them.

Such clusters send each other nothing. So the daemon sends a `ClusterNotice` to the nodes of its
file that are no members. Notices never reach the `Node`: they change no vote, leader or answer.
"""

from collections.abc import Mapping

from raftpi.health.several_clusters import NodeInCluster, clusters_of, split_problem
from raftpi.node import NodeEvent
from raftpi.raft.configuration import Configuration
from raftpi.system.wording import join_names
from raftpi.transport.peer_protocol import ClusterNotice

NOTICE_INTERVAL_US = 2_000_000
FORGET_US = 10_000_000
WAY_ON = "`raftpi status` says how to get back to one"


class OtherClusters:
    """The nodes of other clusters that were heard recently.

    `needed_action` is the text for `NodeStatus.needs_person`, or "". It stays empty in a cluster
    that has most nodes of the file, so that one stray board does not mark all others as faulty.
    """

    def __init__(self, node_id: int) -> None:
        self.needed_action = ""
        self._node_id = node_id
        # Node id -> its cluster, and when it said so.
        self._heard: dict[int, tuple[int, int]] = {}
        self._due_us = 0
        self._reported: list[list[NodeInCluster]] = []

    def received(self, notice: ClusterNotice, now_us: int) -> None:
        """Record the notice of a node in the configuration file."""
        self._heard[notice.node_id] = (notice.cluster_id, now_us)

    def connection_lost(self, node_id: int) -> None:
        """Forget a node, which may come back with other data."""
        self._heard.pop(node_id, None)

    def receivers(
        self, configuration: Configuration, names: Mapping[int, str], now_us: int
    ) -> list[int]:
        """Return the nodes to which a notice is due. `names` are those of the file, by node id."""
        if now_us < self._due_us:
            return []
        self._due_us = now_us + NOTICE_INTERVAL_US
        # A member may have got other data, and must learn of this cluster as well.
        foreign = self._foreign(configuration, names, now_us)
        return [
            node_id
            for node_id in names
            if node_id != self._node_id
            and (node_id in foreign or configuration.member_by_node_id(node_id) is None)
        ]

    def check(
        self, configuration: Configuration, names: Mapping[int, str], now_us: int
    ) -> list[NodeEvent]:
        """Update `needed_action`, and return what is new for the journal."""
        foreign = self._foreign(configuration, names, now_us)
        own = {self._node_id, *(member.node_id for member in configuration.members)} - {*foreign}
        cluster_ids = dict.fromkeys(own, configuration.cluster_id) | foreign
        nodes = [NodeInCluster(i, names[i], cluster_ids[i]) for i in names if i in cluster_ids]
        clusters = clusters_of(nodes) if foreign else []
        self.needed_action = ""
        if foreign and 2 * len(own) <= len(names):
            self.needed_action = (
                f"it is in another cluster than {join_names(names[i] for i in sorted(foreign))}; "
                f"{WAY_ON}"
            )
        if clusters == self._reported:
            return []
        self._reported = clusters
        if not clusters:
            return [
                NodeEvent(text="hears no other cluster any more", fields={"topic": "neighbours"})
            ]
        # A notice does not say which cluster is the newer one, so no advice can follow from it.
        text = f"{split_problem(clusters)} {WAY_ON}"
        return [NodeEvent(text=text, severity="error", fields={"topic": "neighbours"})]

    def _foreign(
        self, configuration: Configuration, names: Mapping[int, str], now_us: int
    ) -> dict[int, int]:
        """Return the cluster of each node that is in another one."""
        return {
            node_id: cluster_id
            for node_id, (cluster_id, heard_us) in self._heard.items()
            if cluster_id not in (0, configuration.cluster_id)
            and node_id in names
            and node_id != self._node_id
            and now_us - heard_us < FORGET_US
        }
