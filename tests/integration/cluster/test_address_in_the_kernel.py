"""`Address` with the real kernel, in network namespaces. Only its clock is virtual."""

import json
import socket
import subprocess
from contextlib import closing

import pytest

from bench.wifi import CABLE, Network, address
from raftpi.one_board.network import arp
from raftpi.one_board.network.address import Address
from raftpi.system import clock
from raftpi.system.network import has_link, mac
from tests.support.waiting import wait_until

pytestmark = pytest.mark.root

BOARD = 1
PRINTER = 2
PRINTER_MAC = "02:00:00:00:00:02"
ADDRESS = address(50)
LEFT_S = 30


class Keeper:
    """Calls `keep` as a holder does, and lets a second pass for each call."""

    def __init__(self, network):
        self.network = network
        self.address = Address(ADDRESS)
        self.now_us = 1_000_000

    def keep(self):
        self.now_us += 1_000_000
        self.address.keep(LEFT_S)

    def keep_until(self, condition):
        def is_true():
            self.keep()
            return condition()

        wait_until(is_true, poll_s=0.01)

    def ip(self, host, *commands):
        words = [*self.network.prefix(host), "ip", "-4", "-json", "-batch", "-"]
        return subprocess.check_output(words, input="\n".join(commands), text=True)

    def addresses(self, interface):
        [found] = json.loads(self.ip(BOARD, f"address show dev {interface}"))
        return [info["local"] for info in found["addr_info"]]

    def close(self):
        self.address.remove()


@pytest.fixture
def keeper(monkeypatch):
    links = {BOARD: CABLE, PRINTER: CABLE}
    with Network(links) as network, network.inside(BOARD), closing(Keeper(network)) as keeper:
        monkeypatch.setattr(clock, "now_us", lambda: keeper.now_us)
        wait_until(keeper.address.has_link)
        yield keeper


def listen(interface):
    listener = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
    listener.bind((interface, arp.ETH_P_ARP))
    listener.settimeout(20)
    return listener


def wait_for_packet(listener, operation):
    """Return the MAC address of the next packet whose sender has the address."""
    while True:
        _, found, mac, sender, _, _ = arp.PACKET.unpack(listener.recv(arp.PACKET.size))
        if found == operation and socket.inet_ntoa(sender) == ADDRESS:
            return mac


def test_a_device_that_comes_later_is_named_until_it_has_gone(keeper):
    for _ in range(100):
        keeper.keep()
    assert keeper.address.other_device is None
    keeper.ip(PRINTER, f"address add {ADDRESS}/32 dev eth0")
    keeper.keep_until(lambda: keeper.address.other_device == PRINTER_MAC)
    assert ADDRESS in keeper.addresses("eth0")
    keeper.ip(PRINTER, f"address delete {ADDRESS}/32 dev eth0")
    keeper.keep_until(lambda: keeper.address.other_device is None)


def test_the_second_interface_of_the_board_is_no_other_device(keeper):
    keeper.ip(
        BOARD,
        "link set eth0 down",
        "link add cable type veth peer name radio",
        f"address add {address(11)}/24 dev cable metric 100",
        f"address add {address(12)}/24 dev radio metric 600",
        "link set cable up",
        "link set radio up",
    )
    wait_until(lambda: has_link("cable"))
    with listen("cable") as listener:
        keeper.keep()
        assert wait_for_packet(listener, arp.REPLY) == mac("radio")
    keeper.keep()
    assert keeper.addresses("cable") == [address(11), ADDRESS]
    assert keeper.address.other_device is None


def test_it_stays_without_a_carrier_and_is_announced_when_that_returns(keeper):
    keeper.keep()
    keeper.network.unplug(BOARD)
    keeper.keep_until(lambda: not keeper.address.has_link())
    keeper.keep()
    assert keeper.addresses("eth0") == [address(BOARD), ADDRESS]
    with keeper.network.inside(PRINTER):
        listener = listen("eth0")
    with listener:
        keeper.network.plug(BOARD)
        wait_until(keeper.address.has_link)
        keeper.keep()
        assert wait_for_packet(listener, arp.REQUEST) == mac("eth0")


def test_an_interface_that_is_gone_is_no_error(keeper):
    keeper.ip(
        BOARD,
        "link set eth0 down",
        "link add usb type veth peer name switch",
        f"address add {address(11)}/24 dev usb",
        "link set usb up",
        "link set switch up",
    )
    keeper.keep_until(lambda: ADDRESS in keeper.addresses("usb"))
    keeper.ip(BOARD, "link delete usb")
    for _ in range(10):
        keeper.keep()
    assert not keeper.address.has_link()


def test_a_new_process_removes_the_address_of_the_one_before(keeper):
    keeper.keep()
    Address(ADDRESS).remove()
    assert keeper.addresses("eth0") == [address(BOARD)]
