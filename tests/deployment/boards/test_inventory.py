"""The inventory of the virtual boards, and their names and addresses."""

import json

import pytest

from tests.deployment.boards.bench import layout
from tests.deployment.boards.bench.inventory import inventory


def test_the_inventory_has_the_variables_of_each_board() -> None:
    document = json.loads(inventory({1: {}, 9: {"raftpi_pin_factory": "lgpio"}}))
    hosts = document["raftpi"]["hosts"]
    assert hosts["pi1"] == {"ansible_host": "10.77.0.11", "raftpi_id": 1}
    assert hosts["pi9"]["ansible_host"] == "10.77.0.19"
    assert hosts["pi9"]["raftpi_pin_factory"] == "lgpio"


def test_the_group_has_the_ssh_key_and_the_given_variables() -> None:
    given = {"raftpi_lamp_environment": {"A": "b"}}
    variables = json.loads(inventory({1: {}}, given))["raftpi"]["vars"]
    assert variables["ansible_ssh_private_key_file"] == str(layout.ssh_key())
    assert variables["raftpi_lamp_environment"] == {"A": "b"}


@pytest.mark.parametrize("number", [0, 100, -1])
def test_a_number_without_an_address_is_invalid(number: int) -> None:
    with pytest.raises(ValueError, match="1 to 99"):
        layout.board_address(number)


def test_the_bench_can_be_in_another_directory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RAFTPI_BENCH_HOME", "/somewhere")
    assert str(layout.ssh_key()) == "/somewhere/id_ed25519"
