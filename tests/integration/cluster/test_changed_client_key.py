"""Running clients follow their key file. One node is enough, and has no elections."""

# ruff: noqa: TID251  # a client must outlast a time to live, or be idle while its files change

import asyncio
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.cli.commands.one_board import connect_to_board
from raftpi.client import AsyncClient, Client
from raftpi.client.io.connection import KEY_CHECK_US
from raftpi.errors import Unavailable
from raftpi.transport import keys
from raftpi.transport.keys import (
    KeyPair,
    TrustedClient,
    format_key,
    load_client_key,
    make_key_pair,
    write_key,
    write_trust,
)
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until

CHECK_S = 1.5 * KEY_CHECK_US / 1e6


@pytest.fixture
def stopped(tmp_path: Path) -> Iterator[GuardedCluster]:
    cluster = GuardedCluster(tmp_path, [1])
    yield cluster
    cluster.stop()


@pytest.fixture
def cluster(stopped: GuardedCluster) -> GuardedCluster:
    stopped.start([1])
    with Client(key=stopped.key_file("bob"), timeout_s=30) as bob:
        bob.put("ready", "yes")
    return stopped


def trust_as_anna(cluster: GuardedCluster, *pairs: KeyPair) -> None:
    clients = tuple(TrustedClient(name="anna", role="admin", public=one.public) for one in pairs)
    trust = replace(cluster.trust(), clients=clients)
    text = "has reloaded the trusted keys"
    count = cluster.log(1).count(text)
    write_trust(cluster.home(1) / "trusted.toml", trust)
    cluster.reload(1)
    wait_until(lambda: cluster.log(1).count(text) > count, text)
    write_trust(cluster.key_file("anna").with_name("trusted.toml"), trust)


def rotate(cluster: GuardedCluster) -> None:
    new = make_key_pair()
    trust_as_anna(cluster, cluster.clients["anna"], new)
    cluster.key_file("anna").write_text(format_key(new))
    cluster.clients["anna"] = new
    time.sleep(CHECK_S)
    trust_as_anna(cluster, new)


def test_session_watch_and_lock_outlast_new_keys(cluster: GuardedCluster) -> None:
    # One write also waits for the start of a daemon.
    client = Client(key=cluster.key_file("anna"), timeout_s=30)
    with client, client.lock("lock", ttl_s=3) as lock:
        watch = client.watch("a", after=client.put("a", "0"))
        [connection] = client._pool._idle
        session = connection.session
        for has_new_node_key in (False, True):
            assert watch.wait(0.05) is None
            rotate(cluster)
            if has_new_node_key:
                cluster.end(1)
                cluster.nodes[1] = make_key_pair()
                (cluster.home(1) / "keys/node.key").write_text(format_key(cluster.nodes[1]))
                cluster.write_trust(1, cluster.trust())
                write_trust(cluster.key_file("anna").with_name("trusted.toml"), cluster.trust())
                cluster.start([1])
            else:
                time.sleep(3)
                assert lock.is_held
                lock.release()  # a busy machine may need longer for the restart
            revision = client.put("a", "1")
            assert any(event.revision == revision for event in iter(lambda: watch.wait(5), None))
        assert connection.session is session


def test_first_call_of_an_idle_async_client_succeeds(cluster: GuardedCluster) -> None:
    async def use() -> None:
        async with AsyncClient(key=cluster.key_file("anna")) as client:
            revision = await client.put("a", "0")
            rotate(cluster)
            assert await client.members()
            rotate(cluster)
            await client.identify(1)
            rotate(cluster)
            assert await client.timeline(revision)
            waiting = asyncio.ensure_future(client.watch("a", after=revision).wait(10))
            await asyncio.sleep(CHECK_S)
            rotate(cluster)
            await asyncio.sleep(CHECK_S)
            revision = await client.put("a", "1")
            assert (await waiting).revision == revision

    asyncio.run(use())


def test_useless_key_file_leaves_connections_open(cluster: GuardedCluster) -> None:
    path = cluster.key_file("anna")
    stranger = make_key_pair()
    with Client(key=path) as client:
        client.put("a", "0")
        for spoil in (
            lambda: path.write_text(""),
            lambda: path.write_text(format_key(stranger)[:-20]),
            path.unlink,
        ):
            spoil()
            time.sleep(CHECK_S)
            client.put("a", "open connection")
            with Client(cluster.endpoint(1, "client"), key=client.key) as other:
                other.put("a", "new connection")
        write_key(path, stranger)
        time.sleep(CHECK_S)
        client.put("a", "untrusted key")
        cluster.clients["anna"] = stranger
        write_trust(path.with_name("trusted.toml"), cluster.trust({1: make_key_pair()}))
        time.sleep(CHECK_S)
        client.put("a", "files of another cluster")
        trust_as_anna(cluster, stranger)
        time.sleep(CHECK_S)
        client.put("a", "trusted later")


def test_second_thread_sees_a_key_that_the_first_still_reads(
    stopped: GuardedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = load_client_key(stopped.key_file("anna"))
    stopped.key_file("bob").replace(stopped.key_file("anna"))

    def interrupt(*_: object, **__: object) -> KeyPair:
        monkeypatch.undo()
        return key.current_pair

    monkeypatch.setattr(keys, "read_key", interrupt)
    assert key.current_pair == stopped.clients["bob"]


def test_holder_takes_the_first_key_and_keeps_it(stopped: GuardedCluster) -> None:
    config = stopped.home(1) / "raftpi.toml"
    secure = config.read_text()
    insecure = secure.replace("\nkeys =", "\n# keys =")

    def restart(text: str) -> None:
        config.write_text(text)
        stopped.end(1)
        stopped.start([1])

    config.write_text(insecure)
    with connect_to_board(str(config)) as client:  # no Unix socket exists yet
        stopped.start([1])
        with client.lock("before", ttl_s=2):
            time.sleep(0.1)
        restart(secure)
        wait_until(lambda: stopped.statuses(1), "the node answers")
        with pytest.raises(Unavailable):
            client.members()
        write_key(config.with_name("client.key"), stopped.clients["anna"])
        with client.lock("after", ttl_s=2) as lock:
            time.sleep(2)
            assert lock.is_held
        restart(insecure)
        with Client(stopped.endpoint(1, "client"), timeout_s=30) as plain:
            plain.put("a", "0")
        with pytest.raises(Unavailable):
            client.members()
