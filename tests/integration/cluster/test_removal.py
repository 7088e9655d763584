"""Real daemons: a key and a token that are removed on some boards stop working on all."""

import pytest

from raftpi.client import Client
from raftpi.config.removed_file import RemovedTokens
from raftpi.errors import RaftpiError, Timeout, Unavailable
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
