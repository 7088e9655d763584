"""Set up the nodes of a `FakeCluster` again."""

from tests.support.fake_node import FakeCluster


def set_up_again(cluster: FakeCluster, index: int) -> FakeCluster:
    """Return an empty cluster of the same nodes, whose next revision follows `index`.

    Closing `cluster` stops its nodes.
    """
    made = FakeCluster(0)
    made.close()
    made.cluster_id, made.index = cluster.cluster_id + 1, index
    made.nodes, made.alive_count = cluster.nodes, len(cluster.nodes)
    for node in made.nodes.values():
        node.stop()
    for node in made.nodes.values():
        node.restart(made)
    return made
