"""What Linux and avahi know about the network. Nothing here asks a name server."""

import errno
import os
import socket
import struct
import sys
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from pathlib import Path

from raftpi.system import clock

AVAHI_SOCKET = "/run/avahi-daemon/socket"
# netdevice(7)
SIOCGIFFLAGS, SIOCGIFADDR, SIOCGIFHWADDR, SIOCGIFINDEX = 0x8913, 0x8915, 0x8927, 0x8933
IFF_LOOPBACK, IFF_RUNNING = 0x8, 0x40
# struct ifreq has the name of the interface, and then the answer.
IFREQ = struct.Struct("40s")
IFREQ_FLAGS = slice(16, 18)
IFREQ_INDEX = slice(16, 20)
IFREQ_MAC = slice(18, 24)
IFREQ_ADDRESS = slice(20, 24)


def interface_names() -> list[str]:
    """Return the names of all interfaces."""
    return [name for _, name in socket.if_nameindex()]


def interface_index(interface: str) -> int | None:
    """Return the kernel's number of the interface, or None if the interface is gone."""
    answer = _ask(interface, SIOCGIFINDEX)
    return None if answer is None else int.from_bytes(answer[IFREQ_INDEX], sys.byteorder)


def has_link(interface: str) -> bool:
    """Return whether the interface exists, is up, and has a carrier."""
    return bool(_flags(interface) & IFF_RUNNING)


def mac(interface: str) -> bytes | None:
    """Return the MAC address of the interface, or None if the interface is gone."""
    answer = _ask(interface, SIOCGIFHWADDR)
    return None if answer is None else answer[IFREQ_MAC]


def first_address(interface: str) -> str | None:
    """Return the first IPv4 address of the interface, or None if it has none."""
    answer = _ask(interface, SIOCGIFADDR)
    return None if answer is None else socket.inet_ntoa(answer[IFREQ_ADDRESS])


def connected_interfaces() -> dict[str, str] | None:
    """Return each interface that has a link, with one of its addresses or ""; None if unknown.

    Loopback does not count, nor does the link-local IPv6 address that every interface has.
    """
    if sys.platform != "linux":
        return None
    try:
        return {
            name: first_address(name) or _global_ipv6(name)
            for name in interface_names()
            if _flags(name) & (IFF_RUNNING | IFF_LOOPBACK) == IFF_RUNNING
        }
    except OSError:
        return None


def _flags(interface: str) -> int:
    answer = _ask(interface, SIOCGIFFLAGS)
    return 0 if answer is None else int.from_bytes(answer[IFREQ_FLAGS], sys.byteorder)


def _ask(interface: str, request: int) -> bytes | None:
    """Return the struct ifreq with the kernel's answer. Raises OSError.

    The result is None if the interface, or the address that is asked for, does not exist.
    """
    from fcntl import ioctl  # a client needs it only to explain a failure

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as kernel:
        try:
            return ioctl(kernel, request, IFREQ.pack(os.fsencode(interface)))
        except OSError as error:
            if error.errno in (errno.ENODEV, errno.EADDRNOTAVAIL):
                return None
            raise


def _global_ipv6(interface: str) -> str:
    # The unit's ProcSubset=pid hides /proc/net.
    with suppress(OSError):
        for line in Path("/proc/self/net/if_inet6").read_text(errors="replace").splitlines():
            address, _, _, scope, _, name = line.split()
            if name == interface and scope == "00":
                return socket.inet_ntop(socket.AF_INET6, bytes.fromhex(address))
    return ""


def ask_avahi(names: Iterable[str], addresses: Iterable[str], wait_s: float) -> dict[str, str]:
    """Return the address of each name and the name of each address that avahi finds in time.

    Without avahi the result is empty. The protocol is that of avahi-daemon/simple-protocol.c.
    """
    commands = dict.fromkeys(names, "RESOLVE-HOSTNAME-IPV4")
    commands |= dict.fromkeys(addresses, "RESOLVE-ADDRESS")
    until_us = clock.now_us() + wait_s * 1e6
    links: dict[str, socket.socket] = {}
    found: dict[str, str] = {}
    with ExitStack() as stack:
        for subject, command in commands.items() if sys.platform == "linux" else ():
            with suppress(OSError):
                link = stack.enter_context(socket.socket(socket.AF_UNIX))
                link.setblocking(False)
                link.connect(AVAHI_SOCKET)
                link.send(f"{command} {subject}\n".encode(errors="replace"))
                links[subject] = link
        for subject, link in links.items():
            with suppress(OSError):
                link.settimeout(max(0.0, until_us - clock.now_us()) / 1e6)
                answer = link.recv(4096).decode(errors="replace")
                if answer.startswith("+"):
                    found[subject] = answer.split()[-1]
    return found
