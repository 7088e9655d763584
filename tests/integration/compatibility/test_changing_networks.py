"""Programs keep working when a board is replaced or restarted, and on a slow link."""

import asyncio
import json
import shutil
import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial

import pytest

from raftpi.client import AsyncClient, Client
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.compatibility.versions import LIMIT_S, ROOT, TODAY, Version
from tests.support.waiting import wait_until
from tests.unit.client.slow_proxy import SlowProxy

pytestmark = pytest.mark.slow
CALL_COUNT = 200
# It writes each line of its input.
WRITER = """
import sys
from raftpi.client import Client

with Client(key=sys.argv[1], timeout_s=20) as client:
    for line in sys.stdin:
        client.put("heater", line)
        print(client.get("heater").text, end="", flush=True)
"""


class WifiCluster(GuardedCluster):
    def _config(self, node_id):
        return super()._config(node_id) + '[cluster]\ntiming = "wifi"\n'


class NamedCluster(WifiCluster):
    def endpoint(self, node_id, kind):
        return super().endpoint(node_id, kind).replace("127.0.0.1", f"pi{node_id}")


def write_hosts(path, pi2):
    """Replace the file in one step, because running processes read it."""
    new = path.with_suffix(".new")
    new.write_text(f"127.0.0.11 pi1\n{pi2} pi2\n127.0.0.13 pi3\n")
    return new.replace(path)


@pytest.fixture(scope="module")
def replaced(tmp_path_factory):
    """pi2 has led, and was replaced by a board with another key and address, which leads now.

    Then the old board was switched on again. Return today's code with the names of this network,
    the keys of users who last wrote before all this, and a WRITER that has run since then.
    """
    top = tmp_path_factory.mktemp("replaced")
    cluster, today = NamedCluster(top), Version(ROOT, write_hosts(top / "hosts", "127.0.0.12"))
    old_board = Version(ROOT, write_hosts(top / "old-hosts", "127.0.0.12"))
    with ExitStack() as stack:

        def start(version, *words, **options):
            process = stack.enter_context(version.start(*words, **options))
            stack.callback(process.kill)
            return process

        def start_node(version, home):
            return start(version, "-m", "raftpi", "node", "--config", str(home / "raftpi.toml"))

        def administer(*words):
            words = ("-m", "raftpi", *words, "--key", str(cluster.key_file("anna")))
            wait_until(lambda: today.end(*words).returncode == 0, str(words), LIMIT_S)

        nodes = {n: start_node(today, cluster.home(n)) for n in (1, 2, 3)}
        administer("transfer", "pi2", "--timeout", "30")
        key = str(cluster.key_file("bob"))
        today.raftpi("put", "heater", "on", "--key", key, "--timeout", "30")
        keys = {
            user: str(shutil.copytree(top / "bob", top / user) / "bob.key")
            for user in ("program", "command")
        }
        running = start(today, "-c", WRITER, key, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        print("on", file=running.stdin, flush=True)
        assert running.stdout.readline() == "on\n"

        nodes[2].terminate()
        nodes[2].wait(LIMIT_S)
        old = cluster.home(2).rename(top / "old")
        config = old / "raftpi.toml"
        config.write_text(config.read_text().replace(str(cluster.home(2)), str(old)))
        write_hosts(top / "hosts", "127.0.0.14")
        cluster.create_nodes(2)
        shutil.copy(cluster.home(2) / "trusted.toml", top / "anna")
        for node_id in (1, 3):
            nodes[node_id].send_signal(signal.SIGHUP)
        start_node(today, cluster.home(2))
        administer("member", "replace", "pi2", "--timeout", "30")
        administer("transfer", "pi2", "--timeout", "30")

        start_node(old_board, old)
        port = int(cluster.endpoint(2, "client").rpartition(":")[2])
        wait_until(lambda: is_listening("127.0.0.12", port), "the old board runs", LIMIT_S)
        yield today, keys, running


def is_listening(*address):
    with socket.socket() as probe:
        return probe.connect_ex(address) == 0


@pytest.mark.soak
def test_a_new_client_leaves_a_replaced_board(replaced):
    today, keys, _ = replaced
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with today.start("-c", WRITER, keys["program"], **pipes) as program:
        assert program.communicate("new\n")[0] == "new\n"


def test_a_command_leaves_a_replaced_board(replaced):
    today, keys, _ = replaced
    options = ("--key", keys["command"], "--timeout", "20")
    today.raftpi("put", "fan", "on", *options)
    assert today.raftpi("get", "fan", *options) == "on"


def test_a_running_client_leaves_a_replaced_board(replaced):
    *_, running = replaced
    assert running.communicate("running\n")[0] == "running\n"


@pytest.fixture(scope="module")
def link(tmp_path_factory):
    """A link to a node that has the key `settings`. 200 round trips outlast the default timeout."""
    directory = tmp_path_factory.mktemp("single")
    where = ("--dir", str(directory))
    try:
        TODAY.raftpi("cluster", "start", "--nodes", "1", "--no-web", *where)
        [node] = json.loads((directory / "cluster.json").read_bytes())["nodes"]
        with closing(SlowProxy(node["client"], round_trip_s=0.04)) as proxy:
            with Client(node["client"], 30) as client:
                client.put("settings", "mine")
            yield proxy
    finally:
        TODAY.raftpi("cluster", "stop", *where)


def create_if_missing(client):
    return client.update("settings", lambda old: old or "default")


def test_many_threads_update_one_key_without_a_change(link):
    barrier = threading.Barrier(CALL_COUNT)

    def call(client):
        barrier.wait(LIMIT_S)
        return create_if_missing(client).text

    with Client(link.endpoint) as client, ThreadPoolExecutor(CALL_COUNT) as pool:
        assert list(pool.map(call, [client] * CALL_COUNT)) == ["mine"] * CALL_COUNT


def test_many_tasks_update_one_key_without_a_change(link):
    async def calls():
        async with AsyncClient(link.endpoint) as client:
            return await asyncio.gather(*(create_if_missing(client) for _ in range(CALL_COUNT)))

    assert [entry.text for entry in asyncio.run(calls())] == ["mine"] * CALL_COUNT


@pytest.mark.soak
def test_the_leadership_goes_to_a_board_that_has_just_restarted(tmp_path):
    cluster = WifiCluster(tmp_path)
    with ExitStack() as stack, Client(key=cluster.key_file("anna"), timeout_s=30) as client:

        def leader_of(node_id):
            return {one.id: one.leader for one in client.status(timeout_s=1)}.get(node_id)

        stack.callback(cluster.stop)
        cluster.start()
        # A node that restarts with so much in its log is not ready to lead at once.
        for number in range(20):
            client.put(f"key {number}", "x" * 100_000)
        # It is ready a heartbeat later, and one call may come too late for that.
        for _ in range(2):
            target = max(one.leader for one in client.status()) % 3 + 1
            cluster.end(target)
            cluster.start([target])
            wait_until(partial(leader_of, target), "it follows", LIMIT_S, poll_s=0.02)
            client.transfer(target)
            wait_until(lambda target=target: leader_of(target) == target, "it leads")
