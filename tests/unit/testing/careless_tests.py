"""A user's tests that leave disorder behind. test_plugin.py runs them in this order."""

import asyncio
import functools
import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from raftpi.client import AsyncClient, Client
from raftpi.errors import Timeout, Unavailable
from raftpi.testing import Cluster


@functools.cache
def kept_client():
    return Client(timeout_s=30)


@pytest.fixture(scope="module", autouse=True)
def closed_at_the_end():
    yield
    kept_client().close()


@pytest.fixture(autouse=True)
def begins_in_order(raftpi_client):
    assert (raftpi_client.list(), raftpi_client.locks()) == ([], [])
    assert raftpi_client.history("", prefix=True).changes == ()
    assert sorted(node.name for node in raftpi_client.status()) == ["pi1", "pi2", "pi3"]
    assert max(node.voter_count for node in raftpi_client.status()) == 3
    kept_client().put("kept", "1")
    assert raftpi_client.delete("kept")


def test_everything_finds_the_test_cluster(raftpi_cluster, raftpi_client):
    async def put():
        async with AsyncClient() as client:
            await client.put("async", "1")

    asyncio.run(put())
    subprocess.run([sys.executable, "-m", "raftpi", "put", "command", "1"], check=True)
    assert [entry.key for entry in raftpi_client.list()] == [b"async", b"command"]
    assert isinstance(raftpi_cluster, Cluster)
    os.environ["RAFTPI_ENDPOINTS"] = "changed by a test"


def test_keys_and_locks_are_left(raftpi_client):
    with Client() as client:
        client.put(b"\xff", "1", ttl_s=600)
        client.put(b"\0", "1")
    kept_client().lock("heater", 600).acquire()
    threading.Thread(target=kept_client().lock("heater", 600).acquire, daemon=True).start()
    while raftpi_client.locks()[0].waiting_count == 0:
        pass


def test_no_majority_is_left(raftpi_cluster, raftpi_client):
    raftpi_client.put("left", "1")
    assert raftpi_cluster.kill_leader() != raftpi_cluster.pause_leader()
    with Client(timeout_s=0.5) as client, pytest.raises((Timeout, Unavailable)):
        client.put("lost", "1")


def test_a_node_outlives_the_thread_that_started_it(raftpi_cluster, raftpi_client):
    raftpi_client.put("stays", "1")
    raftpi_cluster.kill_leader()
    healer = threading.Thread(target=raftpi_cluster.heal)
    healer.start()
    healer.join()
    assert raftpi_client.get("stays").value == b"1"
    assert len(raftpi_client.status()) == 3


def test_a_member_is_removed(raftpi_client):
    follower = next(node for node in raftpi_client.status() if node.role == "follower")
    raftpi_client.change_members("remove", follower.name)


def test_data_is_damaged(raftpi_cluster):
    data = Path(os.environ["RAFTPI_DIR"], raftpi_cluster.kill_leader(), "data")
    for path in data.rglob("*"):
        if path.is_file():
            path.write_bytes(b"damaged" * 1000)


def test_the_last_one_begins_in_order_too(raftpi_client):
    assert raftpi_client.put("last", "1", revision=0)
