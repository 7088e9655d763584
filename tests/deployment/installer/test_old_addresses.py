"""The first run with a static address asks for the second one."""

from dataclasses import replace

from installer.facts.old_addresses import reminders
from tests.deployment.installer.boards import state

STATIC, OLD = "10.0.0.2/24", "10.0.0.167/24"


def board_with(addresses, **board):
    connection = {"ipv4.addresses": ", ".join(addresses)}
    interfaces = {"eth0": {"addresses": addresses, "connection": connection}}
    found = state(2, wanted={"static_address": STATIC}, interfaces=interfaces)
    return replace(found, board=replace(found.board, **board))


def test_an_old_address_is_named_with_the_step_that_removes_it():
    (by_name,) = reminders([state(1), board_with([OLD, STATIC])])
    assert by_name.startswith("pi2 still has its old address 10.0.0.167,")
    assert by_name.endswith("To remove it, run `make boards` again.")
    (by_old,) = reminders([board_with([OLD, STATIC], host="10.0.0.167")])
    assert "set its ansible_host to 10.0.0.2, and run" in by_old


def test_an_address_in_another_subnet_is_doubted():
    (found,) = reminders([board_with(["10.0.7.167/24", STATIC])])
    assert "until `make boards` reaches it at 10.0.0.2, which is in another subnet" in found


def test_no_reminder_is_given_without_an_address_to_remove():
    assert reminders([board_with([STATIC]), board_with([OLD])]) == []
    assert reminders([board_with([OLD, STATIC], address="10.0.0.167")]) == []
