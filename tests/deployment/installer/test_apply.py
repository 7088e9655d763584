"""Whole runs of `make boards`, with a cluster that takes the clients of the inventory."""

import re
import sys
from dataclasses import replace
from unittest.mock import Mock

import pytest
import yaml

from installer import paths
from installer.computer import credentials
from installer.playbooks import WITHOUT_VERDICT
from installer.prepare import contact
from installer.record import next_steps
from raftpi.errors import UsageError
from raftpi.web.tokens import Tokens
from tests.deployment.installer.boards import LAPTOP, RUNNING, state, three
from tests.deployment.installer.command import StandIn, make

RECORD = {"settings": {number: {"raftpi_chaos": True} for number in "123"}}


class FakeAnsible(StandIn):
    def __init__(self, off=""):
        self.off, self.clients, self.inventories, self.calls = off, [LAPTOP], (), []
        self.survey, self.has_gateway = {}, False

    def group(self):
        return yaml.load(self.inventories[0].read_text(), yaml.BaseLoader)["raftpi"]

    def wanted_clients(self):
        return self.group().get("vars", {}).get("raftpi_clients", [])

    def probe(self):
        self.calls.append("probe")
        boards = [one.board for one in three()][: len(self.group()["hosts"])]
        silent = {"login_error": "No route to host", "facts": {}}
        return [replace(one, **silent) if one.name == self.off else one for one in boards]

    def describe(self, boards, with_verdict=False):
        self.calls.append("verdict" if with_verdict else "describe")
        texts, wanted = {"trusted.toml": str(self.clients)}, {"clients": self.wanted_clients()}
        if self.has_gateway:
            path = self.group().get("vars", {}).get("raftpi_web_tokens", "")
            wanted |= {"tokens_path": path, "lacks_tokens": not path}
        states = three(
            clients=self.clients, record=RECORD, texts=texts, wanted=wanted, **self.survey
        )
        for one in states if self.has_gateway else []:
            one.survey["settings"]["web"] = {"listen": "127.0.0.1:8000"}
        return [one for one in states if one.board in boards]

    def play(self, name, options, shows_all=False):
        assert set(WITHOUT_VERDICT) <= set(options), "the verdict would be printed twice"
        self.calls.append(name)
        before = self.clients, self.survey
        self.clients, self.survey = self.wanted_clients(), {}
        return before != (self.clients, self.survey)

    def make_boards(self, words=""):
        self.calls = []
        return make(self, words)


@pytest.mark.parametrize(("off", "playbook"), [("", "site"), ("pi3", "partial")])
def test_a_new_computer_gets_the_inventory_and_access(monkeypatch, off, playbook):
    monkeypatch.setattr(credentials, "check_cluster", lambda: (not off, ""))
    ansible = FakeAnsible(off)
    assert ansible.make_boards("pi1.local pi2.local YES=1") == (not off)
    assert playbook in ansible.calls
    assert ansible.group()["hosts"]["pi3"] == {"ansible_host": "pi3.local", "raftpi_id": "3"}
    assert "raftpi_chaos: true" in paths.INVENTORY.read_text()
    assert not paths.DRAFT.exists()
    assert ansible.clients == [LAPTOP, credentials.new_client("laptop-2")]
    assert credentials.public_key() in credentials.key_path().with_name("trusted.toml").read_text()


@pytest.mark.parametrize("has_tasks", [False, True])
def test_a_rebuilt_inventory_names_the_own_tasks_in_a_comment(monkeypatch, home, has_tasks):
    monkeypatch.setattr(credentials, "check_cluster", lambda: (True, ""))
    if has_tasks:
        (home / "own.yml").touch()
    FakeAnsible().make_boards("pi1.local YES=1")
    assert ("    # raftpi_own_tasks: own.yml\n" in paths.INVENTORY.read_text()) == has_tasks


def test_a_no_to_the_plan_adds_no_key_that_the_owner_has_agreed_to(monkeypatch, capsys):
    monkeypatch.setattr(credentials, "check_cluster", lambda: (True, ""))
    ansible = FakeAnsible()
    ansible.make_boards("pi1.local YES=1")
    paths.INVENTORY.write_text(re.sub(".*name: laptop-2.*\n", "", paths.INVENTORY.read_text()))
    before, answers = paths.INVENTORY.read_text(), ["y", "n"]
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda _: answers.pop(0))
    with pytest.raises(UsageError, match="No board was changed"):
        ansible.make_boards()
    assert (answers, paths.INVENTORY.read_text()) == ([], before)


def test_a_run_that_fails_still_says_how_to_remove_a_lost_computer(capsys):
    ansible = FakeAnsible()
    ansible.play = Mock(side_effect=UsageError("Ansible has failed"))
    with pytest.raises(UsageError, match="Ansible has failed"):
        ansible.make_boards("pi1.local YES=1")
    assert capsys.readouterr().out.count("If another one is lost") == 1


def test_the_last_lines_name_a_failing_service(monkeypatch, capsys):
    verdict = "The cluster needs attention:\n  mosquitto fails again and again"
    monkeypatch.setattr(credentials, "check_cluster", lambda: (False, verdict))
    FakeAnsible().make_boards("pi1.local YES=1")
    assert capsys.readouterr().out.rstrip().endswith(verdict)


def test_the_last_lines_name_an_unsafe_service_that_the_boards_had(monkeypatch, capsys):
    monkeypatch.setattr(credentials, "check_cluster", lambda: (True, ""))
    ansible = FakeAnsible()
    ansible.left_to_do = ["Not safe: ledger: it has files"]
    assert ansible.make_boards("pi1.local YES=1")
    assert capsys.readouterr().out.endswith("Left to do:\n    Not safe: ledger: it has files\n")


@pytest.mark.parametrize(("is_healthy", "last"), [(True, []), (False, ["verdict"])])
def test_an_unchanged_run_describes_the_boards_once(monkeypatch, is_healthy, last):
    monkeypatch.setattr(credentials, "check_cluster", lambda: (is_healthy, ""))
    ansible = FakeAnsible()
    ansible.make_boards("pi1.local YES=1")
    monkeypatch.setattr(contact, "running", pytest.fail)
    assert ansible.make_boards()
    assert ansible.calls == ["probe", "describe", "site", *last]


def test_the_last_lines_offer_no_dashboard_that_does_not_run():
    members = [{"id": n, "web": f"http://pi{n}.local:8000"} for n in (1, 2)]
    units = {"raftpi-web.service": RUNNING | {"ActiveState": "activating"}}
    states = [state(1, settings={"node": {"id": 1}, "member": members}), state(2, units=units)]
    printed, left = next_steps.report(states, "", lambda _: "")
    assert "Dashboard: http://pi1.local:8000\n" in printed
    assert left[0].startswith("The dashboard on pi2 is enabled, but does not run")


@pytest.mark.parametrize("is_new", [True, False])
def test_only_a_new_cluster_gets_commands_to_try(monkeypatch, capsys, is_new):
    monkeypatch.setattr(credentials, "check_cluster", lambda: (True, "The cluster is healthy."))
    ansible = FakeAnsible()
    ansible.make_boards("pi1.local YES=1")
    capsys.readouterr()
    ansible.survey = {"has_data": not is_new}
    ansible.make_boards("YES=1")
    assert ("raftpi put temperature" in capsys.readouterr().out) == is_new


@pytest.fixture
def without_tokens(monkeypatch, capsys):
    """Return a cluster whose inventory has only `raftpi_web: true`."""
    monkeypatch.setattr(credentials, "check_cluster", lambda: (True, ""))
    ansible = FakeAnsible()
    ansible.make_boards("pi1.local YES=1")
    ansible.has_gateway = True
    capsys.readouterr()
    return ansible


def test_a_gateway_without_tokens_gets_the_first_one(without_tokens, home, capsys):
    (home / "web-tokens.toml").write_text("# of another cluster")
    assert without_tokens.make_boards()
    assert without_tokens.group()["vars"]["raftpi_web_tokens"] == "web-tokens-2.toml"
    secret = credentials.token_path().read_bytes().strip()
    assert Tokens(home / "web-tokens-2.toml", pytest.fail).holder(secret).role == "admin"
    printed = capsys.readouterr().out
    assert "Require a token at the gateway of pi1, pi2, pi3" in printed
    assert "run `make show`" in printed
    assert "http://" not in printed
    without_tokens.make_boards()
    assert credentials.token_path().read_bytes().strip() == secret


def test_the_plan_names_the_first_token_before_any_change(without_tokens, monkeypatch, capsys):
    before = paths.INVENTORY.read_text()
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda _: "n")
    with pytest.raises(UsageError, match="No board was changed"):
        without_tokens.make_boards()
    assert "Add to the inventory: raftpi_web_tokens: web-tokens.toml" in capsys.readouterr().out
    assert "site" not in without_tokens.calls
    assert (paths.INVENTORY.read_text(), credentials.token_path().exists()) == (before, False)


def test_an_empty_token_file_name_is_not_overridden(without_tokens):
    before = paths.INVENTORY.read_text() + '    raftpi_web_tokens: ""\n'
    paths.INVENTORY.write_text(before)
    with pytest.raises(UsageError, match="Delete that line"):
        without_tokens.make_boards()
    assert (paths.INVENTORY.read_text(), credentials.token_path().exists()) == (before, False)
