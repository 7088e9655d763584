"""Programs and gateways that keep running while a cluster with keys grows and shrinks."""

import asyncio
import json
import os
import subprocess
import sys
import threading
import time
import urllib.request
from contextlib import contextmanager, suppress
from itertools import pairwise

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.errors import RaftpiError
from raftpi.transport.keys import format_trust, write_key
from raftpi.web.tokens import add_token
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def cluster(tmp_path):
    """Return a cluster of one node."""
    made = GuardedCluster(tmp_path, [1])
    made.start([1])
    try:
        wait_until_whole(made)
        yield made
    finally:
        made.stop()


def as_admin(cluster, action):
    """Repeat `action(client)` until it succeeds, with a client that knows all present nodes."""
    cluster.key_file("anna").with_name("trusted.toml").write_text(format_trust(cluster.trust()))

    def succeeds():
        with suppress(RaftpiError), Client(key=cluster.key_file("anna")) as anna:
            action(anna)
            return True
        return False

    wait_until(succeeds, "the admin's request succeeds")


def grow(cluster, *node_ids):
    for node_id in node_ids:
        running = list(cluster.nodes)
        cluster.create_nodes(node_id)
        for other in running:
            cluster.reload(other)
        cluster.start([node_id])
        as_admin(cluster, lambda anna, new=node_id: anna.change_members("add", new))
        wait_until(lambda: {s.standing for s in cluster.statuses(1)} == {"voter"}, "all vote")
        wait_until_whole(cluster)


def shrink(cluster, *node_ids):
    for node_id in node_ids:
        as_admin(cluster, lambda anna, old=node_id: anna.change_members("remove", old))
        cluster.end(node_id)
        del cluster.nodes[node_id]
        cluster.create_nodes()
        for other in cluster.nodes:
            cluster.reload(other)
        wait_until_whole(cluster)


def lead(cluster, node_id):
    def transfer(anna):
        if wait_until_whole(cluster) != node_id:
            anna.transfer(node_id)

    as_admin(cluster, transfer)


def mount_trust(cluster):
    """Give bob the present keys in a file that he cannot replace, as a mounted Secret is."""
    path = cluster.key_file("bob").with_name("trusted.toml")
    path.with_name("mounted").write_text(format_trust(cluster.trust()))
    path.unlink()
    path.symlink_to("mounted")


class Writer(threading.Thread):
    """Writes all the time with one client. `times_s` are those of the confirmations."""

    def __init__(self, key, is_async):
        super().__init__()
        self.key, self.is_async = key, is_async
        self.times_s, self.errors = [], []
        self.stopping = threading.Event()

    def run(self):
        try:
            asyncio.run(self._write_async()) if self.is_async else self._write()
        except RaftpiError as error:
            self.errors.append(error)

    def _write(self):
        with Client(key=self.key, timeout_s=10) as client:
            while not self.stopping.wait(0.005):
                client.put("plain", "1")
                self.times_s.append(time.monotonic())

    async def _write_async(self):
        async with AsyncClient(key=self.key, timeout_s=10) as client:
            while not self.stopping.is_set():
                await asyncio.gather(client.put("a", "1"), client.put("b", "1"))
                self.times_s.append(time.monotonic())
                await asyncio.sleep(0.005)

    def goes_on(self):
        """Wait for further writes, and return the longest pause since the last call."""
        count = len(self.times_s) + 20
        wait_until(lambda: self.errors or len(self.times_s) > count, "it writes")
        assert self.errors == []
        times_s, self.times_s = self.times_s, self.times_s[-1:]
        return max(after - before for before, after in pairwise(times_s))


@contextmanager
def writing(cluster):
    """Let a `Client` and an `AsyncClient` write. Yield a function that checks that both go on."""
    writers = [Writer(cluster.key_file("bob"), is_async) for is_async in (False, True)]

    def go_on(step):
        print(f"{step}: longest pauses", [f"{writer.goes_on():.3f} s" for writer in writers])

    for writer in writers:
        writer.start()
    try:
        go_on("start")
        yield go_on
    finally:
        for writer in writers:
            writer.stopping.set()
            writer.join()


@pytest.mark.soak
def test_clients_follow_a_cluster_that_grows_and_shrinks(cluster, caplog):
    mount_trust(cluster)
    with writing(cluster) as go_on:
        grow(cluster, 2, 3)
        go_on("three nodes")
        cluster.end(1)
        go_on("the first node has stopped")
        cluster.start([1])
        wait_until_whole(cluster)
        grow(cluster, 4, 5)
        lead(cluster, 5)
        go_on("a new node leads five")
        shrink(cluster, 5, 4)
        go_on("three nodes again")
    # Each client says at most once for each new node that its file is old.
    assert 0 < caplog.text.count("is older than the keys") <= 2 * 4


def test_trusted_nodes_that_do_not_exist_stop_no_client(cluster, caplog):
    cluster.moved = {2: "127.0.0.2", 3: "127.0.0.3"}
    cluster.create_nodes(2, 3)
    cluster.nodes = dict(reversed(cluster.nodes.items()))  # the absent ones are asked first
    mount_trust(cluster)
    with writing(cluster) as go_on:
        go_on("one of three exists")
    assert caplog.text == ""


def test_an_idle_client_finds_new_nodes_in_its_changed_file(cluster):
    with Client(key=cluster.key_file("bob"), timeout_s=10) as bob:
        bob.put("before", "1")
        grow(cluster, 2, 3)
        mount_trust(cluster)
        cluster.end(1)
        assert bob.get("before").value == b"1"


def test_a_running_gateway_follows_the_members(cluster):
    home, listen = cluster.home(1), f"127.0.0.1:{cluster.base_port + 210}"
    write_key(home / "client.key", cluster.clients["anna"])
    command = [sys.executable, "-m", "raftpi", "web", "--config", home / "raftpi.toml"]
    headers = {"Authorization": f"Bearer {add_token(home / 'tokens.toml', 'anna', 'admin')}"}
    environment = os.environ | {"RAFTPI_WEB_TOKENS": str(home / "tokens.toml")}

    def fetch(path, **request):
        asked = urllib.request.Request(f"http://{listen}{path}", headers=headers, **request)
        with urllib.request.urlopen(asked, timeout=30) as answer:
            return answer.read()

    def shows(*online):
        def is_shown():
            with suppress(OSError):
                nodes = json.loads(fetch("/client/status"))["nodes"]
                return tuple(node["online"] for node in nodes) == online
            return False

        wait_until(is_shown, f"the gateway shows {online}")

    with subprocess.Popen([*command, "--listen", listen], env=environment) as gateway:
        try:
            shows(True)
            grow(cluster, 2, 3)
            shows(True, True, True)
            wait_until(lambda: b'"pi3"' in fetch("/metrics"), "the metrics name pi3")
            cluster.end(1)
            shows(False, True, True)
            fetch("/v1/kv/heating", data=b"on", method="PUT")
            assert json.loads(fetch("/client/leader"))["leader"] in (2, 3)
            cluster.start([1])
            lead(cluster, 1)
            shrink(cluster, 3)
            shows(True, True)
        finally:
            gateway.kill()
