"""The decisions of `make boards`.

tests/deployment/boards/test_first_hour.py runs it on virtual boards.
"""

import base64
import subprocess
import sys

import pytest

from installer import __main__ as command
from installer import checks, credentials, inventory, next_steps, playbooks
from installer.board import from_result
from raftpi.errors import UsageError
from tests import ROOT

NOW_S = 1_800_000_000


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return tmp_path


def board(host, locks="", **facts):
    usual = {"user": "anna", "hostname": "raspberrypi", "boot_id": host, "system": "Debian"}
    facts = usual | {"python": "3.11", "time_s": NOW_S, "unresolved": "", "gpio": "yes"} | facts
    login = {"rc": 0, "stdout": "".join(f"{name}={value}\r\n" for name, value in facts.items())}
    names = {"name": host.partition(".")[0], "host": host, "address": host}
    sudo = {"rc": 0, "stdout": locks}
    return from_result(names | {"user": "", "key_file": "", "login": login, "sudo": sudo})


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({"time_s": NOW_S - 3600}, "its clock says 2027-01-15 07:00 UTC"),
        ({"time_s": NOW_S + 8 * 86_400}, "sudo date -s"),
        ({"python": "3.9"}, "Debian has Python 3.9, but raftpi needs 3.11"),
        ({"boot_id": "a"}, "the same board as a."),
        ({"unresolved": "a off"}, "cannot resolve a, so"),
        ({"installed": "yes"}, "already installed"),
    ],
)
def test_a_problem_is_reported_for_its_board(facts, expected):
    (found,) = checks.problems([board("a"), board("b", **facts)], NOW_S, has_inventory=False)
    assert found.startswith("b: ")
    assert expected in found


def test_an_installed_board_may_have_a_wrong_clock():
    assert checks.problems([board("a", installed="yes", time_s=0)], NOW_S, has_inventory=True) == []


def test_only_apt_and_the_first_boot_are_waited_for():
    assert board("a", locks="/run/crond.pid\r\n/var/lib/apt/lists/lock\r\n").is_busy
    assert board("a", first_boot="yes").is_busy
    assert not board("a", locks="/var/lib/raftpi/lock\r\n").is_busy


def test_the_fastest_model_leads_and_one_board_decides_for_wifi():
    zero = board("zero1.local", model="Raspberry Pi Zero 2 W Rev 1.0", wifi="yes")
    pi4 = board("pi4.local", model="Raspberry Pi 4 Model B Rev 1.5")
    text = inventory.text([zero, pi4], "key", "web-tokens-2.toml")
    assert "raftpi_web_tokens: web-tokens-2.toml\n" in text
    assert "pi4:\n      ansible_host: pi4.local\n      raftpi_id: 2\n      raftpi_priority" in text
    assert text.count("raftpi_priority") == 1
    assert "ansible_user: anna\n    raftpi_people: [anna]\n    raftpi_timing: wifi\n" in text
    assert "raftpi_lamp:" not in text


def test_equal_boards_with_addresses_and_different_users():
    text = inventory.text([board("192.0.2.1"), board("192.0.2.2", user="no")], "key", "tokens")
    assert "    pi2:\n      ansible_host: 192.0.2.2\n" in text
    assert '      ansible_user: "no"\n      raftpi_people: ["no"]\n' in text
    assert "  vars:\n    raftpi_timing: wired\n" in text
    assert "raftpi_priority" not in text


@pytest.mark.parametrize("word", ["-v", "anna@", "pi1:22", "{{pi}}"])
def test_an_invalid_board_is_refused(word):
    with pytest.raises(UsageError, match="is no host name"):
        inventory.parse_targets([word])


@pytest.mark.parametrize(
    ("words", "expected"),
    [("b,anna@a.local", True), ("a", False), ("a a", False), ("a b c", False), ("a pi@b", False)],
)
def test_named_boards_are_compared_with_the_inventory(words, expected):
    boards = [board("a.local"), board("b.local")]
    assert inventory.are_same(inventory.parse_targets([words]), boards) is expected


def test_an_existing_inventory_gets_no_key_and_no_token(home, monkeypatch, capsys):
    path = home / "inventory.yml"
    path.write_text("mine")
    installed = board("a", installed="yes", trusted="", rights="", dashboards="")
    monkeypatch.setattr(command, "INVENTORY", path)
    monkeypatch.setattr("shutil.which", lambda _: sys.executable)
    monkeypatch.setattr(playbooks, "DIRECTORY", home)
    monkeypatch.setattr(playbooks, "probe", lambda *_: [installed])
    monkeypatch.setattr(playbooks, "install", lambda *_: None)
    assert command.main([]) == 0
    assert path.read_text() == "mine"
    assert {one.name for one in home.iterdir()} == {"inventory.yml", ".local"}
    assert "none was added" in capsys.readouterr().out


def test_a_second_cluster_destroys_no_access_to_the_first(home):
    key = credentials.ensure_key()
    assert credentials.create_token(home) == "web-tokens.toml"
    hashes = (home / "web-tokens.toml").read_text()
    token = credentials.token_path().read_text()
    assert credentials.use_cluster(f"first {key}".encode())
    assert not credentials.use_cluster(b"does not know the key")
    assert credentials.ensure_key() == key
    assert credentials.create_token(home) == "web-tokens-2.toml"
    assert (home / "web-tokens.toml").read_text() == hashes
    assert credentials.use_cluster(f"second {key}".encode())
    directory = home / ".config/raftpi"
    assert (directory / "token.1").read_text() == token
    assert (directory / "trusted.toml.1").read_text() == f"first {key}"
    assert {path.stat().st_mode & 0o777 for path in directory.iterdir()} == {0o600}


def test_a_limited_key_gets_the_addresses_too(home):
    rights = base64.b64encode(f'public = "{credentials.ensure_key()}"'.encode()).decode()
    trusted = base64.b64encode(b"nodes").decode()
    command._hand_over([board("a", installed="yes", trusted=trusted, rights=rights, dashboards="")])
    assert (home / ".config/raftpi/trusted.toml").read_text() == "nodes"


def test_the_command_is_linked_and_replaces_no_other(home, monkeypatch):
    link = home / ".local/bin/raftpi"
    monkeypatch.setenv("PATH", str(link.parent))
    assert next_steps.link_command() == ""
    link.unlink()
    link.write_text("mine")
    assert sys.prefix in next_steps.link_command()
    assert link.read_text() == "mine"


def test_git_ignores_the_secrets_of_the_manual():
    secrets = ["anna.key", "ansible/web.key", "ansible/web-tokens.toml", "cluster-keys/pi1/a"]
    secrets += ["pico-cluster/a", "raftpi-cluster/a", "keys.jsonl.gz", "ansible/inventory.yml"]
    secrets += ["ansible/web-tokens-2.toml"]
    ignored = subprocess.check_output(["git", "check-ignore", *secrets], cwd=ROOT, text=True)
    assert ignored.split() == secrets


def test_the_last_step_contacts_this_cluster_and_reports_a_failure(home, monkeypatch, capsys):
    monkeypatch.setenv("RAFTPI_DIR", "another-cluster")
    trusted = base64.b64encode(f"damaged {credentials.ensure_key()}".encode()).decode()
    command._hand_over([board("a", installed="yes", trusted=trusted, rights="", dashboards="")])
    _, reason = capsys.readouterr().out.split("`raftpi status` has failed")
    assert str(home / ".config/raftpi/trusted.toml") in reason
