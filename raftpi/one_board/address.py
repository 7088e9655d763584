"""An IPv4 address that this board has only for a limited time.

It is renewed about once a second, so this calls the kernel (rtnetlink(7)) and starts no `ip`.
"""

import errno
import fcntl
import os
import socket
import struct
import sys
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from raftpi.system import clock

# The kernel looks for expired addresses at most once a second (check_lifetime in
# net/ipv4/devinet.c), and its timers may be late by an eighth of their time.
LATE_S, LONGEST_LIFE_S = 1.3, 8
# A renewal that gains less than this is not worth waking up NetworkManager and avahi.
GAIN_S = 0.25
# Wi-Fi does not repeat a lost broadcast.
FIRST_ARP_PAUSE_S, LAST_ARP_PAUSE_S = 0.25, 10.0

RTM_NEWADDR, RTM_DELADDR = 20, 21
NLM_F_REQUEST, NLM_F_ACK, NLM_F_REPLACE, NLM_F_CREATE = 0x1, 0x4, 0x100, 0x400
IFA_ADDRESS, IFA_LOCAL, IFA_CACHEINFO = 1, 2, 6
SIOCGIFFLAGS, SIOCGIFADDR, IFF_RUNNING = 0x8913, 0x8915, 0x40
ETH_P_ARP = 0x0806
# Ethernet, IPv4, the sizes of their addresses, and "request" (RFC 826).
ARP_HEAD = struct.pack("!HHBBH", 1, 0x0800, 6, 4, 1)


class Address:
    """Its methods raise OSError."""

    def __init__(self, text: str) -> None:
        self._address = IPv4Address(text)
        self._interface = ""
        self._until_s = self._announce_s = self._pause_s = 0.0

    def find_interface(self) -> str:
        """Return the preferred interface that has a link and the address's subnet, or ""."""
        for name, subnet, gateway in _routes():
            is_direct = gateway.is_unspecified and subnet.prefixlen
            if is_direct and self._address in subnet and _has_link(name):
                return name
        return ""

    def other_use(self) -> str:
        """Return what this board knows the address as, or ""."""
        for _, subnet, gateway in _routes():
            if self._address == gateway:
                return "the router"
            if subnet.num_addresses > 2 and self._address in (subnet[0], subnet[-1]):
                return "the whole subnet"
        return ""

    def keep(self, left_s: float) -> None:
        """Have the address where it can be reached, so that it is gone within `left_s`."""
        interface, now_s = self.find_interface(), clock.now_us() / 1e6
        # Broadcasts start from the first address, which is ours after DHCP has replaced its own.
        is_first = _ask(interface, SIOCGIFADDR)[4:8] == self._address.packed
        if interface != self._interface or is_first:
            self.remove()
            self._interface, self._announce_s, self._pause_s = interface, now_s, FIRST_ARP_PAUSE_S
        life_s = min(int(left_s - LATE_S), LONGEST_LIFE_S)
        is_due = self._until_s - now_s < min(life_s - GAIN_S, LONGEST_LIFE_S / 2)
        if interface and life_s > 0 and is_due:
            # Without a preferred lifetime it is deprecated, and avahi does not publish it.
            lifetimes = struct.pack("HHIIII", 20, IFA_CACHEINFO, 0, life_s, 0, 0)
            self._request(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, interface, lifetimes)
            self._until_s = now_s + life_s
        if self._announce_s <= now_s < self._until_s:
            with suppress(OSError):  # the link has just gone, or its queue is full
                self._announce()
            self._announce_s = now_s + self._pause_s
            self._pause_s = min(2 * self._pause_s, LAST_ARP_PAUSE_S)

    def remove(self) -> None:
        """Remove the address from all interfaces."""
        self._interface, self._until_s = "", 0.0
        for _, interface in socket.if_nameindex():
            try:
                self._request(RTM_DELADDR, 0, interface)
            except OSError as error:
                if error.errno not in (errno.EADDRNOTAVAIL, errno.ENODEV, None):
                    raise

    def _request(self, kind: int, flags: int, interface: str, attributes: bytes = b"") -> None:
        # With /32 it has no route, so the board's own connections do not start from it.
        body = struct.pack("BBBBI", socket.AF_INET, 32, 0, 0, socket.if_nametoindex(interface))
        for attribute in (IFA_LOCAL, IFA_ADDRESS):
            body += struct.pack("HH4s", 8, attribute, self._address.packed)
        body += attributes
        head = struct.pack("IHHII", 16 + len(body), kind, NLM_F_REQUEST | NLM_F_ACK | flags, 0, 0)
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
            kernel.send(head + body)
            if code := -struct.unpack_from("i", kernel.recv(4096), len(head))[0]:
                raise OSError(code, os.strerror(code), str(self._address))

    def _announce(self) -> None:
        """Send an ARP announcement (RFC 5227, 2.3)."""
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as link:
            link.bind((self._interface, 0))
            own, everybody = self._address.packed, b"\xff" * 6
            packet = ARP_HEAD + link.getsockname()[4] + own + bytes(6) + own
            link.sendto(packet, (self._interface, ETH_P_ARP, 0, 0, everybody))


def _routes() -> list[tuple[str, IPv4Network, IPv4Address]]:
    """Return the interface, subnet and gateway of each route, in the kernel's preference."""

    def address(digits: str) -> IPv4Address:
        return IPv4Address(int(digits, 16).to_bytes(4, sys.byteorder))

    found = []
    for line in Path("/proc/net/route").read_text().splitlines()[1:]:
        name, target, gateway, _, _, _, metric, mask, *_ = line.split()
        subnet = IPv4Network((address(target), int(mask, 16).bit_count()))
        found.append((-subnet.prefixlen, int(metric), name, subnet, address(gateway)))
    return [route[2:] for route in sorted(found)]


def _has_link(interface: str) -> bool:
    return bool(int.from_bytes(_ask(interface, SIOCGIFFLAGS)[:2], sys.byteorder) & IFF_RUNNING)


def _ask(interface: str, request: int) -> bytes:
    """Return the answer to a request of netdevice(7), or nothing."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, suppress(OSError):
        return fcntl.ioctl(probe, request, struct.pack("40s", os.fsencode(interface)))[16:]
    return b""
