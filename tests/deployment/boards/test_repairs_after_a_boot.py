"""An owner who finds a fault first pulls the plug, and then types what the product advises.

The boards have an LED, a dashboard and a service. Each repair leaves them healthy for the next.
"""

import re
import subprocess

import pytest

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.damage import MISSPELT, assert_all_named, damage
from tests.deployment.boards.deployment import PIN_FACTORY, RECORD, Deployment
from tests.deployment.boards.household import (
    BOARDS,
    MAKE_BOARDS,
    NETWORK_LIMIT_S,
    SUBNET,
    addresses_of,
    new_household,
    wait_for_names,
)
from tests.deployment.boards.in_use import MANUAL_ADDRESS, InUse
from tests.deployment.boards.laptop import PASSWORD, as_user
from tests.deployment.boards.second_week import RAFTPI, from_page
from tests.deployment.boards.services import DAEMON, GATEWAY, LED_SERVICE, is_active
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

FIRST, SECOND, THIRD = BOARDS
CONFIG = "/etc/raftpi/raftpi.toml"
PINS = f"""\
    raftpi_pin_factory: {PIN_FACTORY}
    raftpi_lamp_environment: {{RECORDING_PINS_FILE: {RECORD}}}
"""
SQUATTER = """[Unit]
Before=raftpi-web.service
[Service]
ExecStart=python3 -m http.server 8000
ExecStartPost=sh -c 'until curl -so /dev/null localhost:8000; do sleep 1; done'
[Install]
WantedBy=multi-user.target
"""


@pytest.fixture(scope="module")
def household(bench, tmp_path_factory):
    with new_household(tmp_path_factory.mktemp("household")) as household:
        install(household)
        yield household


def install(household):
    with household.laptop.start(MAKE_BOARDS) as terminal:
        terminal.wait_for("Wrote .*inventory.yml")
        terminal.type("\x03")
        terminal.finish()
    for board in BOARDS:
        Deployment.install_recording_pins(board)
    edit_inventory(household, "raftpi_lamp: false", "raftpi_lamp: true")
    edit_inventory(household, "  vars:\n", rf"\g<0>{PINS}")
    InUse(BOARDS).add_to_inventory(household.laptop)
    household.laptop.run(f"make boards\n{RAFTPI} put mode eco")


def edit_inventory(household, pattern, replacement):
    path = household.laptop.clone / "ansible/inventory.yml"
    text, count = re.subn(pattern, replacement, path.read_text())
    assert count, text
    path.write_text(text)


def switch_on(boards):
    """Wait only for SSH, because a daemon that waits for its address holds up the boot."""
    for board in boards:
        board.power_on()

    def are_reachable():
        return all(one.is_on() and is_active(one, "ssh") and addresses_of(one) for one in boards)

    wait_until(are_reachable, "the boards have an address", NETWORK_LIMIT_S, poll_s=1)
    wait_for_names()


def pull_the_plug(*boards):
    Board.cut_together(boards)
    switch_on(boards)


def type_on(board, commands):
    """Run commands as the owner, who types her password for sudo."""
    words = as_user(board, "sh", "-ec", f"sudo -S true\n{commands}")
    subprocess.run(words, input=f"{PASSWORD}\n", text=True, check=True, timeout=120)


def own_address(board):
    (address,) = addresses_of(board) - {MANUAL_ADDRESS}
    return address


def a_misspelt_value(household):
    in_gateway = {f"echo 'lisen = 1' >> {CONFIG}": "raftpi.toml has other content"}
    faults = {SECOND: in_gateway, THIRD: MISSPELT}
    damage(faults)
    pull_the_plug(SECOND, THIRD)
    assert not is_active(THIRD, LED_SERVICE)
    assert_all_named(faults, household.laptop.run("make boards"))


def a_removed_package(household):
    SECOND.run("apt-mark", "auto", "python3-msgpack")
    THIRD.run("sh", "-ec", "dpkg --remove python3-msgpack; sync")
    pull_the_plug(THIRD)
    (command,) = re.findall("sudo apt install [^`]*", THIRD.attempt("raftpi", "doctor").stderr)
    type_on(THIRD, command)
    wait_until(lambda: is_active(THIRD, DAEMON), "the daemon starts by itself", 120)
    assert "apt may remove the package python3-msgpack" in household.laptop.run("make boards")
    assert "python3-msgpack" in SECOND.run("apt-mark", "showmanual")


def a_taken_port(household):
    THIRD.path("/etc/systemd/system/squatter.service").write_text(SQUATTER)
    THIRD.run("sh", "-ec", "systemctl enable squatter; sync")
    pull_the_plug(THIRD)
    last_lines = household.laptop.run("make boards").partition("To change the cluster")[2]
    assert "The dashboard on pi13 is enabled, but does not run" in last_lines
    (command,) = re.findall("journalctl -u raftpi-web.*", last_lines)
    assert "8000" in THIRD.run(*command.split())
    assert "raftpi-web.service is enabled, but does not" in THIRD.attempt("raftpi", "doctor").stdout
    THIRD.run("sh", "-ec", "systemctl disable --now squatter; sync")


def a_unit_that_cannot_start(household):
    drop_in = THIRD.path("/etc/systemd/system/raftpi-web.service.d/own.conf")
    drop_in.parent.mkdir()
    drop_in.write_text("[Service]\nRestart=no\nExecStartPre=ls /no/disk\n")
    THIRD.sync()
    pull_the_plug(THIRD)
    printed = household.laptop.run("make boards", fails=True)
    assert re.search("(?s)raftpi-web.service does not start.*/no/disk", printed), printed
    assert "One or more items failed" not in printed
    THIRD.run("rm", "-r", "/etc/systemd/system/raftpi-web.service.d")
    household.laptop.run("make boards")


def a_copied_card(household):
    Board.cut_together([SECOND, THIRD])
    THIRD.copy_disk_from(SECOND)
    THIRD.path("/etc/hostname").write_text(f"{THIRD.name}\n")
    THIRD.path("/etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {THIRD.name}\n")
    switch_on([SECOND, THIRD])
    assert "A copied SD card" in " ".join(THIRD.attempt("raftpi", "doctor").stdout.split())
    printed = household.laptop.run("ssh-keygen -R pi13.local; make boards", fails=True)
    assert "The SD card of pi13 is a copy of that of pi12" in printed
    commands = re.findall("(?m)^ +(sudo .*)", printed)
    assert commands == from_page("TROUBLESHOOTING.md", "raftpi.copied").splitlines()
    type_on(THIRD, "\n".join(commands))
    household.laptop.answer("make boards", "y")
    assert THIRD.path("/var/lib/raftpi.copied/identity").exists()


def a_new_router(household):
    def enter_addresses():
        for board in BOARDS:
            entry = rf"({board.name}:\n +ansible_host:) .*"
            edit_inventory(household, entry, rf"\1 {own_address(board)}")

    enter_addresses()
    household.laptop.run("make boards-readdress")
    Board.cut_together(BOARDS)
    household.lan.start_router(SUBNET, pool=(200, 249))
    switch_on(BOARDS)
    assert "which the daemon needs" in " ".join(THIRD.attempt("raftpi", "doctor").stdout.split())
    enter_addresses()
    household.laptop.run("make boards-readdress")


def a_static_address_with_netplan(household):
    static = f"{SUBNET}.11"
    old = own_address(FIRST)
    edit_inventory(household, "( +)raftpi_id: 1\n", rf"\g<0>\1raftpi_static_address: {static}/24\n")
    printed = household.laptop.run("make boards")
    assert f"pi11 still has its old address {old}" in printed
    edit_inventory(household, r"(pi11:\n +ansible_host:) .*", rf"\1 {static}")
    assert "Left to do" not in household.laptop.run("make boards")
    pull_the_plug(FIRST)
    assert own_address(FIRST) == static
    FIRST.run("sh", "-ec", "truncate -s 0 /etc/netplan/*.yaml; sync")
    pull_the_plug(FIRST)
    assert own_address(FIRST) == static
    household.laptop.run("make boards")


@pytest.mark.parametrize(
    "repair",
    [
        a_misspelt_value,
        a_removed_package,
        a_taken_port,
        a_unit_that_cannot_start,
        a_copied_card,
        a_new_router,
        a_static_address_with_netplan,
    ],
)
def test_the_advice_leads_to_three_working_boards(household, repair):
    repair(household)
    for unit in (DAEMON, LED_SERVICE, GATEWAY):
        wait_until(lambda unit=unit: all(is_active(one, unit) for one in BOARDS), unit, 60, 1)
    assert household.laptop.run(f"{RAFTPI} member list").count(" voter ") == len(BOARDS)
    assert household.laptop.run(f"{RAFTPI} get mode 2>/dev/null").strip() == "eco"
    use = InUse(BOARDS)
    with use.watching():
        use.check(BOARDS)


def test_a_boot_forgets_addresses_routes_and_sysctls(household):
    sysctl = "/proc/sys/net/ipv4/conf/all/arp_notify"
    for boot in (lambda: pull_the_plug(THIRD), reboot):
        THIRD.run("sh", "-ec", f"echo 1 >{sysctl}; ip address add 192.0.2.1/24 dev eth0")
        THIRD.run("ip", "route", "add", "blackhole", "198.51.100.0/24")
        boot()
        assert THIRD.run("cat", sysctl) == "0\n"
        assert "192.0.2.1" not in addresses_of(THIRD)
        assert "198.51.100" not in THIRD.run("ip", "route")


def reboot():
    before = THIRD.init_pid()
    THIRD.attempt("systemctl", "reboot")
    wait_until(lambda: THIRD.init_pid() not in (before, None), "it boots", 120, poll_s=1)
    THIRD.wait_until_up()
