"""When the address is added, announced and probed for, with a fake kernel on virtual time."""

import random
import sys
from ipaddress import IPv4Address, IPv4Network

import pytest

from raftpi.one_board.network import arp, netdevice
from raftpi.one_board.network.address import Address
from raftpi.one_board.rules.timing import ADDRESS_LATE_S
from raftpi.system import clock

ADDRESS = IPv4Address("192.168.1.50")
MACS = {"eth0": bytes.fromhex("020000000001"), "wlan0": bytes.fromhex("020000000002")}
PRINTER = bytes.fromhex("0200000000aa")
# From RFC 826 and RFC 5227: Ethernet, IPv4, their sizes, the operation, sender, target.
PROBE = bytes.fromhex("0001 0800 06 04 0001 020000000001 00000000 000000000000 c0a80132")
ANNOUNCEMENT = bytes.fromhex("0001 0800 06 04 0001 020000000001 c0a80132 000000000000 c0a80132")


def reply(mac, operation=2, sender=ADDRESS):
    return (
        bytes.fromhex("0001 0800 06 04 00") + bytes([operation]) + mac + sender.packed + bytes(10)
    )


def route(interface, subnet, gateway="0.0.0.0", metric=0):
    """Return a line of /proc/net/route."""

    def digits(address):
        return f"{int.from_bytes(IPv4Address(address).packed, sys.byteorder):08X}"

    network = IPv4Network(subnet)
    target = f"{digits(network.network_address)}\t{digits(gateway)}"
    return f"{interface}\t{target}\t0001\t0\t0\t{metric}\t{digits(network.netmask)}\t0\t0\t0\n"


class Kernel:
    """Has the functions for interfaces, and is the ARP socket. `devices` answer each probe."""

    def __init__(self):
        self.now_s = 100.0
        self.linked = {"eth0"}
        self.expires_at_s = {}
        self.added_count = 0
        self.first = IPv4Address("192.168.1.11")
        self.devices = []
        self.sent = []
        self.unread = []

    def interface_names(self):
        return list(MACS)

    def mac(self, interface):
        return MACS[interface]

    def has_link(self, interface):
        return interface in self.linked

    def first_address(self, _):
        return self.first and str(self.first)

    def add_address(self, interface, _, lifetime_s):
        assert lifetime_s > 0
        self.added_count += 1
        self.expires_at_s[interface] = self.now_s + lifetime_s

    def remove_address(self, interface, _):
        self.expires_at_s.pop(interface, None)

    def sendto(self, packet, _):
        self.sent.append(packet)
        if packet == PROBE:
            self.unread += [reply(mac) for mac in self.devices]

    def recvfrom(self, _):
        if not self.unread:
            raise BlockingIOError
        return self.unread.pop(0), ("eth0", arp.ETH_P_ARP)

    def close(self):
        self.unread.clear()

    def having(self):
        return [name for name, end_s in self.expires_at_s.items() if end_s > self.now_s]

    def run(self, address, duration_s, left_s=30):
        for _ in range(duration_s):
            self.now_s += 1
            address.keep(left_s)


@pytest.fixture
def kernel(monkeypatch, tmp_path):
    kernel = Kernel()
    table = tmp_path / "route"
    table.write_text(
        "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"
        + route("eth0", "0.0.0.0/0", "192.168.1.1")
        + route("wlan0", "0.0.0.0/0")
        + route("eth0", "10.0.0.0/8", "192.168.1.2")
        + route("eth0", "172.16.0.0/31")
        + route("wlan0", "192.168.1.0/24", metric=600)
        + route("eth0", "192.168.1.0/24", metric=100)
    )
    monkeypatch.setattr(netdevice, "ROUTES", table)
    for name in ("interface_names", "mac", "has_link", "first_address"):
        monkeypatch.setattr(f"raftpi.system.network.{name}", getattr(kernel, name))
    for name in ("add_address", "remove_address"):
        monkeypatch.setattr(netdevice, name, getattr(kernel, name))
    monkeypatch.setattr(arp, "open_socket", lambda _: kernel)
    monkeypatch.setattr(clock, "now_us", lambda: round(kernel.now_s * 1e6))
    return kernel


@pytest.fixture
def address():
    return Address(str(ADDRESS))


@pytest.mark.parametrize(
    ("text", "has_link", "other_use"),
    [
        ("192.168.1.50", True, None),
        ("192.168.1.1", True, "the router"),
        ("192.168.1.0", True, "the whole subnet"),
        ("192.168.1.255", True, "the whole subnet"),
        ("172.16.0.1", True, None),
        ("10.1.2.3", False, None),
        ("192.168.2.50", False, None),
    ],
)
def test_the_routes_say_where_an_address_belongs(kernel, text, has_link, other_use):
    kernel.linked = {"eth0", "wlan0"}
    assert Address(text).has_link() == has_link
    assert Address(text).other_use() == other_use


def test_the_address_never_outlasts_the_lock(kernel, address):
    chance = random.Random(1)
    lock_end_s = kernel.now_s
    for _ in range(2000):
        kernel.now_s += chance.uniform(0.01, 1)
        if chance.random() < 0.2:
            lock_end_s = max(lock_end_s, kernel.now_s + chance.uniform(0, 12))
        if chance.random() < 0.1:
            kernel.linked = set(chance.sample(sorted(MACS), chance.randint(0, 2)))
        address.keep(max(0, lock_end_s - kernel.now_s))
        assert len(kernel.expires_at_s) <= 1
        assert all(end_s + ADDRESS_LATE_S <= lock_end_s for end_s in kernel.expires_at_s.values())
    assert kernel.added_count > 100


def test_a_long_lock_needs_few_renewals_and_few_packets(kernel, address):
    kernel.run(address, 60)
    kernel.sent.clear()
    kernel.added_count = 0
    for _ in range(100):
        kernel.run(address, 1)
        assert kernel.having() == ["eth0"]
    assert kernel.added_count == 20
    assert kernel.sent == [PROBE, ANNOUNCEMENT] * 10


def test_it_stays_without_a_link_and_is_announced_when_that_returns(kernel, address):
    kernel.run(address, 60)
    kernel.linked = set()
    kernel.run(address, 20)
    assert not address.has_link()
    assert kernel.having() == ["eth0"]
    kernel.expires_at_s.clear()  # by NetworkManager
    kernel.sent.clear()
    kernel.linked = {"eth0"}
    kernel.run(address, 1)
    assert kernel.having() == ["eth0"]
    kernel.run(address, 2)
    assert kernel.sent == [PROBE, ANNOUNCEMENT] * 3


def test_it_is_on_the_preferred_interface_that_has_a_link(kernel, address):
    for linked, having in [({"eth0", "wlan0"}, "eth0"), ({"wlan0"}, "wlan0"), ({"eth0"}, "eth0")]:
        kernel.linked = linked
        kernel.run(address, 1)
        assert kernel.having() == [having]
    address.remove()
    assert kernel.having() == []


def test_it_is_added_anew_if_it_has_become_the_first_of_its_interface(kernel, address):
    kernel.run(address, 1)
    kernel.first = ADDRESS
    kernel.run(address, 1)
    assert kernel.added_count == 2


def test_a_conflict_delays_nothing_and_is_known_at_the_second_call(kernel, address):
    kernel.devices = [PRINTER]
    kernel.run(address, 1)
    assert kernel.having() == ["eth0"]
    assert kernel.sent == [PROBE, ANNOUNCEMENT]
    kernel.run(address, 1)
    assert address.other_device == "02:00:00:00:00:aa"


def test_a_device_is_named_through_lost_probes_until_it_has_gone(kernel, address):
    kernel.run(address, 60)
    kernel.devices = [PRINTER]
    kernel.run(address, 11)
    for devices in [[], [], [], [PRINTER, bytes.fromhex("0200000000bb")]] * 5:
        kernel.devices = devices
        kernel.run(address, 2)
        assert address.other_device == "02:00:00:00:00:aa"
    kernel.devices = []
    kernel.run(address, 12)
    assert address.other_device is None


@pytest.mark.parametrize(
    "packet",
    [
        reply(MACS["wlan0"]),
        reply(PRINTER, operation=1),
        reply(PRINTER, sender=ADDRESS + 1),
        reply(PRINTER)[:-1],
        b"\xff" + reply(PRINTER)[1:],
    ],
    ids=["own interface", "late announcement", "other address", "short", "not Ethernet"],
)
def test_other_packets_are_no_conflict(kernel, address, packet):
    kernel.unread = [packet]
    kernel.run(address, 1)
    assert kernel.unread == []
    assert address.other_device is None


def test_replies_from_before_a_removal_do_not_count(kernel, address):
    kernel.devices = [PRINTER]
    kernel.run(address, 2)
    address.remove()
    assert address.other_device is None
    kernel.devices = []
    kernel.run(address, 2)
    assert address.other_device is None


def test_the_address_is_kept_if_no_packet_can_be_sent(kernel, address, monkeypatch):
    def refuse(*_):
        raise OSError("No buffer space available")

    monkeypatch.setattr(kernel, "sendto", refuse)
    kernel.run(address, 30)
    assert kernel.having() == ["eth0"]
