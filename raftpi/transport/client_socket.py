"""The socket through which a node receives requests of clients and sends replies.

No call waits: a client that is gone or does not read loses its replies. Each request comes with the
`CallerRole` of the connection that carried it, or with the `Rights` of its key.
"""

from collections.abc import Callable, Sequence

import zmq

from raftpi.attribution import NO_KEY, pack_key
from raftpi.formats.endpoint import IPV4
from raftpi.rights import Rights
from raftpi.transport.client_protocol import CallerRole
from raftpi.transport.curve import (
    CLIENT_DOMAIN,
    Credentials,
    encrypt_server,
    limit_connections,
    user_of,
)
from raftpi.transport.rights_file import OWNER_PREFIX
from raftpi.transport.sockets import (
    CLIENT_HEARTBEAT_IVL_MS,
    CLIENT_HWM,
    CLIENT_TIMEOUT_MS,
    NO_WAIT,
    VALUE_THREADS,
    Context,
    OnSent,
    Socket,
    bind,
    ignore,
    is_readable,
    plain_send,
    receive_frame,
    use_threads,
)

CLOSE_LINGER_MS = 200
# One call of `receive` stops after so many bytes, because it copies them.
RECEIVED_BYTES = 256 * 1024
MORE = NO_WAIT | int(zmq.SNDMORE)

# The role of a client, and `attribution.pack_key` of its key.
Sender = tuple[CallerRole | Rights, bytes]
ANYBODY: Sender = (CallerRole.OPEN, NO_KEY)
# Returns the client that sent a frame, None if it is no longer trusted.
SenderOf = Callable[[zmq.Frame], Sender | None]

# A request: the identity of its connection, its bytes, and both parts of its `Sender`.
ClientFrame = tuple[bytes, bytes, CallerRole | Rights, bytes]


class ClientSocket:
    """Receives requests and sends replies, each one frame, for any number of clients.

    `endpoint` is the endpoint that was bound, with its port. `is_drained` is True if the last
    `receive` found that no further request is waiting. `on_sent` is called with the ZeroMQ socket
    after each `send`, see `Poller.mark_used`.
    """

    def __init__(
        self,
        context: Context,
        *,
        bind: str,
        sender: Sender | SenderOf = ANYBODY,
        credentials: Credentials | None = None,
    ) -> None:
        """Listen on `bind`. Raises the same exceptions as `sockets.bind`.

        `sender` stands for all callers, or is a function that returns it for a received frame,
        or None to drop the frame. With `credentials`, only clients with a trusted key can connect;
        use `sender_by_key` then.
        """
        self.is_drained = False
        self.on_sent: OnSent = ignore
        self._sender = sender
        self._malformed_count = 0
        self._untrusted_count = 0
        self._dropped_count = 0
        self._router: Socket = context.socket(zmq.ROUTER)
        # Without this, libzmq drops replies to clients that are gone without an error.
        self._router.setsockopt(zmq.ROUTER_MANDATORY, 1)
        use_threads(context, self._router, VALUE_THREADS)
        self._router.setsockopt(zmq.RCVHWM, CLIENT_HWM)
        self._router.setsockopt(zmq.SNDHWM, CLIENT_HWM)
        if credentials is not None:
            encrypt_server(self._router, credentials.own, CLIENT_DOMAIN)
        else:
            limit_connections(self._router, bind)
        self._send = plain_send(self._router)
        self.endpoint = _bind(
            self._router,
            bind,
            "clients",
            heartbeat_ivl_ms=CLIENT_HEARTBEAT_IVL_MS,
            timeout_ms=CLIENT_TIMEOUT_MS,
        )

    def receive(self, limit: int) -> list[ClientFrame]:
        """Return the requests that have arrived, at most `limit`, without waiting."""
        frames: list[ClientFrame] = []
        router, known = self._router, self._sender
        self.is_drained = True
        size_bytes = 0
        try:
            # Malformed messages count too, so that a flood of them cannot keep the loop here.
            for number in range(limit):
                # Often there is only one request. Then `is_readable` is cheaper than a failed recv.
                if number == 1 and not is_readable(router):
                    return frames
                identity, frame = receive_frame(router)
                if frame is None:
                    self._malformed_count += 1
                    continue
                role, key = (known if isinstance(known, tuple) else known(frame)) or (None, b"")
                if role is None or (isinstance(role, Rights) and role.lost_role):
                    self._untrusted_count += 1
                if role is not None:
                    frames.append((identity, frame.bytes, role, key))
                    size_bytes += len(frame)
                    if size_bytes >= RECEIVED_BYTES:
                        break
        except zmq.Again:
            return frames
        self.is_drained = False
        return frames

    def send(self, replies: Sequence[tuple[bytes, bytes]]) -> list[tuple[bytes, bytes]]:
        """Send replies, each with the identity of its client. Return those whose client is gone."""
        send = self._send
        for_gone: list[tuple[bytes, bytes]] = []
        for identity, data in replies:
            try:
                send(identity, MORE)
                send(data, NO_WAIT)
            except zmq.ZMQError as error:
                if error.errno == zmq.EHOSTUNREACH:
                    for_gone.append((identity, data))
                elif error.errno != zmq.EAGAIN:
                    raise
                self._dropped_count += 1
        self.on_sent(self._router)
        return for_gone

    @property
    def receiving_socket(self) -> Socket:
        """Return the socket that becomes readable when a request arrives."""
        return self._router

    def counters(self) -> dict[str, int]:
        """Return how often each kind of failure has happened."""
        return {
            "requests malformed": self._malformed_count,
            "requests no longer trusted": self._untrusted_count,
            "replies dropped": self._dropped_count,
        }

    def close(self) -> None:
        """Close the socket. The last replies have 200 ms to leave."""
        self._router.close(linger=CLOSE_LINGER_MS)


_bind = bind  # in the constructor, `bind` is an argument


def sender_by_address(frame: zmq.Frame) -> Sender:
    """Return the sender in a cluster without keys: local programs may do more than others."""
    return (CallerRole.LOCAL, NO_KEY) if is_loopback(_peer_address(frame)) else ANYBODY


def sender_by_key(credentials: Callable[[], Credentials]) -> SenderOf:
    """Return a function that finds the name and the current rights or role of a client's key."""
    known_for: Credentials | None = None
    known: dict[str, Sender | None] = {}

    def sender_of(frame: zmq.Frame) -> Sender | None:
        nonlocal known_for
        current, public = credentials(), user_of(frame)
        if current is not known_for:
            known_for = current
            known.clear()
        if public not in known:
            known[public] = _sender(current, public)
        return known[public]

    return sender_of


def _sender(credentials: Credentials, public: str) -> Sender | None:
    if (rights := credentials.rights.get(public)) is not None:
        return rights, pack_key(rights.owner.removeprefix(OWNER_PREFIX), is_admin=False)
    role_name, _, name = credentials.trust.user_of(public).partition(":")
    role = _ROLES.get(role_name)
    return None if role is None else (role, pack_key(name, role is CallerRole.ADMIN))


_ROLES = {"admin": CallerRole.ADMIN, "ordinary": CallerRole.ORDINARY}


def is_loopback(peer_address: str) -> bool:
    """Return whether libzmq's "Peer-Address" belongs to this machine.

    It is a numeric address for TCP, and `localhost:UID:GID:PID` for a Unix socket.
    """
    if peer_address.startswith("localhost:"):
        return True
    if ":" not in peer_address:
        return bool(IPV4.fullmatch(peer_address)) and peer_address.startswith("127.")
    from ipaddress import IPv6Address

    try:
        address = IPv6Address(peer_address)
    except ValueError:
        return False
    return (address.ipv4_mapped or address).is_loopback


def _peer_address(frame: zmq.Frame) -> str:
    try:
        return str(frame.get("Peer-Address"))
    except zmq.ZMQError:
        return ""  # libzmq does not know the address
