"""More connections than a node accepts: it goes on, and says why it refuses them."""

import resource
from contextlib import suppress

import pytest
import zmq

from raftpi.client import Client
from raftpi.errors import Timeout, Unavailable
from raftpi.transport.connection_limit import (
    NETWORK_SHARE,
    STORAGE_COUNT,
    WANTED_COUNT,
)
from tests import ROOT
from tests.integration.cluster.conftest import make_cluster as make_cluster  # a fixture
from tests.support.waiting import wait_until

# What the daemon itself needs: sockets, files, pipes.
OWN_COUNT = 64
CLIENT_COUNT = int((WANTED_COUNT - STORAGE_COUNT) * NETWORK_SHARE) - OWN_COUNT
TABLE = {"client connections": f"about {CLIENT_COUNT:,} for each board"}

DESCRIPTOR_COUNT = 160
NETWORK_COUNT = int(DESCRIPTOR_COUNT * NETWORK_SHARE)
VALUE = b"x" * 1_000_000


@pytest.fixture
def crowd():
    """Return a function that opens idle connections, as a program does that never closes them."""
    context = zmq.Context()
    context.set(zmq.MAX_SOCKETS, 4096)

    def connect(endpoint, count):
        sockets = [context.socket(zmq.DEALER) for _ in range(count)]
        for socket in sockets:
            socket.connect(endpoint)
        return sockets

    yield connect
    context.destroy(linger=0)


def is_refused(endpoints):
    """Return whether a new client is told that there are too many."""
    with Client(endpoints, timeout_s=1) as client, suppress(Timeout):
        try:
            client.put("above", "the limit")
        except Unavailable as error:
            return "too many clients are connected" in str(error)
    return False


@pytest.mark.slow
def test_idle_connections_stop_neither_the_log_nor_local_programs(make_cluster, crowd):
    cluster = make_cluster(1)
    cluster.start()
    [node] = cluster.nodes
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.prlimit(cluster.pid(node.id), resource.RLIMIT_NOFILE, (DESCRIPTOR_COUNT, most))
    local = f"ipc://{cluster.home(node.id)}/run/client.sock"
    with Client(cluster.endpoints()) as early:
        early.put("before", "1")
        below = crowd(node.client, NETWORK_COUNT - OWN_COUNT)
        with Client(cluster.endpoints()) as one_more:
            one_more.put("below", "the limit")
        above = []
        wait_until(
            lambda: above.extend(crowd(node.client, 10)) or is_refused(cluster.endpoints()),
            "a client is refused",
        )
        for number in range(20):  # the log needs new files
            early.put(f"large{number}", VALUE)
        with Client(local) as on_the_board:
            assert on_the_board.get("below").value == b"the limit"
        for socket in below + above:
            socket.close(linger=0)
        with Client(cluster.endpoints()) as late:
            late.put("above", "the limit")
    assert "file descriptors are in use" in cluster.log(node.id).read_text()


def test_the_unit_has_the_descriptors_that_the_daemon_wants():
    unit = (ROOT / "systemd/raftpi.service").read_text()
    assert f"\nLimitNOFILE={WANTED_COUNT}\n" in unit
