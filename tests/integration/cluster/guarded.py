"""Three daemons with keys on the loopback interface: all TCP connections are encrypted."""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from raftpi.client import Client
from raftpi.local_cluster.processes import find_base_port
from raftpi.status import NodeStatus
from raftpi.transport.keys import (
    KeyPair,
    Trust,
    TrustedClient,
    TrustedNode,
    format_trust,
    make_key_pair,
    write_key,
)

KINDS = ("peer", "client", "status")


class GuardedCluster:
    """Creates the directories of three nodes like `raftpi keys make`, and runs their daemons."""

    def __init__(
        self, directory: Path, node_ids: Sequence[int] = (1, 2, 3), *, timing: str | None = None
    ) -> None:
        """Write all files, without starting anything.

        With the default timing, a daemon that stalls for 150 ms causes an election. A test that
        needs the same leader throughout takes `wifi`.
        """
        self.directory = directory
        self._timing = timing
        self.base_port = find_base_port(5)
        # Nodes that have another address than 127.0.0.1.
        self.moved: dict[int, str] = {}
        self.nodes: dict[int, KeyPair] = {}
        self.clients = {name: make_key_pair() for name in ("anna", "bob", "mallory")}
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self.create_nodes(*node_ids)
        for name, pair in self.clients.items():
            (directory / name).mkdir()
            write_key(self.key_file(name), pair)
            (directory / name / "trusted.toml").write_text(format_trust(self.trust()))

    def create_nodes(self, *node_ids: int) -> None:
        """Create keys and directories of new nodes, and name them in the files of all."""
        for node_id in node_ids:
            home, pair = self.home(node_id), make_key_pair()
            (home / "keys").mkdir(parents=True)
            (home / "run").mkdir()
            write_key(home / "keys" / "node.key", pair)
            self.nodes[node_id] = pair
        for node_id in self.nodes:
            self.write_trust(node_id, self.trust())
            self.write_config(node_id)

    def home(self, node_id: int) -> Path:
        """Return the directory of one node."""
        return self.directory / f"pi{node_id}"

    def key_file(self, name: str) -> Path:
        """Return a client's key: anna is an admin, bob is not, mallory is not trusted."""
        return self.directory / name / f"{name}.key"

    def endpoint(self, node_id: int, kind: str) -> str:
        """Return an endpoint of a node. `kind` is peer, client or status."""
        offset = {"peer": 0, "client": 100, "status": 200}[kind]
        host = self.moved.get(node_id, "127.0.0.1")
        return f"tcp://{host}:{self.base_port + offset + node_id}"

    def trust(self, replaced: dict[int, KeyPair] | None = None) -> Trust:
        """Return the trusted keys: the nodes (some with another key), anna and bob."""
        pairs = {**self.nodes, **(replaced or {})}
        return Trust(
            nodes=tuple(
                TrustedNode(
                    id=i,
                    name=f"pi{i}",
                    client=self.endpoint(i, "client"),
                    status=self.endpoint(i, "status"),
                    public=pair.public,
                )
                for i, pair in pairs.items()
            ),
            clients=(
                TrustedClient(name="anna", role="admin", public=self.clients["anna"].public),
                TrustedClient(name="bob", role="ordinary", public=self.clients["bob"].public),
            ),
        )

    def write_trust(self, node_id: int, trust: Trust) -> None:
        """Write another trusted.toml for one node."""
        (self.home(node_id) / "trusted.toml").write_text(format_trust(trust))

    def write_rights(self, **clients: str) -> None:
        """Write rights.toml of all nodes, like `attic='read = ["a/"]'`. Create missing keys."""
        tables = []
        for name, rights in clients.items():
            if name not in self.clients:
                self.clients[name] = make_key_pair()
                (self.directory / name).mkdir()
                write_key(self.key_file(name), self.clients[name])
                (self.directory / name / "trusted.toml").write_text(format_trust(self.trust()))
            public = self.clients[name].public
            tables.append(f'[[client]]\nname = "{name}"\npublic = "{public}"\n{rights}\n')
        for node_id in self.nodes:
            (self.home(node_id) / "rights.toml").write_text("".join(tables))

    def write_config(self, node_id: int) -> None:
        """Write raftpi.toml, after a change of `moved` for example."""
        (self.home(node_id) / "raftpi.toml").write_text(self._config(node_id))

    def start(self, node_ids: Sequence[int] = (1, 2, 3)) -> None:
        """Start daemons without waiting for them."""
        for node_id in node_ids:
            home = self.home(node_id)
            with (home / "log").open("ab") as log:
                self._processes[node_id] = subprocess.Popen(
                    self.command(node_id),
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                )

    def command(self, node_id: int) -> list[str]:
        """Return the command that runs a daemon."""
        config = self.home(node_id) / "raftpi.toml"
        return [sys.executable, "-m", "raftpi", "node", "--config", str(config)]

    def wait(self, node_id: int, timeout_s: float = 10.0) -> int:
        """Wait for a daemon that ends by itself, and return its exit code."""
        return self._processes[node_id].wait(timeout_s)

    def reload(self, node_id: int) -> None:
        """Reload the keys, as `systemctl reload` does."""
        os.kill(self._processes[node_id].pid, signal.SIGHUP)

    def end(self, node_id: int) -> None:
        """Stop a daemon, as `systemctl stop` does, and wait for its end."""
        self._processes[node_id].terminate()
        self._processes[node_id].wait(20)

    def statuses(self, timeout_s: float) -> Sequence[NodeStatus]:
        """Return the statuses of all nodes that answer."""
        with Client(key=self.key_file("anna"), timeout_s=timeout_s) as anna:
            return anna.status()

    def log(self, node_id: int) -> str:
        """Return the output of a daemon."""
        return (self.home(node_id) / "log").read_text()

    def stop(self) -> None:
        """Kill all daemons."""
        for process in self._processes.values():
            process.kill()
        for process in self._processes.values():
            process.wait()

    def _config(self, node_id: int) -> str:
        home = self.home(node_id)
        lines = [
            f'[node]\nid = {node_id}\ndata = "{home}/data"\nruntime = "{home}/run"',
            "[chaos]\nenabled = true",
            f'[security]\nkeys = "{home}/keys"\ntrusted = "{home}/trusted.toml"',
        ]
        if self._timing is not None:
            lines.append(f'[cluster]\ntiming = "{self._timing}"')
        lines += [
            f'[[member]]\nid = {i}\nname = "pi{i}"\n'
            + "\n".join(f'{kind} = "{self.endpoint(i, kind)}"' for kind in KINDS)
            for i in self.nodes
        ]
        return "\n".join(lines) + "\n"
