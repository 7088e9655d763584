"""Read this board's routes, and add or remove an IPv4 address.

A holder does so about once a second, so this calls the kernel and starts no `ip`.
Source: rtnetlink(7).
"""

import errno
import os
import socket
import struct
import sys
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import NamedTuple

from raftpi.system.network import interface_index

ROUTES = Path("/proc/net/route")

RTM_NEWADDR = 20
RTM_DELADDR = 21
NLM_F_REQUEST = 0x1
NLM_F_ACK = 0x4
NLM_F_REPLACE = 0x100
NLM_F_CREATE = 0x400
IFA_ADDRESS = 1
IFA_LOCAL = 2
IFA_CACHEINFO = 6

NLMSGHDR = struct.Struct("IHHII")  # length, type, flags, sequence number, port
NLMSGERR = struct.Struct("i")  # 0, or a negative errno
IFADDRMSG = struct.Struct("BBBBI")  # family, length of the prefix, flags, scope, interface
RTATTR = struct.Struct("HH")  # length, type
CACHEINFO = struct.Struct("IIII")  # preferred and valid lifetime, two time stamps
LONGEST_ANSWER_BYTES = 4096

ADDRESS_BYTES = 4
# With /32 an address has no route, so the board's own connections do not start from it.
PREFIX_BITS = 32
# Without a preferred lifetime an address is deprecated, and avahi does not publish it.
PREFERRED_LIFETIME_S = 0


class Route(NamedTuple):
    """A route of the main table. It has no gateway if the subnet is on the interface's link."""

    interface: str
    subnet: IPv4Network
    gateway: IPv4Address | None
    metric: int


def routes() -> tuple[Route, ...]:
    """Return the routes, in the order in which the kernel prefers them."""
    with ROUTES.open("rb", buffering=0) as table:
        return _parse_routes(table.readall())


def add_address(interface: str, address: IPv4Address, lifetime_s: int) -> None:
    """Add or renew an address, which the kernel removes after `lifetime_s`.

    Does nothing if the interface is gone. Raises OSError.
    """
    lifetimes = _attribute(IFA_CACHEINFO, CACHEINFO.pack(PREFERRED_LIFETIME_S, lifetime_s, 0, 0))
    _request(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, interface, address, lifetimes)


def remove_address(interface: str, address: IPv4Address) -> None:
    """Remove an address that `add_address` has added, if it is there. Raises OSError."""
    try:
        _request(RTM_DELADDR, 0, interface, address)
    except OSError as error:
        if error.errno != errno.EADDRNOTAVAIL:
            raise


@lru_cache(maxsize=1)  # the table seldom changes, and to parse it takes longer than to read it
def _parse_routes(table: bytes) -> tuple[Route, ...]:
    found = []
    for line in os.fsdecode(table).splitlines()[1:]:
        interface, target, via, _, _, _, metric, mask, *_ = line.split()
        subnet = IPv4Network((_parse_address(target), int(mask, 16).bit_count()))
        gateway = _parse_address(via)
        if gateway.is_unspecified:
            found.append(Route(interface, subnet, None, int(metric)))
        else:
            found.append(Route(interface, subnet, gateway, int(metric)))
    return tuple(sorted(found, key=lambda route: (-route.subnet.prefixlen, route.metric)))


def _parse_address(digits: str) -> IPv4Address:
    return IPv4Address(int(digits, 16).to_bytes(ADDRESS_BYTES, sys.byteorder))


def _attribute(kind: int, value: bytes) -> bytes:
    return RTATTR.pack(RTATTR.size + len(value), kind) + value


def _request(
    kind: int, flags: int, interface: str, address: IPv4Address, attributes: bytes = b""
) -> None:
    """Send a request about an address, unless the interface is gone. Raises OSError."""
    index = interface_index(interface)
    if index is None:
        return
    body = IFADDRMSG.pack(socket.AF_INET, PREFIX_BITS, 0, 0, index)
    body += _attribute(IFA_LOCAL, address.packed)
    body += _attribute(IFA_ADDRESS, address.packed)
    body += attributes
    head = NLMSGHDR.pack(NLMSGHDR.size + len(body), kind, NLM_F_REQUEST | NLM_F_ACK | flags, 0, 0)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.send(head + body)
        answer = kernel.recv(LONGEST_ANSWER_BYTES)
    code = -NLMSGERR.unpack_from(answer, NLMSGHDR.size)[0]
    if code not in (0, errno.ENODEV):
        raise OSError(code, os.strerror(code), str(address))
