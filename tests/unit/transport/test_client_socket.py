"""The socket for clients, on the loopback interface."""

from pathlib import Path

import pytest
import zmq

from raftpi.attribution import NO_KEY
from raftpi.errors import StorageFailure
from raftpi.transport.client_protocol import CallerRole
from raftpi.transport.client_socket import (
    ANYBODY,
    ClientFrame,
    ClientSocket,
    Sender,
    SenderOf,
    is_loopback,
    sender_by_address,
)
from raftpi.transport.sockets import CLIENT_HEARTBEAT_IVL_MS, CLIENT_HWM, Context
from tests.support.waiting import wait_for

ANY_PORT = "tcp://127.0.0.1:*"


def dealer(context: Context, endpoint: str) -> "zmq.Socket[bytes]":
    socket: zmq.Socket[bytes] = context.socket(zmq.DEALER)
    socket.connect(endpoint)
    return socket


def receive_count(client_socket: ClientSocket, count: int) -> list[ClientFrame]:
    """Wait for `count` requests and return them."""
    got: list[ClientFrame] = []

    def enough() -> bool:
        got.extend(client_socket.receive(10))
        return len(got) >= count

    wait_for(enough, [client_socket.receiving_socket])
    return got


def test_each_client_gets_the_reply_to_its_request(context: Context) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT)
    ann, bob = dealer(context, client_socket.endpoint), dealer(context, client_socket.endpoint)
    ann.send(b"from ann")
    bob.send(b"from bob")
    for identity, data, standing, key in receive_count(client_socket, 2):
        assert (standing, key) == (CallerRole.OPEN, NO_KEY)
        assert client_socket.send([(identity, b"to " + data[5:])]) == []
    assert ann.poll(5000)
    assert ann.recv() == b"to ann"
    assert bob.poll(5000)
    assert bob.recv() == b"to bob"


@pytest.mark.parametrize("sender", [ANYBODY, sender_by_address])
def test_messages_of_several_parts_are_counted_and_dropped(
    context: Context, sender: Sender | SenderOf
) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT, sender=sender)
    client = dealer(context, client_socket.endpoint)
    client.send_multipart([b"", b"x"])
    client.send_multipart([b"a", b"b", b"c"])
    client.send(b"sound")
    assert [data for _, data, _, _ in receive_count(client_socket, 1)] == [b"sound"]
    assert client_socket.counters()["requests malformed"] == 2


@pytest.mark.parametrize("sender", [ANYBODY, sender_by_address])
def test_is_drained_is_true_only_after_an_empty_receive(
    context: Context, sender: Sender | SenderOf
) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT, sender=sender)
    client = dealer(context, client_socket.endpoint)
    client.send_multipart([b"a", b"b"])  # malformed, but it counts
    client.send(b"sound")
    for frame_count in (0, 1):
        assert client_socket.receiving_socket.poll(5000)
        assert len(client_socket.receive(1)) == frame_count
        assert not client_socket.is_drained
    assert client_socket.receive(1) == []
    assert client_socket.is_drained


def test_malformed_messages_count_towards_the_limit_of_receive(context: Context) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT)
    client = dealer(context, client_socket.endpoint)
    for _ in range(3):
        client.send_multipart([b"a", b"b"])
    client.send(b"sound")
    wait_for(
        lambda: client_socket.receive(1) or client_socket.counters()["requests malformed"] >= 1
    )
    malformed = client_socket.counters()["requests malformed"]
    assert malformed == 1
    assert [data for _, data, _, _ in wait_for(lambda: client_socket.receive(10))] == [b"sound"]


@pytest.mark.parametrize("scheme", ["tcp", "ipc"])
def test_a_program_on_this_machine_has_the_local_role(
    context: Context, scheme: str, tmp_path: Path
) -> None:
    endpoint = ANY_PORT if scheme == "tcp" else f"ipc://{tmp_path}/client_socket"
    client_socket = ClientSocket(context, bind=endpoint, sender=sender_by_address)
    client = dealer(context, client_socket.endpoint)
    client.send(b"x")
    [(_, data, standing, key)] = wait_for(
        lambda: client_socket.receive(10), [client_socket.receiving_socket]
    )
    assert data == b"x"
    assert (standing, key) == (CallerRole.LOCAL, NO_KEY)


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("127.0.0.1", True),
        ("127.8.9.1", True),
        ("::1", True),
        ("::ffff:127.0.0.1", True),
        ("localhost:0:0:12", True),
        ("192.168.1.9", False),
        ("::ffff:192.168.1.9", False),
        ("fe80::1", False),
        ("", False),
    ],
)
def test_loopback_addresses_are_recognized(address: str, expected: bool) -> None:
    assert is_loopback(address) is expected


def test_replies_to_clients_that_are_gone_are_counted(context: Context) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT)
    client = dealer(context, client_socket.endpoint)
    client.send(b"x")
    [(identity, *_)] = wait_for(lambda: client_socket.receive(10), [client_socket.receiving_socket])
    client.close(linger=0)
    wait_for(lambda: client_socket.send([(identity, b"answer")]))
    assert client_socket.send([(b"nobody", b"answer")]) == [(b"nobody", b"answer")]
    assert client_socket.counters()["replies dropped"] >= 2


def test_a_client_that_does_not_read_fills_a_bounded_queue(context: Context) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT)
    client: zmq.Socket[bytes] = context.socket(zmq.DEALER)
    client.setsockopt(zmq.RCVHWM, 1)
    client.connect(client_socket.endpoint)
    client.send(b"x")
    [(identity, *_)] = wait_for(lambda: client_socket.receive(10), [client_socket.receiving_socket])
    sent_count = 0
    while not client_socket.counters()["replies dropped"]:
        assert not client_socket.send([(identity, bytes(64 * 1024))])  # it has not gone
        sent_count += 1
        assert sent_count <= CLIENT_HWM + 400  # and the kernel's buffers


def test_a_port_in_use_is_named(context: Context) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT)
    with pytest.raises(StorageFailure, match="ss -ltnp"):
        ClientSocket(context, bind=client_socket.endpoint)


def test_heartbeats_to_clients_are_rare(context: Context) -> None:
    client_socket = ClientSocket(context, bind=ANY_PORT)
    assert client_socket.receiving_socket.getsockopt(zmq.HEARTBEAT_IVL) == CLIENT_HEARTBEAT_IVL_MS
    assert (
        client_socket.receiving_socket.getsockopt(zmq.HEARTBEAT_TIMEOUT) > CLIENT_HEARTBEAT_IVL_MS
    )
    client_socket.close()
