"""The first advice for a board that has booted with a fault leads to its repair."""

import errno
import json
import os

import pytest

from raftpi.doctor import disk, examination
from raftpi.doctor.examination import examine, problem_count
from raftpi.doctor.finding import Severity
from raftpi.doctor.network import ClusterSurvey
from raftpi.health.disk_space import FREE_SPACE_REMEDY
from tests.unit.doctor.configs import write_config
from tests.unit.doctor.fake_board import fake_board

HOST_NAME = "proc/sys/kernel/hostname"


@pytest.fixture
def doctor(tmp_path, monkeypatch):
    """Examine a board whose daemon does not answer. Nothing uses the network."""
    monkeypatch.setattr(examination, "ask_members", lambda *_: ClusterSurvey(error="nobody"))
    monkeypatch.setattr(examination, "reach_all", lambda *_: {})
    monkeypatch.setattr(examination, "find_causes", lambda *_: {})
    monkeypatch.setattr(examination, "check_syncs", lambda *_: (disk.ok("syncs", ""), None))

    def run(host="127.0.0.1", **board):
        path = write_config(tmp_path, host=host, security=f'keys = "{tmp_path}/keys"')
        results = examine(path, fake_board(tmp_path / "root", **board))
        assert problem_count(results) == problem_count(examine(path, fake_board(tmp_path / "none")))
        return {result.name: result for result in results}

    return run


def gateway(file_state, state, unit="raftpi-web"):
    return {
        f"systemctl show --value --property=UnitFileState {unit}": file_state,
        f"systemctl show --value --property=ActiveState {unit}": state,
    }


def test_the_advice_for_the_daemon_also_starts_the_led(doctor):
    commands = gateway("enabled", "failed", "raftpi-led") | gateway("enabled", "active")
    remedy = doctor(commands=commands)["cluster"].remedy
    assert remedy.startswith("sudo systemctl start raftpi raftpi-led;")


@pytest.mark.parametrize("state", ["failed", "activating", "inactive"])
def test_a_dashboard_that_does_not_run_is_started_with_the_daemon(doctor, state):
    found = doctor(commands=gateway("enabled", state))
    assert found["dashboard"].severity is Severity.ADVICE
    assert found["dashboard"].remedy.endswith("sudo systemctl start raftpi-web")
    assert found["cluster"].remedy.startswith("sudo systemctl start raftpi raftpi-web;")


def test_a_dashboard_that_runs_or_is_not_wanted_gets_no_advice(doctor):
    assert doctor(commands=gateway("enabled", "active"))["dashboard"].severity is Severity.OK
    for file_state in ("disabled", ""):
        found = doctor(commands=gateway(file_state, "inactive"))
        assert "dashboard" not in found
        assert found["cluster"].remedy.startswith("sudo systemctl start raftpi;")


def test_the_dashboard_is_checked_beside_a_mistake_in_the_configuration(tmp_path):
    board = fake_board(tmp_path, commands=gateway("enabled", "failed"))
    assert "dashboard" in [result.name for result in examine(tmp_path / "nowhere.toml", board)]


def addresses(*texts):
    interfaces = [{"addr_info": []}, {"addr_info": [{"local": text} for text in texts]}]
    return {"ip -j address": json.dumps(interfaces)}


def test_a_missing_address_is_named_instead_of_a_start_of_the_daemon(doctor):
    found = doctor("192.168.1.11", commands=addresses("192.168.2.11"))
    assert "does not have 192.168.1.11," in found["own address"].text
    # A copy of a card with a static address does not get it while the original runs.
    assert "A copied SD card" in found["own address"].remedy
    assert found["cluster"].remedy == "see `own address`"


@pytest.mark.parametrize("host", ["192.168.1.11", "[fd00:0::11]", "127.0.0.2", "pi1.local"])
def test_an_address_that_can_be_used_is_not_named(doctor, host):
    assert "own address" not in doctor(host, commands=addresses("192.168.1.11", "fd00::11"))


def test_a_changed_host_name_is_named(doctor):
    found = doctor("pi1.local", files={HOST_NAME: "attic\n"})["own host name"]
    assert found.text == "the host name is attic, but the others look for this board as pi1.local"
    assert found.remedy.startswith("if this SD card is a copy")


@pytest.mark.parametrize(
    ("host", "files"),
    [
        ("pi1.local", {HOST_NAME: "Pi1.home.arpa"}),
        ("pi1.lan", {HOST_NAME: "attic"}),
        ("192.168.1.11", {HOST_NAME: "attic"}),
        ("pi1.local", {HOST_NAME: "attic", "etc/avahi/avahi-daemon.conf": "host-name=pi1"}),
        ("pi1.local", {HOST_NAME: "attic", "etc/avahi/hosts": "192.168.1.11 pi1.local"}),
    ],
)
def test_a_host_name_that_does_no_harm_is_not_named(doctor, host, files):
    assert "own host name" not in doctor(host, files=files)


def test_a_full_card_needs_space_and_no_replacement(tmp_path, monkeypatch):
    def be_full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "pwrite", be_full)
    result, _ = disk.check_syncs(tmp_path, fake_board(tmp_path), lambda: 0)
    assert (result.severity, result.remedy) == (Severity.PROBLEM, FREE_SPACE_REMEDY)
