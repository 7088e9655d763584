"""The commands of the checklist for real boards in TESTED.md work on virtual boards."""

import re
import textwrap

import pytest

from tests import ROOT
from tests.deployment.boards.household import (
    BOARDS,
    LAPTOP,
    MAKE_BOARDS,
    boards_off,
    new_household,
    wait_for_leader,
    wait_for_names,
)
from tests.deployment.boards.services import DAEMON, is_active, journal, main_pid
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow, pytest.mark.soak]

PAGE = "docs/TESTED.md"
BOARD = BOARDS[1]


def command(containing):
    rows = re.findall(r"(?m)^\| \d\. .*", (ROOT / PAGE).read_text())
    (found,) = {one for one in re.findall(r"`(.*?)`", "".join(rows)) if containing in one}
    return found.replace("pi2", BOARD.name)


def on_a_board(containing):
    printed = BOARD.attempt("bash", "-c", f"{{ {command(containing)}; }} 2>&1").stdout
    print(printed)
    return printed


def on_the_laptop(laptop, containing):
    printed = laptop.run(f"~/.local/bin/{command(containing)}")
    print(printed)
    return printed


@pytest.fixture(scope="module")
def laptop(bench, tmp_path_factory):
    with new_household(tmp_path_factory.mktemp("household")) as household:
        household.laptop.run(MAKE_BOARDS)
        yield household.laptop


def test_the_led_and_the_measurements(laptop):
    assert BOARD.name in on_the_laptop(laptop, "identify")
    examined = on_a_board("doctor")
    assert re.search(r"card, syncs .*median", examined)
    assert "watchdog" in examined
    assert re.search(r"(?s)no violation.*\nuser\s", on_a_board("raftpi sim"))
    assert 20_000 < int(on_a_board("rss")) < 60_000


def test_the_watchdog_restarts_a_frozen_daemon(laptop):
    frozen = main_pid(BOARD, DAEMON)
    assert on_a_board("STOP") == ""
    wait_until(
        lambda: main_pid(BOARD, DAEMON) != frozen and is_active(BOARD, DAEMON), "it restarts", 30, 1
    )
    assert "Watchdog timeout" in journal(BOARD, DAEMON, 300)


def test_a_write_outlasts_a_power_cut(laptop):
    on_the_laptop(laptop, "raftpi put")
    with boards_off():
        pass
    wait_for_names()
    wait_for_leader()
    assert on_the_laptop(laptop, "raftpi get").splitlines()[-1] == "kept"


def test_another_board_answers_at_the_address(laptop):
    def host_key():
        return re.findall(r"ssh-ed25519 \S+", LAPTOP.attempt(*command("keyscan").split()).stdout)

    (lines,) = blocks(PAGE, "yaml", "raftpi_one_board")
    inventory = laptop.clone / "ansible/inventory.yml"
    before = inventory.read_text()
    inventory.write_text(before + textwrap.indent(lines, "    "))
    laptop.run("make boards")
    on_the_laptop(laptop, "one-board move")
    (first,) = host_key()
    assert first in BOARD.path("/etc/ssh/ssh_host_ed25519_key.pub").read_text()
    BOARD.cut_together([BOARD])
    wait_until(lambda: host_key() not in ([], [first]), "another board answers", 30, 1)
    BOARD.power_on()
    BOARD.wait_until_up()
    wait_for_names()
    inventory.write_text(before)
    laptop.answer("make boards", "y")
    assert host_key() == []
