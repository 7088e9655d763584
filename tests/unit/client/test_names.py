"""Endpoints with host names, which are resolved outside of libzmq."""

import threading
from collections.abc import Iterator

import pytest
import zmq

from raftpi.client import Client, Offline
from raftpi.client.io.connection import NodeConnections
from raftpi.errors import Unavailable
from raftpi.transport import resolver
from tests.support.clocks import within_virtual
from tests.support.fake_node import FakeCluster
from tests.support.name_server import SILENT, NameServer, name_server
from tests.support.ports import free_port
from tests.unit.client.async_adapter import MakeClient


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> Iterator[NameServer]:
    with name_server(monkeypatch) as server:
        yield server


def named(endpoint: str, name: str) -> str:
    return f"tcp://{name}:{endpoint.rpartition(':')[2]}"


@pytest.mark.parametrize("addresses", [[], SILENT])
def test_a_dead_name_delays_no_call(
    cluster: FakeCluster, names: NameServer, addresses: list[str] | str, make_client: MakeClient
) -> None:
    names.addresses = {"pi2": ["127.0.0.1"], "pi3": ["127.0.0.1"], "pi1": addresses}
    cluster.leader = 2
    given = [named(node.endpoint, f"pi{i}") for i, node in cluster.nodes.items()]
    with make_client(given, timeout_s=30) as client, within_virtual(1.0):
        client.put("k", "v")
        assert client.get("k").value == b"v"
        assert len(client.members()) == 3


@pytest.mark.parametrize(
    ("addresses", "reason"),
    [
        ([], "the name pi1.lan has no address"),
        (SILENT, "the name pi1.lan does not resolve in time"),
    ],
)
@pytest.mark.slow
def test_the_reason_names_the_name_that_was_not_resolved(
    names: NameServer, addresses: list[str] | str, reason: str, make_client: MakeClient
) -> None:
    names.addresses = {"pi1.lan": addresses}
    with make_client("pi1.lan:7201", timeout_s=1.7) as client:
        with pytest.raises(Unavailable, match=f"no connection to tcp://pi1.lan:7201: {reason}"):
            client.put("k", "v")
        with pytest.raises(Unavailable, match=reason):
            client.members()


def test_all_addresses_of_a_name_are_tried(
    cluster: FakeCluster, names: NameServer, make_client: MakeClient
) -> None:
    names.addresses = {"pi1": ["::1", "127.0.0.9", "127.0.0.1"]}
    with make_client(named(cluster.endpoints[0], "pi1")) as client:
        client.put("k", "v")


def test_a_name_that_appears_later_is_found(
    cluster: FakeCluster, names: NameServer, make_client: MakeClient
) -> None:
    def appear(_reason: str = "") -> None:
        names.addresses = {"pi1": ["127.0.0.1"]}

    timer = threading.Timer(0.3, appear)
    timer.start()
    with make_client(named(cluster.endpoints[0], "pi1")) as client:
        client.put("k", "v")
    timer.join()


def test_a_board_is_found_at_its_new_address(cluster: FakeCluster, names: NameServer) -> None:
    names.addresses = {"pi1": ["127.0.0.2"]}
    context = cluster.context
    old, new = context.socket(zmq.ROUTER), context.socket(zmq.ROUTER)
    port = free_port()
    old.bind(f"tcp://127.0.0.2:{port}")
    connections = NodeConnections(context)
    endpoint = f"tcp://pi1:{port}"
    try:
        send(connections, endpoint, old)
        names.addresses = {"pi1": ["127.0.0.3"]}
        new.bind(f"tcp://127.0.0.3:{port}")
        old.close(linger=0)
        send(connections, endpoint, new)
    finally:
        connections.close()
        old.close(linger=0)
        new.close(linger=0)


def send(connections: NodeConnections, endpoint: str, router: "zmq.Socket[bytes]") -> None:
    """Send requests until one arrives at this node."""
    for number in range(1000):
        connections.send(endpoint, number, b"x", 0)
        connections.poll(10, 0)
        if router.poll(0):
            return
    raise AssertionError(endpoint)


def test_a_known_address_is_used_while_no_name_server_answers(
    cluster: FakeCluster, names: NameServer
) -> None:
    names.addresses = {"pi1": ["127.0.0.1"]}
    with Client(named(cluster.endpoints[0], "pi1")) as client:
        client.put("k", "v")
        names.addresses = {"pi1": SILENT}
        client._pool._idle[0]._connections._drop(named(cluster.endpoints[0], "pi1"))
        with within_virtual(1.0):
            client.put("k", "w")


def test_a_survey_lists_a_member_without_an_address(
    cluster: FakeCluster, names: NameServer, make_client: MakeClient
) -> None:
    names.addresses = {"pi1": SILENT}
    with make_client([named(cluster.endpoints[0], "pi1")], timeout_s=0.3) as client:
        assert client.survey() == [
            Offline(id=0, name="", endpoint=named(cluster.endpoints[0], "pi1"))
        ]


@pytest.mark.parametrize("failure", [[], SILENT])
def test_without_a_name_server_a_new_client_uses_what_the_process_has_found(
    cluster, names, failure, make_client
):
    names.addresses = {"pi1": ["127.0.0.1"]}
    resolver.look_up("pi1")
    names.addresses = {"pi1": failure}
    with make_client(named(cluster.endpoints[0], "pi1")) as client:
        client.put("k", "v")
        assert client.get("k").value == b"v"


def test_a_new_client_does_not_write_to_the_former_address_of_a_name(cluster, names, make_client):
    names.addresses = {"pi1": ["127.0.0.1"]}
    resolver.look_up("pi1")
    names.addresses = {"pi1": ["127.0.0.9"]}
    endpoint = named(cluster.endpoints[0], "pi1")
    with make_client(endpoint, timeout_s=0.2) as client, pytest.raises(Unavailable):
        client.put("k", "v")
