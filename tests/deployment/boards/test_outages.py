"""After `make boards`, the cluster works without name server, multicast or router."""

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from tests.deployment.boards.bench import home_network, lan, network
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.household import (
    BOARDS,
    LAPTOP,
    MAKE_BOARDS,
    SUBNET,
    Household,
    addresses_of,
    boards_off,
    new_household,
    resolves,
    wait_for_addresses,
    wait_for_leader,
    wait_for_names,
)
from tests.deployment.boards.measurements import Measurements
from tests.deployment.boards.outage import assert_all_works_with_a_silent_name_server, outage
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

OTHER_SUBNET, LINK_LOCAL = "192.168.178", "169.254"
# avahi keeps an address for 120 s.
PAST_CACHES_S = 130
# A cluster that is created with the timing `wifi` raises the default time to live to this. The one
# here is created with `wired`, and 10 s do not outlast every election of `wifi`.
WIFI_TTL_S = 15
PROFILE = "Wired connection 1"


@pytest.fixture(scope="module")
def household(bench: Bench, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Household]:
    with new_household(tmp_path_factory.mktemp("household")) as household:
        household.laptop.run(MAKE_BOARDS)
        yield household


@pytest.fixture(autouse=True)
def at_home(household: Household) -> None:
    """Begin with a healthy network, wherever the previous test has left the cluster."""
    if not all(address.startswith(f"{SUBNET}.") for address in addresses_of(LAPTOP) or [""]):
        carry(household, SUBNET)
    wait_for_names()
    wait_for_leader()


def carry(household: Household, subnet: str) -> None:
    """Start the boards behind the router of this subnet, or without one. The laptop stays on."""
    with boards_off():
        LAPTOP.run("nmcli", "device", "disconnect", "eth0")
        if subnet == LINK_LOCAL:
            household.lan.stop_router()
            connect_laptop("ipv4.method link-local")  # "Link-Local Only", as the guide says
        else:
            household.lan.start_router(subnet)
            connect_laptop("ipv4.method auto ipv4.link-local default")
    wait_for_addresses(subnet)


def connect_laptop(settings: str) -> None:
    LAPTOP.run("nmcli", "connection", "modify", PROFILE, *settings.split())
    LAPTOP.run("nmcli", "--wait", "0", "connection", "up", PROFILE)


def leader_after_a_write() -> str:
    """Write first, which shows the leader that a reconnected follower keeps up."""
    BOARDS[1].run("raftpi", "put", "--timeout", "30", "heater", "on")
    return wait_for_leader().name


def test_the_name_server_falls_silent(household: Household, table: Measurements) -> None:
    assert_all_works_with_a_silent_name_server(household, table)


def test_multicast_stops_and_all_boards_restart(household: Household, table: Measurements) -> None:
    with ExitStack() as fault, outage("no multicast", table, keeps_locks=False) as failure:
        fault.enter_context(household.lan.without_multicast())
        with boards_off():
            LAPTOP.run("systemctl", "restart", "avahi-daemon")  # it forgets what it has heard
        wait_for_addresses(SUBNET)
        failure.assert_puts_are_fast()
        assert not any(map(resolves, BOARDS))


def test_avahi_renames_the_leader(table: Measurements) -> None:
    leader = wait_for_leader()
    try:
        with outage("leader renamed", table) as failure:
            leader.run("avahi-set-host-name", f"{leader.name}-2")
            wait_until(lambda: not resolves(leader), "its name is gone", PAST_CACHES_S)
            failure.assert_puts_are_fast(30)
    finally:
        leader.run("systemctl", "restart", "avahi-daemon")


def test_all_start_behind_another_router(household: Household, table: Measurements) -> None:
    with outage("another router", table, keeps_locks=False) as failure:
        carry(household, OTHER_SUBNET)
        failure.assert_first_puts_work()
        failure.assert_puts_are_fast()


def test_all_start_on_a_bare_switch(household: Household, table: Measurements) -> None:
    with outage("bare switch", table, keeps_locks=False) as failure:
        carry(household, LINK_LOCAL)
        failure.assert_first_puts_work()
        # By default, NetworkManager gives up a connection after 45 s without DHCP.
        failure.assert_puts_are_fast(60)
        household.pull_a_cable_in_the_show()


def test_a_router_returns_to_the_switch(household: Household, table: Measurements) -> None:
    carry(household, LINK_LOCAL)
    # This laptop changes between both kinds of address by itself.
    LAPTOP.run("nmcli", "device", "disconnect", "eth0")
    connect_laptop("ipv4.method auto ipv4.link-local fallback ipv4.dhcp-timeout infinity")
    wait_for_addresses(LINK_LOCAL)
    wait_for_names()
    wait_for_leader()
    # Each computer leaves its address at its own next DHCP request, up to a minute after another.
    with outage("a router returns", table, keeps_locks=False) as failure:
        household.lan.start_router(SUBNET)
        table.add("  all have its addresses", [wait_for_addresses(SUBNET)], unit="s")
        failure.assert_first_puts_work()
        failure.assert_puts_are_fast()


def test_the_leader_with_wifi_loses_its_cable(household: Household, table: Measurements) -> None:
    """This is the last test, because the board keeps its Wi-Fi and its priority."""
    pi4 = BOARDS[0]
    home_network.connect_wifi(pi4, switch=lan.SWITCH)
    # What `make boards` writes for a Pi 4 with Wi-Fi. A container has neither model nor radio.
    inventory = household.laptop.clone / "ansible/inventory.yml"
    text = inventory.read_text().replace("raftpi_timing: wired", "raftpi_timing: wifi")
    inventory.write_text(
        text.replace("raftpi_id: 1\n", "raftpi_id: 1\n      raftpi_priority: 10\n")
    )
    assert "raftpi_timing: wifi" in text
    assert "raftpi_priority: 10" in inventory.read_text()
    household.laptop.run("make boards")
    with ExitStack() as fault:
        # Both interfaces answer for the name. The bad case is that all use the answer of the cable.
        with household.lan.without_port(f"wifi{pi4.number}"):
            for computer in (LAPTOP, *BOARDS[1:]):
                computer.run("systemctl", "restart", "avahi-daemon")
                found = computer.run("getent", "ahosts", f"{pi4.name}.local")
                assert found.split()[0] in addresses_of(pi4)
            wait_until(lambda: leader_after_a_write() == pi4.name, "it leads by its priority", 90)
            fault.callback(network.plug, pi4.number)
            failure = fault.enter_context(
                outage("cable lost, Wi-Fi stays", table, ttl_s=WIFI_TTL_S)
            )
        network.pull(pi4.number)
        failure.assert_puts_are_fast(PAST_CACHES_S)
        assert wait_for_leader().name == pi4.name
