"""Whether the daemon of another board is off. That it sends no status does not show this.

The key may be missing or rejected, and the board may be slow. So its ports are tried with plain
connections, which need no key and work with every release. A board behind a broken link looks like
one that is off: no check can tell these apart.

A name may fail, or give the address of a pulled cable. So the stored addresses are tried too. An
open port there counts, but silence does not, because the board may have another address now.
"""

import errno
import socket
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from enum import IntEnum
from functools import partial
from typing import NamedTuple

from raftpi.formats.endpoint import name_in, parse_endpoint, with_address
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.resolver import look_up

# TCP repeats its first packet after 1 s and 3 s, and Linux gives up a silent neighbour after 3 s.
CONNECT_S = 5.0
_NOBODY_THERE = (errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.EHOSTDOWN, errno.ENOENT)


class Presence(IntEnum):
    """What a port shows. Of the ports of one board, the highest value counts."""

    OFF = 0
    UNKNOWN = 1
    LISTENS = 2


class Probe(NamedTuple):
    """The result for a port or a board, and what was seen unless it is off."""

    presence: Presence
    seen: str = ""


def probe_boards(
    endpoints: Mapping[str, Sequence[str]], hints: Sequence[AddressHints] = ()
) -> dict[str, Probe]:
    """Try the endpoints of all boards at the same time. Both mappings are by the board's name."""
    tasks = [(name, partial(_probe, one)) for name, board in endpoints.items() for one in board]
    for stored in hints:
        known = {one: stored.addresses(name_in(one)) for b in endpoints.values() for one in b}
        newest = {with_address(one, found[0]) for one, found in known.items() if found}
        tasks += [
            (name, partial(_probe_stored, endpoint, address, stored))
            for name, board in endpoints.items()
            for endpoint in board
            for place, address in enumerate(known[endpoint])
            if place == 0 or with_address(endpoint, address) not in newest  # another board's now
        ]
    with ThreadPoolExecutor(max(1, len(tasks))) as pool:
        running = [(name, pool.submit(task)) for name, task in tasks]
    return {name: max(one.result() for of, one in running if of == name) for name in endpoints}


def _probe_stored(endpoint: str, address: str, stored: AddressHints) -> Probe:
    found = Probe(Presence.OFF) if _is_own(address) else _probe(with_address(endpoint, address))
    if found.presence is not Presence.LISTENS:
        return Probe(Presence.OFF)  # the lowest value, so the name decides
    hint = f"if another device has this stored address now, delete {stored.path}"
    return Probe(Presence.LISTENS, f"{found.seen} ({hint})")


def _is_own(address: str) -> bool:
    """Return whether this computer has the address now, unless it is one for loopback."""
    family = socket.AF_INET6 if address.startswith("[") else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((address.strip("[]"), 9))  # this sends nothing
            return not address.startswith("127.") and probe.getsockname()[0] == address.strip("[]")
    except OSError:
        return False


def _probe(endpoint: str) -> Probe:
    place = parse_endpoint(endpoint)
    found = []
    for address in (place.path,) if place.path else look_up(place.host):
        try:
            _connect(address, place.port)
        except OSError as error:
            if isinstance(error, TimeoutError) or error.errno in _NOBODY_THERE:
                found.append(Probe(Presence.OFF))
            elif not (found and address.startswith("[")):  # many networks have no route for IPv6
                seen = f"{endpoint} cannot be tried ({error.strerror})"
                found.append(Probe(Presence.UNKNOWN, seen))
        else:
            return Probe(Presence.LISTENS, f"{endpoint} accepts connections")
    return max(found, default=Probe(Presence.UNKNOWN, f"the name {place.host} has no address"))


def _connect(address: str, port: int) -> None:
    """Open a connection and close it. Without a port, `address` is a path. Raises OSError."""
    if port:
        socket.create_connection((address.strip("[]"), port), CONNECT_S).close()
        return
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(CONNECT_S)
        connection.connect(address)
