"""`Cluster`, what a test may do with the nodes."""

from raftpi.testing.nodes import Nodes


class Cluster:
    """The cluster of a test, from the fixture `raftpi_cluster`."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    def __repr__(self) -> str:
        return f"<Cluster {self.endpoints}>"

    @property
    def endpoints(self) -> str:
        """The endpoints of all nodes, for `Client` or `--endpoints`."""
        return self._nodes.endpoints

    def kill_leader(self) -> str:
        """Kill the leader with SIGKILL, and return its name.

        A second call kills the next leader, and then there is no quorum. Raises Unavailable if
        no leader is elected.
        """
        leader = self._nodes.wait_for_leader()
        self._nodes.local.kill(leader.id)
        return leader.name

    def pause_leader(self) -> str:
        """Make the leader silent with SIGSTOP, and return its name.

        Its connections stay open, as after a power cut. Raises Unavailable if no leader is elected.
        """
        leader = self._nodes.wait_for_leader()
        self._nodes.local.pause(leader.id)
        return leader.name

    def heal(self) -> None:
        """Let all killed and paused nodes run again, and wait until they know the leader.

        They keep their data. Raises Unavailable if no leader is elected.
        """
        self._nodes.heal()
