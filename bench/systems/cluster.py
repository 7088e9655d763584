"""Three nodes of a system on this machine, with encryption and default settings."""

import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, Self

from bench import slow_sync
from bench.load.client import Client
from bench.load.connection import TIMEOUT_S, Failed
from raftpi.errors import RaftpiError
from raftpi.local_cluster.processes import find_base_port

NODES = (1, 2, 3)
PEER_PORT, CLIENT_PORT, OTHER_PORT = 0, 100, 200


class Status(NamedTuple):
    """`is_leader` is true only once the node accepts every kind of request."""

    is_leader: bool
    term: int
    applied_index: int


class Cluster(ABC):
    """The nodes run within a `with` block. `leader` and `term` are those of the last `settle`."""

    def __init__(self, directory: Path, sync_s: float) -> None:
        """`directory` is empty. Each sync takes `sync_s` longer."""
        self.directory = directory
        self.leader = self.term = 0
        self._wrapper = [sys.executable, "-I", slow_sync.__file__, str(sync_s)] if sync_s else []
        self._base_port = find_base_port(len(NODES))
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self._clients: list[Client] = []

    def __enter__(self) -> Self:
        try:
            self._start()
            self.settle()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.disconnect()
        for node in list(self._processes):
            self.kill(node)

    @property
    def pids(self) -> dict[int, int]:
        """The process of each node that runs."""
        return {node: process.pid for node, process in self._processes.items()}

    @property
    def followers(self) -> list[int]:
        return [node for node in self._processes if node != self.leader]

    def connect(self, node: int) -> Client:
        """Return a new client of this node, with its own connection."""
        self._clients.append(self._connect(node, len(self._clients)))
        return self._clients[-1]

    def disconnect(self) -> None:
        """Close the connections of all clients."""
        while self._clients:
            self._clients.pop().connection.socket.close()

    def kill(self, node: int) -> None:
        process = self._processes.pop(node)
        process.kill()
        process.wait()

    def settle(self) -> None:
        """Wait until there is a leader, and all nodes have applied the same entries."""
        end_s = time.monotonic() + TIMEOUT_S
        while time.monotonic() < end_s:
            for node, process in self._processes.items():
                if process.poll() is not None:
                    log = (self.directory / f"{node}.log").read_text()
                    raise RuntimeError(f"node {node} has ended:\n{log[-2000:]}")
            with suppress(OSError, Failed, RaftpiError):
                statuses = {node: self._status(node) for node in self._processes}
                leaders = [node for node, status in statuses.items() if status.is_leader]
                if leaders and len({(s.term, s.applied_index) for s in statuses.values()}) == 1:
                    self.leader, self.term = leaders[0], statuses[leaders[0]].term
                    return
            time.sleep(0.05)
        raise TimeoutError("the nodes do not agree on a leader")

    def _port(self, node: int, kind: int) -> int:
        return self._base_port + kind + node

    def _spawn(self, node: int, words: Sequence[str], env: Mapping[str, str] | None = None) -> None:
        with (self.directory / f"{node}.log").open("wb") as log:
            self._processes[node] = subprocess.Popen(
                [*self._wrapper, *words], cwd=self.directory, env=env, stdout=log, stderr=log
            )

    @abstractmethod
    def _start(self) -> None:
        """Create the keys, and spawn all nodes."""

    @abstractmethod
    def _connect(self, node: int, number: int) -> Client: ...

    @abstractmethod
    def _status(self, node: int) -> Status: ...
