"""What tests of whole nodes send to a `VirtualCluster`, and read from it."""

from raftpi.command import Put, Stamp, pack_command
from raftpi.verification.sim.cluster import VirtualCluster


def put(number: int, *, session_id: int = 5, value: bytes = b"v") -> bytes:
    stamp = Stamp(session_id=session_id, sequence=number, first_pending=number, began_index=0)
    return pack_command(stamp, Put(key=b"k%d" % number, value=value))


def outcome(cluster: VirtualCluster, node_id: int) -> object:
    """Run until this node has an outcome, and return it."""
    outcomes = cluster.boards[node_id].outcomes
    assert cluster.run_until(lambda: bool(outcomes)), "no outcome"
    return outcomes.pop(0)


def followers(cluster: VirtualCluster, leader: int) -> list[int]:
    return [node_id for node_id in cluster.boards if node_id != leader]
