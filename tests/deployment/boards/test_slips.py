"""An owner mixes up addresses, ids or SD cards. No run breaks the cluster, and the advice helps.

Each test leaves the cluster healthy for the next.
"""

import json
import re
import tomllib
from contextlib import contextmanager

import pytest

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.household import (
    BOARDS,
    FIFTH,
    FOURTH,
    MAKE_BOARDS,
    cable_pulled,
    new_household,
)
from tests.deployment.boards.repair_steps import (
    assert_names,
    edit_inventory,
    inventory_of,
    is_well,
    own_address,
    plain_ansible,
    pull_the_plug,
    switch_on,
    verdict,
)
from tests.deployment.boards.second_week import RAFTPI, from_page
from tests.deployment.boards.services import DAEMON, is_active
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

FIRST, SECOND, THIRD = BOARDS
EXCHANGED = (
    "The address of pi12 leads to the SD card of pi13.",
    "The address of pi13 leads to the SD card of pi12.",
)


@pytest.fixture(scope="module")
def household(bench, tmp_path_factory):
    with new_household(tmp_path_factory.mktemp("household")) as household:
        print(household.laptop.run(f"{MAKE_BOARDS}\n{RAFTPI} put mode eco"))
        yield household


def enter_addresses(household, boards):
    """Give the three hosts of the inventory the addresses of these boards."""
    for host, board in zip(BOARDS, boards, strict=True):
        entry = rf"({host.name}:\n +ansible_host:) .*"
        edit_inventory(household, entry, rf"\1 {own_address(board)}")


def exchange_ids(household):
    edit_inventory(household, "raftpi_id: ([23])", lambda found: f"raftpi_id: {5 - int(found[1])}")


def files_of(board):
    return {one: one.read_bytes() for one in board.path("/etc/raftpi").rglob("*") if one.is_file()}


@contextmanager
def no_board_changes(boards=BOARDS):
    before = [files_of(board) for board in boards]
    yield
    assert [files_of(board) for board in boards] == before


def assert_is_healthy_after_a_boot(household):
    laptop = household.laptop
    pull_the_plug(*BOARDS)
    wait_until(lambda: is_well(verdict(laptop)), "all is well", 180, poll_s=2)
    assert laptop.run(f"{RAFTPI} member list").count(" voter ") == len(BOARDS)
    assert laptop.run(f"{RAFTPI} get mode 2>/dev/null").strip() == "eco"


def swap_cards():
    Board.cut_together([SECOND, THIRD])
    FOURTH.mount_disk()
    FOURTH.copy_disk_from(SECOND)
    SECOND.copy_disk_from(THIRD)
    THIRD.copy_disk_from(FOURTH)
    FOURTH.erase_disk()
    switch_on([SECOND, THIRD])


def forget_host_keys(household):
    """Follow the advice for boards with other host keys."""
    (line,) = re.findall("ssh-keygen -R .*", household.laptop.run("make boards", fails=True))
    assert line.count("ssh-keygen") == 2
    household.laptop.run(line)


def test_exchanged_addresses_are_refused(household):
    laptop = household.laptop
    enter_addresses(household, [FIRST, THIRD, SECOND])
    (laptop.clone / "ansible/backup").touch()
    restore = "restore.yml -e raftpi_backup_file=$PWD/backup -e raftpi_replace_all_keys=true"
    with no_board_changes():
        printed = laptop.run("make boards", fails=True)
        assert_names(printed, *EXCHANGED, "correct `ansible_host`", "No board was changed")
        assert_names(laptop.run("make boards-site ARGS='--limit pi11'", fails=True), *EXCHANGED)
        printed = laptop.run("make boards-recover", fails=True)
        assert_names(printed, *EXCHANGED)
        assert "FAILED" not in printed
        for words in ("site.yml", restore):
            assert_names(plain_ansible(household, words, fails=True), *EXCHANGED)
        printed = laptop.run("make boards-uninstall raftpi_board=pi13", fails=True)
        assert_names(printed, EXCHANGED[1])

    enter_addresses(household, BOARDS)
    printed = laptop.run("make boards")
    assert_names(printed, f"Change the address of pi12 from pi12.local to {own_address(SECOND)}.")
    assert not re.search("FAILED|WARNING|Now: (Fail|Print|Warn|Set the static)", printed)
    assert_is_healthy_after_a_boot(household)


def test_swapped_cards_are_refused(household):
    laptop = household.laptop
    swap_cards()
    forget_host_keys(household)
    with no_board_changes():
        assert_names(laptop.run("make boards", fails=True), *EXCHANGED, "put each card back")
    swap_cards()
    forget_host_keys(household)
    laptop.run("make boards")
    assert_is_healthy_after_a_boot(household)


def test_crossed_keys_are_repaired_by_one_run(household):
    right = FIRST.path("/etc/raftpi/trusted.toml").read_text()
    second, third = (node["public"] for node in tomllib.loads(right)["node"][1:])
    crossed = third.join(part.replace(third, second) for part in right.split(second))
    for board in BOARDS:
        board.path("/etc/raftpi/trusted.toml").write_text(crossed)
        board.sync()
    pull_the_plug(*BOARDS)
    assert not is_active(SECOND, DAEMON)

    print(household.laptop.run("make boards"))
    for board in BOARDS:
        assert board.path("/etc/raftpi/trusted.toml").read_text() == right
    assert_is_healthy_after_a_boot(household)


def test_access_is_taken_away_beside_exchanged_ids(household):
    laptop, before = household.laptop, inventory_of(household).read_text()
    tokens = "--file ansible/web-tokens.toml"
    laptop.run(f"{RAFTPI} web-token bert {tokens}; {RAFTPI} web-token carl {tokens}; make boards")
    exchange_ids(household)
    with no_board_changes():
        printed = laptop.run("make boards", fails=True)
        assert_names(printed, "gives pi12 the id 3 of pi13", "`raftpi_id` of pi12 back to 2")
    with no_board_changes([SECOND, THIRD]):
        laptop.run(f"{RAFTPI} web-token bert --remove {tokens}")
        printed = laptop.run("make boards YES=1", fails=True)
        assert_names(printed, "count as off: pi12, pi13", "Remove the token bert")
        assert "bert" not in FIRST.path("/etc/raftpi/web-tokens.toml").read_text()
        laptop.run(f"{RAFTPI} web-token carl --remove {tokens}")
        assert_names(plain_ansible(household, "site.yml", fails=True), "were applied, on pi11")
        assert "carl" not in FIRST.path("/etc/raftpi/web-tokens.toml").read_text()
        assert_names(laptop.run("make boards-remove raftpi_board=pi13"), "pi13 is removed")
    members = laptop.run(f"{RAFTPI} put a b; {RAFTPI} member list")
    assert re.findall(r"(\d) +(pi\d+) +voter", members) == [("1", "pi11"), ("2", "pi12")]
    assert "pi13" not in FIRST.path("/etc/raftpi/trusted.toml").read_text()

    inventory_of(household).write_text(before)
    laptop.run("make boards-remove raftpi_board=pi13")
    laptop.run("make boards-add")
    assert_is_healthy_after_a_boot(household)


def test_access_is_taken_away_beside_a_doubled_id(household):
    laptop, before = household.laptop, inventory_of(household).read_text()
    tokens = "--file ansible/web-tokens.toml"
    laptop.run(f"{RAFTPI} web-token dora {tokens}; make boards")
    laptop.run(f"{RAFTPI} web-token dora --remove {tokens}")
    edit_inventory(household, "raftpi_id: 3", "raftpi_id: 1")
    with no_board_changes([THIRD]):
        printed = laptop.run("make boards YES=1", fails=True)
        removal = laptop.run("make boards-remove raftpi_board=pi13 ARGS=--check")
    inventory_of(household).write_text(before)
    assert_names(printed, "count as off: pi13", "`raftpi_id` of pi13 back to 3")
    assert_names(removal, "pi13 would be removed")
    for board in (FIRST, SECOND):
        assert "dora" not in board.path("/etc/raftpi/web-tokens.toml").read_text()
    laptop.run("make boards YES=1")


def test_a_removal_without_a_board_beyond_doubt_advises_no_recovery(household):
    before = inventory_of(household).read_text()
    edit_inventory(household, "raftpi_id: ([12])", lambda found: f"raftpi_id: {3 - int(found[1])}")
    with cable_pulled(THIRD), no_board_changes():
        printed = plain_ansible(household, "remove.yml -e raftpi_board=pi13", fails=True)
    inventory_of(household).write_text(before)
    assert_names(printed, "gives pi11 the id 2 of pi12", "Correct the inventory")
    assert "recover" not in printed
    wait_until(lambda: is_well(verdict(household.laptop)), "all is well", 180, poll_s=2)


def test_a_new_board_with_too_little_memory_gets_a_warning(household):
    laptop, before = household.laptop, inventory_of(household).read_text()
    laptop.run(f"for n in 1 2 3; do {RAFTPI} put big/$n $(printf %0100000d 0); done")
    household.write_card(FIFTH)
    small = {"ansible_host": "pi15.local", "raftpi_id": 4, "raftpi_lamp": False}
    small["raftpi_extra_settings"] = {"store": {"limit_bytes": 200_000}}
    edit_inventory(household, "  hosts:\n", rf"\g<0>    pi15: {json.dumps(small)}\n")
    assert_names(laptop.answer("make boards", "n"), "memory of pi15 is too small for the data")
    inventory_of(household).write_text(before)
    FIFTH.remove()


def test_no_slip_gives_the_place_of_the_home_to_other_boards(household):
    """Without its note, the clone counts as a new clone."""
    laptop, trusted = household.laptop, household.laptop.home / ".config/raftpi/trusted.toml"
    cron_line = blocks("docs/BACKUP.md", "text", "--keep")[0].split(maxsplit=5)[5].strip()
    saves_home = f"rm -rf ~/backups; mkdir ~/backups\n{cron_line}\nzgrep -q mode ~/backups/*"
    for board in BOARDS:
        edit_inventory(
            household, rf"({board.name}:\n +ansible_host:) .*", rf"\1 {board.name}.local"
        )
    laptop.run(
        f"{RAFTPI} backup ~/keys.jsonl.gz; mv ansible/inventory.yml ansible/known-cluster.json ~"
    )
    before = trusted.read_text()

    household.write_card(FOURTH)
    assert_names(laptop.answer(f"make boards BOARDS={FOURTH.name}.local", "y"), "still answers")
    assert trusted.read_text() == before
    laptop.run(saves_home)
    FOURTH.remove()
    laptop.run("rm -r ~/.config/raftpi/clusters ansible/known-cluster.json ~/.ssh/known_hosts")

    laptop.run("mv ~/inventory.yml ansible")
    Board.cut_together(BOARDS)
    for board in BOARDS:
        household.write_card(board)
    for answer in ("", "1"):
        with laptop.start(from_page("BACKUP.md", "make boards-restore")) as terminal:
            terminal.wait_for("Type a number")
            terminal.type(f"{answer}\n")
            assert (terminal.finish(900) == 0) == bool(answer), terminal.text[-6000:]
        assert (trusted.read_text() != before) == bool(answer)
    assert laptop.run(f"{RAFTPI} get mode 2>/dev/null").strip() == "eco"
    laptop.run(saves_home)
