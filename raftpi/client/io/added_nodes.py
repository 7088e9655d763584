"""The nodes that a client's trusted.toml has gained since the client started."""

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
    """Return the client endpoints of the nodes that were not trusted when the key was loaded."""
    if key is None:
        return {}
    key.file.reread()
    loaded = loaded_nodes(key)
    return {node.id: node.client for node in key.current_trust.nodes if node.id not in loaded}
