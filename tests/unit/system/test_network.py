"""The interfaces of a real kernel, and a computer without avahi."""

import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.system import network

# Linux reports the change of a link a moment later.
STEPS = """
import subprocess
from raftpi.system.network import connected_interfaces
from tests.support.waiting import wait_until
for command, expected in [
    ("link set lo up", {}),
    ("link add eth0 up type veth peer name far", {}),
    ("link set far up", {"eth0": "", "far": ""}),
    ("address add fd00::1/64 dev eth0", {"eth0": "fd00::1", "far": ""}),
    ("address add 169.254.1.2/16 dev eth0", {"eth0": "169.254.1.2", "far": ""}),
    ("link set far down", {}),
]:
    subprocess.run(["ip", *command.split()], check=True)
    wait_until(lambda: connected_interfaces() == expected)
"""


@pytest.mark.root
def test_links_and_addresses_are_found() -> None:
    subprocess.run(["unshare", "--net", sys.executable, "-c", STEPS], check=True)


def test_without_avahi_nothing_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(network, "AVAHI_SOCKET", str(tmp_path / "missing"))
    assert network.ask_avahi(["pi1.local"], ["10.9.0.1"], 1.0) == {}


def test_the_loopback_interface_is_described() -> None:
    assert "lo" in network.interface_names()
    assert (network.interface_index("lo"), network.mac("lo")) == (1, bytes(6))
    assert (network.has_link("lo"), network.first_address("lo")) == (True, "127.0.0.1")


def test_an_interface_that_is_gone_has_nothing() -> None:
    assert (network.interface_index("gone0"), network.mac("gone0")) == (None, None)
    assert (network.has_link("gone0"), network.first_address("gone0")) == (False, None)
