"""The settings that all sockets share, a monitor of connections, and a poller.

The settings are described in zmq_setsockopt(3). They were tested with unplugged cables and killed
processes: a connection works again within half a second after the network has returned, and no
stale message arrives.

`Poller` replaces zmq_poll(3), which asks every socket several times in each call. A ZeroMQ socket
has a file descriptor that becomes readable when libzmq has news for the socket (ZMQ_FD in
zmq_getsockopt(3)), so one epoll(7) serves all. The descriptor reports each event only once. Any use
of the socket can consume that report, even if a message has arrived and was not read. Therefore a
socket that was used must be checked before the next wait.
"""

import errno
import socket
import struct
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import TypeAlias

import zmq

from raftpi.errors import StorageFailure
from raftpi.system import waiting
from raftpi.transport.borrowed_socket import BorrowedSocket
from raftpi.transport.client_protocol import FRAME_BYTES

Context: TypeAlias = "zmq.Context[zmq.Socket[bytes]]"
Socket: TypeAlias = "zmq.Socket[bytes]"

HEARTBEAT_IVL_MS = 250
# Heartbeats to clients only find those that disappeared without closing their connection. With 500
# clients and the interval between nodes, libzmq would spend a tenth of its time on them.
CLIENT_HEARTBEAT_IVL_MS = 10_000
HEARTBEAT_TIMEOUT_FACTOR = 3
# On a connection that carries values, the answer to a heartbeat waits behind the value that is just
# being sent. This is long enough for the largest frame on a slow network. TCP_MAXRT ends such a
# connection much earlier if the other side is gone.
VALUE_TIMEOUT_MS = 120_000
RECONNECT_IVL_MS = 50
RECONNECT_IVL_MAX_MS = 250
# How long a connection waits for the other side (TCP_MAXRT, HANDSHAKE_IVL). TCP waits longer after
# each retransmission. Without this limit, the side whose own network stayed up would notice late
# that the other side is back.
CONNECTION_TIMEOUT_MS = 1000
# An attempt to connect is repeated after this part of it. TCP itself repeats it after a second.
CONNECT_PERCENT = 30
# The same two limits for clients and status subscribers. Their network has nothing to do with the
# timing of the cluster, so these allow round trips of more than a second.
CLIENT_TIMEOUT_MS = 10_000
CLIENT_CONNECT_MS = 1500
BACKLOG_COUNT = 128

# How many messages may wait in the queue of one connection to a peer. A control message has some
# dozens of bytes, and the responses to a whole window of appends may be sent at once. A bulk
# message has 256 KiB or one entry, and the window of raftpi.raft (64 messages, 4 MiB) limits their
# sum. While a large value is on its way, one message without entries follows for each heartbeat.
CONTROL_SNDHWM = 128
BULK_SNDHWM = 1000
PEER_RCVHWM = 128
# Most clients have one request at a time, but a gateway has many.
CLIENT_HWM = 1000
FEED_SNDHWM = 16

# The most that one connection has on its way. Without a limit, TCP fills the queues of a slow
# network, and heartbeats to the same node wait there for a second.
SNDBUF_BYTES = 256 * 1024

# libzmq encrypts and decrypts a frame at once. With 16 MiB this takes a Raspberry Pi 4 longer than
# a heartbeat interval, so connections with values have other I/O threads than those without.
# libzmq gives a new connection to the thread that has the fewest; ZMQ_AFFINITY is a bit mask.
IO_THREAD_COUNT = 4
VALUE_THREADS = 0b0001
CONTROL_THREADS = 0b0010
PEER_LISTENER_THREADS = 0b1100

# From linux/tcp.h. Python has no name for it.
TCP_THIN_LINEAR_TIMEOUTS = 16

# Plain numbers, because calculating with pyzmq's enums is slow.
NO_WAIT = int(zmq.DONTWAIT)
POLLIN = int(zmq.POLLIN)
POLLOUT = int(zmq.POLLOUT)

# The owner and the group of a Unix socket may connect.
LOCAL_MODE = 0o660

_NOT_READY_ERRORS = (errno.EADDRNOTAVAIL, errno.ENODEV, errno.ENETDOWN, errno.ENETUNREACH)


class AddressNotReady(StorageFailure):
    """No interface has the address to bind yet, because the network is not up."""


def is_readable(socket: Socket) -> bool:
    """Return whether a message has arrived. A recv that fails takes five times as long."""
    return int(socket.getsockopt(zmq.EVENTS)) & POLLIN != 0


def plain_send(socket: Socket) -> Callable[[bytes, int], object]:
    """Return `send` of pyzmq's base class: `zmq.Socket.send` adds checks for other socket types."""
    return super(zmq.Socket, socket).send


def receive_frame(router: Socket) -> tuple[bytes, zmq.Frame | None]:
    """Return the identity of the sender, and its message or None if that has several parts.

    The message has the metadata of its connection. Raises zmq.Again if no message has arrived.
    """
    identity = router.recv(NO_WAIT)
    # A part that is not copied knows whether another one follows. To ask the socket takes 1 µs.
    first = part = router.recv(NO_WAIT, False)
    while part.more:
        part = router.recv(NO_WAIT, False)
    return identity, first if part is first else None


def use_threads(context: Context, socket: Socket, threads: int) -> None:
    """Let only these I/O threads serve a socket, if the context has `IO_THREAD_COUNT`."""
    if context.get(zmq.IO_THREADS) == IO_THREAD_COUNT:
        socket.setsockopt(zmq.AFFINITY, threads)


def set_common(
    socket: Socket,
    heartbeat_ivl_ms: int = HEARTBEAT_IVL_MS,
    timeout_ms: int = CONNECTION_TIMEOUT_MS,
    *,
    carries_values: bool = False,
) -> None:
    """Set what all sockets have in common: quick detection of lost peers, and no lingering."""
    heartbeat_timeout_ms = HEARTBEAT_TIMEOUT_FACTOR * heartbeat_ivl_ms
    if carries_values:
        heartbeat_timeout_ms = max(heartbeat_timeout_ms, VALUE_TIMEOUT_MS)
        socket.setsockopt(zmq.SNDBUF, SNDBUF_BYTES)
    socket.setsockopt(zmq.LINGER, 0)
    socket.setsockopt(zmq.MAXMSGSIZE, FRAME_BYTES)
    socket.setsockopt(zmq.HEARTBEAT_IVL, heartbeat_ivl_ms)
    socket.setsockopt(zmq.HEARTBEAT_TIMEOUT, heartbeat_timeout_ms)
    socket.setsockopt(zmq.HANDSHAKE_IVL, timeout_ms)
    socket.setsockopt(zmq.TCP_MAXRT, timeout_ms)


def connect(
    socket: Socket,
    endpoint: str,
    *,
    again: bool = True,
    heartbeat_ivl_ms: int = HEARTBEAT_IVL_MS,
    timeout_ms: int = CONNECTION_TIMEOUT_MS,
    connect_ms: int = 0,
    carries_values: bool = False,
) -> None:
    """Start to connect in the background. With `again`, reconnect whenever the connection fails.

    `carries_values` is True if messages may be megabytes long, in either direction. `connect_ms`
    limits each attempt of TCP; by default it is `CONNECT_PERCENT` of `timeout_ms`.

    libzmq nevertheless gives up for good after some errors in the handshake, for example if only
    one side has keys. The endpoint must not contain a host name: see `resolver.py`. Raises
    zmq.ZMQError if it is not valid.
    """
    set_common(socket, heartbeat_ivl_ms, timeout_ms, carries_values=carries_values)
    socket.setsockopt(zmq.CONNECT_TIMEOUT, connect_ms or timeout_ms * CONNECT_PERCENT // 100)
    socket.setsockopt(zmq.RECONNECT_IVL, RECONNECT_IVL_MS if again else -1)
    socket.setsockopt(zmq.RECONNECT_IVL_MAX, RECONNECT_IVL_MAX_MS if again else 0)
    # Only for IPv6 addresses, because a board may have IPv6 disabled.
    socket.setsockopt(zmq.IPV6, int("[" in endpoint))
    socket.connect(endpoint)


def bind(
    socket: Socket,
    endpoint: str,
    what: str,
    *,
    frame_bytes: int = FRAME_BYTES,
    heartbeat_ivl_ms: int = HEARTBEAT_IVL_MS,
    timeout_ms: int = CONNECTION_TIMEOUT_MS,
) -> str:
    """Listen on an endpoint, and return it with the port that was chosen if it has `*`.

    The host `*` means every address of this machine, those of IPv6 included. `what` says in error
    messages who connects there. `frame_bytes` is the largest frame that is accepted. If it fails,
    the socket is closed. Raises AddressNotReady while this machine does not have the address, and
    StorageFailure with the reason otherwise.
    """
    carries_values = frame_bytes == FRAME_BYTES
    set_common(socket, heartbeat_ivl_ms, timeout_ms, carries_values=carries_values)
    socket.setsockopt(zmq.MAXMSGSIZE, frame_bytes)
    socket.setsockopt(zmq.BACKLOG, BACKLOG_COUNT)
    socket.setsockopt(zmq.IPV6, int("[" in endpoint or "//*" in endpoint))
    try:
        socket.bind(endpoint)
    except zmq.ZMQError as error:
        socket.close()
        raise _bind_failure(endpoint, what, error) from error
    if endpoint.startswith("ipc://"):
        # The umask of the process must not keep the group from connecting: unix(7).
        Path(endpoint.removeprefix("ipc://")).chmod(LOCAL_MODE)
    return socket.getsockopt_string(zmq.LAST_ENDPOINT)


def _bind_failure(endpoint: str, what: str, error: zmq.ZMQError) -> StorageFailure:
    if error.errno == errno.EADDRINUSE and endpoint.startswith("ipc://"):
        # libzmq replaces the socket of another program, but not a directory, for example.
        path = endpoint.removeprefix("ipc://")
        return StorageFailure(f"{path}, for {what}, cannot be replaced by a socket; delete it")
    if error.errno == errno.EADDRINUSE:
        port = endpoint.rsplit(":", 1)[-1]
        return StorageFailure(
            f"{endpoint}, for {what}, is in use by another program; "
            f"`ss -ltnp 'sport = :{port}'` names it"
        )
    if error.errno in _NOT_READY_ERRORS:
        return AddressNotReady(f"{endpoint}, for {what}, is not an address of this machine (yet)")
    return StorageFailure(f"cannot listen on {endpoint} for {what}: {error.strerror or error}")


# The ZAP status that tells a client that too many are connected. 400 means that its key is not
# accepted.
TOO_MANY_STATUS = 500

_MONITOR_NUMBERS = count(1)
_EVENT = struct.Struct("=HI")
_OTHER_MECHANISM = (zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL, zmq.PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH)
_HANDSHAKE_FAILURES = (
    zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
    | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
    | zmq.EVENT_HANDSHAKE_FAILED_AUTH
)


def repeat_soon(descriptor: int) -> None:
    """Let TCP repeat small messages every 200 ms while the network pauses: tcp(7).

    Otherwise it doubles the time after each attempt. Heartbeats would then arrive long after the
    pause, and the followers would elect a new leader meanwhile. libzmq has no option for this.
    Nothing happens if the connection has already ended, whatever the descriptor is now.
    """
    if sys.platform == "linux":
        with suppress(OSError):
            BorrowedSocket(descriptor).setsockopt(socket.IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, 1)


class ConnectionMonitor:
    """Watches the connection of one socket to one endpoint: zmq_socket_monitor(3).

    Create it before `connect`. `connected` says whether the connection is open, as of the last
    `drain`. The others only count with `watch_failures`: `failed_count` are attempts that opened no
    connection. `handshake_failed_count` are those that the server ended, because it expects another
    key or none, or because its process died. `was_turned_away` is True if the server does not trust
    the key, and `found_too_many` if it has too many connections. `found_other_mechanism`: it is
    certain that the server speaks ZeroMQ, and that only one side has keys.

    `descriptor` is that of the connection, from the beginning of its handshake on, or else None.
    """

    def __init__(self, context: Context, socket: Socket, *, watch_failures: bool = False) -> None:
        """Use `watch_failures` only for sockets that do not reconnect by themselves."""
        events = zmq.EVENT_CONNECTED | zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED
        if watch_failures:
            events |= zmq.EVENT_CLOSED | zmq.EVENT_CONNECT_RETRIED | _HANDSHAKE_FAILURES
        address = f"inproc://raftpi-monitor-{next(_MONITOR_NUMBERS)}"
        socket.monitor(address, events)
        self._watched = socket
        self.socket: Socket = context.socket(zmq.PAIR)
        self.socket.setsockopt(zmq.LINGER, 0)
        # Without a limit: libzmq's I/O thread would wait while the queue is full.
        self.socket.setsockopt(zmq.RCVHWM, 0)
        self.socket.connect(address)
        # Is given the file descriptor of each new connection.
        self.on_connected: Callable[[int], None] = repeat_soon
        self.connected = False
        self.descriptor: int | None = None
        self.failed_count = 0
        self.handshake_failed_count = 0
        self.was_turned_away = False
        self.found_too_many = False
        self.found_other_mechanism = False

    def drain(self) -> int:
        """Handle all events, without waiting. Return how often an open connection was lost."""
        lost_count = 0
        while is_readable(self.socket):
            event = self.socket.recv_multipart(zmq.DONTWAIT)
            number, value = _EVENT.unpack_from(event[0])
            if number == zmq.EVENT_CONNECTED:
                self.descriptor = value
                self.on_connected(value)
                continue
            if number & _HANDSHAKE_FAILURES:
                self.handshake_failed_count += 1
                self.found_other_mechanism |= (number, value) == _OTHER_MECHANISM
                is_refused = number == zmq.EVENT_HANDSHAKE_FAILED_AUTH
                self.found_too_many |= is_refused and value == TOO_MANY_STATUS
                self.was_turned_away |= is_refused and value != TOO_MANY_STATUS
            if number == zmq.EVENT_HANDSHAKE_SUCCEEDED:
                self.connected = True
                continue
            self.descriptor = None
            if self.connected:
                self.connected = False
                lost_count += 1
            else:
                self.failed_count += 1
        return lost_count

    def close(self) -> None:
        """Stop watching. Call it before the watched socket is closed."""
        self._watched.monitor(None, 0)
        self.socket.close(linger=0)


# Reads from a source. Returns True if it found that nothing is left to read.
ReadSource = Callable[[], object]
# Is told which socket has sent something.
OnSent = Callable[[Socket], None]


def ignore(socket: Socket) -> None:
    """Do nothing: no poller watches this socket."""


class PolledSource:
    """A socket or file descriptor, and the function that reads from it.

    `socket` is None for a file descriptor. `must_check` is True if the socket may be readable
    although its descriptor does not report it.
    """

    __slots__ = ("must_check", "read", "socket")

    def __init__(self, socket: "Socket | None", take_in: ReadSource) -> None:
        self.socket = socket
        self.read = take_in
        self.must_check = False


class Poller:
    """Waits for several sockets and file descriptors, each with a function that reads from it.

    Invariant: a socket is in `_to_check` unless it was found empty after its last use.
    """

    def __init__(self) -> None:
        self._epoll = waiting.new_epoll()
        self._sources: dict[int, PolledSource] = {}
        self._by_socket: dict[Socket, PolledSource] = {}
        self._to_check: list[PolledSource] = []

    def watch(self, source: "Socket | int", read: ReadSource) -> None:
        """Add a socket or file descriptor, with the function that reads from it."""
        if isinstance(source, int):
            descriptor, polled = source, PolledSource(None, read)
        else:
            descriptor, polled = int(source.getsockopt(zmq.FD)), PolledSource(source, read)
            self._by_socket[source] = polled
            self._check_later(polled)
        self._sources[descriptor] = polled
        self._epoll.register(descriptor, waiting.READABLE)

    def mark_used(self, socket: Socket) -> None:
        """Record that this socket was used to send, so that it is checked before the next wait."""
        self._check_later(self._by_socket[socket])

    def wait(self, timeout_ms: int) -> list[PolledSource]:
        """Return the sources that may be readable, after at most `timeout_ms`."""
        found: list[PolledSource] = []
        if self._to_check:
            to_check, self._to_check = self._to_check, []
            for source in to_check:
                source.must_check = False
                if source.socket is not None and is_readable(source.socket):
                    found.append(source)
        for descriptor, _ in self._epoll.poll(0 if found else timeout_ms / 1000):
            source = self._sources[descriptor]
            if source not in found:
                found.append(source)
        return found

    def read(self, found: Sequence[PolledSource]) -> None:
        """Read from the sources that `wait` has returned."""
        for source in found:
            if source.read() is not True and source.socket is not None:
                self._check_later(source)

    def read_all(self) -> None:
        """Read from all sources."""
        self.read(list(self._sources.values()))

    def close(self) -> None:
        """Stop watching. The sources stay open."""
        self._epoll.close()

    def _check_later(self, source: PolledSource) -> None:
        if not source.must_check:
            source.must_check = True
            self._to_check.append(source)
