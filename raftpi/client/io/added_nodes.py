"""The nodes that a client's trusted.toml has gained since the client started."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftpi.transport.keys import ClientKey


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
