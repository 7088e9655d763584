"""The owner takes access away, and things go wrong. It ends, or the last line says that it has not.

The tests build on each other.
"""

import re
import shlex

import pytest

from installer.record.removals import UNTIL_HEARD
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.card import SIZE_BYTES
from tests.deployment.boards.household import BOARDS, MAKE_BOARDS, new_household
from tests.deployment.boards.repair_steps import (
    assert_names,
    edit_inventory,
    inventory_of,
    switch_on,
)
from tests.deployment.boards.second_week import RAFTPI
from tests.deployment.boards.services import DAEMON, journal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

FIRST, SECOND, THIRD = BOARDS
TOKENS = "--file ansible/web-tokens.toml"
WITH_TOKEN = """
import http.client, sys
gateway = http.client.HTTPConnection("127.0.0.1", 8000, timeout=20)
gateway.request("PUT", "/v1/kv/door", "open", {"Authorization": "Bearer " + sys.argv[1]})
print(gateway.getresponse().status)
"""
WITH_KEY = """
import sys
from raftpi.client import Client
with Client(key=sys.argv[1], timeout_s=4) as client:
    client.read_node(node=int(sys.argv[2]), prefix="door", take=lambda _: None, stale=True)
print("it works")
"""


@pytest.fixture(scope="module")
def household(bench, tmp_path_factory):
    with new_household(tmp_path_factory.mktemp("household")) as household:
        laptop = household.laptop
        print(laptop.run(MAKE_BOARDS))
        for board in BOARDS:
            board.run("useradd", "lodger")
            board.run("useradd", "--groups=raftpi", "by-hand")
        edit_inventory(household, r"raftpi_people: \[anna", r"\g<0>, lodger")
        for name in ("full", "away", "stays"):
            public = laptop.run(f"{RAFTPI} keys new ~/{name}.key 2>/dev/null").strip()
            line = f'\n      - {{name: {name}, role: ordinary, public: "{public}"}}'
            edit_inventory(household, "raftpi_clients:", lambda found, line=line: found[0] + line)
        for name in ("guest", "full", "away", "board", "stays"):
            laptop.run(f"{RAFTPI} web-token {name} --admin {TOKENS} > ~/{name}.token")
        print(laptop.run("make boards\ncp ~/.config/raftpi/trusted.toml ~"))
        yield household


def token_works(household, name, board):
    """Return None if there is no clear answer."""
    token = (household.laptop.home / f"{name}.token").read_text().strip()
    status = board.attempt("python3", "-c", WITH_TOKEN, token).stdout.strip()
    return {"200": True, "401": False}.get(status)


def key_works(household, name, board):
    """Return None if there is no clear answer."""
    words = f"{shlex.quote(WITH_KEY)} ~/{name}.key {BOARDS.index(board) + 1}"
    printed = household.laptop.run(f".venv-boards/bin/python -c {words} || true")
    return False if "accept this key" in printed else printed.strip() == "it works" or None


def wait_for_access(household, name, works, checks=(token_works, key_works)):
    def is_so():
        found = [check(household, name, board) for check in checks for board in BOARDS]
        print(name, found)
        return set(found) == {works}

    wait_until(is_so, f"the access of {name} is {works}", 90, poll_s=1)


def remove(household, name):
    wait_for_access(household, name, True)
    edit_inventory(household, rf" +- {{name: {name},.*\n", "")
    household.laptop.run(f"{RAFTPI} web-token {name} --remove {TOKENS}")


def last_line(printed):
    """Return it without the line that make adds after a failure."""
    print(printed[-4000:])
    return re.sub(r"make: \*\*\*.*", "", printed).rstrip().splitlines()[-1]


def group_of(board):
    return set(board.run("getent", "group", "raftpi").strip().rpartition(":")[2].split(","))


def test_the_command_says_that_the_boards_still_have_the_token(household):
    line = last_line(household.laptop.run(f"{RAFTPI} web-token guest --remove {TOKENS}"))
    assert_names(line, "Still accepted: the token guest", "make boards")
    wait_for_access(household, "guest", True, [token_works])


def test_a_run_with_a_missing_id_says_so(household):
    before = inventory_of(household).read_text()
    edit_inventory(household, " +raftpi_id: 2\n", "")
    printed = household.laptop.run("make boards", fails=True)
    inventory_of(household).write_text(before)
    assert last_line(printed) == "Still accepted: the token guest"


def test_a_run_with_a_misspelt_module_says_so(household):
    before = inventory_of(household).read_text()
    (household.laptop.clone / "ansible/own.yml").write_text("- ansible.builtin.comand: 'true'\n")
    edit_inventory(household, "  vars:\n", r"\g<0>    raftpi_own_tasks: own.yml\n")
    printed = household.laptop.run("make boards YES=1", fails=True)
    inventory_of(household).write_text(before)
    assert last_line(printed) == "Still accepted: the token guest"


def test_a_person_leaves_the_group(household):
    as_lodger = ("runuser", "-u", "lodger", "--")
    FIRST.run(*as_lodger, "raftpi", "put", "door", "open")
    edit_inventory(household, ", lodger", "")
    printed = household.laptop.answer("make boards", "y")
    assert_names(
        printed,
        "Remove the token guest, the user lodger (group raftpi).",
        "make boards-rotate-keys",
    )
    assert printed.count("lodger leaves the group raftpi, but may have copied") == 1
    assert "Still accepted" not in printed
    for board in BOARDS:
        assert group_of(board) == {"anna", "by-hand"}
        assert board.attempt(*as_lodger, "raftpi", "put", "door", "open").returncode == 2
        assert board.attempt(*as_lodger, "cat", "/etc/raftpi/client.key").returncode == 1
    wait_for_access(household, "guest", False, [token_works])


def test_a_board_with_a_full_card_refuses_them_too(household):
    remove(household, "full")
    THIRD.attempt("sh", "-c", f"fallocate -l {SIZE_BYTES} /filler; head -c 50M /dev/zero >>/filler")
    try:
        printed = household.laptop.run("make boards YES=1", fails=True)
        assert last_line(printed) == f"Still accepted: the key full, the token full{UNTIL_HEARD}"
        assert "The SD card is full on pi13" in printed
        assert '"full"' in THIRD.path("/etc/raftpi/web-tokens.toml").read_text()
        wait_for_access(household, "full", False)
    finally:
        THIRD.run("rm", "/filler")
        THIRD.sync()  # or the next test's power cut may bring the file back


def test_a_board_that_was_off_refuses_them_too(household):
    remove(household, "away")
    Board.cut_together([THIRD])
    printed = household.laptop.run("make boards YES=1", fails=True)
    assert_names(last_line(printed), "Still accepted: ", "the key away", "the token away")
    switch_on([THIRD])
    wait_for_access(household, "away", False)
    wait_for_access(household, "stays", True)
    assert '"away"' in THIRD.path("/etc/raftpi/trusted.toml").read_text()
    assert re.search("refuses the key away: .*pi1[12]", journal(THIRD, DAEMON, 200))


def test_a_token_that_one_board_removes_ends_on_all_until_it_is_given_back(household):
    laptop = household.laptop
    wait_for_access(household, "board", True, [token_works])
    SECOND.run("raftpi", "web-token", "board", "--remove")
    wait_for_access(household, "board", False, [token_works])
    printed = laptop.run("make boards YES=1", fails=True)
    assert_names(printed, "the token board was removed from the boards", "FORCE=1")
    printed = laptop.run("make boards YES=1 FORCE=1")
    assert "Still accepted" not in printed
    wait_for_access(household, "board", True, [token_works])
    wait_for_access(household, "away", False)
    lists = {board.path("/etc/raftpi/removed.txt").read_text() for board in BOARDS}
    assert [len(text.split()) for text in lists] == [5]
    assert "Still accepted" not in laptop.run("make boards")
    laptop.assert_no_board_changed()
