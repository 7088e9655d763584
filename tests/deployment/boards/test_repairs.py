"""`make boards` meets damaged boards, one that is off, and a new card with a firewall."""

import re
import subprocess

import pytest

from tests.deployment.boards.bench import layout
from tests.deployment.boards.damage import MILD, RELEASE, SETTINGS, assert_all_named, damage
from tests.deployment.boards.household import (
    BOARDS,
    MAKE_BOARDS,
    boards_off,
    new_household,
    wait_for_names,
)
from tests.deployment.boards.laptop import USER
from tests.deployment.boards.second_week import RAFTPI
from tests.deployment.boards.services import DAEMON, is_active, main_pid
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

FIRST, SECOND, THIRD = BOARDS
HEALTHY = "The cluster is healthy"
OF_A_HOUSEHOLD = {
    "systemctl disable --now raftpi-backup.timer": "raftpi-backup.timer is not enabled",
    "userdel raftpi-led": "the user raftpi-led is missing",
    f"gpasswd -d {USER} raftpi": f"{USER} is not in the group raftpi",
    ": > /etc/NetworkManager/conf.d/raftpi.conf": "conf.d/raftpi.conf has other content",
    "rm /etc/avahi/services/raftpi.service": "services/raftpi.service is missing",
    ": > /etc/raftpi/web-tokens.toml": "web-tokens.toml has other content",
}


@pytest.fixture(scope="module")
def household(bench, tmp_path_factory):
    with new_household(tmp_path_factory.mktemp("household")) as household:
        household.laptop.run(f"{MAKE_BOARDS}\n{RAFTPI} put mode eco")
        yield household


def wait_for_verdict(laptop, text):
    check = f"{RAFTPI} status --check || true"
    wait_until(lambda: text in laptop.run(check), text, 120, poll_s=2)


def test_all_damage_is_named_and_repaired_and_a_power_cut_is_survived(household):
    laptop, pid = household.laptop, main_pid(FIRST, DAEMON)
    faults = {FIRST: MILD | OF_A_HOUSEHOLD, SECOND: SETTINGS, THIRD: RELEASE}
    damage(faults)
    THIRD.run("sh", "-c", "rm -f /run/raftpi-notify/state.json; systemctl start raftpi-notify")
    wait_for_verdict(laptop, "a file of raftpi is damaged on pi13")
    assert THIRD.attempt("systemctl", "restart", DAEMON).returncode != 0

    printed = laptop.run("make boards")
    assert_all_named(faults, printed)
    assert HEALTHY in printed
    assert main_pid(FIRST, DAEMON) == pid
    laptop.run("make boards")
    laptop.assert_no_board_changed()

    with boards_off():
        pass
    wait_for_verdict(laptop, HEALTHY)
    assert laptop.run(f"{RAFTPI} get mode 2>/dev/null").strip() == "eco"
    assert is_active(FIRST, "raftpi-backup.timer")


def test_while_a_board_is_off_only_messages_and_access_change(household):
    laptop, inventory = household.laptop, household.laptop.clone / "ansible/inventory.yml"
    before, pid = inventory.read_text(), main_pid(FIRST, DAEMON)
    wanted = f"{before}    raftpi_notify_command: cat\n"
    inventory.write_text(f"{wanted}    raftpi_keep_journal: true\n")
    laptop.run(f"{RAFTPI} web-token bert --file ansible/web-tokens.toml")
    THIRD.cut_power()
    try:
        printed = laptop.run("make boards YES=1", fails=True)
    finally:
        THIRD.power_on()
    assert "Ansible has failed" not in printed
    assert re.search("(?s)Left to do.*raftpi_keep_journal", printed), printed
    assert FIRST.path("/etc/raftpi/notify.toml").read_text() == 'command = "cat"\n'
    assert "bert" in SECOND.path("/etc/raftpi/web-tokens.toml").read_text()
    assert not FIRST.path("/etc/systemd/journald.conf.d/raftpi.conf").exists()
    assert main_pid(FIRST, DAEMON) == pid

    wait_for_verdict(laptop, "pi13 has missed a change")
    wait_for_names()
    inventory.write_text(wanted)
    assert HEALTHY in laptop.run("make boards")


def test_the_firewall_of_a_new_card_is_named(household):
    def firewall(verb):
        inside = ["ip", "netns", "exec", layout.board_namespace(THIRD.number)]
        rule = "INPUT ! -i lo -p tcp --syn ! --dport 22 -j DROP"
        subprocess.run([*inside, "iptables", verb, *rule.split()], check=True)

    household.write_card(THIRD)
    firewall("-A")
    with household.laptop.start("ssh-keygen -R pi13.local; make boards YES=1") as terminal:
        wait_until(lambda: terminal.is_running() and is_active(THIRD, DAEMON), "it runs", 600)
        terminal.wait_for("SSH on pi13, but not TCP port 7101,7201,7301", 60)
        assert terminal.finish() != 0
    firewall("-D")
    assert HEALTHY in household.laptop.run("make boards YES=1")


def test_a_learner_with_a_new_card_does_not_count_for_the_majority_in_a_recovery(household):
    laptop = household.laptop
    household.write_card(THIRD)
    # With this timing, the leader needs some seconds to notice that it is alone.
    laptop.run(
        "ssh-keygen -R pi13.local; make boards-site raftpi_timing=slow raftpi_restart_anyway=true\n"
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
