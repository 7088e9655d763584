"""Steps that the tests of an owner's first hour and second week share."""

import re
import subprocess
from collections.abc import Sequence

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.household import BOARDS, Household, cable_pulled, wait_for_leader
from tests.deployment.boards.laptop import Laptop, as_user
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

RAFTPI = "~/.local/bin/raftpi"
ONLY_ELECTIONS = r"The cluster needs attention.\n- there were \d elections in 15 minutes.*\n"
COMMIT = "git -c user.name=Anna -c user.email=anna@example.org commit -qm release"


def from_page(page: str, containing: str) -> str:
    """Return commands of the manual, with the names of the household's boards."""
    return re.sub(r"\bpi(\d)", r"pi1\1", blocks(f"docs/{page}", "sh", containing)[0])


def replace_card(household: Household) -> None:
    household.write_card(BOARDS[1])
    commands = from_page("MEMBERS.md", "ssh-keygen -R")
    assert "ssh-keygen -R pi12.local" in household.laptop.run("make boards", fails=True)
    printed = household.laptop.answer(commands, "y")
    assert "Copy the data to pi12" in printed
    assert "Left to do" not in printed


def assert_pulled_cable_is_survived(laptop: Laptop, boards: Sequence[Board]) -> None:
    """Check that all boards have a vote, and that the others can write without the leader."""
    assert laptop.run(f"{RAFTPI} member list").count(" voter ") == len(boards)
    with cable_pulled(wait_for_leader(boards)):
        laptop.run(f"{RAFTPI} put cable pulled --timeout 30")
    wait_until(lambda: is_all_well(laptop), "all is well", 180, poll_s=1)


def is_all_well(laptop: Laptop) -> bool:
    """Allow the warning about elections: a fast test pulls more cables in 15 minutes than usual."""
    command = as_user(laptop.computer, "raftpi", "status", "--check")
    check = subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True)
    print(check.stdout)
    return check.returncode == 0 or bool(re.fullmatch(ONLY_ELECTIONS, check.stdout))


def assert_all_is_well(shown: str) -> None:
    """Check the verdict at the end of `make boards`, with the exception of `is_all_well`."""
    shown = re.sub(r".* is stopped by the owner.*\n", "", shown.partition("\nLeft to do:")[0])
    assert "The cluster is healthy" in shown or re.search(rf"{ONLY_ELECTIONS}\Z", shown), shown
