"""The checks of Python packages, raftpi.toml and keys."""

import os
import shlex
from pathlib import Path
from typing import Any

import pytest

from raftpi.config.file import Config
from raftpi.doctor.finding import CheckResult, Severity
from raftpi.doctor.software import (
    board_client_key,
    check_configuration,
    check_journal,
    check_keys,
    check_packages,
    judge_packages,
)
from raftpi.transport.keys import Trust, write_key, write_trust
from tests.unit.doctor.configs import config_in, write_config
from tests.unit.doctor.fake_board import fake_board
from tests.unit.transport.trusted import Keys

# --- packages -------------------------------------------------------------------------------

VALID: dict[str, Any] = {
    "python": (3, 13, 5),
    "libzmq": (4, 3, 5),
    "has_curve": True,
    "versions": {"zmq": "26.4", "msgpack": "", "systemd": "235", "gpiozero": None, "lgpio": "0.2"},
    "has_unit": True,
}


def packages_result(**changed: Any) -> CheckResult:
    versions = {**VALID["versions"], **changed.pop("versions", {})}
    return judge_packages(**{**VALID, **changed, "versions": versions})


def test_versions_are_listed() -> None:
    finding = packages_result()
    assert finding.severity is Severity.OK
    assert "Python 3.13.5, libzmq 4.3.5, zmq 26.4, msgpack, systemd 235, lgpio 0.2" in finding.text


@pytest.mark.parametrize(
    ("changed", "remedy"),
    [
        ({"python": (3, 9, 2)}, "bookworm"),
        ({"versions": {"msgpack": None}}, "python3-msgpack"),
        ({"libzmq": (4, 2, 5)}, "python3-zmq"),
        ({"has_curve": False}, "python3-zmq"),
    ],
)
def test_a_missing_requirement_is_a_problem(changed: Any, remedy: str) -> None:
    finding = packages_result(**changed)
    assert finding.severity is Severity.PROBLEM
    assert remedy in finding.remedy


def test_without_the_systemd_module_only_the_fields_of_the_journal_are_missing() -> None:
    finding = packages_result(versions={"systemd": None})
    assert finding.severity is Severity.ADVICE
    assert "no fields" in finding.text
    assert finding.remedy == "sudo apt install python3-systemd"
    assert packages_result(versions={"systemd": None}, has_unit=False).severity is Severity.OK


def test_the_empty_lgpio_package_gets_advice() -> None:
    assert packages_result(versions={"lgpio": "0.0.0.2"}).severity is Severity.ADVICE


def test_the_packages_of_this_environment_are_ok(tmp_path: Path) -> None:
    assert check_packages(fake_board(tmp_path, modules=("zmq", "msgpack"))).severity is Severity.OK
    unit = {"etc/systemd/system/raftpi.service": ""}
    board = fake_board(tmp_path, files=unit, modules=("zmq", "msgpack"))
    assert check_packages(board).severity is Severity.ADVICE


# --- raftpi.toml ----------------------------------------------------------------------------


def test_a_valid_file_is_ok(tmp_path: Path) -> None:
    finding, config = check_configuration(write_config(tmp_path))
    assert finding.severity is Severity.OK
    assert "this is pi1, one of 3" in finding.text
    assert config is not None


def test_a_warning_of_the_configuration_gets_advice(tmp_path: Path) -> None:
    finding, config = check_configuration(write_config(tmp_path, count=4))
    assert finding.severity is Severity.ADVICE
    assert "odd number" in finding.text
    assert config is not None


def test_a_file_that_the_daemon_rejects_is_a_problem(tmp_path: Path) -> None:
    finding, config = check_configuration(tmp_path / "raftpi.toml")
    assert (finding.severity, config) == (Severity.PROBLEM, None)
    assert "--check" in finding.remedy


# --- keys -----------------------------------------------------------------------------------


class Installed:
    """The configuration and the keys of board 1 in a directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.keys = Keys()
        self.trusted = directory / "trusted.toml"
        self.node_key = directory / "keys" / "node.key"
        self.client_key = directory / "client.key"
        self.forbidden: list[Path] = []
        self.config: Config = config_in(
            directory, security=f'keys = "{directory}/keys"\ntrusted = "{self.trusted}"'
        )
        self.node_key.parent.mkdir(mode=0o700)
        write_key(self.node_key, self.keys.nodes[1])
        write_key(self.client_key, self.keys.admin, mode=0o640)
        write_trust(self.trusted, self.keys.trust())

    def findings(self) -> dict[str, CheckResult]:
        board = fake_board(self.directory / "root", forbidden=self.forbidden)
        found = check_keys(self.config, self.directory / "raftpi.toml", board)
        return {finding.name: finding for finding in found}

    def trust(self, trust: Trust) -> None:
        write_trust(self.trusted, trust)


@pytest.fixture
def installed(tmp_path: Path) -> Installed:
    return Installed(tmp_path)


def only_bad(findings: dict[str, CheckResult]) -> CheckResult:
    bad = [finding for finding in findings.values() if finding.severity is not Severity.OK]
    assert len(bad) == 1
    return bad[0]


def test_a_complete_installation_is_ok_and_no_secret_is_printed(installed: Installed) -> None:
    findings = installed.findings()
    assert list(findings) == ["keys, own", "keys, trusted", "keys, client"]
    assert {finding.severity for finding in findings.values()} == {Severity.OK}
    assert "accepted as node 1" in findings["keys, own"].text
    assert "admin anna" in findings["keys, client"].text
    assert installed.keys.nodes[1].secret not in str(findings)
    assert installed.keys.admin.secret not in str(findings)


def test_the_remedy_for_a_missing_key_is_a_command(installed: Installed) -> None:
    installed.node_key.unlink()
    finding = only_bad(installed.findings())
    assert (finding.name, finding.severity) == ("keys, own", Severity.PROBLEM)
    assert f"raftpi keys new {installed.node_key} --owner raftpi:raftpi" in finding.remedy


def test_the_remedy_for_a_damaged_key_first_moves_it_away(installed):
    key = installed.node_key
    key.write_text("")
    steps = f"`sudo mv {key} {key}.bad` and `sudo raftpi keys new {key} --owner raftpi:raftpi`"
    assert steps in only_bad(installed.findings()).remedy


def test_remedies_name_a_path_with_a_blank_as_one_word(tmp_path):
    (tmp_path / "Anna's board").mkdir()
    installed = Installed(tmp_path / "Anna's board")
    key = installed.node_key
    key.parent.chmod(0o755)
    chmod = only_bad(installed.findings()).remedy
    assert shlex.split(chmod) == ["sudo", "chmod", "700", str(key.parent)]
    key.write_text("")
    move, new = only_bad(installed.findings()).remedy.split("`")[1::2]
    assert shlex.split(move) == ["sudo", "mv", str(key), f"{key}.bad"]
    assert shlex.split(new)[:5] == ["sudo", "raftpi", "keys", "new", str(key)]


def test_a_key_or_directory_that_others_can_read_is_reported(installed: Installed) -> None:
    installed.node_key.parent.chmod(0o755)
    finding = only_bad(installed.findings())
    assert (finding.severity, "chmod 700" in finding.remedy) == (Severity.ADVICE, True)
    installed.node_key.chmod(0o644)
    finding = only_bad(installed.findings())
    assert (finding.severity, "everybody can read" in finding.text) == (Severity.PROBLEM, True)


@pytest.mark.root
def test_a_key_that_the_daemon_cannot_read_is_a_problem(installed: Installed) -> None:
    os.chown(installed.config.node.data, 4711, -1)
    finding = only_bad(installed.findings())
    assert finding.severity is Severity.PROBLEM
    assert "chown --reference" in finding.remedy
    installed.node_key.chmod(0o440)
    assert installed.findings()["keys, own"].severity is Severity.OK


def test_a_key_that_is_not_in_trusted_toml_is_a_problem(installed: Installed) -> None:
    installed.node_key.unlink()
    write_key(installed.node_key, installed.keys.stranger)
    finding = only_bad(installed.findings())
    assert f"is not in {installed.trusted}" in finding.text
    assert installed.keys.stranger.public in finding.remedy
    assert finding.remedy.startswith("if this SD card is a copy")


def test_the_key_of_another_board_is_a_problem(installed: Installed) -> None:
    installed.node_key.unlink()
    write_key(installed.node_key, installed.keys.nodes[2])
    assert "is the key of node 2" in only_bad(installed.findings()).text


def test_a_member_without_a_key_is_a_problem(installed: Installed) -> None:
    trust = installed.keys.trust()
    installed.trust(Trust(nodes=trust.nodes[:2], clients=trust.clients))
    finding = only_bad(installed.findings())
    assert (finding.name, finding.severity) == ("keys, trusted", Severity.PROBLEM)
    assert "no key of pi3" in finding.text


def test_addresses_that_differ_from_the_configuration_are_a_problem(installed: Installed) -> None:
    text = installed.trusted.read_text()
    installed.trusted.write_text(text.replace("127.0.0.1:7202", "10.0.0.1:7202"))
    finding = only_bad(installed.findings())
    assert "no key for tcp://127.0.0.1:7202 of pi2" in finding.text


def test_an_invalid_trusted_toml_is_a_problem(installed: Installed) -> None:
    installed.trusted.write_text("[[node]]\nid = 1\n")
    finding = only_bad(installed.findings())
    assert (finding.name, finding.severity) == ("keys, trusted", Severity.PROBLEM)


def test_a_client_key_that_is_missing_or_not_accepted_is_reported(installed: Installed) -> None:
    installed.client_key.unlink()
    assert only_bad(installed.findings()).severity is Severity.ADVICE
    write_key(installed.client_key, installed.keys.stranger, mode=0o640)
    assert only_bad(installed.findings()).severity is Severity.PROBLEM


def test_a_client_key_that_its_group_cannot_read_gets_advice(installed: Installed) -> None:
    installed.client_key.chmod(0o600)
    finding = only_bad(installed.findings())
    assert (finding.severity, "chmod 640" in finding.remedy) == (Severity.ADVICE, True)


def test_a_user_without_permission_needs_sudo(installed: Installed) -> None:
    installed.forbidden = [installed.node_key.parent, installed.client_key]
    findings = installed.findings()
    assert findings["keys, trusted"].severity is Severity.OK
    for name in ("keys, own", "keys, client"):
        assert findings[name].severity is Severity.UNKNOWN
        assert "sudo" in findings[name].remedy


def test_the_client_key_is_only_used_if_it_is_readable(installed: Installed) -> None:
    path = installed.directory / "raftpi.toml"
    key = board_client_key(installed.config, path, fake_board(installed.directory / "root"))
    assert key is not None
    assert key.pair == installed.keys.admin
    barred = fake_board(installed.directory / "root", forbidden=[installed.client_key])
    assert board_client_key(installed.config, path, barred) is None


def test_without_a_key_of_the_board_that_of_the_environment_is_used(installed, monkeypatch):
    monkeypatch.setenv("RAFTPI_KEY", str(installed.client_key))
    elsewhere = installed.directory / "elsewhere" / "raftpi.toml"
    key = board_client_key(installed.config, elsewhere, fake_board(installed.directory / "root"))
    assert key.pair == installed.keys.admin


def test_rights_are_checked(installed: Installed) -> None:
    def severity_with(text: str) -> Severity:
        installed.trusted.with_name("rights.toml").write_text(text)
        return installed.findings()["keys, rights"].severity

    assert "keys, rights" not in installed.findings()
    table = '[[client]]\nname = "attic"\npublic = "{}"\nread = ["a/"]\n'
    assert severity_with(table.format(installed.keys.stranger.public)) is Severity.OK
    assert severity_with(table.format(installed.keys.admin.public)) is Severity.PROBLEM
    assert severity_with(table) is Severity.PROBLEM


def test_missing_keys_are_only_ok_on_the_loopback_interface(tmp_path: Path) -> None:
    board = fake_board(tmp_path / "root")
    path = tmp_path / "raftpi.toml"
    [finding] = check_keys(config_in(tmp_path), path, board)
    assert finding.severity is Severity.OK
    config = config_in(tmp_path, security="insecure_network = true", host="10.0.0.1")
    [finding] = check_keys(config, path, board)
    assert finding.severity is Severity.PROBLEM


@pytest.mark.parametrize(
    ("places", "told"),
    [(["run"], "in memory"), (["run", "var"], "in memory"), (["var"], "on the disk"), ([], "this")],
)
def test_the_place_of_the_journal_is_reported(tmp_path, places, told) -> None:
    files = {f"{place}/log/journal/abc/system.journal": "" for place in places}
    found = check_journal(fake_board(tmp_path, files=files | {"etc/machine-id": "abc\n"}))
    assert (found.severity, found.text.startswith(told)) == (Severity.OK, True)
