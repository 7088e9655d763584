"""Three nodes of a system on this machine, with encryption."""

import os
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import NamedTuple, Self

from bench import slow_core, slow_sync, wifi
from bench.load.client import Client
from bench.load.connection import TIMEOUT_S, Address, Failed
from raftpi.errors import RaftpiError
from raftpi.local_cluster.processes import find_base_port

OWN_TREE = Path(__file__).parents[2]
NODES = (1, 2, 3)
PEER_PORT, CLIENT_PORT, OTHER_PORT = 0, 100, 200
# The host of the clients on the simulated network.
COMPUTER = 4
NO_ANSWER = (OSError, Failed, RaftpiError)


class Settings(NamedTuple):
    """How a cluster differs from one with default settings on the loopback interface.

    `timing` names a timing of raftpi; etcd then gets the same election timeout. Only raftpi has
    `lease_reads`. With `has_network`, each node is a host of a simulated network, which needs root.
    With `has_slow_cores`, `Cluster.slow_down` can slow the nodes and the programs on their boards.
    """

    timing: str | None = None
    lease_reads: bool = False
    has_network: bool = False
    has_slow_cores: bool = False


DEFAULTS = Settings()


class Status(NamedTuple):
    """`is_leader` is true only once the node accepts every kind of request."""

    is_leader: bool
    term: int
    applied_index: int


class Cluster(ABC):
    """The nodes run within a `with` block. `leader` and `term` are those of the last `settle`."""

    def __init__(self, directory: Path, sync_s: float, settings: Settings = DEFAULTS) -> None:
        """`directory` is empty. Each sync takes `sync_s` longer."""
        self.directory, self.settings = directory, settings
        self.network = wifi.Network(dict.fromkeys((*NODES, COMPUTER), wifi.CABLE))
        self._stack = ExitStack()
        self.leader = self.term = 0
        self._sync_s = sync_s
        self._base_port = find_base_port(len(NODES))
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self._clients: list[Client] = []

    def __enter__(self) -> Self:
        try:
            if self.settings.has_network:
                self._stack.enter_context(self.network)
            # Programs start in this directory. They must not find the benchmark of another tree.
            (self.directory / "bench").symlink_to(OWN_TREE / "bench")
            self.slow_down(1, 1)
            self._prepare()
            for node in NODES:
                self.start(node)
            self.settle()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.disconnect()
        # Programs end first, or they would report the loss of their nodes.
        self._stack.close()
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
        with self._on_computer():
            client = self._connect(node, len(self._clients))
        self._clients.append(client)
        return client

    def status(self, node: int) -> Status:
        """Ask a node over a new connection. Raises one of NO_ANSWER."""
        with self._on_computer():
            return self._status(node)

    @contextmanager
    def led_services(self) -> Iterator[list[int]]:
        """Run the LED service of each node, if the system has one. Yield the process ids."""
        yield []

    def slow_down(self, leader_factor: float, follower_factor: float) -> None:
        """With `has_slow_cores`, let the cores of each board need so many times as long."""
        for node in NODES:
            factor = leader_factor if node == self.leader else follower_factor
            slow_core.write_factor(self._factor_path(node), factor)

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
            with suppress(*NO_ANSWER):
                statuses = {node: self.status(node) for node in self._processes}
                leaders = [node for node, status in statuses.items() if status.is_leader]
                if leaders and len({(s.term, s.applied_index) for s in statuses.values()}) == 1:
                    self.leader, self.term = leaders[0], statuses[leaders[0]].term
                    return
            time.sleep(0.05)
        raise TimeoutError("the nodes do not agree on a leader")

    def _program_ms(self, words: Sequence[object], paths: Sequence[Path]) -> float:
        """Run `bench.program` with these directories in its path, and return its result."""
        path = os.pathsep.join(map(str, [*paths, OWN_TREE]))
        command = [sys.executable, "-m", "bench.program", *map(str, words)]
        env = {**os.environ, "PYTHONPATH": path}
        return float(subprocess.check_output(command, cwd=self.directory, env=env))

    def _start_on_board(
        self, node: int, words: Sequence[object], path: Path
    ) -> subprocess.Popen[str]:
        """Start a program with this directory in its path. It ends with the cluster."""
        program = subprocess.Popen(
            [*self.network.prefix(node), *self._wrapper(node, sync_s=0), *map(str, words)],
            cwd=self.directory,
            env={**os.environ, "PYTHONPATH": str(path)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._stack.enter_context(program)
        self._stack.callback(program.kill)
        return program

    def _command_ms(self, words: Sequence[object], env: Mapping[str, str] | None = None) -> float:
        """Return how long a command takes. What it prints goes to a file."""
        with (self.directory / "output").open("wb") as output:
            began_s = time.perf_counter()
            subprocess.run(
                list(map(str, words)), cwd=self.directory, env=env, stdout=output, check=True
            )
            return 1000 * (time.perf_counter() - began_s)

    def _on_computer(self) -> AbstractContextManager[None]:
        return self.network.inside(COMPUTER) if self.settings.has_network else nullcontext()

    def _host(self, node: int) -> str:
        return wifi.address(node) if self.settings.has_network else "127.0.0.1"

    def _address(self, node: int, kind: int) -> Address:
        return self._host(node), self._base_port + kind + node

    def _url(self, scheme: str, node: int, kind: int) -> str:
        host, port = self._address(node, kind)
        return f"{scheme}://{host}:{port}"

    def _factor_path(self, node: int) -> Path:
        return self.directory / f"{node}.factor"

    def _wrapper(self, node: int, sync_s: float) -> list[str]:
        """Return the words before a command that give it the cores and the disk of its board."""
        if self.settings.has_slow_cores:
            words = ["-m", slow_core.__name__, str(self._factor_path(node)), str(sync_s)]
            # A board has four cores, and Go runs only as many threads as it finds cores.
            return ["env", "GOMAXPROCS=4", sys.executable, *words]
        return [sys.executable, "-I", slow_sync.__file__, str(sync_s)] if sync_s else []

    def _spawn(self, node: int, words: Sequence[str], env: Mapping[str, str] | None = None) -> None:
        prefix = self.network.prefix(node) if self.settings.has_network else []
        with (self.directory / f"{node}.log").open("wb") as log:
            self._processes[node] = subprocess.Popen(
                [*prefix, *self._wrapper(node, self._sync_s), *words],
                cwd=self.directory,
                env=env,
                stdout=log,
                stderr=log,
            )

    @abstractmethod
    def start(self, node: int) -> None:
        """Spawn a node, also after `kill`."""

    @abstractmethod
    def board_program(self, node: int) -> subprocess.Popen[str]:
        """Start `bench.board_program` on the host of this node."""

    @abstractmethod
    def library_ms(self, operation: str, seconds: float, *, is_async: bool) -> float:
        """Return the time of an operation of `bench.program` with the fastest such library."""

    @abstractmethod
    def fill_ms(self, prefix: str) -> float:
        """Write the keys of `bench.program` with this prefix, and return how long that took."""

    @abstractmethod
    def export_ms(self) -> float:
        """Return how long the system's command takes to print the imported keys as JSON."""

    @abstractmethod
    def _prepare(self) -> None:
        """Create keys and configuration files."""

    @abstractmethod
    def _connect(self, node: int, number: int) -> Client: ...

    @abstractmethod
    def _status(self, node: int) -> Status: ...
