"""Addresses, Wi-Fi and `raftpi discover` with NetworkManager and avahi, as on Raspberry Pi OS.

The tests run in the order of this file, for each continues with the cluster of the one before.
"""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from tests.deployment.boards.background import running
from tests.deployment.boards.bench import home_network, layout, names, network, ssh
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.conftest import CLUSTER
from tests.deployment.boards.deployment import Deployment
from tests.deployment.boards.household import addresses_of
from tests.deployment.boards.in_use import CUT_OFF
from tests.deployment.boards.owner import Owner
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

WIFI_ADDRESS = "10.77.0.201"
KERNEL_SETTINGS = "/etc/sysctl.d/60-raftpi.conf"


@pytest.fixture(scope="module")
def owner(
    bench: Bench, tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config
) -> Iterator[Owner]:
    """Yield the owner of three new boards that have their addresses from the router."""
    directory = tmp_path_factory.mktemp("home")
    cluster = BoardCluster(bench, Deployment(bench, directory), directory)
    pytestconfig.stash[CLUSTER] = cluster
    with running(home_network.router_command(bench.numbers()), directory / "router.log"):
        for board in bench.boards():
            cluster.deployment.install_recording_pins(board)
            home_network.enable_network_manager(board)
            board.cut_power()
        bench.power(bench.boards())
        owner = Owner(cluster, directory)
        owner.add_use()
        with owner.use.watching():
            yield owner


def assert_settled(owner: Owner) -> None:
    """Each board has the address of the inventory and no other, and still knows its router."""
    owner.wait_until_healthy()
    owner.check_use()
    for number, address in owner.addresses.items():
        board = owner.cluster.board(number)
        assert addresses_of(board) - {owner.use.observer.address} == {address}
        shown = board.run("nmcli", "-g", "IP4.GATEWAY,IP4.DNS", "device", "show", "eth0")
        assert shown.split() == [layout.HOST_ADDRESS] * 2, board.name


def move(owner: Owner, number: int, address: str) -> None:
    owner.addresses[number] = owner.static_addresses[number] = address
    owner.write_inventory()


def test_new_boards_get_static_addresses(owner: Owner) -> None:
    """pi1 keeps the address from the router, pi2 gets another one, and pi3 stays with DHCP."""
    owner.static_addresses |= {1: owner.addresses[1], 2: "10.77.0.102"}
    owner.write_inventory()
    owner.play("site.yml")
    owner.deployment.copy_public_keys(owner.cluster.board(1))
    owner.wait_until_healthy()
    owner.check_use()
    assert owner.play("site.yml").changes == []


def test_an_old_address_is_removed_while_ansible_uses_it_by_name(owner: Owner) -> None:
    """The name has the new address as soon as the old one is gone, as with multicast DNS."""
    board, name = owner.cluster.board(2), names.board_host(2)
    owner.addresses[2] = name
    owner.write_inventory()
    run = owner.deployment.run_playbook(
        is_time=lambda: board.address not in addresses_of(board),
        then=lambda: (names.SETTINGS / "hosts").write_text(f"10.77.0.102 {name}\n"),
    )
    assert run.exit_code == 0, run.printed[-8000:]
    move(owner, 2, "10.77.0.102")
    assert_settled(owner)


def test_the_address_of_another_device_is_refused(owner: Owner) -> None:
    owner.static_addresses[3] = layout.HOST_ADDRESS
    owner.write_inventory()
    with owner.writing("an address that another device has"):
        run = owner.deployment.run_playbook(playbook="readdress.yml")
    assert run.exit_code != 0
    assert "Does another device have it?" in " ".join(run.printed.split()), run.printed[-8000:]
    assert_settled(owner)
    assert "proto dhcp" in owner.cluster.board(3).run("ip", "route")


def test_check_mode_names_a_new_address_and_does_not_set_it(owner: Owner) -> None:
    move(owner, 3, "10.77.0.103")
    changes = owner.play("readdress.yml", "--check").changes
    assert any("static address" in change and "pi3" in change for change in changes), changes
    addresses = addresses_of(owner.cluster.board(3)) - {owner.use.observer.address}
    assert addresses == {layout.board_address(3)}


def test_the_leader_gets_another_address(owner: Owner) -> None:
    if owner.wait_until_healthy() != 3:
        owner.deployment.raftpi("transfer", "pi3")
    with owner.writing("the playbook changes the leader's address"):
        owner.play("readdress.yml")
    with owner.writing("the next run removes the old address"):
        owner.play("readdress.yml")
    assert_settled(owner)
    assert owner.play("readdress.yml").changes == []


def test_a_change_that_is_saved_but_not_in_use_is_finished(owner: Owner) -> None:
    """This is what Ctrl-C leaves between `nmcli connection modify` and `nmcli device reapply`."""
    board, old = owner.cluster.board(1), owner.addresses[1]
    move(owner, 1, "10.77.0.101")
    uuid = board.run("nmcli", "-g", "GENERAL.CON-UUID", "device", "show", "eth0").strip()
    board.run("nmcli", "connection", "modify", uuid, "ipv4.addresses", f"{old}/24,10.77.0.101/24")
    with owner.writing("a change of address, interrupted, and again"):
        owner.play("readdress.yml")
        owner.play("readdress.yml")
    assert_settled(owner)


def test_the_addresses_survive_a_power_cut(owner: Owner) -> None:
    boards = owner.cluster.bench.boards()
    for board in boards:
        board.cut_power()
    for board in boards:
        board.power_on()
    for board in boards:
        board.wait_until_up()
    owner.use.expect_boot()
    assert_settled(owner)


def test_avahi_finds_all_boards(owner: Owner) -> None:
    def found() -> dict[int, tuple[str, str]]:
        boards = json.loads(owner.cluster.board(1).run("raftpi", "discover", "--json"))["boards"]
        return {one["id"]: (one["address"].rpartition(":")[0], one["state"]) for one in boards}

    wanted = {number: (address, "member") for number, address in owner.addresses.items()}
    wait_until(lambda: found() == wanted, "avahi has published all boards", 30)


def reset_kernel(board: Board) -> None:
    """Give a running board the kernel's defaults."""
    for name in ("ignore_routes_with_linkdown", "arp_ignore", "arp_announce"):
        board.run("sh", "-c", f"echo 0 >/proc/sys/net/ipv4/conf/all/{name}")


def own_status(board: Board) -> dict[str, Any]:
    return json.loads(board.attempt("raftpi", "status", "--json").stdout)["nodes"][board.number - 1]


def wait_until_cut_off(board: Board) -> None:
    """Wait for longer than NetworkManager would keep the routes without ignore-carrier."""
    wait_until(lambda: own_status(board).get("quorum_silence_us", 0) > 8e6, "it is cut off", 60)


def test_the_kept_route_of_a_cable_blocks_wifi_without_the_kernel_settings(owner: Owner) -> None:
    """This shows why the playbook makes these settings. The next test puts them back."""
    board = owner.cluster.board(1)
    board.path(KERNEL_SETTINGS).unlink()
    reset_kernel(board)
    home_network.connect_wifi(board, WIFI_ADDRESS)
    assert ssh.can_log_in(1, WIFI_ADDRESS)
    network.pull(1)
    wait_until_cut_off(board)
    owner.cluster.bench.run(["ip", "neighbour", "flush", "all"])
    can_log_in = ssh.can_log_in(1, WIFI_ADDRESS)
    network.plug(1)
    assert not can_log_in
    owner.wait_until_healthy()
    owner.check_use(may_have=CUT_OFF)


@pytest.mark.parametrize("timing", ["wifi", "wired"])
def test_the_playbook_changes_the_timing(owner: Owner, timing: str) -> None:
    owner.deployment.use_timing(timing)
    owner.write_inventory()
    with owner.cluster.writing() as writing:
        assert "WARNING: " not in owner.play("site.yml").printed
    assert writing.record().failed() == []
    writing.assert_no_write_lost()
    owner.wait_until_healthy()
    assert [node["timing"] for node in owner.nodes().values()] == [timing] * 3
    owner.check_use()


@pytest.mark.parametrize("number", [1, 2], ids=["with wifi", "cable only"])
def test_a_leader_without_its_cable_is_replaced_and_returns(owner: Owner, number: int) -> None:
    board = owner.cluster.board(number)
    # While pi1 lacked the kernel settings, the others may have learnt the MAC address of its Wi-Fi
    # for the address of its cable. They keep that for as long as it works.
    owner.cluster.bench.run(["ip", "neighbour", "flush", "all"])
    for other in owner.cluster.bench.boards():
        other.run("ip", "neighbour", "flush", "all")
    if owner.wait_until_healthy() != number:
        owner.deployment.raftpi("transfer", board.name)
    assert ssh.can_log_in(1, WIFI_ADDRESS)
    network.pull(number)
    try:
        assert ssh.can_log_in(1, WIFI_ADDRESS)
        wait_until_cut_off(board)
        assert ssh.can_log_in(1, WIFI_ADDRESS)
        owner.deployment.raftpi("put", "cable", "pulled")
        assert set(owner.nodes()) == {1, 2, 3} - {number}
    finally:
        network.plug(number)
    owner.wait_until_healthy()


def test_wifi_works_after_a_boot_without_the_cable(owner: Owner) -> None:
    board = owner.cluster.board(1)
    network.pull(1)
    board.cut_power()
    owner.cluster.bench.power([board])
    wait_until(lambda: owner.addresses[1] in addresses_of(board), "eth0 has its address", 30)
    wait_until(lambda: ssh.can_log_in(1, WIFI_ADDRESS), "ssh works over Wi-Fi", 30)
    network.plug(1)
    owner.wait_until_healthy()


def test_wifi_works_without_the_cable_after_uninstalling(owner: Owner) -> None:
    owner.play("uninstall.yml", "-e", "raftpi_board=all")
    assert not owner.cluster.board(1).path(KERNEL_SETTINGS).exists()
    network.pull(1)
    assert ssh.can_log_in(1, WIFI_ADDRESS)


def test_no_gap_was_too_long(owner: Owner) -> None:
    rows = owner.cluster.table.rows
    assert [(row.what, row.judged) for row in rows if not row.is_within_limit] == []
