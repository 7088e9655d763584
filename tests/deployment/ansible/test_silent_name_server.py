"""Every unit and play that looks up boards shortens its wait for the name server."""

from tests.deployment.ansible.paths import PLAYBOOKS, ROOT


def test_all_units_with_a_network_do():
    units = [path.read_text() for path in ROOT.glob("systemd/raftpi*.service")]
    found = ["\nEnvironment=RES_OPTIONS=timeout:1\n" in unit for unit in units if "AF_INET" in unit]
    assert set(found) == {True}


def test_all_plays_do():
    plays = [p for path in PLAYBOOKS.glob("*.yml") for p in path.read_text().split("\n- name:")]
    assert {'RES_OPTIONS: "timeout:1"' in play for play in plays if "\n  hosts: " in play} == {True}
