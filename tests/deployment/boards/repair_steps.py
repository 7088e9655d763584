"""What an owner does and looks at while she repairs a cluster."""

import re
import subprocess

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.household import NETWORK_LIMIT_S, addresses_of, wait_for_names
from tests.deployment.boards.in_use import MANUAL_ADDRESS
from tests.deployment.boards.laptop import PASSWORD, as_user
from tests.deployment.boards.second_week import RAFTPI
from tests.deployment.boards.services import is_active
from tests.support.waiting import wait_until

AFTER_MANY_POWER_CUTS = (
    "elections in 15 minutes",
    "has crashed or lost its power",
    'finds again and again "pi13 has been silent',
)


def edit_inventory(household, pattern, replacement):
    path = inventory_of(household)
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


def verdict(laptop):
    return laptop.run(f"{RAFTPI} status --check || true")


def is_well(shown):
    """Return whether the verdict at the end names nothing but this test's many power cuts."""
    print(shown[-1000:])
    rest = re.sub(
        rf"- .*({'|'.join(AFTER_MANY_POWER_CUTS)}).*\n", "", shown.partition("\nLeft to do:")[0]
    )
    return rest.endswith(("The cluster is healthy.\n", "The cluster needs attention.\n"))


def own_address(board):
    (address,) = addresses_of(board) - {MANUAL_ADDRESS}
    return address


def inventory_of(household):
    return household.laptop.clone / "ansible/inventory.yml"


def plain_ansible(household, words, directory="ansible", *, fails=False):
    """Run a playbook with new SSH connections. Return its output without line breaks."""
    laptop = household.laptop
    (laptop.home / "password").write_text(PASSWORD)
    printed = laptop.run(
        f"export PATH=$PWD/.venv-boards/bin:$PATH ANSIBLE_SSH_CONTROL_PATH_DIR=$(mktemp -d)\n"
        f"cd {directory}\n"
        f"ssh-agent sh -c 'ssh-add && ansible-playbook --become-password-file ~/password {words}'",
        fails=fails,
    )
    return " ".join(printed.split())


def assert_names(printed, *texts):
    print(printed[-3000:])
    for text in texts:
        assert text in printed
