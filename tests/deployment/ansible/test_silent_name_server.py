"""Every unit and play that looks up boards shortens its wait for the name server."""

from tests.deployment.ansible.paths import PLAYBOOKS, ROOT


def test_all_units_with_a_network_do_but_the_one_that_needs_the_internet():
    units = {path.stem: path.read_text() for path in ROOT.glob("systemd/raftpi*.service")}
    line = "\nEnvironment=RES_OPTIONS=timeout:1\n"
    patient = [name for name, unit in units.items() if "AF_INET" in unit and line not in unit]
    assert patient == ["raftpi-notify"]


def test_all_plays_do():
    plays = [p for path in PLAYBOOKS.glob("*.yml") for p in path.read_text().split("\n- name:")]
    assert {'RES_OPTIONS: "timeout:1"' in play for play in plays if "\n  hosts: " in play} == {True}
