"""Boards with keys that an owner wipes, restores, and gives new keys or addresses."""

import shutil
import subprocess
import time
from pathlib import Path

from raftpi.client import Client
from raftpi.transport.keys import format_trust, make_key_pair, write_key
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.heating_program import PREFIX
from tests.integration.cluster.waiting import wait_until_whole
from tests.integration.compatibility.versions import TODAY, Version

LIMIT_S = 60


class Site(GuardedCluster):
    """The boards of one cluster. `ended_s` is when all of them were last switched off."""

    def __init__(self, directory: Path, node_ids, owner=None, version: Version = TODAY) -> None:
        """`owner` is a site whose client keys this one trusts too, as after `make boards`."""
        super().__init__(directory, node_ids)
        self.version = version
        self.ended_s = 0.0
        if owner is not None:
            self.clients = owner.clients
            self.write_files()

    def _config(self, node_id):
        return super()._config(node_id) + '[cluster]\ntiming = "wifi"\n'

    def config(self, node_id):
        return self.home(node_id) / "raftpi.toml"

    def write_files(self):
        for node_id, pair in self.nodes.items():
            replace_key(self.home(node_id) / "keys" / "node.key", pair)
            self.write_trust(node_id, self.trust())
            self.write_config(node_id)
        for name, pair in self.clients.items():
            replace_key(self.key_file(name), pair)
            give_trust(self.trust(), self.key_file(name))

    # --- what the owner does ----------------------------------------------------------------

    def start(self, node_ids=()):
        for node_id in node_ids or self.nodes:
            words = ("-m", "raftpi", "node", "--config", str(self.config(node_id)))
            with (self.home(node_id) / "log").open("ab") as log:
                self._processes[node_id] = self.version.start(
                    *words, stdin=subprocess.DEVNULL, stdout=log, stderr=log
                )

    def switch_off(self, *node_ids):
        for node_id in node_ids or self._processes:
            self._processes[node_id].kill()
            self._processes[node_id].wait()
        if not node_ids:
            self.ended_s = time.monotonic()

    def wipe(self, *node_ids):
        for node_id in node_ids or self.nodes:
            shutil.rmtree(self.home(node_id) / "data")

    def change_keys(self):
        self.nodes = {node_id: make_key_pair() for node_id in self.nodes}
        self.write_files()

    def change_addresses(self):
        self.moved = {node_id: f"127.0.2.{node_id}" for node_id in self.nodes}
        self.write_files()

    def take_board(self, other):
        """Make this site's only board the one of `other` with that id: same address, same key."""
        self.base_port = other.base_port
        self.nodes = {node_id: other.nodes[node_id] for node_id in self.nodes}
        self.write_files()

    def raftpi(self, *words):
        """Run a command with the key of an admin. It must succeed."""
        return self.version.raftpi(*map(str, words), "--key", str(self.key_file("anna")))

    def back_up(self):
        path = self.directory / "backup.gz"
        self.raftpi("backup", path, "--timeout", LIMIT_S)
        return path

    def restore(self, backup):
        """Make a new cluster of pi1, and start it."""
        self.raftpi("restore", backup, "--config", self.config(1), "--force")
        self.start([1])

    def move_peer_address_of_pi1(self, node_id):
        """Change it in the raftpi.toml of one board."""
        path = self.config(node_id)
        path.write_text(
            path.read_text().replace(self.endpoint(1, "peer"), self.endpoint(5, "peer"))
        )

    def recover_out_of_reach(self):
        """Make a new cluster of pi1, at a peer address at which the old boards do not find it."""
        self.move_peer_address_of_pi1(1)
        self.raftpi("recover", "--new-cluster", "--lost", "pi2", "pi3", "--config", self.config(1))
        self.start([1])

    # --- the owner's own client -------------------------------------------------------------

    def client(self, *node_ids):
        endpoints = [self.endpoint(node_id, "client") for node_id in node_ids or self.nodes]
        return Client(endpoints, key=self.key_file("anna"), timeout_s=LIMIT_S)

    def name(self, name, *node_ids):
        """Write keys that tell this cluster from all others."""
        with self.client(*node_ids) as client:
            client.put(f"{PREFIX}site", name)
            client.put(f"{PREFIX}only-in-{name}", "yes")

    def found(self, name):
        self.start()
        self.name(name)
        return self

    def let_lead(self, node_id):
        wait_until_whole(self)
        with self.client() as client:
            client.transfer(node_id)


def replace_key(path, pair):
    path.unlink(missing_ok=True)
    write_key(path, pair)


def give_trust(trust, key_file):
    """Replace the trusted.toml beside a key in one step, because running programs read it."""
    new = key_file.with_name("trusted.new")
    new.write_text(format_trust(trust))
    new.replace(key_file.with_name("trusted.toml"))


def keys_of(client):
    return {entry.key_text: entry.text for entry in client.list(PREFIX)}
