"""A cluster of raftpi, with keys for nodes and clients."""

import os
import sys
from pathlib import Path

from bench.load.raftpi_client import RaftpiClient
from bench.load.zmtp import Dealer
from bench.systems.cluster import CLIENT_PORT, NODES, OTHER_PORT, PEER_PORT, Cluster, Status
from raftpi.status import unpack_status
from raftpi.transport import keys
from raftpi.transport.client_protocol import StatusRequest, pack_request, unpack_reply

OWN_TREE = Path(__file__).parents[2]
PORTS = {"peer": PEER_PORT, "client": CLIENT_PORT, "status": OTHER_PORT}


class Raftpi(Cluster):
    def __init__(self, directory: Path, sync_s: float, tree: Path = OWN_TREE) -> None:
        """The nodes run the package `raftpi` in the directory `tree`."""
        super().__init__(directory, sync_s)
        self._tree = tree
        self._node_keys = {node: keys.make_key_pair() for node in NODES}
        self._client_key = keys.make_key_pair()

    def _start(self) -> None:
        nodes, members = [], ""
        for node, pair in self._node_keys.items():
            urls = {name: f"tcp://127.0.0.1:{self._port(node, at)}" for name, at in PORTS.items()}
            members += f'[[member]]\nid = {node}\nname = "pi{node}"\n'
            members += "".join(f'{name} = "{url}"\n' for name, url in urls.items())
            del urls["peer"]
            nodes.append(keys.TrustedNode(id=node, name=f"pi{node}", public=pair.public, **urls))
        client = keys.TrustedClient(name="bench", role="ordinary", public=self._client_key.public)
        trusted = self.directory / "trusted.toml"
        trusted.write_text(keys.format_trust(keys.Trust(nodes=tuple(nodes), clients=(client,))))
        for node, pair in self._node_keys.items():
            home = self.directory / f"pi{node}"
            (home / "run").mkdir(parents=True)
            keys.write_key(home / "node.key", pair)
            config = home / "raftpi.toml"
            config.write_text(
                f'[node]\nid = {node}\ndata = "{home}/data"\nruntime = "{home}/run"\n'
                f'[security]\nkeys = "{home}"\ntrusted = "{trusted}"\n{members}'
            )
            words = [sys.executable, "-m", "raftpi", "node", "--config", str(config)]
            self._spawn(node, words, {**os.environ, "PYTHONPATH": str(self._tree)})

    def _dealer(self, node: int) -> Dealer:
        return Dealer(self._port(node, CLIENT_PORT), self._client_key, self._node_keys[node].public)

    def _connect(self, node: int, number: int) -> RaftpiClient:
        return RaftpiClient(self._dealer(node), number)

    def _status(self, node: int) -> Status:
        dealer = self._dealer(node)
        with dealer.socket:
            reply = unpack_reply(dealer.call(pack_request(StatusRequest(request_id=0))))
        status = unpack_status(reply.body)
        # A new leader first applies its own entry. In a new cluster it also raises the level.
        is_ready = status.applied_index == status.last_index and status.level == status.known_level
        return Status(status.leader == node and is_ready, status.term, status.applied_index)
