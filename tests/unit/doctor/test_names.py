"""What the doctor says about members whose names fail."""

import socket
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.doctor.finding import CheckResult, Severity
from raftpi.doctor.network import (
    ClusterSurvey,
    endpoints_to_reach,
    find_causes,
    judge_peers,
    proven_hints,
    reach_all,
)
from raftpi.transport import resolver
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.diagnosis import known_addresses
from tests.support.fake_network import FakeNetwork, fake_network
from tests.unit.doctor.configs import config_in


@pytest.fixture
def network() -> Iterator[FakeNetwork]:
    with fake_network() as fake:
        yield fake


def results(
    tmp_path: Path, domain: str = "local", hints: AddressHints | None = None
) -> dict[str, CheckResult]:
    """Check members that all listen on 127.0.0.1. Only pi2 has sent its status."""
    config = config_in(tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as server:
        end = f"{domain}:{server.getsockname()[1]}"
        members = tuple(
            replace(one, peer=f"tcp://{one.name}.{end}", client=f"tcp://{one.name}.{end}")
            for one in config.members
        )
        config = replace(config, members=members)
        survey = ClusterSurvey(statuses=(SimpleNamespace(id=2),), hints=hints)
        reached = reach_all(endpoints_to_reach(config), proven_hints(config, survey))
    causes = find_causes(config, reached, hints)
    return {one.name: one for one in judge_peers(config, reached, causes)}


def test_all_addresses_are_tried_and_an_unknown_name_is_a_problem(
    network: FakeNetwork, tmp_path: Path
) -> None:
    network.names = {"pi2.lan": ["127.0.0.2", "127.0.0.1"]}
    pi2, pi3 = results(tmp_path, "lan").values()
    assert pi2.severity is Severity.OK
    assert (pi3.severity, pi3.text) == (Severity.PROBLEM, "the name pi3.lan has no address")
    assert "IP address" in pi3.remedy


def test_a_lookup_that_hangs_is_advice_if_the_stored_address_answers(
    network: FakeNetwork, tmp_path: Path
) -> None:
    network.is_slow, hints = True, AddressHints()
    hints.confirm("pi2.lan", "127.0.0.1")
    hints.confirm("pi3.lan", "127.0.0.1")  # another device has it now
    pi2, pi3 = results(tmp_path, "lan", hints).values()
    assert (pi2.severity, pi3.severity) == (Severity.ADVICE, Severity.PROBLEM)
    assert pi2.text.startswith("answers at 127.0.0.1, but ")
    assert "name server" in pi2.remedy


def test_a_device_that_has_taken_the_name_is_not_the_board(
    network: FakeNetwork, tmp_path: Path
) -> None:
    network.names, hints = {"pi2.local": ["127.0.0.5"]}, AddressHints()
    resolver.look_up("pi2.local")
    hints.confirm("pi2.local", "127.0.0.1")
    assert known_addresses("pi2.local", hints) == ["127.0.0.1", "127.0.0.5"]


def test_a_renamed_board_says_so(network: FakeNetwork, tmp_path: Path) -> None:
    network.avahi = {"10.9.0.1": "pi1-2.local"}
    assert results(tmp_path)["own name"].text == "avahi has renamed pi1.local to pi1-2.local"


def test_a_board_without_an_address_says_so(network: FakeNetwork, tmp_path: Path) -> None:
    network.interfaces = {"eth0": ""}
    assert "has no IP address" in results(tmp_path)["reach pi2"].text
