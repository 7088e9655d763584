"""An owner who finds a fault first pulls the plug, and then types what the product advises.

The boards have an LED, a dashboard and a service. Each repair leaves them healthy for the next.
"""

import re
import subprocess

import pytest

from tests.deployment.boards.bench import layout
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.card import SIZE_BYTES
from tests.deployment.boards.damage import (
    MILD,
    MISSPELT,
    RELEASE,
    SETTINGS,
    assert_all_named,
    damage,
)
from tests.deployment.boards.deployment import PIN_FACTORY, RECORD, Deployment
from tests.deployment.boards.household import (
    BOARDS,
    FIFTH,
    FOURTH,
    MAKE_BOARDS,
    SUBNET,
    addresses_of,
    new_household,
    wait_for_names,
)
from tests.deployment.boards.in_use import InUse
from tests.deployment.boards.laptop import USER
from tests.deployment.boards.repair_steps import (
    edit_inventory,
    is_well,
    own_address,
    pull_the_plug,
    switch_on,
    type_on,
    verdict,
)
from tests.deployment.boards.second_week import RAFTPI, from_page
from tests.deployment.boards.services import (
    DAEMON,
    GATEWAY,
    LED_SERVICE,
    is_active,
    journal,
    main_pid,
)
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

FIRST, SECOND, THIRD = BOARDS
CONFIG = "/etc/raftpi/raftpi.toml"
DATA = "/var/lib/raftpi"
OF_A_HOUSEHOLD = {
    "systemctl disable --now raftpi-backup.timer": "enable and start raftpi-backup.timer",
    "systemctl stop raftpi-led; userdel raftpi-led": "create the user raftpi-led",
    f"gpasswd -d {USER} raftpi": f"add {USER} to the group raftpi",
    ": > /etc/NetworkManager/conf.d/raftpi.conf": "update /etc/NetworkManager/conf.d",
    "rm /etc/avahi/services/raftpi.service": "create /etc/avahi/services/raftpi.service",
    ": > /etc/raftpi/web-tokens.toml": "update /etc/raftpi/web-tokens.toml",
}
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


def write_card(household, board):
    household.write_card(board)
    Deployment.install_recording_pins(board)


def doctor(board):
    """Return what it says, without its line breaks."""
    return " ".join(board.attempt("raftpi", "doctor").stdout.split())


def start_as_advised(board):
    type_on(board, "\n".join(re.findall("sudo systemctl start(?: raftpi[a-z-]*)+", doctor(board))))


def wait_for_verdict(laptop, text):
    wait_until(lambda: text in verdict(laptop), text, 120, poll_s=2)


def a_misspelt_value(household):
    in_gateway = {f"echo 'lisen = 1' >> {CONFIG}": f"update {CONFIG}"}
    faults = {SECOND: in_gateway, THIRD: MISSPELT}
    damage(faults)
    pull_the_plug(SECOND, THIRD)
    assert not is_active(THIRD, LED_SERVICE)
    printed = household.laptop.run("make boards")
    assert_all_named(faults, printed)
    assert "FAILED" not in printed


def a_full_card(household):
    filler = THIRD.path("/filler")
    # The card is in memory, so most of it is only reserved.
    THIRD.attempt("sh", "-c", f"fallocate -l {SIZE_BYTES} /filler; head -c 50M /dev/zero >>/filler")
    printed = household.laptop.run("make boards", fails=True)
    filler.unlink()
    assert "The SD card is full on pi13" in printed, printed
    assert "cannot be reached" not in printed


def a_typo_that_is_mended_by_hand(household):
    THIRD.run("sh", "-ec", f"sed -i '/^level/s/\"info\"/debug/' {CONFIG}; sync")
    pull_the_plug(THIRD)
    assert re.search(r"raftpi\.toml:\d+: not valid TOML", doctor(THIRD))
    type_on(THIRD, f"sudo sed -i '/^level/s/debug/\"info\"/' {CONFIG}")
    start_as_advised(THIRD)


def damage_of_every_kind(household):
    """The first board keeps running, to show that its faults need no restart."""
    laptop, pid = household.laptop, main_pid(FIRST, DAEMON)
    faults = {FIRST: MILD | OF_A_HOUSEHOLD, SECOND: SETTINGS, THIRD: RELEASE}
    damage(faults)
    THIRD.run("sh", "-c", "rm -f /run/raftpi-notify/state.json; systemctl start raftpi-notify")
    wait_for_verdict(laptop, "a file of raftpi is damaged on pi13")
    pull_the_plug(SECOND, THIRD)
    assert not is_active(THIRD, DAEMON)
    printed = laptop.run("make boards")
    assert_all_named(faults, printed)
    assert is_well(printed)
    assert main_pid(FIRST, DAEMON) == pid
    laptop.run("make boards")
    laptop.assert_no_board_changed()
    pull_the_plug(*BOARDS)
    wait_until(lambda: is_active(FIRST, "raftpi-backup.timer"), "the timer runs", 60)


def mild_damage_that_stops_the_next_boot(household):
    faults = {SECOND: MILD | OF_A_HOUSEHOLD}
    del faults[SECOND]["systemctl stop raftpi-notify.timer"]  # the boot starts it
    damage(faults)
    pull_the_plug(SECOND)
    assert not is_active(SECOND, DAEMON)
    assert_all_named(faults, household.laptop.run("make boards"))


def a_damaged_log(household):
    THIRD.cut_power()
    segment = min(THIRD.path(f"{DATA}/log").glob("*.wal"))
    data = bytearray(segment.read_bytes())
    data[40] ^= 0x10  # in the header
    segment.write_bytes(data)
    switch_on([THIRD])
    assert "journalctl -u raftpi" in doctor(THIRD)
    wait_until(lambda: "raftpi fsck" in journal(THIRD, DAEMON), "the journal advises fsck", 60, 1)
    assert "raftpi fsck --repair" in THIRD.attempt("raftpi", "fsck", DATA).stdout
    assert "the SD card has damaged" in THIRD.attempt("raftpi", "fsck", "--repair", DATA).stderr
    start_as_advised(THIRD)


def a_new_host_name(household):
    THIRD.run("sh", "-ec", "echo kitchen >/etc/hostname; sync")
    THIRD.cut_power()
    THIRD.power_on()
    THIRD.wait_until_up()
    (command,) = re.findall("sudo hostnamectl [^`]*", doctor(THIRD))
    type_on(THIRD, command)
    reboot()
    wait_for_names()


def a_removed_package(household):
    SECOND.run("apt-mark", "auto", "python3-msgpack")
    THIRD.run("sh", "-ec", "dpkg --remove python3-msgpack; sync")
    pull_the_plug(THIRD)
    (command,) = re.findall("sudo apt install [^`]*", THIRD.attempt("raftpi", "doctor").stderr)
    type_on(THIRD, command)
    wait_until(lambda: is_active(THIRD, DAEMON), "the daemon starts by itself", 120)
    assert "protect python3-msgpack from apt autoremove" in household.laptop.run("make boards")
    assert "python3-msgpack" in SECOND.run("apt-mark", "showmanual")


def a_taken_port(household):
    THIRD.path("/etc/systemd/system/squatter.service").write_text(SQUATTER)
    THIRD.run("sh", "-ec", "systemctl enable squatter; sync")
    pull_the_plug(THIRD)
    last_lines = household.laptop.run("make boards").partition("To change the cluster")[2]
    assert "The dashboard on pi13 is enabled, but does not run" in last_lines
    (command,) = re.findall("journalctl -u raftpi-web.*", last_lines)
    assert "8000" in THIRD.run(*command.split())
    assert "raftpi-web.service is enabled, but does not" in doctor(THIRD)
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


def a_change_while_a_board_is_off(household):
    """Only messages and access change meanwhile."""
    laptop, inventory = household.laptop, household.laptop.clone / "ansible/inventory.yml"
    before, pid = inventory.read_text(), main_pid(FIRST, DAEMON)
    wanted = f"{before}    raftpi_notify_command: cat\n"
    inventory.write_text(f"{wanted}    raftpi_keep_journal: true\n")
    laptop.run(f"{RAFTPI} web-token bert --file ansible/web-tokens.toml")
    THIRD.cut_power()
    printed = laptop.run("make boards YES=1", fails=True)
    switch_on([THIRD])
    assert "Ansible has failed" not in printed
    assert re.search("(?s)Left to do.*raftpi_keep_journal", printed), printed
    assert FIRST.path("/etc/raftpi/notify.toml").read_text() == 'command = "cat"\n'
    assert "bert" in SECOND.path("/etc/raftpi/web-tokens.toml").read_text()
    assert not FIRST.path("/etc/systemd/journald.conf.d/raftpi.conf").exists()
    assert main_pid(FIRST, DAEMON) == pid

    wait_for_verdict(laptop, "pi13 has missed a change")
    inventory.write_text(wanted)
    assert is_well(laptop.run("make boards"))


def a_removal_from_five_while_a_board_is_off(household):
    laptop, five = household.laptop, (*BOARDS, FOURTH, FIFTH)

    def remove(board):
        printed = laptop.run(f"make boards-remove raftpi_board={board.name}")
        assert f"Delete {board.name} from the inventory" in printed
        edit_inventory(household, rf"    {board.name}:\n(      .*\n)+", "")
        return " ".join(printed.split())

    write_card(household, FOURTH)
    write_card(household, FIFTH)
    names = " ".join(f"{board.name}.local" for board in five)
    laptop.answer(f"make boards BOARDS='{names}'", "y")
    THIRD.cut_power()
    printed = remove(FIFTH)
    assert "pi13 could not be changed" in printed
    assert "Run this playbook again" in printed
    switch_on([THIRD])
    assert FIFTH.name in THIRD.path("/etc/raftpi/trusted.toml").read_text()
    laptop.run(f"make boards-remove raftpi_board={FIFTH.name}")
    for board in five[:4]:
        assert FIFTH.name not in board.path("/etc/raftpi/trusted.toml").read_text()
    remove(FOURTH)
    FOURTH.remove()
    FIFTH.remove()


def a_firewall_on_a_new_card(household):
    def firewall(verb):
        inside = ["ip", "netns", "exec", layout.board_namespace(THIRD.number)]
        rule = "INPUT ! -i lo -p tcp --syn ! --dport 22 -j DROP"
        subprocess.run([*inside, "iptables", verb, *rule.split()], check=True)

    write_card(household, THIRD)
    firewall("-A")
    with household.laptop.start("ssh-keygen -R pi13.local; make boards YES=1") as terminal:
        wait_until(lambda: terminal.is_running() and is_active(THIRD, DAEMON), "it runs", 600)
        terminal.wait_for("SSH on pi13, but not TCP port 7101,7201,7301", 60)
        assert terminal.finish() != 0
    firewall("-D")
    assert is_well(household.laptop.run("make boards YES=1"))


def a_copied_card(household):
    Board.cut_together([SECOND, THIRD])
    THIRD.copy_disk_from(SECOND)
    THIRD.path("/etc/hostname").write_text(f"{THIRD.name}\n")
    THIRD.path("/etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {THIRD.name}\n")
    switch_on([SECOND, THIRD])
    assert "A copied SD card" in doctor(THIRD)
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
    assert "which the daemon needs" in doctor(THIRD)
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

    edit_inventory(household, " +raftpi_static_address: .*\n", "")
    type_on(FIRST, from_page("OPERATIONS.md", "ipv4.method auto"))
    pull_the_plug(FIRST)
    assert own_address(FIRST) != static
    edit_inventory(household, r"(pi11:\n +ansible_host:) .*", r"\1 pi11.local")
    household.laptop.run("make boards-readdress")


@pytest.mark.parametrize(
    "repair",
    [
        a_misspelt_value,
        a_full_card,
        a_typo_that_is_mended_by_hand,
        damage_of_every_kind,
        mild_damage_that_stops_the_next_boot,
        a_damaged_log,
        a_new_host_name,
        a_removed_package,
        a_taken_port,
        a_unit_that_cannot_start,
        a_change_while_a_board_is_off,
        a_removal_from_five_while_a_board_is_off,
        a_firewall_on_a_new_card,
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
    wait_until(lambda: is_well(verdict(household.laptop)), "all is well", 180, poll_s=2)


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


def test_a_learner_with_a_new_card_does_not_count_for_the_majority_in_a_recovery(household):
    """This is the last test, because it leaves two voters."""
    laptop = household.laptop
    write_card(household, THIRD)
    # With this timing, the leader needs some seconds to notice that it is alone.
    laptop.run(
        f"ssh-keygen -R {own_address(THIRD)}\n"
        "make boards-site raftpi_timing=slow raftpi_restart_anyway=true\n"
        f"{RAFTPI} transfer pi11 --timeout 60"
    )
    SECOND.cut_power()
    FIRST.attempt("/usr/local/bin/raftpi", "member", "replace", "pi13", "--timeout", "10")
    assert "learner" in THIRD.attempt("/usr/local/bin/raftpi", "status").stdout
    command = "make boards-recover raftpi_lost=pi12,pi13"
    assert command in laptop.run("make boards-recover || true")
    laptop.run(command)
    assert laptop.run(f"{RAFTPI} member list").count(" voter ") == 2
    assert laptop.run(f"{RAFTPI} get mode 2>/dev/null").strip() == "eco"
