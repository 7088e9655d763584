"""`make boards` after the loss of cards, and with an inventory from another computer."""

import json
import re
from dataclasses import replace

import pytest
import yaml

from installer import __main__ as command
from installer import paths
from installer.computer import credentials, notes
from installer.facts import settings
from installer.playbooks import Ansible, FullCards
from installer.prepare import checks
from installer.rules.record import with_only_people
from installer.rules.restore import MARK, ONLY_KEYS
from raftpi.config.removed_file import removal_digest
from raftpi.coordination import FEATURE_LEVEL
from raftpi.errors import UsageError
from raftpi.recovery.backup_file import KeyFile, write_backup
from tests import ROOT
from tests.deployment.installer.boards import LAPTOP, board, state

HOSTS = ("pi1", "pi2", "pi3")
SECRET = "https://example.org/secret-topic"
OLD = {"raftpi_people": ["anna", "bob"], "raftpi_web_listen": "0.0.0.0:8000"}
NEW = {"raftpi_people": ["anna"], "raftpi_notify_url": SECRET}
GUEST = {"name": "guest", "role": "admin", "public": "second"}
BACKUP = ROOT / "tests/integration/compatibility/released/0.10.0-70bb7452/backup.jsonl.gz"
RESTORE = "PLAYBOOK=restore raftpi_backup_file=keys raftpi_replace_all_keys=true"
NEW_KEYS = "other computers and devices need the new trusted.toml"


class Home:
    """Three boards with the settings `applied`, and a clone whose inventory has `settings`."""

    def __init__(self, monkeypatch, capsys):
        self._patch, self._capsys = monkeypatch, capsys
        self.settings, self.applied, self.clients, self.trusted = OLD, OLD, [LAPTOP], [LAPTOP]
        self.blank, self.off, self.survey, self.wanted = (), (), {}, {}
        self.failure, self.generation, self.copies = None, "", {}
        self.hosts, self.texts, self.full, self.is_incomplete = HOSTS, {}, "", False
        self.own_key = LAPTOP["public"]

    def state(self, host):
        added = re.findall(r"name: (laptop-2).*public: (.*)\}", paths.INVENTORY.read_text())
        clients = [LAPTOP | {"name": name, "public": yaml.safe_load(key)} for name, key in added]
        wanted = {"clients": self.clients + clients, "settings": self.settings} | self.wanted
        if host in self.blank:
            return state(int(host[-1]), is_new=True, wanted=wanted, **self.survey)
        return state(
            int(host[-1]),
            clients=self.trusted,
            people=self.applied.get("raftpi_people", []),
            record={"settings": dict.fromkeys("123", self.applied) | self.copies.get(host, {})},
            wanted=wanted,
            texts=self.texts,
            **{"node_key": host + self.generation} | self.survey,
        )

    def probe(self):
        silent = {"login_error": "No route to host", "facts": {}}
        boards = [self.state(host).board for host in self.hosts]
        if self.is_incomplete:
            boards = [replace(one, facts=one.facts | {"incomplete": "yes"}) for one in boards]
        return [replace(one, **silent) if one.name in self.off else one for one in boards]

    def describe(self, boards):
        if self.full in (one.name for one in boards):
            raise FullCards([self.full])
        return [self.state(one.name) for one in boards]

    def play(self, ansible, name, options):
        self.played.append(name)
        self.variables = dict(ansible.variables)
        for word in (one for one in options if one.startswith("{")):
            self.variables |= json.loads(word)
        if isinstance(self.failure, SystemExit):
            raise self.failure
        if "--check" not in options and name not in ("partial", "remove"):
            self.applied, self.blank, self.survey = self.settings, (), {}
            self.generation += "+" * (name == "rotate-keys")
        elif "--check" not in options:
            self.applied = with_only_people(
                self.applied, self.settings.get("raftpi_people", []) + self.staying()
            )
        if self.failure:
            raise self.failure
        return True

    def staying(self):
        return self.variables.get("_raftpi_staying_people", {}).get("pi1", [])

    def make(self, words="", answer=None):
        """Return the exit code. With an `answer`, there is a terminal."""
        self.played, self.questions = [], []
        self._patch.setattr("sys.stdin.isatty", lambda: answer is not None)
        self._patch.setattr("builtins.input", lambda text: self.questions.append(text) or answer)
        code = command.main(words.split())
        out, errors = self._capsys.readouterr()
        self.printed, self.left = out + errors, out.partition("Left to do:")[2]
        return code


@pytest.fixture
def new_clone(monkeypatch, capsys):
    found = Home(monkeypatch, capsys)
    paths.INVENTORY.write_text("raftpi:\n  vars: {}\n")
    for name in ("site", "restore", "rotate-keys", "remove"):
        (paths.PLAYBOOKS / f"{name}.yml").touch()
    monkeypatch.setattr("shutil.which", lambda name: name == "ssh")
    monkeypatch.setattr(credentials, "public_key", lambda *_: found.own_key)

    def probe(ansible):
        found.inventories = ansible.inventories
        return found.probe()

    monkeypatch.setattr(Ansible, "probe", probe)
    monkeypatch.setattr(Ansible, "describe", lambda _, boards, **__: found.describe(boards))
    monkeypatch.setattr(
        Ansible, "play", lambda own, name, options=(), **_: found.play(own, name, options)
    )
    return found


@pytest.fixture
def clone(new_clone):
    assert new_clone.make() == 0
    return new_clone


@pytest.mark.parametrize("words", ["", "YES=1", "PLAYBOOK=site", "PLAYBOOK=rotate-keys"])
@pytest.mark.parametrize(("blank", "off"), [((), ()), (("pi2",), ()), ((), ("pi3",))])
def test_an_outdated_inventory_undoes_nothing(clone, words, blank, off):
    clone.applied, clone.blank, clone.off = NEW, blank, off
    for _ in range(2):
        assert (clone.make(words, "y"), clone.played, clone.questions) == (1, [], [])
    for name in {*OLD, *NEW}:
        assert f"    {name} on pi1, pi2" in clone.printed
    assert "FORCE=1" in clone.printed
    assert SECRET not in clone.printed + paths.APPLIED_SETTINGS.read_text()


def test_force_sets_the_values_back_and_a_dry_run_shows_them(clone):
    clone.applied = NEW
    assert (clone.make("PLAYBOOK=site ARGS=--check FORCE=1"), clone.played) == (0, ["site"])
    assert clone.make() == 1
    assert (clone.make("FORCE=1"), clone.applied) == (0, OLD)
    clone.applied = NEW
    assert clone.make() == 1


def test_own_edits_and_an_identical_inventory_go_on(clone):
    clone.applied = clone.settings = NEW
    assert clone.make() == 0
    clone.settings = NEW | {"raftpi_chaos": True}
    assert (clone.make(answer="n"), clone.applied) == (0, clone.settings)


def test_a_value_from_before_the_last_run_is_foreign_again(clone):
    clone.settings = NEW
    assert clone.make() == 0
    clone.applied = OLD
    assert clone.make() == 1


@pytest.mark.parametrize("is_applied", [False, True])
def test_a_killed_run_goes_on_also_with_another_edit(clone, is_applied):
    clone.settings, clone.failure = OLD | {"raftpi_timing": "wifi"}, SystemExit()
    with pytest.raises(SystemExit):
        clone.make()
    if is_applied:
        clone.applied = clone.settings
    clone.settings, clone.failure = OLD | {"raftpi_timing": "slow"}, None
    assert (clone.make(), clone.applied) == (0, clone.settings)


@pytest.mark.parametrize("content", [None, "", "[]", '{"1": 5}'])
def test_a_clone_without_hashes_asks(new_clone, content):
    if content is not None:
        paths.APPLIED_SETTINGS.write_text(content)
    new_clone.applied = NEW
    assert (new_clone.make(), new_clone.played) == (1, [])
    assert "add YES=1" in new_clone.printed
    assert (new_clone.make(answer="n"), new_clone.played, len(new_clone.questions)) == (1, [], 1)
    assert (new_clone.make(answer="y"), new_clone.applied) == (0, OLD)


@pytest.mark.parametrize("fixture", ["clone", "new_clone"])
def test_only_a_terminal_shows_values_and_only_those_that_are_no_secrets(request, fixture):
    home = request.getfixturevalue(fixture)
    home.applied = NEW | {"raftpi_timing": "wifi", "raftpi_web": True, "raftpi_backup_keep": 30}
    home.settings = OLD | {"raftpi_timing": "wired", "raftpi_web": False}
    assert (home.make(answer="n"), home.played) == (1, [])
    for line in (
        "raftpi_timing on pi1, pi2, pi3: wifi on the boards, wired in this inventory",
        "raftpi_web on pi1, pi2, pi3: true on the boards, false in this inventory",
        "raftpi_backup_keep on pi1, pi2, pi3: 30 on the boards, not set in this inventory",
        "raftpi_notify_url on pi1, pi2, pi3",
    ):
        assert f"    {line}\n" in home.printed
    assert not re.search(rf"{SECRET}|YES=1|\bgit\b", home.printed)
    assert home.make() == 1
    assert "wifi" not in home.printed


@pytest.mark.parametrize(
    ("words", "advice", "wrong_advice"),
    [
        (
            f"{RESTORE} raftpi_lost=pi3",
            "pi3: raftpi_lost names it. Keep it off, and delete",
            "power",
        ),
        (RESTORE, "delete it in the inventory, and add raftpi_lost=NAME", "boards-remove"),
        ("", "If a board is lost for good, delete it in the inventory.", "boards-remove"),
    ],
)
def test_a_silent_board_beside_blank_cards_must_be_deleted(clone, words, advice, wrong_advice):
    clone.blank, clone.off = HOSTS, ["pi3"]
    assert (clone.make(words), clone.played) == (1, [])
    assert advice in clone.printed
    assert wrong_advice not in clone.printed


def test_a_restore_without_an_inventory_names_all_steps(new_clone):
    paths.INVENTORY.unlink()
    assert new_clone.make(RESTORE) == 1
    steps = "(?s)make boards BOARDS=.*restore again.*services, client keys and tokens again"
    assert re.search(steps, new_clone.printed)


def test_a_run_that_stops_removes_only_those_whom_this_inventory_had(clone):
    clone.applied = OLD | {"raftpi_people": ["anna", "bob", "carol"], "raftpi_notify_url": SECRET}
    assert (clone.make(), clone.played) == (1, [])
    clone.settings = OLD | {"raftpi_people": ["anna"]}
    assert (clone.make(), clone.played) == (1, ["partial"])
    assert "    Remove the user bob (group raftpi).\n" in clone.printed
    assert "Change raftpi_notify_url" not in clone.printed
    assert clone.variables == {
        "_raftpi_keeps_settings": True,
        "_raftpi_staying_people": {host: ["carol"] for host in HOSTS},
    }
    assert (clone.make("PLAYBOOK=remove raftpi_board=pi3"), clone.played) == (0, ["remove"])
    assert clone.variables["_raftpi_staying_people"]["pi1"] == ["carol"]
    assert clone.make("FORCE=1") == 0
    assert "the user carol" in clone.printed
    assert clone.variables == {}


@pytest.mark.parametrize("words", ["", "PLAYBOOK=site"])
@pytest.mark.parametrize("fixture", ["clone", "new_clone"])
def test_blank_cards_get_an_empty_cluster_only_if_the_owner_agrees(request, fixture, words):
    home = request.getfixturevalue(fixture)
    for _ in range(2):
        home.blank = HOSTS
        assert (home.make(words), home.played) == (1, [])
        assert (home.make(words, "n"), home.played) == (1, [])
        assert "make boards-restore raftpi_backup_file=FILE" in home.printed
        assert (home.make(words, "y"), home.played) == (0, ["site"])
        assert NEW_KEYS in home.left


def test_the_first_installation_is_not_asked_about_until_it_has_had_data(new_clone):
    paths.NEW_CLUSTER.touch()
    new_clone.blank, new_clone.failure = HOSTS, UsageError("an own task has failed")
    assert (new_clone.make(), new_clone.played) == (1, ["site"])
    new_clone.blank = HOSTS
    assert (new_clone.make(), new_clone.played) == (1, [])


@pytest.mark.parametrize("blank", [HOSTS, HOSTS[1:]])
def test_a_restore_installs_blank_cards_without_a_question(new_clone, blank):
    new_clone.blank = blank
    assert (new_clone.make(RESTORE, "n"), new_clone.played) == (0, ["restore"])
    assert "Install raftpi 0.11.0 on " in new_clone.printed
    assert (NEW_KEYS in new_clone.left) == (blank == HOSTS)


@pytest.mark.parametrize("words", ["YES=1 FORCE=1", "PLAYBOOK=site YES=1"])
def test_an_unfinished_restore_never_becomes_an_empty_cluster(clone, words):
    clone.blank, clone.survey = HOSTS, {"paths": {MARK: {}}}
    assert (clone.make(words), clone.played) == (1, [])
    assert "A restore has begun on these boards" in clone.printed


def test_a_restore_whose_cluster_runs_is_finished_by_either_command(clone):
    clone.survey = {"paths": {MARK: {}}}
    assert (clone.make(), clone.played) == (0, ["site"]), clone.printed
    assert NEW_KEYS in clone.left


@pytest.mark.parametrize("mark", [[], [MARK], [MARK, ONLY_KEYS]])
def test_a_failed_restore_is_called_unfinished_while_it_has_a_mark(clone, monkeypatch, mark):
    def fail(*_):
        clone.survey = {"paths": {path: {} for path in mark}}
        raise UsageError("a board cannot join")

    monkeypatch.setattr(clone, "play", fail)
    assert clone.make(RESTORE) == 1
    assert ("The restore is not finished" in clone.left) == bool(mark)


@pytest.mark.parametrize("clients", [[LAPTOP], [LAPTOP, GUEST]])
def test_a_no_says_that_it_removes_nothing(new_clone, clients):
    new_clone.clients = new_clone.trusted = [LAPTOP, GUEST]
    assert new_clone.make() == 0
    paths.APPLIED_SETTINGS.unlink()
    new_clone.applied, new_clone.clients = OLD | {"raftpi_timing": "slow"}, clients
    assert (new_clone.make(answer="n"), new_clone.played) == (1, [])
    assert ("keep their access" in new_clone.printed) == (GUEST not in clients)


def test_only_new_keys_ask_for_the_new_trusted_toml(clone):
    assert clone.make("PLAYBOOK=rotate-keys") == 0
    assert NEW_KEYS in clone.left
    clone.blank = ["pi2"]
    assert (clone.make("YES=1"), clone.played) == (0, ["replace"])
    assert NEW_KEYS not in clone.printed


def test_a_removal_that_the_boards_have_only_heard_survives_a_new_card(clone):
    clone.clients = clone.trusted = [LAPTOP, GUEST]
    assert clone.make() == 0
    clone.blank, clone.survey = ["pi2"], {"heard_removals": [removal_digest(GUEST["public"])]}
    assert (clone.make("YES=1"), clone.played) == (1, [])
    assert "the key guest was removed from the boards" in clone.printed
    assert (clone.make("YES=1 FORCE=1"), clone.played) == (0, ["replace"])


def test_a_dead_board_leaves_the_own_tasks_to_do(clone):
    clone.off, clone.wanted = ["pi3"], {"has_own_tasks": True}
    assert (clone.make(), clone.played) == (1, ["partial"])
    steps = ("did not run", "make boards-remove raftpi_board=pi3", "`make boards`", "added again")
    places = [clone.left.index(step) for step in steps]
    assert places == sorted(places)
    assert clone.left.endswith("When all boards answer, run `make boards` again.\n")


def test_one_line_forgets_all_changed_host_keys():
    error = "IDENTIFICATION HAS CHANGED! Host key for {} has changed and you"
    boards = [replace(board(f"{one}.local"), login_error=error.format(one)) for one in HOSTS]
    (problem,) = checks.login_problems(boards)
    assert problem.endswith("run: ssh-keygen -R pi1; ssh-keygen -R pi2; ssh-keygen -R pi3")


@pytest.mark.parametrize("people", [{"raftpi_people": ["anna", "carol"]}, {}])
@pytest.mark.parametrize("words", ["", "PLAYBOOK=remove raftpi_board=pi3"])
def test_a_person_who_left_while_a_board_was_off_is_no_foreign_change(clone, people, words):
    clone.settings, clone.off = {"raftpi_web_listen": OLD["raftpi_web_listen"]} | people, ["pi3"]
    clone.make(words)
    assert "bob" not in clone.applied["raftpi_people"]
    clone.off, clone.copies = (), {"pi3": {"3": OLD}}
    assert (clone.make(), clone.played) == (0, ["site"])


def test_an_old_copy_on_another_board_does_not_stop_a_new_card(clone):
    clone.blank, clone.copies = ["pi3"], {"pi1": {"3": NEW}}
    assert (clone.make("YES=1"), clone.played) == (0, ["replace"])


@pytest.mark.parametrize("has_seen_bob", [False, True])
def test_a_clone_without_hashes_removes_only_people_whom_it_has_seen(new_clone, has_seen_bob):
    notes.write_granted({f"bob on {host}": "the user bob" for host in HOSTS if has_seen_bob})
    new_clone.applied = {"raftpi_people": ["anna", "bob", "carol"]}
    new_clone.settings = {"raftpi_people": ["anna"]}
    assert [new_clone.make(), new_clone.make()] == [1, 1]
    assert new_clone.applied["raftpi_people"] == ["anna", *["bob"] * (not has_seen_bob), "carol"]


def test_force_counts_only_for_a_run_that_goes_on(clone):
    clone.applied = {"raftpi_people": ["anna", "bob", "carol"]}
    assert (clone.make("FORCE=1", "n"), clone.played) == (1, [])
    assert (clone.make(), clone.played) == (1, [])


@pytest.mark.parametrize("words", ["", "PLAYBOOK=site"])
def test_a_refused_downgrade_still_takes_access_away(clone, words):
    clone.settings, clone.survey = OLD | {"raftpi_people": ["anna"]}, {"current": "0.12.0-b"}
    assert (clone.make(words), clone.played) == (1, ["partial"])
    assert "add YES=1" in clone.printed


def test_a_priority_is_a_setting_too(clone):
    members = [{"id": n, "name": f"pi{n}", "peer": f"tcp://pi{n}.local:7101"} for n in (1, 2, 3)]
    states = [clone.state(host) for host in HOSTS]
    for count, one in enumerate(states, 1):
        one.survey["settings"]["member"] = [members[0] | {"priority": 5}, *members[1:]]
        expected = [("raftpi_priority", "pi1", 5, None, True)] * (count == len(states))
        assert settings.compare(states, notes.read_applied()) == expected


def test_a_person_who_left_meanwhile_also_leaves_a_board_that_is_added_again(clone, monkeypatch):
    clone.settings = clone.applied = NEW
    record = {"settings": {"4": OLD}}
    back = state(4, people=["anna", "bob"], record=record, wanted={"settings": NEW})
    states = [*map(clone.state, HOSTS), back]
    monkeypatch.setattr(Ansible, "probe", lambda _: [one.board for one in states])
    monkeypatch.setattr(Ansible, "describe", lambda *_, **__: states)
    clone.make("YES=1")
    assert (clone.played, clone.variables) == (["add"], {})


def test_the_new_keys_are_named_also_at_the_second_attempt(clone):
    clone.blank, clone.failure = HOSTS, SystemExit()
    with pytest.raises(SystemExit):
        clone.make("YES=1")
    clone.failure = None
    assert clone.make() == 0
    assert NEW_KEYS in clone.left


def test_a_board_that_is_off_may_have_the_data(clone):
    clone.blank, clone.off = HOSTS, ["pi3"]
    clone.make("PLAYBOOK=site")
    assert "No board has data" not in clone.printed


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"", "is no backup"),
        (b"hello\n", "No board was changed"),
        (b'{"key": "a", "value": "b"}\n', "is no backup"),
        (BACKUP.read_bytes()[:-20], "Use another copy"),
        (BACKUP.read_bytes(), ""),
    ],
    ids=["empty", "text", "export", "cut", "whole"],
)
def test_a_wrong_backup_is_refused_before_the_cards_are_installed(new_clone, home, content, cause):
    (home / "keys").write_bytes(content)
    new_clone.blank = HOSTS
    new_clone.make(RESTORE.replace("=keys", f"={home}/keys"))
    assert (cause in new_clone.printed, new_clone.played) == (True, [] if cause else ["restore"])


def test_a_letter_is_no_truth_value_on_the_command_line_either(clone):
    assert (clone.make(RESTORE.replace("=true", "=y")), clone.played) == (1, [])
    assert "raftpi_replace_all_keys must be true or false, not 'y'" in clone.printed


def test_a_backup_of_a_newer_level_is_refused_before_the_cards_are_installed(new_clone, home):
    with BACKUP.open("rb") as old, (home / "keys").open("wb") as new:
        write_backup(new, replace(KeyFile(old, "").header, level=FEATURE_LEVEL + 1), [])
    new_clone.blank = HOSTS
    assert (new_clone.make(RESTORE.replace("=keys", f"={home}/keys")), new_clone.played) == (1, [])
    assert "needs a newer version of raftpi" in new_clone.printed
