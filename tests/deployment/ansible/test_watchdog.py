"""The playbook keeps a hardware watchdog of the system that works."""

import json

import pytest

from tests.deployment.ansible.paths import ROLE, load

survey = load("files/survey.py")

TRIXIE = {"usr/lib/systemd/system.conf.d/40-rpi-enable-watchdog.conf": "RuntimeWatchdogSec=1m"}
OURS = {"etc/systemd/system.conf.d/raftpi.conf": "RuntimeWatchdogSec=14s"}
OLD, NEW = "6.1.0-rpi7-rpi-v8", "6.12.47+rpt-rpi-v8"


@pytest.mark.parametrize(
    ("files", "kernel", "is_running", "expected"),
    [
        (TRIXIE, NEW, True, True),
        (TRIXIE | OURS, NEW, True, True),
        (TRIXIE, OLD, False, False),
        (TRIXIE | OURS, OLD, True, False),
        ({"etc/systemd/system.conf": "RuntimeWatchdogSec = 10"}, OLD, True, True),
        (OURS | {"etc/systemd/system.conf": "#RuntimeWatchdogSec=10"}, NEW, True, False),
        (TRIXIE | {"etc/systemd/system.conf.d/50.conf": "RuntimeWatchdogSec=0"}, NEW, True, False),
    ],
)
def test_the_survey_finds_it(tmp_path, monkeypatch, files, kernel, is_running, expected):
    for name, line in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"[Manager]\n{line}\n")
    last_ping = "Mon 2026-01-05 10:00:00 UTC\n" if is_running else "\n"
    monkeypatch.setattr(survey, "output", lambda *_: last_ping)
    assert survey.has_system_watchdog(tmp_path, kernel) is expected


@pytest.mark.slow
@pytest.mark.limit_s(600)
def test_only_a_service_or_a_time_in_the_inventory_replaces_it(ansible, tmp_path):
    def host(works, **given):
        return {"raftpi_survey": {"has_system_watchdog": works}} | given

    hosts = {
        "works": host(True, expected=False),
        "missing": host(False, expected=True),
        "given": host(True, raftpi_watchdog_s=14, expected=True),
        "unwanted": host(False, raftpi_watchdog=False, expected=False),
        "service": host(True, raftpi_one_board={"heater": None}, expected=True),
        "listed": host(True, raftpi_one_board={"a": {"boards": "pi1, listed"}}, expected=True),
        "other": host(True, raftpi_one_board={"a": {"boards": ["pi1"]}}, expected=False),
    }
    # Like a hand-written inventory, none names the backups.
    backups = "raftpi_has_backups and raftpi_backup == '/var/lib/raftpi-backup'"
    check = {"assert": {"that": ["raftpi_sets_watchdog == expected", backups]}}
    role = {"role": str(ROLE), "tags": "never"}
    play = {"hosts": "raftpi", "gather_facts": False, "roles": [role], "tasks": [check]}
    (tmp_path / "hosts.yml").write_text(json.dumps({"raftpi": {"hosts": hosts}}))
    (tmp_path / "play.yml").write_text(json.dumps([play]))
    done = ansible("ansible-playbook", "-i", tmp_path / "hosts.yml", tmp_path / "play.yml")
    assert done.stdout.count("All assertions passed") == len(hosts), done.stdout + done.stderr
