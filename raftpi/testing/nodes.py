"""`Nodes`: a local cluster that ends with this process, and is emptied between the tests.

Its endpoints never change, so a program may keep its client from one test to the next.
"""

import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from raftpi.client import Client
from raftpi.coordination import EndLease
from raftpi.errors import RaftpiError, Unavailable
from raftpi.local_cluster import processes
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import NodeStatus
from raftpi.system.process import ending_with_parent

# Generous, for a board or a busy machine.
TIMEOUT_S = 30.0
JOURNAL_LINE_COUNT = 40
# Each round ends the holder of every lock, so this is the longest queue that is emptied.
LOCK_ROUND_COUNT = 1000


def _daemon_command(config: str) -> tuple[str, ...]:
    return ending_with_parent(*processes.daemon_command(config))


class Nodes:
    """Three daemons in a directory. `reset` starts them, and `close` removes them."""

    def __init__(self, directory: Path) -> None:
        self.local = LocalCluster.create(directory, command=_daemon_command)
        self.endpoints = ",".join(one.removeprefix("tcp://") for one in self.local.endpoints())
        # For PR_SET_PDEATHSIG the parent is a thread, and those of a test may end early.
        self._parent = ThreadPoolExecutor(1, "raftpi-nodes")
        self._reported_bytes: dict[int, int] = {}

    def close(self) -> None:
        """Kill the daemons and delete their files."""
        self._parent.shutdown()
        self._kill_all()
        self.local.clean()

    def wait_for_leader(self) -> NodeStatus:
        """Return the status of the leader. Raises Unavailable and DaemonDied."""
        return self.local.wait_for_leader(TIMEOUT_S)

    def heal(self) -> NodeStatus:
        """Let all daemons run, and return the status of the leader."""
        for node in self.local.nodes:
            if not self.local.resume(node.id):
                self._parent.submit(self.local.spawn, node.id).result()
        for node in self.local.nodes:
            # It runs already, so this only waits for its answer.
            self._parent.submit(self.local.start_node, node.id, TIMEOUT_S).result()
        return self.wait_for_leader()

    def reset(self) -> None:
        """Make the cluster healthy, and delete all keys, their history, and all locks."""
        try:
            is_whole = self._is_whole(self.heal())
        except RaftpiError:
            is_whole = False
        if not is_whole:
            # A test has changed the members or damaged the data.
            self._kill_all()
            for node in self.local.nodes:
                shutil.rmtree(node.data, ignore_errors=True)
            self.heal()
        with Client(self.endpoints, TIMEOUT_S) as client:
            _end_locks(client)
            client.delete_prefix("", allow_empty=True)
            _forget_all(client)

    def take_journals(self) -> Iterator[tuple[str, str]]:
        """Yield the name of each node and the last lines that it has logged since the last call."""
        for node in self.local.nodes:
            log = self.local.log(node.id)
            start, end = self._reported_bytes.get(node.id, 0), processes.size_bytes(log)
            self._reported_bytes[node.id] = end
            yield node.name, "\n".join(processes.last_lines(log, JOURNAL_LINE_COUNT, start, end))

    def _is_whole(self, leader: NodeStatus) -> bool:
        # Not `voter_count`, which includes a member that is leaving.
        standings = [leader.standing, *(peer.standing for peer in leader.peers)]
        return standings == ["voter"] * len(self.local.nodes)

    def _kill_all(self) -> None:
        for node in self.local.nodes:
            self.local.kill(node.id)


def _forget_all(client: Client) -> None:
    """Forget the history of all keys. The prefix of a `forget` must not be empty."""
    changes = client.history("", prefix=True).changes
    for first_byte in sorted({change.key[:1] for change in changes}):
        client.forget(first_byte, prefix=True)


def _end_locks(client: Client) -> None:
    """End the leases of all who hold a lock or wait for one."""
    for _ in range(LOCK_ROUND_COUNT):
        locks = client.locks()
        if not locks:
            return
        for lease in {lock.lease for lock in locks}:
            client.submit_command(EndLease(lease=lease))
    raise Unavailable("a thread or program of an earlier test still takes locks; end it there")
