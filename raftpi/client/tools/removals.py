"""Which client keys and tokens a node knows to be removed."""

from raftpi.client.async_client import AsyncClient
from raftpi.client.core.cluster import cluster_calls
from raftpi.transport.client_protocol import RemovalsRequest


async def removals_of(client: AsyncClient, node_id: int) -> frozenset[str]:
    """Return the digests that the node tells the other nodes. Raises RaftpiError."""
    request = RemovalsRequest(request_id=0)
    reply = await client._run(
        cluster_calls.ask_node, node_id, request, timeout_us=client._timeout_us
    )
    return frozenset(reply.body.decode("ascii", "replace").split())
