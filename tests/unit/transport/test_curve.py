"""Encryption and keys, with real CURVE connections over the loopback interface."""

from collections.abc import Callable, Iterator

import pytest
import zmq

from raftpi.attribution import pack_key
from raftpi.transport.client_protocol import CallerRole
from raftpi.transport.client_socket import ClientFrame, ClientSocket, sender_by_key
from raftpi.transport.curve import (
    REPORT_LIMIT_COUNT,
    Credentials,
    RefusedConnection,
    ZapAuthenticator,
)
from raftpi.transport.curve_client import encrypt_client
from raftpi.transport.keys import KeyPair, Trust, make_key_pair
from raftpi.transport.peer_sockets import PeerFrame, PeerSockets
from raftpi.transport.sockets import ConnectionMonitor, Context, Socket, connect, set_common
from raftpi.transport.status_feed import StatusPublisherSocket
from tests.support.ports import closed_endpoint
from tests.support.waiting import wait_for
from tests.unit.transport.conftest import KeepingContext
from tests.unit.transport.trusted import Keys, node

ANY_PORT = "tcp://127.0.0.1:*"


@pytest.fixture(scope="module")
def keys() -> Keys:
    return Keys()


class EncryptedNode:
    """The sockets of node 1. Its ZAP authenticator answers during `until`."""

    def __init__(self, context: Context, keys: Keys) -> None:
        self.credentials = keys.of(1)
        self.zap = ZapAuthenticator(context, lambda: self.credentials.trust)
        self.client_socket = ClientSocket(
            context,
            bind=ANY_PORT,
            sender=sender_by_key(lambda: self.credentials),
            credentials=self.credentials,
        )
        self.peers = PeerSockets(
            context, own_node_id=1, bind=ANY_PORT, peers={}, credentials=self.credentials
        )
        self.feed = StatusPublisherSocket(context, bind=ANY_PORT, credentials=self.credentials)
        self.refusals: list[RefusedConnection] = []

    def until(self, done: Callable[[], object]) -> None:
        def turn() -> bool:
            self.refusals += self.zap.answer()
            self.feed.poll_subscriptions()
            return bool(done())

        wait_for(turn)

    def trust(self, trust: Trust) -> None:
        self.credentials = Credentials(own=self.credentials.own, trust=trust)
        self.peers.set_credentials(self.credentials)


@pytest.fixture
def encrypted(context: Context, keys: Keys) -> EncryptedNode:
    return EncryptedNode(context, keys)


@pytest.fixture
def other_context() -> Iterator[Context]:
    """The ZeroMQ context of another process."""
    context = KeepingContext()
    yield context
    context.destroy(linger=0)


def connect_client(context: Context, endpoint: str, own: KeyPair | None, server_key: str) -> Socket:
    """Connect a DEALER, with the key `own` or without encryption, and send a request."""
    socket: Socket = context.socket(zmq.DEALER)
    set_common(socket)
    if own is not None:
        encrypt_client(socket, own, server_key)
    socket.connect(endpoint)
    socket.send(b"request")
    return socket


def first_request(encrypted: EncryptedNode) -> ClientFrame:
    frames: list[ClientFrame] = []

    def arrived() -> bool:
        frames.extend(encrypted.client_socket.receive(10))
        return bool(frames)

    encrypted.until(arrived)
    return frames[0]


@pytest.mark.parametrize(
    ("who", "standing", "name"),
    [("admin", CallerRole.ADMIN, "anna"), ("ordinary", CallerRole.ORDINARY, "bob")],
)
def test_a_trusted_client_has_the_role_and_name_of_its_key(
    encrypted: EncryptedNode,
    keys: Keys,
    other_context: Context,
    who: str,
    standing: CallerRole,
    name: str,
) -> None:
    client = connect_client(
        other_context,
        encrypted.client_socket.endpoint,
        getattr(keys, who),
        encrypted.credentials.own.public,
    )
    identity, *rest = first_request(encrypted)
    assert rest == [b"request", standing, pack_key(name, is_admin=who == "admin")]
    assert encrypted.client_socket.send([(identity, b"reply")]) == []
    assert client.poll(5000)
    assert client.recv() == b"reply"
    assert encrypted.refusals == []


def test_a_key_that_is_not_trusted_is_refused_and_reported_once(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    for _ in range(2):
        connect_client(
            other_context,
            encrypted.client_socket.endpoint,
            keys.stranger,
            encrypted.credentials.own.public,
        )
    encrypted.until(lambda: encrypted.zap.counters()["connections refused by key"] >= 2)
    assert [refusal.public for refusal in encrypted.refusals] == [keys.stranger.public]
    assert encrypted.refusals[0].address == "127.0.0.1"
    assert "not among the trusted" in encrypted.refusals[0].reason
    assert encrypted.client_socket.receive(10) == []


def test_a_refused_ipv4_address_is_shown_as_usual_if_the_node_listens_on_every_address(
    encrypted: EncryptedNode, keys: Keys, context: Context, other_context: Context
) -> None:
    everywhere = ClientSocket(context, bind="tcp://*:*", credentials=encrypted.credentials)
    endpoint = f"tcp://127.0.0.1:{everywhere.endpoint.rpartition(':')[2]}"
    connect_client(other_context, endpoint, keys.stranger, encrypted.credentials.own.public)
    encrypted.until(lambda: encrypted.refusals)
    assert encrypted.refusals[0].address == "127.0.0.1"


def test_connections_without_encryption_are_refused(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    for endpoint in (encrypted.client_socket.endpoint, encrypted.peers.endpoint):
        connect_client(other_context, endpoint, None, "")
    # When a later connection has succeeded, the others had enough time.
    connect_client(
        other_context,
        encrypted.client_socket.endpoint,
        keys.admin,
        encrypted.credentials.own.public,
    )
    assert first_request(encrypted)[2] is CallerRole.ADMIN
    assert encrypted.client_socket.receive(10) == []
    assert encrypted.peers.receive(10) == []


def test_a_client_that_expects_another_server_key_sends_nothing(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    connect_client(
        other_context, encrypted.client_socket.endpoint, keys.admin, keys.nodes[2].public
    )
    connect_client(
        other_context,
        encrypted.client_socket.endpoint,
        keys.ordinary,
        encrypted.credentials.own.public,
    )
    assert first_request(encrypted)[2] is CallerRole.ORDINARY
    assert encrypted.client_socket.receive(10) == []


def test_client_keys_and_node_keys_are_not_interchangeable(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    own = encrypted.credentials.own.public
    connect_client(other_context, encrypted.peers.endpoint, keys.admin, own)
    connect_client(other_context, encrypted.client_socket.endpoint, keys.nodes[2], own)
    encrypted.until(lambda: len(encrypted.refusals) >= 2)
    reasons = sorted(refusal.reason for refusal in encrypted.refusals)
    assert "no member" in reasons[0]
    assert "member's key" in reasons[1]
    assert encrypted.peers.receive(10) == []
    assert encrypted.client_socket.receive(10) == []


def test_a_received_frame_has_the_node_id_of_its_key(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    two = PeerSockets(
        other_context,
        own_node_id=2,
        bind=ANY_PORT,
        peers={1: encrypted.peers.endpoint},
        credentials=keys.of(2),
    )
    frames: list[PeerFrame] = []

    def arrived() -> bool:
        two.send(1, b"hello", False)
        frames.extend(encrypted.peers.receive(10))
        return bool(frames)

    encrypted.until(arrived)
    assert frames[0].node_id == 2
    assert frames[0].data == b"hello"
    two.close()


def test_subscribers_need_a_key(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    def listen(own: KeyPair) -> Socket:
        socket: Socket = other_context.socket(zmq.SUB)
        set_common(socket)
        encrypt_client(socket, own, encrypted.credentials.own.public)
        socket.setsockopt(zmq.SUBSCRIBE, b"")
        socket.connect(encrypted.feed.endpoint)
        return socket

    stranger = listen(keys.stranger)
    encrypted.until(lambda: encrypted.refusals)
    assert not encrypted.feed.has_subscribers
    subscriber = listen(keys.ordinary)
    encrypted.until(lambda: encrypted.feed.has_subscribers)
    encrypted.feed.publish(b"status")
    assert subscriber.poll(5000)
    assert subscriber.recv() == b"status"
    assert not stranger.poll(0)


def test_requests_with_a_key_that_is_no_longer_trusted_are_dropped(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    client = connect_client(
        other_context,
        encrypted.client_socket.endpoint,
        keys.admin,
        encrypted.credentials.own.public,
    )
    first_request(encrypted)
    trust = encrypted.credentials.trust
    encrypted.trust(Trust(nodes=trust.nodes, clients=trust.clients[1:]))
    client.send(b"again")
    encrypted.until(
        lambda: (
            encrypted.client_socket.receive(10) or _count(encrypted, "requests no longer trusted")
        )
    )
    assert _count(encrypted, "requests no longer trusted") == 1


def test_a_member_whose_key_becomes_trusted_can_connect_without_a_restart(
    encrypted: EncryptedNode, keys: Keys, other_context: Context
) -> None:
    newcomer = make_key_pair()
    two = PeerSockets(
        other_context,
        own_node_id=2,
        bind=ANY_PORT,
        peers={1: encrypted.peers.endpoint},
        credentials=Credentials(own=newcomer, trust=keys.trust()),
    )
    encrypted.until(lambda: encrypted.zap.counters()["connections refused by key"] >= 3)
    assert len(encrypted.refusals) == 1
    trust = encrypted.credentials.trust
    others = tuple(n for n in trust.nodes if n.id != 2)
    encrypted.trust(Trust(nodes=(*others, node(2, newcomer.public)), clients=trust.clients))

    def arrived() -> bool:
        two.send(1, b"hello", False)
        return any(frame.node_id == 2 for frame in encrypted.peers.receive(10))

    encrypted.until(arrived)
    two.close()


def test_a_peer_with_a_new_key_gets_a_new_connection(context: Context, keys: Keys) -> None:
    sockets = PeerSockets(
        context,
        own_node_id=1,
        bind=ANY_PORT,
        peers={2: closed_endpoint(), 3: closed_endpoint()},
        credentials=keys.of(1),
    )
    trust = keys.trust()
    changed = Trust(
        nodes=(*trust.nodes[:1], node(2, keys.stranger.public), trust.nodes[2]),
        clients=trust.clients,
    )
    assert sockets.set_credentials(Credentials(own=keys.nodes[1], trust=changed)) == [2]
    assert sockets.set_credentials(Credentials(own=keys.nodes[1], trust=changed)) == []
    sockets.close()


def test_only_a_limited_number_of_refused_keys_is_reported(context: Context, keys: Keys) -> None:
    zap = ZapAuthenticator(context, keys.trust)
    libzmq: Socket = context.socket(zmq.DEALER)
    libzmq.connect("inproc://zeromq.zap.01")
    reported: list[RefusedConnection] = []
    for number in range(REPORT_LIMIT_COUNT + 20):
        key = number.to_bytes(32, "big")
        parts = [b"", b"1.0", b"7", b"raftpi-client", b"10.0.0.9", b"", b"CURVE", key]
        libzmq.send_multipart(parts)
        wait_for(lambda: reported.extend(zap.answer()) or libzmq.poll(0))
        assert libzmq.recv_multipart()[3] == b"400"
    assert len(reported) == REPORT_LIMIT_COUNT
    assert zap.counters()["connections refused by key"] == REPORT_LIMIT_COUNT + 20
    zap.close()


@pytest.mark.parametrize(
    "parts",
    [
        [b"nonsense"],
        [b""],
        [b"", b"1.0", b"7", b"raftpi-client", b"10.0.0.9"],
        [b"", b"1.0", b"7", b"raftpi-client", b"10.0.0.9", b"", b"NULL"],
        [b"", b"1.0", b"7", b"raftpi-client", b"10.0.0.9", b"", b"CURVE", b"short"],
        [b"", b"2.0", b"7", b"raftpi-client", b"10.0.0.9", b"", b"CURVE", bytes(32)],
        [b"", b"1.0", b"7", b"", b"10.0.0.9", b"", b"CURVE", bytes(32)],
    ],
)
def test_malformed_questions_of_zap_are_not_answered_with_ok(
    context: Context, keys: Keys, parts: list[bytes]
) -> None:
    zap = ZapAuthenticator(context, keys.trust)
    libzmq: Socket = context.socket(zmq.DEALER)
    libzmq.connect("inproc://zeromq.zap.01")
    libzmq.send_multipart(parts)
    wait_for(lambda: zap.answer() or sum(zap.counters().values()))
    if libzmq.poll(0):
        assert libzmq.recv_multipart()[3] == b"400"
    zap.close()


def _count(encrypted: EncryptedNode, name: str) -> int:
    return encrypted.client_socket.counters()[name]


def test_without_an_authenticator_all_connections_are_refused(
    context: Context, keys: Keys, other_context: Context
) -> None:
    """By default, libzmq would accept any key then; the enforced domain prevents that."""
    credentials = keys.of(1)
    client_socket = ClientSocket(
        context, bind=ANY_PORT, sender=sender_by_key(lambda: credentials), credentials=credentials
    )
    watched: Socket = other_context.socket(zmq.DEALER)
    events = ConnectionMonitor(other_context, watched, watch_failures=True)
    encrypt_client(watched, keys.admin, credentials.own.public)
    connect(watched, client_socket.endpoint, again=False)
    wait_for(lambda: events.drain() or events.handshake_failed_count)
    assert not events.connected
    assert client_socket.receive(10) == []
    events.close()
