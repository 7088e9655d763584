"""The addresses of a client that reaches the boards through a tunnel or forwarded ports.

The owner writes them into the client's trusted.toml, and the boards do not know them. The rule: if
a node answers at an address of the file, but names another one for itself, the addresses of the
file are the client's own. Then they stay in the file, and are tried before those of the boards.
That holds for all nodes of the file, because a board may be off, or have a new key.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace

from raftpi.formats.endpoint import normal_endpoint
from raftpi.transport.keys import Trust, TrustedNode, TrustFile


def learn(file: TrustFile, endpoint: str, node_id: int, named: Iterable[tuple[int, str]]) -> None:
    """Record the ids and client endpoints that the node which answers at `endpoint` names."""
    reached = normal_endpoint(endpoint)
    for named_id, named_endpoint in named:
        address = normal_endpoint(named_endpoint)
        file.named_ids[address] = named_id
        if named_id == node_id and address != reached:
            file.own_endpoints.add(reached)


def listed_node(file: TrustFile, endpoint: str, trust: Trust) -> TrustedNode | None:
    """Return the node that the boards name at `endpoint`, if `trust` has an own address for it."""
    if not own_in(file, trust) or trust.server_keys_at(endpoint):
        return None
    node_id = file.named_ids.get(normal_endpoint(endpoint))
    return next((node for node in trust.nodes if node.id == node_id), None)


def keys_at(file: TrustFile, endpoint: str, trust: Trust) -> tuple[str, ...]:
    """Return the keys in `trust` of the node that it or the boards have at this endpoint."""
    node = listed_node(file, endpoint, trust)
    return trust.server_keys_at(endpoint) if node is None else trust.node_keys(node.id)


def merge(file: TrustFile, offered: Trust, present: Trust, undecided: Collection[str]) -> Trust:
    """Return the keys of `offered`, with the addresses of `present` that must stay.

    At the endpoints `undecided`, a node may be about to answer with a key that it still has.
    """
    has_own = any(not offered.server_keys_at(one) for one in own_in(file, present))
    waiting = {normal_endpoint(one) for one in undecided}
    kept = {
        node.id: node
        for node in present.nodes
        if has_own or (normal_endpoint(node.client) in waiting and offered.user_of(node.public))
    }

    def merged(node: TrustedNode) -> TrustedNode:
        own = kept.get(node.id, node)
        # Two nodes with the same address would make the file invalid.
        client = node.client if offered.server_keys_at(own.client) else own.client
        status = node.status if offered.server_keys_at(own.status) else own.status
        return replace(node, client=client, status=status)

    return replace(offered, nodes=tuple(map(merged, offered.nodes)))


def own_in(file: TrustFile, trust: Trust) -> list[str]:
    """Return the client endpoints in `trust` that are known to be the client's own."""
    return [one.client for one in trust.nodes if normal_endpoint(one.client) in file.own_endpoints]
