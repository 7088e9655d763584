"""CURVE encryption, and the decision who may connect: zmq_curve(7).

libzmq asks `ZapAuthenticator` about every new connection (ZAP: rfc.zeromq.org/spec/27), with a key
or without. The daemon's event loop answers, so this needs no thread; other connections go on while
libzmq waits for the answer. Sockets have a ZAP domain, and with keys they enforce it. Otherwise
libzmq would accept any key while no authenticator runs.
"""

from collections.abc import Callable, Mapping
from dataclasses import field

import zmq
from zmq.utils import z85

from raftpi.frozen import frozen_dataclass
from raftpi.rights import Rights
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.connection_limit import (
    LOCAL_SHARE,
    NETWORK_SHARE,
    PEER_SHARE,
    ConnectionLimit,
)
from raftpi.transport.keys import KeyPair, Trust
from raftpi.transport.sockets import TOO_MANY_STATUS, Context, Socket, is_readable

# ZAP domains: connections between members, of clients, and of programs on this machine through a
# Unix socket, which need no key.
PEER_DOMAIN = "raftpi-peer"
CLIENT_DOMAIN = "raftpi-client"
LOCAL_DOMAIN = "raftpi-local"
_SHARES = {PEER_DOMAIN: PEER_SHARE, CLIENT_DOMAIN: NETWORK_SHARE, LOCAL_DOMAIN: LOCAL_SHARE}


@frozen_dataclass(kw_only=True)
class Credentials:
    """The key pair of this node or client, and the keys that it trusts.

    `rights` are those of client keys that have no role, by public key. `hints` are here because
    only a key makes them safe to use.
    """

    own: KeyPair
    trust: Trust
    rights: Mapping[str, Rights] = field(default_factory=dict)
    hints: AddressHints = field(default_factory=AddressHints, compare=False, repr=False)


def encrypt_server(socket: Socket, own: KeyPair, domain: str) -> None:
    """Accept only encrypted connections with trusted keys. Call it before `bind`."""
    socket.setsockopt(zmq.CURVE_SERVER, 1)
    socket.setsockopt_string(zmq.CURVE_PUBLICKEY, own.public)
    socket.setsockopt_string(zmq.CURVE_SECRETKEY, own.secret)
    socket.setsockopt_string(zmq.ZAP_DOMAIN, domain)
    socket.setsockopt(zmq.ZAP_ENFORCE_DOMAIN, 1)


def limit_connections(socket: Socket, endpoint: str, domain: str = CLIENT_DOMAIN) -> None:
    """Accept connections without a key while there are not too many. Call it before `bind`."""
    is_local = endpoint.startswith("ipc://")
    socket.setsockopt_string(zmq.ZAP_DOMAIN, LOCAL_DOMAIN if is_local else domain)


def user_of(frame: zmq.Frame) -> str:
    """Return the public key of the connection that carried this frame, "" without CURVE."""
    try:
        return str(frame.get("User-Id"))
    except zmq.ZMQError:
        return ""  # no such property: the connection is not authenticated


ZAP_ENDPOINT = "inproc://zeromq.zap.01"
ZAP_VERSION = b"1.0"
CURVE_KEY_BYTES = 32
# How many refused keys are reported. More of them must not fill the memory or the journal.
REPORT_LIMIT_COUNT = 100


@frozen_dataclass(kw_only=True)
class RefusedConnection:
    """A connection that was refused, with its address and public key (Z85, "" without a key)."""

    address: str
    public: str
    reason: str


class ZapAuthenticator:
    """Decides who may connect. Create it before any other socket with credentials.

    It sets the user id of a connection to its public key. What the sender of a frame may do is then
    looked up in the current trust, not in that at the time of the handshake.

    `on_member` is called with the public key and the source address of each connection of a member.
    libzmq asks only after the other side has proved that it has the secret key.
    """

    def __init__(
        self,
        context: Context,
        trust: Callable[[], Trust] | None,
        rights: Callable[[], Mapping[str, Rights]] = dict,
    ) -> None:
        """`trust` returns the keys that are trusted now. It is None in a cluster without keys.

        `rights` returns the keys with rights. One that has no right at all cannot connect.
        """
        self.on_member: Callable[[str, str], None] = lambda public, address: None
        self._rights = rights
        self._trust = trust
        self._limit = ConnectionLimit()
        self._reported: set[tuple[str, str]] = set()
        self._refused_count = 0
        self._over_limit_count = 0
        self._malformed_count = 0
        self._router: Socket = context.socket(zmq.ROUTER)
        self._router.setsockopt(zmq.LINGER, 0)
        self._router.bind(ZAP_ENDPOINT)

    def answer(self) -> list[RefusedConnection]:
        """Answer all questions of libzmq. Return the refused connections that are new."""
        reported: list[RefusedConnection] = []
        self._limit.count()
        while is_readable(self._router):
            parts = self._router.recv_multipart(zmq.DONTWAIT)
            refusal = self._answer_one(parts)
            if refusal is None:
                continue
            key = (refusal.address, refusal.public)
            if key not in self._reported and len(self._reported) < REPORT_LIMIT_COUNT:
                self._reported.add(key)
                reported.append(refusal)
        return reported

    @property
    def receiving_socket(self) -> Socket:
        """Return the socket that becomes readable when libzmq asks."""
        return self._router

    def counters(self) -> dict[str, int]:
        """Return how often each kind of failure has happened."""
        return {
            "connections refused by key": self._refused_count,
            "connections over the limit": self._over_limit_count,
            "questions about keys malformed": self._malformed_count,
        }

    def close(self) -> None:
        self._router.close()

    def _answer_one(self, parts: list[bytes]) -> RefusedConnection | None:
        """Answer one question. Return the connection if it is refused."""
        try:
            end = parts.index(b"")
            route, question = parts[: end + 1], parts[end + 1 :]
            version, request_id, domain_bytes, address, _, mechanism = question[:6]
        except ValueError:
            self._malformed_count += 1
            return None
        domain = domain_bytes.decode(errors="replace")
        public, reason = self._check_key(version, domain, mechanism, question[6:])
        # After status 400 or 500 the client's libzmq does not connect again, and the client can
        # report the reason. After 300 it connects again. Members need that, because their key may
        # become trusted at any time.
        status, text, user = b"200", b"OK", public.encode()
        if reason:
            self._refused_count += 1
            status = b"400"
        elif not self._limit.accepts(_SHARES[domain]):
            self._over_limit_count += 1
            status = str(TOO_MANY_STATUS).encode()
            reason = (
                f"{self._limit.limit(_SHARES[domain])} file descriptors are in use, mostly by "
                "connections: close those that are not needed, or raise LimitNOFILE"
            )
        refusal = None
        # A socket that listens on every address shows IPv4 addresses as ::ffff:192.0.2.1.
        address_text = address.decode(errors="replace").removeprefix("::ffff:")
        if reason:
            refusal = RefusedConnection(address=address_text, public=public, reason=reason)
            status, text, user = b"300" if domain == PEER_DOMAIN else status, b"not let in", b""
        elif public and domain == PEER_DOMAIN:
            self.on_member(public, address_text)
        self._router.send_multipart([*route, ZAP_VERSION, request_id, status, text, user, b""])
        return refusal

    def _check_key(
        self, version: bytes, domain: str, mechanism: bytes, credentials: list[bytes]
    ) -> tuple[str, str]:
        """Return the public key, and the reason to refuse it, "" if there is none."""
        if domain not in _SHARES:
            return "", f"there is no domain {domain!r}"
        needs_key = self._trust is not None and domain != LOCAL_DOMAIN
        expected = (b"CURVE", 1) if needs_key else (b"NULL", 0)
        if version != ZAP_VERSION or (mechanism, len(credentials)) != expected:
            return "", f"mechanism {mechanism!r} is not spoken here"
        if not credentials:
            return "", ""
        if len(credentials[0]) != CURVE_KEY_BYTES:
            return "", "the key has the wrong length"
        public = z85.encode(credentials[0]).decode()
        return public, self._reason_to_refuse(public, domain)

    def _reason_to_refuse(self, public: str, domain: str) -> str:
        user = self._trust().user_of(public) if self._trust is not None else ""
        if not user and (rights := self._rights().get(public)) is not None:
            if rights.is_empty:
                return f"{rights.owner} has no rights"
            user = rights.owner
        if not user:
            return "its key is not among the trusted ones"
        is_node = user.startswith("node:")
        if domain == PEER_DOMAIN:
            return "" if is_node else f"{user} is no member, and only members speak there"
        return "" if not is_node else f"{user} is a member's key, and clients have their own"
