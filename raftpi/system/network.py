"""What Linux and avahi know about the network. Nothing here asks a name server."""

import socket
import struct
import sys
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from pathlib import Path

from raftpi.system import clock

AVAHI_SOCKET = "/run/avahi-daemon/socket"
# netdevice(7)
SIOCGIFFLAGS, SIOCGIFADDR = 0x8913, 0x8915
IFF_LOOPBACK, IFF_RUNNING = 0x8, 0x40


def connected_interfaces() -> dict[str, str] | None:
    """Return each interface that has a link, with one of its addresses or ""; None if unknown.

    Loopback does not count, nor does the link-local IPv6 address that every interface has.
    """
    if sys.platform != "linux":
        return None
    from fcntl import ioctl

    found: dict[str, str] = {}
    try:
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            for _, name in socket.if_nameindex():
                request = struct.pack("40s", name.encode(errors="surrogateescape"))
                (flags,) = struct.unpack_from("H", ioctl(probe, SIOCGIFFLAGS, request), 16)
                if flags & IFF_RUNNING and not flags & IFF_LOOPBACK:
                    try:
                        found[name] = socket.inet_ntoa(ioctl(probe, SIOCGIFADDR, request)[20:24])
                    except OSError:
                        found[name] = _global_ipv6(name)
    except OSError:
        return None
    return found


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
