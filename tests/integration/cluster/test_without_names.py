"""Real daemons with keys and host names, while these names do not resolve or are out of date."""

import shutil
import socket
import subprocess
import sys
import threading
from contextlib import ExitStack, closing
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftpi.cli import connection
from raftpi.cli.main import main
from raftpi.cli.other_boards import OtherBoards, probe_others
from raftpi.client import Client
from raftpi.client.tools.cluster_monitor import open_status_feeds
from raftpi.config.file import load_config
from raftpi.errors import Unavailable
from raftpi.recovery import presence
from raftpi.recovery.presence import Presence, probe_boards
from raftpi.transport import resolver
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.keys import format_trust, make_key_pair
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.fake_network import fake_network
from tests.support.name_server import SILENT, name_server, wait_until_saved
from tests.support.waiting import wait_until

HOSTS = ["pi1.local", "pi2.local", "pi3.local"]
RIGHT, DEAD, OTHER = "127.0.0.1", "127.0.0.8", "127.0.0.9"
# `raftpi` with a name server of its own. Daemons listen on RIGHT only.
PROGRAM = """
import socket, sys, time
from raftpi.daemon import listeners
from raftpi.system import network
network.AVAHI_SOCKET = "/dev/null"
listeners.listen_endpoint = lambda endpoint, _: "tcp://127.0.0.1:" + endpoint.rpartition(":")[2]
socket.getaddrinfo = lambda *_, **__: {answer}
from raftpi.cli.main import main
sys.exit(main())
"""
ANSWERS, NEVER_ANSWERS = '[(2, 1, 6, "", ("127.0.0.1", 0))]', "time.sleep(600)"


class NamedCluster(GuardedCluster):
    answer = ANSWERS

    def endpoint(self, node_id, kind):
        return super().endpoint(node_id, kind).replace(RIGHT, HOSTS[node_id - 1])

    def command(self, node_id):
        arguments = super().command(node_id)[3:]
        return [sys.executable, "-c", PROGRAM.format(answer=self.answer), *arguments]

    def _config(self, node_id):
        return super()._config(node_id) + '[cluster]\ntiming = "wifi"\n'

    def has_stored_all(self):
        paths = [self.home(node_id) / "data/known-addresses" for node_id in self.nodes]
        return all(path.exists() and path.read_text().count(RIGHT) == 2 for path in paths)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Return a cluster that has started after a power cut, and can resolve no name since."""
    made = NamedCluster(tmp_path_factory.mktemp("named"))
    try:
        made.start()
        wait_until(made.has_stored_all, "all nodes have stored the addresses")
        store(made.key_file("anna"), RIGHT, RIGHT, RIGHT)
        with pytest.MonkeyPatch.context() as patch, name_server(patch):
            put(made.key_file("anna"))
            made.stop()
            made.answer = NEVER_ANSWERS
            made.start()
            wait_until(lambda: sum(bool(one.leader) for one in made.statuses(5)) == 3, "a leader")
        yield made
    finally:
        made.stop()


@pytest.fixture
def key(cluster, tmp_path):
    for name in ("bob.key", "trusted.toml"):
        shutil.copy(cluster.directory / "bob" / name, tmp_path)
    return tmp_path / "bob.key"


@pytest.fixture
def names(monkeypatch):
    with name_server(monkeypatch) as server:
        server.addresses = dict.fromkeys(HOSTS, SILENT)
        yield server


@pytest.fixture
def dead(cluster):
    """Let DEAD drop all attempts to connect: each port has a full queue."""
    with ExitStack() as stack:
        for node_id in cluster.nodes:
            place = (DEAD, cluster.base_port + 100 + node_id)
            stack.enter_context(socket.create_server(place, backlog=0))
            stack.enter_context(socket.socket()).connect(place)
        yield DEAD


def store(key, *addresses):
    lines = [f"{host} {address}\n" for host, address in zip(HOSTS, addresses, strict=True)]
    key.with_name("known-addresses").write_text("".join(lines))


def stored(key):
    wait_until_saved()
    return [line.split()[1] for line in key.with_name("known-addresses").read_text().splitlines()]


def put(key, endpoints=None):
    with Client(endpoints, key=key, timeout_s=20) as client:
        client.put("heater", "on")


@pytest.mark.slow
def test_one_name_is_enough_to_find_and_store_all_boards(key, names):
    names.addresses["pi3.local"] = [RIGHT]
    put(key)
    assert stored(key) == [RIGHT] * 3


@pytest.mark.slow
def test_one_address_is_enough(cluster, key, names):
    with Client(f"{RIGHT}:{cluster.base_port + 102}", key=key, timeout_s=20) as client:
        client.put("heater", "on")
        assert [status.id for status in client.status()] == [1, 2, 3]


def test_a_survey_waits_for_the_addresses_that_the_local_node_knows(
    cluster, key, names, monkeypatch
):
    monkeypatch.setattr("raftpi.client.io.attempts.LOOKUP_WAIT_US", 5_000_000)  # a busy computer
    names.addresses = {}
    others = [cluster.endpoint(node_id, "client") for node_id in (1, 2)]
    with Client([*others, f"ipc://{cluster.home(3)}/run/client.sock"], key=key) as client:
        assert [status.id for status in client.status()] == [1, 2, 3]


def test_with_stored_addresses_no_name_is_looked_up_and_nothing_is_written(key, names):
    store(key, RIGHT, RIGHT, f"{RIGHT}  # as it was")
    put(key)
    wait_until_saved()
    assert names.asked == []
    assert "as it was" in key.with_name("known-addresses").read_text()


def test_a_board_that_is_off_is_not_looked_up_while_another_answers(cluster, key, names, dead):
    store(key, RIGHT, RIGHT, RIGHT)
    with key.with_name("known-addresses").open("a") as file:
        file.write(f"off.local {dead}\n")
    off = f"tcp://off.local:{cluster.base_port + 101}"
    with key.with_name("trusted.toml").open("a") as file:
        file.write(f'[[node]]\nid = 4\nname = "off"\nclient = "{off}"\nstatus = "off.local:1"\n')
        file.write(f'public = "{make_key_pair().public}"\n')
    with Client([off, cluster.endpoint(1, "client")], key=key) as client:
        client.put("heater", "on")
        end = threading.Timer(0.6, lambda: None)
        end.start()
        while end.is_alive():
            assert len(client.members()) == 3
    assert names.asked == []


def test_a_node_names_the_address_that_works_after_a_cable_was_pulled(key, names, dead):
    names.addresses = {host: [dead] for host in HOSTS}
    store(key, dead, dead, RIGHT)
    with Client(key=key) as client:
        assert [status.id for status in client.status()] == [1, 2, 3]
    assert stored(key) == [RIGHT] * 3


@pytest.mark.parametrize("old", [DEAD, OTHER], ids=["silent", "refuses"])
def test_names_find_a_cluster_whose_addresses_have_all_changed(key, names, dead, old):
    names.addresses = {host: [RIGHT] for host in HOSTS}
    store(key, old, old, old)
    with Client(key=key) as client:
        assert [status.id for status in client.status()] == [1, 2, 3]
    assert stored(key) == [RIGHT] * 3


@pytest.mark.parametrize(
    ("found", "reason"), [([], "pi1.local has no address"), ([RIGHT], "its key is not the one")]
)
def test_only_the_address_of_the_name_proves_a_wrong_key(cluster, key, names, found, reason):
    strangers = {node_id: make_key_pair() for node_id in cluster.nodes}
    key.with_name("trusted.toml").write_text(format_trust(cluster.trust(strangers)))
    names.addresses = dict.fromkeys(HOSTS, found)
    store(key, RIGHT, RIGHT, RIGHT)
    with Client(key=key) as client, pytest.raises(Unavailable, match=reason) as raised:
        client.members()
    assert ("its key" in str(raised.value)) == bool(found)


def test_a_name_that_is_not_listed_is_no_wrong_key(cluster, key):
    renamed = cluster.endpoint(1, "client").replace("pi1", "pi1-2")
    with Client(renamed, key=key, timeout_s=1) as client, pytest.raises(Unavailable) as raised:
        client.members()
    assert "trusted.toml lists no node with this address" in str(raised.value)


def test_avahi_finds_new_addresses_while_the_name_server_is_silent(key):
    store(key, OTHER, OTHER, OTHER)
    with fake_network() as network:
        network.is_slow, network.avahi = True, {"pi2.local": RIGHT}
        put(key)
    assert stored(key) == [RIGHT] * 3


def test_a_failure_at_a_hint_does_not_replace_the_trusted_keys(cluster, key, names):
    trust = cluster.trust({2: make_key_pair()})
    key.with_name("trusted.toml").write_text(format_trust(trust))
    names.addresses = {}
    store(key, RIGHT, RIGHT, RIGHT)
    with Client(cluster.endpoint(2, "client"), key=key) as client:
        assert client.status() == []
        assert client.key.current_trust == trust
        names.addresses = {"pi2.local": [RIGHT]}
        client.put("heater", "on")
        assert client.key.current_trust == cluster.trust()


def test_status_feeds_use_the_stored_addresses(key, names):
    store(key, RIGHT, RIGHT, RIGHT)
    seen = set()
    with Client(key=key) as one, closing(open_status_feeds(one.members(), one.key)) as feeds:
        wait_until(lambda: seen.update(feeds.read()) or seen == {1, 2, 3}, "all feeds work")


def test_silence_at_a_stored_address_is_no_proof_for_a_guard(cluster, key, names):
    names.addresses = {}
    store(key, OTHER, OTHER, OTHER)
    with Client(key=key) as client:
        assert client.status() == []
    [probe] = probe_boards({"pi2": [cluster.endpoint(2, "client")]}).values()
    assert probe.presence is Presence.UNKNOWN


@pytest.mark.parametrize("found", [[], [OTHER]])
@pytest.mark.parametrize("is_stored", [False, True])
def test_an_open_port_at_a_stored_address_stops_a_guard(cluster, tmp_path, found, is_stored):
    """The name fails, or gives the address of a pulled cable."""
    store(tmp_path / "bob.key", *[RIGHT if is_stored else DEAD] * 3)
    config = load_config(cluster.home(1) / "raftpi.toml")
    target = SimpleNamespace(node_id=1, data=tmp_path, is_in_pod=False, read_config=lambda: config)
    with fake_network() as network:
        network.names = dict.fromkeys(HOSTS, found)
        probes = probe_others(target)
    by_name = Presence.OFF if found else Presence.UNKNOWN
    assert {one.presence for one in probes.values()} == {Presence.LISTENS if is_stored else by_name}
    assert bool(OtherBoards(probes).not_off(["pi2", "pi3"], "recover")) == is_stored


@pytest.mark.parametrize("owner", ["this board", "pi2", "pi2 with other ports", "a stranger"])
def test_a_guard_knows_who_has_a_former_address_now(cluster, tmp_path, monkeypatch, owner):
    hints = AddressHints(tmp_path / "known-addresses", may_write=False)
    hints.confirm("pi3.local", RIGHT)
    hints.confirm("pi3.local", DEAD)
    hints.confirm("pi2.local", RIGHT if "pi2" in owner else OTHER)
    assert not presence._is_own(RIGHT)
    monkeypatch.setattr(presence, "_is_own", lambda _: owner == "this board")
    with fake_network():
        pi3 = cluster.endpoint(3, "client")
        pi2 = pi3.replace("pi3", "pi2") if owner == "pi2" else cluster.endpoint(2, "client")
        seen = probe_boards({"pi2": [pi2], "pi3": [pi3]}, [hints])["pi3"].seen
    assert (f"delete {hints.path}" in seen) == (owner in ("a stranger", "pi2 with other ports"))


def test_a_command_says_that_this_computer_has_no_network(key, capsys):
    with fake_network() as network:
        network.interfaces = {}
        assert main(["put", "heater", "on", "--key", str(key), "--timeout", "0.5"]) == 4
    said = capsys.readouterr().err
    assert "this computer is connected to no network" in said
    assert "the name" not in said


@pytest.mark.parametrize("leader", [0, 1])
def test_status_checks_the_names_of_nodes_without_a_leader(key, capsys, monkeypatch, leader):
    store(key, RIGHT, RIGHT, RIGHT)
    survey = connection.survey
    monkeypatch.setattr(
        "raftpi.cli.commands.status.survey",
        lambda *words: [replace(one, leader=leader) for one in survey(*words)],
    )
    with fake_network():
        main(["status", "--key", str(key)])
    assert ("the name pi2.local does not resolve" in capsys.readouterr().err) == (not leader)


@pytest.mark.parametrize("words", [["put", "heater", "on"], ["status"]])
@pytest.mark.slow
def test_a_command_waits_for_a_slow_name_beyond_its_default_timeout(key, names, monkeypatch, words):
    def slow(*_, **__):
        names.end.wait(2.5)
        return [(2, 1, 6, "", (RIGHT, 0))]

    monkeypatch.setattr(socket, "getaddrinfo", slow)
    monkeypatch.setattr(connection, "TIMEOUT_S", 2.0)
    store(key, OTHER, OTHER, OTHER)
    assert main([*words, "--key", str(key)]) == 0


def test_a_watched_status_forgets_a_name_that_resolves_again(key, names, monkeypatch):
    def pause(_):
        wait_until(lambda: not resolver.name_problem("pi3.local"), "the name is looked up again")
        raise KeyboardInterrupt

    names.addresses = {}
    resolver.look_up("pi3.local")
    names.addresses = {"pi3.local": [RIGHT]}
    store(key, RIGHT, RIGHT, RIGHT)
    monkeypatch.setattr("raftpi.cli.commands.status.time", SimpleNamespace(sleep=pause))
    assert main(["status", "--watch", "--key", str(key)]) == 130


@pytest.mark.slow
def test_a_command_does_not_wait_at_its_exit_for_a_lookup(key):
    # An exit handler that is registered first stands in for glibc 2.41.
    program = "import atexit, time; atexit.register(time.sleep, 600)" + PROGRAM
    store(key, "", "", RIGHT)
    command = [sys.executable, "-c", program.format(answer=NEVER_ANSWERS), "get", "no such key"]
    done = subprocess.run([*command, "--key", key], capture_output=True, timeout=30, check=False)
    assert (done.returncode, b"Traceback" in done.stderr) == (1, False), done.stderr
    assert stored(key) == [RIGHT] * 3
