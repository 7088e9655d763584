"""Find out which known clusters still run.

Only a handshake with a node's key counts, because other boards may have its name or address. It
needs no leader and no accepted client key, so `raftpi status` would miss some running clusters.
"""

import socket
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import zmq

from raftpi.errors import KeyProblem
from raftpi.formats.endpoint import address_in, with_address
from raftpi.transport.address_hints import HINTS_NAME, AddressHints
from raftpi.transport.curve_client import encrypt_client
from raftpi.transport.keys import TRUST_NAME, make_key_pair, read_trust
from raftpi.transport.sockets import ConnectionMonitor

# For the connection, and again for the handshake. A Zero in power save needs a few seconds.
TIMEOUT_MS = 8000
THREAD_COUNT = 64


def running(directories: Sequence[Path]) -> set[Path]:
    """Return the directories of the clusters in which a node proves a key of their trusted.toml."""
    with ThreadPoolExecutor(THREAD_COUNT) as pool:
        attempts = [
            (directory, pool.submit(_proves_key, endpoint, key))
            for directory in directories
            for endpoint, key in _endpoints(directory)
        ]
    return {directory for directory, attempt in attempts if attempt.result()}


def _endpoints(directory: Path) -> set[tuple[str, str]]:
    """Return each node's endpoint with its key, also at the addresses that it has had."""
    try:
        nodes = read_trust(directory / TRUST_NAME).nodes
    except KeyProblem:  # no program can use this cluster either
        return set()
    hints = AddressHints(directory / HINTS_NAME, may_write=False)
    hints.reread()
    return {
        (with_address(node.client, address), node.public)
        for node in nodes
        for address in (address_in(node.client), *hints.addresses(address_in(node.client)))
    }


def _proves_key(endpoint: str, key: str) -> bool:
    try:
        found = socket.getaddrinfo(address_in(endpoint).strip("[]"), 0, type=socket.SOCK_STREAM)
    except OSError:
        return False
    addresses = [socket.getnameinfo(one[4], socket.NI_NUMERICHOST)[0] for one in found]
    numeric = [with_address(endpoint, f"[{one}]" if ":" in one else one) for one in addresses]
    return any(_shakes_hands(one, key) for one in numeric)


def _shakes_hands(endpoint: str, key: str) -> bool:
    with zmq.Context() as context, context.socket(zmq.DEALER) as client:
        client.linger, client.reconnect_ivl, client.ipv6 = 0, -1, "[" in endpoint
        client.connect_timeout = client.handshake_ivl = TIMEOUT_MS
        encrypt_client(client, make_key_pair(), key)
        monitor = ConnectionMonitor(context, client, watch_failures=True)
        try:
            client.connect(endpoint)
            while not (monitor.connected or monitor.failed_count) and monitor.socket.poll(
                TIMEOUT_MS
            ):
                monitor.drain()
        finally:
            monitor.close()
    # A node proves its own key before it turns that of a client away.
    return monitor.connected or monitor.was_turned_away or monitor.found_too_many
