"""A cluster of raftpi, with keys for nodes and clients."""

import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from bench import program
from bench.load.connection import TIMEOUT_S
from bench.load.raftpi_client import RaftpiClient
from bench.load.zmtp import Dealer
from bench.systems.cluster import (
    CLIENT_PORT,
    DEFAULTS,
    NODES,
    OTHER_PORT,
    OWN_TREE,
    PEER_PORT,
    Cluster,
    Settings,
    Status,
)
from raftpi.status import unpack_status
from raftpi.transport import keys
from raftpi.transport.client_protocol import StatusRequest, pack_request, unpack_reply

PORTS = {"peer": PEER_PORT, "client": CLIENT_PORT, "status": OTHER_PORT}


class Raftpi(Cluster):
    def __init__(
        self, directory: Path, sync_s: float, settings: Settings = DEFAULTS, tree: Path = OWN_TREE
    ) -> None:
        """The nodes run the package `raftpi` in the directory `tree`."""
        super().__init__(directory, sync_s, settings)
        self._tree = tree
        # The library of a release without the history declares no user.
        self._acts_for = b"user bench" if (tree / "raftpi" / "history.py").exists() else b""
        self._env = {**os.environ, "PYTHONPATH": str(tree)}
        self._key_path = directory / "client.key"
        self._node_keys = {node: keys.make_key_pair() for node in NODES}
        self._client_key = keys.make_key_pair()

    def start(self, node: int) -> None:
        words = [sys.executable, "-m", "raftpi", "node", "--config", str(self._config(node))]
        self._spawn(node, words, self._env)

    def board_program(self, node: int) -> subprocess.Popen[str]:
        words = ["bench.board_program", "client", self._config(node), self._key_path]
        return self._start_on_board(node, [sys.executable, "-m", *words], self._tree)

    @contextmanager
    def led_services(self) -> Iterator[list[int]]:
        """The pins are simulated. Each service reports the end of its start as to systemd."""
        name, services = f"raftpi-bench-{self._base_port}", []
        env = {**self._env, "GPIOZERO_PIN_FACTORY": "mock", "NOTIFY_SOCKET": f"@{name}"}
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready, ExitStack() as stack:
            ready.bind(f"\0{name}")
            ready.settimeout(TIMEOUT_S)
            for node in NODES:
                words = [sys.executable, "-m", "raftpi.led", "--config", str(self._config(node))]
                service = stack.enter_context(subprocess.Popen(words, cwd=self.directory, env=env))
                stack.callback(service.kill)
                services.append(service)
            for _ in services:
                ready.recv(len("READY=1"))
            yield [service.pid for service in services]
            if any(service.poll() is not None for service in services):
                raise RuntimeError("an LED service has ended")

    def library_ms(self, operation: str, seconds: float, *, is_async: bool) -> float:
        words = ["async_client" if is_async else "client", operation, seconds]
        return self._program_ms([*words, self._endpoints(), self._key_path], [self._tree])

    def fill_ms(self, prefix: str) -> float:
        count = program.LIST_COUNT if prefix == program.LISTED else program.IMPORT_COUNT
        path = self.directory / "keys.jsonl"
        lines = (json.dumps({"key": k, "value": v}) + "\n" for k, v in program.pairs(prefix, count))
        path.write_text("".join(lines))
        return self._own_command_ms("import", path)

    def export_ms(self) -> float:
        return self._own_command_ms("export", program.IMPORTED)

    def _own_command_ms(self, *words: object) -> float:
        options = ["--endpoints", self._endpoints(), "--key", self._key_path]
        return self._command_ms([sys.executable, "-m", "raftpi", *words, *options], self._env)

    def _endpoints(self) -> str:
        return ",".join(self._url("tcp", node, CLIENT_PORT) for node in NODES)

    def _config(self, node: int) -> Path:
        return self.directory / f"pi{node}" / "raftpi.toml"

    def _prepare(self) -> None:
        cluster = "[cluster]\n"
        if self.settings.timing:
            cluster += f'timing = "{self.settings.timing}"\n'
        if self.settings.lease_reads:
            cluster += "lease_reads = true\n"
        nodes, members = [], ""
        for node, pair in self._node_keys.items():
            urls = {name: self._url("tcp", node, at) for name, at in PORTS.items()}
            members += f'[[member]]\nid = {node}\nname = "pi{node}"\n'
            members += "".join(f'{name} = "{url}"\n' for name, url in urls.items())
            del urls["peer"]
            nodes.append(keys.TrustedNode(id=node, name=f"pi{node}", public=pair.public, **urls))
        client = keys.TrustedClient(name="bench", role="ordinary", public=self._client_key.public)
        trusted = self.directory / "trusted.toml"
        trusted.write_text(keys.format_trust(keys.Trust(nodes=tuple(nodes), clients=(client,))))
        keys.write_key(self._key_path, self._client_key)
        for node, pair in self._node_keys.items():
            home = self._config(node).parent
            (home / "run").mkdir(parents=True)
            keys.write_key(home / "node.key", pair)
            self._config(node).write_text(
                f'[node]\nid = {node}\ndata = "{home}/data"\nruntime = "{home}/run"\n'
                f'[security]\nkeys = "{home}"\ntrusted = "{trusted}"\n{cluster}{members}'
            )

    def _dealer(self, node: int) -> Dealer:
        return Dealer(
            self._address(node, CLIENT_PORT), self._client_key, self._node_keys[node].public
        )

    def _connect(self, node: int, number: int) -> RaftpiClient:
        return RaftpiClient(self._dealer(node), number, self._acts_for)

    def _status(self, node: int) -> Status:
        dealer = self._dealer(node)
        with dealer.socket:
            reply = unpack_reply(dealer.call(pack_request(StatusRequest(request_id=0))))
        status = unpack_status(reply.body)
        # A new leader first applies its own entry. In a new cluster it also raises the level.
        is_ready = status.applied_index == status.last_index and status.level == status.known_level
        return Status(status.leader == node and is_ready, status.term, status.applied_index)
