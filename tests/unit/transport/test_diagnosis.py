"""The rule that says why a board is not found."""

from collections.abc import Iterator
from threading import Thread

import pytest

from raftpi.transport.address_hints import AddressHints
from raftpi.transport.diagnosis import NO_ADDRESS, NO_LINK, diagnose, sentences
from raftpi.transport.resolver import look_up, name_problem
from tests.support.fake_network import FakeNetwork, fake_network
from tests.support.waiting import wait_until

PI2, PI3 = "tcp://pi2.local:7201", "tcp://pi3.local:7201"


@pytest.fixture
def network() -> Iterator[FakeNetwork]:
    with fake_network() as fake:
        yield fake


def test_a_computer_without_an_address_blames_no_board(network: FakeNetwork) -> None:
    remote = [PI2, "tcp://10.9.0.3:1"]
    silent = [*remote, "tcp://127.0.0.1:1", "tcp://localhost:1", "tcp://[::1]:1", "ipc:///a"]
    network.interfaces = {}
    assert diagnose(silent) == dict.fromkeys(remote, NO_LINK)
    network.interfaces = {"eth0": ""}
    assert diagnose(silent) == dict.fromkeys(remote, NO_ADDRESS)
    assert len(sentences(diagnose(silent).values())) == 1
    assert diagnose(silent, ["tcp://[fe80::2%2]:1"]) == {}
    network.interfaces = None
    assert diagnose(silent) == {}


def test_a_silent_name_server_is_told_from_a_board_that_is_off(network: FakeNetwork) -> None:
    network.is_slow, network.avahi = True, {"pi2.local": "10.9.0.2"}
    for name in ("pi2.local", "pi3.local"):
        Thread(target=look_up, args=(name,)).start()
    wait_until(lambda: name_problem("pi2.local") and name_problem("pi3.local"))
    running, off = sentences(diagnose([PI2, PI3]).values())
    assert "check the router's name server" in running
    assert off.startswith("the name pi3.local does not resolve: the board may be off")
    assert "name server" not in off
    hints = AddressHints()
    hints.confirm("pi2.local", "10.9.0.2")
    assert diagnose([PI2], hints=hints) == {}  # it is off, and still in the cache of avahi


def test_a_board_that_answers_is_not_called_off(network: FakeNetwork) -> None:
    look_up("pi2.local")
    assert diagnose([], [PI2])[PI2].remedy.startswith("the board answers, so check that avahi")
    network.names = {"pi2.local": ["10.9.0.2"]}
    look_up("pi2.local")
    assert diagnose([PI2]) == {}


@pytest.mark.parametrize(
    ("name", "announced", "seen_by_others", "seen_by_itself"),
    [
        ("pi1", "pi1-2", True, True),
        ("pi1", "PI1-17", True, True),
        ("pi1", "pi1", False, False),
        ("pi1", "pi12", False, False),
        ("pi-1", "pi-1", False, False),
        ("pi-1", "pi-2", False, True),
    ],
)
def test_a_new_name_is_found_by_the_address(
    network: FakeNetwork, name: str, announced: str, seen_by_others: bool, seen_by_itself: bool
) -> None:
    endpoint = f"tcp://{name}.local:1"
    network.avahi = {"10.9.0.1": f"{announced}.local"}
    text = f"avahi has renamed {name}.local to {announced.lower()}.local"
    assert [one.text for one in diagnose([], own=endpoint).values()] == [text] * seen_by_itself
    hints = AddressHints()
    hints.confirm(f"{name}.local", "10.9.0.1")
    found = diagnose([endpoint], hints=hints)
    assert [one.text for one in found.values()] == [text] * seen_by_others
