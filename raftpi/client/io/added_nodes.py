"""The nodes and addresses that a client's trusted.toml has gained since the client started."""

from typing import TYPE_CHECKING

from raftpi.client.core.known_nodes import LatestCluster

if TYPE_CHECKING:
    from raftpi.transport.keys import ClientKey


def latest_cluster(key: "ClientKey | None") -> LatestCluster:
    """Return what all callers of a client with this key share."""
    return LatestCluster(lambda: added_nodes(key), loaded_nodes(key), has_key=key is not None)


def loaded_nodes(key: "ClientKey | None") -> set[int]:
    """Return the ids of the nodes that were trusted when the key was loaded."""
    return set() if key is None else {node.id for node in key.trust.nodes}


def added_nodes(key: "ClientKey | None") -> dict[int, str]:
    """Return by node id the client endpoints that the file lacked when the key was loaded."""
    if key is None:
        return {}
    key.file.reread()
    loaded = {(node.id, node.client) for node in key.trust.nodes}
    nodes = key.current_trust.nodes
    return {node.id: node.client for node in nodes if (node.id, node.client) not in loaded}
