"""Compare the keys of all replicas with a client."""

from raftpi.client.client import Client
from raftpi.client.core.cluster import comparison
from raftpi.health.replicas import Comparison


def compare_replicas(client: Client) -> Comparison:
    """Compare the keys of all members. The client's timeout is that of each answer.

    A member that is silent or refuses is named in `Comparison.failure`.
    """
    return client._run(comparison.compare, timeout_us=client._timeout_us)
