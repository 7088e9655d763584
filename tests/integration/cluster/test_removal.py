"""Real daemons: a key and a token that are removed on some boards stop working on all."""

import subprocess
import sys
from http.client import HTTPConnection

import pytest

from raftpi.client import Client
from raftpi.config.removed_file import RemovedTokens
from raftpi.errors import RaftpiError, Timeout, Unavailable
from raftpi.transport.keys import write_key
from raftpi.web.tokens import add_token, find_token
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

GUEST = "ab" * 32


@pytest.fixture
def guarded(tmp_path):
    cluster = GuardedCluster(tmp_path, timing="wifi")
    cluster.start()
    yield cluster
    cluster.stop()


def is_accepted(guarded, name):
    """Return whether pi3 answers a client, or None if that is not clear yet."""
    with Client(guarded.endpoint(3, "client"), key=guarded.key_file(name), timeout_s=1) as client:
        try:
            client.read_node(node=3, prefix="", take=lambda _: None, stale=True)
        except (Timeout, Unavailable) as error:
            return False if "accept this key" in str(error) else None
    return True


def refuses_guest(home):
    gateway = RemovedTokens(trusted=home / "trusted.toml", runtime=home / "run", data=home / "data")
    return GUEST in gateway


def wait_for_access(guarded, **expected):
    def is_so():
        return {name: is_accepted(guarded, name) for name in expected} == expected

    wait_until(is_so, f"pi3 accepts {expected}", 60)


@pytest.mark.soak
def test_a_board_that_was_off_refuses_them_until_they_are_given_back(guarded):
    home = guarded.home(3)
    wait_for_access(guarded, anna=True, bob=True)
    guarded.end(3)
    removed = guarded.home(1) / "removed.txt"
    removed.write_text(f"{guarded.clients['bob'].public}\n{GUEST}\n")
    wait_until(lambda: "refuses the key bob" in guarded.log(2), "pi2 has heard of it")
    assert "refuses the key bob: it is in the removed.txt of pi1" in guarded.log(2)
    assert not refuses_guest(home)

    guarded.start([3])
    wait_for_access(guarded, anna=True, bob=False)
    assert refuses_guest(home)

    for node_id in (1, 2, 3):
        guarded.end(node_id)
    (home / "run/heard-removals").unlink()
    guarded.start([3])
    wait_for_access(guarded, bob=False)
    assert refuses_guest(home)

    removed.unlink()
    guarded.start([1, 2])
    wait_for_access(guarded, anna=True, bob=True)
    assert not refuses_guest(home)


def test_an_open_watch_ends(guarded):
    with (
        Client(key=guarded.key_file("anna"), timeout_s=30) as anna,
        Client(key=guarded.key_file("bob"), timeout_s=30) as bob,
    ):
        anna.put("door", "1")
        with bob.watch("door") as watch:
            (guarded.home(1) / "removed.txt").write_text(guarded.clients["bob"].public)
            wait_until(
                lambda: all("refuses the key bob" in guarded.log(i) for i in (1, 2, 3)),
                "all have heard of it",
            )
            anna.put("door", "2")
            with pytest.raises(RaftpiError, match="the key bob"):
                next(watch)


@pytest.fixture
def gateway(guarded):
    """Run the gateway of pi3. Yield a function that returns the status of a user's write."""
    home, port = guarded.home(3), guarded.base_port + 5  # of a node that is not there
    tokens, config = home / "tokens.toml", home / "raftpi.toml"
    secrets = {name: add_token(tokens, name, "admin") for name in ("owner", "ex")}
    write_key(home / "client.key", guarded.clients["anna"])
    web = f'[web]\nlisten = "127.0.0.1:{port}"\ntokens = "{tokens}"\n'
    (home / "web.toml").write_text(config.read_text() + web)
    command = [sys.executable, "-m", "raftpi", "web", "--config", str(home / "web.toml")]

    def put_as(name):
        connection = HTTPConnection("127.0.0.1", port, timeout=20)
        try:
            connection.request("PUT", "/v1/kv/k", "v", {"Authorization": f"Bearer {secrets[name]}"})
            return connection.getresponse().status
        except ConnectionRefusedError:
            return None
        finally:
            connection.close()

    with subprocess.Popen(command) as process:
        yield put_as
        process.kill()


def test_a_gateway_without_its_daemon_learns_from_the_other_nodes(guarded, gateway):
    def wait_for_ex(status):
        wait_until(lambda: gateway("ex") == status, f"ex gets {status}", 60)
        wait_until(lambda: gateway("owner") == 200, "the owner can write", 60)

    removed = guarded.home(1) / "removed.txt"
    ex = find_token(guarded.home(3) / "tokens.toml", "ex").sha256
    wait_for_ex(200)
    guarded.end(3)
    removed.write_text(ex)
    wait_for_ex(401)

    guarded.start([3])
    wait_until(lambda: (guarded.home(3) / "run/heard-removals").exists(), "pi3 has heard", 60)
    assert gateway("ex") == 401
    guarded.end(3)
    removed.unlink()
    wait_for_ex(200)
