"""An owner leaves the static addresses of an example in, although her router has another subnet."""

import pytest

from tests.deployment.boards.household import BOARDS, addresses_of, new_household
from tests.deployment.boards.laptop import USER
from tests.deployment.boards.repair_steps import (
    assert_names,
    edit_inventory,
    own_address,
    plain_ansible,
    pull_the_plug,
)
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

FIRST = BOARDS[0]
OTHER_SUBNET = "192.168.2"


@pytest.fixture
def household(bench, tmp_path):
    with new_household(tmp_path, OTHER_SUBNET) as household:
        household.laptop.run("make boards-environment wheel; cp ansible/inventory{.example,}.yml")
        yield household


def test_the_static_addresses_of_the_example_lock_nobody_out(household):
    usable = {board: own_address(board) for board in BOARDS}
    edit_inventory(household, "# (raftpi_static_address|raftpi_gateway|raftpi_dns):", r"\1:")
    edit_inventory(household, r"ansible_host: 192\.168\.1\.(\d+)", r"ansible_host: pi\1.local")
    edit_inventory(household, "ansible_user: pi", f"ansible_user: {USER}")
    edit_inventory(household, "# (raftpi_lamp: false)", r"\1")

    printed = plain_ansible(household, "site.yml", fails=True)
    assert_names(printed, f"outside its subnet, which is {OTHER_SUBNET}.0/24", "Correct or delete")
    assert "Finalization" not in printed

    edit_inventory(household, "  vars:\n", r"\g<0>    raftpi_interface: eth0\n")
    for _ in range(3):
        assert_names(
            plain_ansible(household, "site.yml"),
            "WARNING: the static address 192.168.1.12/24 of zero1 is outside",
            "WARNING: the router 192.168.1.1 of zero1 is outside",
        )
    pull_the_plug(*BOARDS)
    for board in BOARDS:
        assert usable[board] in addresses_of(board)

    edit_inventory(household, r"192\.168\.1\.", f"{OTHER_SUBNET}.")
    assert_names(household.laptop.run("make boards YES=1"), "zero1 still has its old address")
    printed = household.laptop.run("make boards")
    assert_names(printed, "The cluster")
    assert "WARNING" not in printed
    pull_the_plug(*BOARDS)
    for board in BOARDS:
        assert addresses_of(board) == {f"{OTHER_SUBNET}.{board.number}"}
    wait_until(lambda: FIRST.attempt("raftpi", "put", "a", "b").returncode == 0, "it writes", 120)
