"""An IPv4 address that this board has only for a limited time."""

from ipaddress import IPv4Address

from raftpi.one_board.network import netdevice
from raftpi.one_board.network.arp import Arp
from raftpi.one_board.rules.timing import ADDRESS_LATE_S
from raftpi.system import clock, network

LONGEST_LIFETIME_S = 8
# Each renewal wakes up NetworkManager and avahi. So there is none while the address lasts
# for ENOUGH_LIFETIME_S, and none that gains less than SMALLEST_GAIN_S.
ENOUGH_LIFETIME_S = LONGEST_LIFETIME_S / 2
SMALLEST_GAIN_S = 0.25
# A /31 or /32 has no network and broadcast address (RFC 3021).
LONGEST_PREFIX_WITH_BROADCAST_BITS = 30


class Address:
    """The address of an entry, which the kernel removes unless `keep` is called in time.

    Its methods never wait for the network. They raise OSError.
    """

    def __init__(self, text: str) -> None:
        self._address = IPv4Address(text)
        self._arp = Arp(self._address)
        self._interface: str | None = None
        self._had_link = False
        self._expires_at_s = 0.0

    @property
    def other_device(self) -> str | None:
        """The MAC address of another device that answers for the address while it is kept."""
        return self._arp.other_device

    def has_link(self) -> bool:
        """Return whether an interface has a link and the address's subnet."""
        return self._find_interface() is not None

    def other_use(self) -> str | None:
        """Return what this board's routes know the address as, if they do."""
        for route in netdevice.routes():
            if self._address == route.gateway:
                return "the router"
            subnet = route.subnet
            has_broadcast = subnet.prefixlen <= LONGEST_PREFIX_WITH_BROADCAST_BITS
            if has_broadcast and self._address in (subnet[0], subnet[-1]):
                return "the whole subnet"
        return None

    def keep(self, left_s: float) -> None:
        """Have the address where it can be reached, so that it is gone within `left_s`.

        While no interface has a link, the address stays where it is.
        """
        now_s = clock.now_us() / 1e6
        linked = self._find_interface()
        if linked is not None:
            self._use(linked, now_s)
        self._had_link = linked is not None
        if self._interface is not None:
            self._renew(self._interface, left_s, now_s)
        if linked is not None and now_s < self._expires_at_s:
            self._arp.step(linked, now_s)

    def remove(self) -> None:
        """Remove the address from all interfaces, also if an earlier process has added it."""
        self._remove_everywhere()
        self._interface = None
        self._arp.end()

    def _find_interface(self) -> str | None:
        """Return the preferred interface that has a link and the address's subnet."""
        for route in netdevice.routes():
            is_direct = route.gateway is None and route.subnet.prefixlen > 0
            if is_direct and self._address in route.subnet and network.has_link(route.interface):
                return route.interface
        return None

    def _use(self, interface: str, now_s: float) -> None:
        """Have the address added and announced at once if its interface or its link is new."""
        # Broadcasts start from the first address, which is ours after DHCP has replaced its own.
        is_first = network.first_address(interface) == str(self._address)
        if interface != self._interface or is_first:
            self._remove_everywhere()
        elif self._had_link:
            return
        self._interface = interface
        # NetworkManager may have removed the address while the link was down.
        self._expires_at_s = 0.0
        self._arp.begin(now_s)

    def _renew(self, interface: str, left_s: float, now_s: float) -> None:
        lifetime_s = min(int(left_s - ADDRESS_LATE_S), LONGEST_LIFETIME_S)
        remaining_s = self._expires_at_s - now_s
        is_due = remaining_s < min(lifetime_s - SMALLEST_GAIN_S, ENOUGH_LIFETIME_S)
        if lifetime_s > 0 and is_due:
            netdevice.add_address(interface, self._address, lifetime_s)
            self._expires_at_s = now_s + lifetime_s

    def _remove_everywhere(self) -> None:
        for interface in network.interface_names():
            netdevice.remove_address(interface, self._address)
