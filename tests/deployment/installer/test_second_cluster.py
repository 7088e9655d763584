"""Whole runs of `make boards` in several clones, on a computer that knows a cluster already."""

import json
import re
import shutil
import sys
import tomllib
from contextlib import nullcontext, suppress
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from installer import paths, show_key
from installer.computer import clone_cluster, credentials, known_clusters
from installer.prepare import contact
from raftpi.client.find_cluster import CLUSTER_VARIABLES, cluster_label
from raftpi.errors import UsageError
from raftpi.transport.keys import make_key_pair
from tests.deployment.installer.boards import status, three
from tests.deployment.installer.command import StandIn, make

NAMES = "pi1.local pi2.local pi3.local"
RECORD = {"settings": {number: {} for number in "123"}}


class Boards(StandIn):
    """Stands in for Ansible and three boards. All clusters have the same host names."""

    def __init__(self):
        self.inventories, self.variables, self.clients, self.removed = (), {}, [], []
        self.node_key, self.is_interrupted = "", False
        self.tokens, self.cluster_id = [], f"{id(self):016x}"

    def trusted(self):
        node = {"id": 1, "name": "pi1", "client": "tcp://pi1:7201", "status": "tcp://pi1:7301"}
        tables = [("node", node | {"public": self.node_key})]
        tables += [("client", one) for one in self.clients]
        return "".join(
            f"[[{kind}]]\n" + "".join(f"{name} = {value!r}\n" for name, value in table.items())
            for kind, table in tables
        ).replace("'", '"')

    def wanted_clients(self):
        group = yaml.load(self.inventories[0].read_text(), yaml.BaseLoader)["raftpi"]
        return group.get("vars", {}).get("raftpi_clients", [])

    def probe(self):
        boards = [one.board for one in three(is_new=not self.node_key)]
        return [replace(one, facts=one.facts | {"hostname": one.name}) for one in boards]

    def describe(self, _boards, **_):
        wanted = {"clients": self.wanted_clients(), "tokens": self.tokens}
        if not self.node_key:
            return three(is_new=True, wanted=wanted)
        text, record = self.trusted(), RECORD | {"removed": self.removed}
        nodes = [one | {"cluster_id": self.cluster_id} for one in json.loads(status())["nodes"]]
        texts = {"trusted.toml": text, "status": json.dumps({"nodes": nodes})}
        return three(trusted=tomllib.loads(text), record=record, texts=texts, wanted=wanted)

    def play(self, name, *_, **__):
        if name == "rotate-keys" or not self.node_key:
            self.node_key = make_key_pair().public
        self.clients = self.wanted_clients()
        for path in paths.PLAYBOOKS.glob("web-tokens.toml"):
            self.tokens = tomllib.loads(path.read_text())["token"]
        if self.is_interrupted:
            self.is_interrupted = False
            raise KeyboardInterrupt
        return True


class Computer:
    def __init__(self, home, monkeypatch):
        self.home, self.first, self._patch = home, home / ".config/raftpi", monkeypatch
        # The directories of the clusters that answer.
        self.running = set()

    def enter(self, clone):
        playbooks = self.home / clone / "ansible"
        playbooks.mkdir(parents=True, exist_ok=True)
        for name in ("site", "rotate-keys", "restore"):
            (playbooks / f"{name}.yml").touch()
        for name, path in list(vars(paths).items()):
            if isinstance(path, Path) and path.parent == paths.PLAYBOOKS and name != "ROLE":
                self._patch.setattr(paths, name, playbooks / path.name)
        self._patch.setattr(paths, "PLAYBOOKS", playbooks)

    def make(self, clone, boards, words="", *, replaces=False, has_terminal=True, typed=None):
        """Run a command in a clone. Return how often it has asked which cluster the boards are.

        The owner chooses the first silent cluster if she `replaces` one, or else a further cluster.
        What is `typed` takes the place of that choice.
        """
        questions = []

        def answer(question):
            if not re.match("Which cluster|Are they a further", question):
                return "y"
            questions.append(boards.node_key)
            count = len(known_clusters.directories()) - len(self.running)
            choice = "y" if "[y/N]" in question else "1" if replaces else str(count + 1)
            return choice if typed is None else typed

        self.enter(clone)
        self._patch.setattr(sys.stdin, "isatty", lambda: has_terminal)
        self._patch.setattr("builtins.input", answer)
        before = boards.node_key
        make(boards, words)
        assert set(questions) <= {before}, "a board was changed before the question"
        return len(questions)

    def shown(self, clone):
        """Return the node keys of the cluster that `make show` uses."""
        self.enter(clone)
        return known_clusters.node_keys_in(Path(show_key.find_key()).parent)

    def first_files(self):
        return {one.name: one.read_bytes() for one in self.first.iterdir() if one.is_file()}

    def known(self):
        return [known_clusters.node_keys_in(one).pop() for one in known_clusters.directories()]


@pytest.fixture
def computer(home, monkeypatch):
    for name in CLUSTER_VARIABLES:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(credentials, "check_cluster", lambda: (True, ""))
    found = Computer(home, monkeypatch)
    monkeypatch.setattr(contact, "running", found.running.intersection)
    return found


@pytest.fixture
def house(computer, capsys):
    """Return the first cluster, which the clone `house` has set up."""
    boards = Boards()
    assert computer.make("house", boards, NAMES) == 0
    assert "RAFTPI_KEY" not in capsys.readouterr().out
    return boards


@pytest.fixture
def school(computer, house):
    boards = Boards()
    assert computer.make("school", boards, NAMES) == 1
    return boards


@pytest.mark.parametrize(
    ("words", "has_terminal", "questions"), [("", True, 1), ("YES=1", True, 0), ("", False, 0)]
)
def test_the_first_cluster_keeps_its_files(computer, house, capsys, words, has_terminal, questions):
    before, second = computer.first_files(), Boards()
    asked = computer.make("my school", second, f"{NAMES} {words}", has_terminal=has_terminal)
    assert (asked, computer.first_files()) == (questions, before)
    directory = computer.first / "clusters/my-school"
    modes = {one.name: one.stat().st_mode & 0o777 for one in directory.iterdir()}
    assert modes == dict.fromkeys(["client.key", "token", "trusted.toml"], 0o600)
    assert (directory / "token").read_bytes() != before["token"]
    keys = re.findall("export RAFTPI_KEY=(.*)", capsys.readouterr().out.partition("Next, type")[0])
    assert keys == [str(one / "client.key") for one in (directory, computer.first)]
    assert computer.shown("house") == {house.node_key}
    assert computer.shown("my school") == {second.node_key}


@pytest.mark.parametrize("clone", ["house", "school"])
@pytest.mark.parametrize("words", ["", "PLAYBOOK=rotate-keys"])
def test_a_clone_keeps_its_cluster_through_new_keys(computer, house, school, clone, words):
    boards = house if clone == "house" else school
    boards.node_key = boards.node_key if words else ""
    boards.is_interrupted = True
    with pytest.raises(KeyboardInterrupt):
        computer.make(clone, boards, words)
    assert computer.make(clone, boards, "YES=1") == 0
    assert computer.known() == [house.node_key, school.node_key]
    assert computer.shown(clone) == {boards.node_key}


@pytest.mark.parametrize("replaces", [False, True])
def test_the_answer_outlasts_an_interruption(computer, house, replaces):
    boards = Boards()
    boards.is_interrupted = True
    with pytest.raises(KeyboardInterrupt):
        computer.make("new", boards, NAMES, replaces=replaces)
    assert computer.known() == [house.node_key]
    assert computer.make("new", boards) == 0
    assert computer.known() == [house.node_key] * (not replaces) + [boards.node_key]


@pytest.mark.parametrize("typed", ["", "y", "n", "0", "3", "1 2"])
@pytest.mark.parametrize("has_inventory", [False, True])
def test_only_a_number_of_the_list_is_a_choice(computer, house, has_inventory, typed):
    before, boards = computer.first_files(), Boards()
    paths.KNOWN_CLUSTER.unlink()
    with pytest.raises(UsageError, match="No board was changed"):
        computer.make("house" if has_inventory else "new", boards, NAMES, typed=typed)
    assert (computer.first_files(), boards.node_key) == (before, "")
    assert (paths.INVENTORY.exists(), paths.KNOWN_CLUSTER.exists()) == (has_inventory, False)
    assert not (computer.first / "clusters").exists()


@pytest.mark.parametrize("how", ["new clone", "own clone", "after a choice"])
def test_a_cluster_that_answers_is_never_replaced(computer, house, how):
    clone, boards = "house" if how == "own clone" else "new", Boards()
    if how == "after a choice":
        boards.is_interrupted = True
        with pytest.raises(KeyboardInterrupt):
            computer.make(clone, boards, NAMES, replaces=True)
    before = computer.first_files()
    computer.running.add(computer.first)
    if how != "new clone":
        with pytest.raises(UsageError, match=r"(?s)still answers.*without YES=1"):
            computer.make(clone, boards, "YES=1 FORCE=1")
    with pytest.raises(UsageError, match="No board was changed"):
        computer.make(clone, boards, NAMES, typed="")
    assert computer.make(clone, boards, NAMES, typed="y") == 1
    assert computer.first_files()["trusted.toml"] == before["trusted.toml"]
    assert computer.first_files()["token"] == before["token"]
    assert computer.known() == [house.node_key, boards.node_key]


def test_the_list_has_only_the_silent_clusters(computer, house, school, capsys):
    computer.running.add(computer.first)
    capsys.readouterr()
    new = Boards()
    assert computer.make("new", new, NAMES, typed="1") == 1
    assert computer.known() == [house.node_key, new.node_key]
    printed = capsys.readouterr().out
    assert f"cannot replace the cluster with pi1 in {computer.first}, which" in printed
    assert re.findall(r"    \d\. (.*)", printed) == [
        f"They replace the cluster with pi1 in {computer.first}/clusters/school, which does not "
        "answer.",
        "They are a further cluster.",
    ]


def test_the_command_tells_clusters_with_the_same_names_apart(computer, school):
    labels = [cluster_label(one) for one in known_clusters.directories()]
    assert labels == [
        f"the cluster with pi1 in {computer.first / one}" for one in (".", "clusters/school")
    ]


def test_boards_without_a_trusted_toml_are_known_by_their_own_keys(computer, house):
    computer.running.add(computer.first)
    wanted = {"clients": house.clients}
    house.describe = lambda *_, **__: three(trusted=None, node_key=house.node_key, wanted=wanted)
    assert computer.make("house", house) == 0


def test_a_run_that_could_not_ask_leaves_the_question_open(computer, house):
    boards = Boards()
    boards.is_interrupted = True
    with pytest.raises(KeyboardInterrupt):
        computer.make("new", boards, NAMES, has_terminal=False)
    assert computer.make("new", boards, replaces=True) == 1
    assert computer.known() == [boards.node_key]


def test_a_new_clone_recognises_the_boards_by_their_keys(computer, house, school):
    assert computer.make("new", school, NAMES) == 0
    assert computer.known() == [house.node_key, school.node_key]
    assert computer.shown("new") == {school.node_key}


def test_the_clone_of_a_replaced_cluster_does_not_take_its_place_back(computer, house):
    new = Boards()
    computer.make("new", new, NAMES, replaces=True)
    assert computer.shown("house") == {new.node_key}
    assert computer.make("house", house) == 1
    assert computer.known() == [new.node_key, house.node_key]


@pytest.mark.parametrize("how", ["copy", "no inventory", "damaged note"])
def test_a_clone_that_may_mean_other_boards_asks(computer, house, how):
    clone, boards = "copy" if how == "copy" else "house", Boards()
    if how == "copy":
        shutil.copytree(computer.home / "house", computer.home / clone)
    elif how == "no inventory":
        paths.INVENTORY.unlink()
    else:
        paths.KNOWN_CLUSTER.write_text("[]")
    assert computer.make(clone, boards, NAMES) == 1
    assert computer.known() == [house.node_key, boards.node_key]


def test_a_dry_run_asks_and_stores_nothing(computer, house):
    paths.KNOWN_CLUSTER.unlink()
    assert computer.make("house", Boards(), "PLAYBOOK=site ARGS=--check") == 0
    assert (paths.KNOWN_CLUSTER.exists(), computer.known()) == (False, [house.node_key])


def test_a_forgotten_cluster_returns_only_with_its_clone(computer, house, school):
    (computer.first / "trusted.toml").unlink()
    with pytest.raises(UsageError, match="knows no cluster"):
        computer.shown("house")
    third = Boards()
    computer.make("third", third, NAMES)
    assert not (computer.first / "trusted.toml").exists()
    assert computer.make("house", house) == 0
    assert computer.known() == [house.node_key, school.node_key, third.node_key]


def test_a_clone_follows_its_files_to_the_first_directory(computer, school):
    for path in (computer.first / "clusters/school").iterdir():
        path.replace(computer.first / path.name)
    school.node_key = ""
    assert computer.make("school", school) == 0
    assert computer.known() == [school.node_key]
    assert known_clusters.directories() == [computer.first]


def test_a_new_clone_shows_no_cluster_of_another_clone(computer, house):
    with pytest.raises(UsageError, match="knows no cluster"):
        computer.shown("new")


def test_the_show_prefers_the_clone_to_the_variable(computer, house, school, monkeypatch):
    monkeypatch.setenv("RAFTPI_KEY", str(computer.first / "client.key"))
    assert computer.shown("school") == {school.node_key}
    assert computer.shown("new") == {house.node_key}


def test_a_new_key_for_the_second_cluster_leaves_that_of_the_first(computer, school, capsys):
    before, (client,) = computer.first_files(), school.clients
    school.clients, school.removed = [], [client["public"]]
    other = make_key_pair().public
    paths.INVENTORY.write_text(paths.INVENTORY.read_text().replace(client["public"], other))
    computer.make("school", school)
    ((old, new),) = re.findall(r"mv ~/(\S+) ~/(\S+)", capsys.readouterr().out)
    (computer.home / old).rename(computer.home / new)
    computer.make("school", school)
    assert credentials.public_key() in {one["public"] for one in school.clients} - {other}
    assert computer.first_files() == before


def test_the_directories_of_an_earlier_release_stay_current(computer, house, school):
    """0.10.0 has kept both clusters in numbered directories, and its clones have no note."""
    shutil.move(computer.first / "clusters/school", computer.first / "cluster-2")
    (computer.first / "cluster-1").mkdir()
    shutil.copy(computer.first / "trusted.toml", computer.first / "cluster-1")
    for note in computer.home.glob("*/ansible/known-cluster.json"):
        note.unlink()
    assert computer.make("house", house, "PLAYBOOK=rotate-keys") == 0
    assert computer.shown("house") == {house.node_key}
    assert computer.known() == [house.node_key]
    assert computer.make("school", school, "PLAYBOOK=rotate-keys") == 0
    assert computer.known() == [house.node_key, school.node_key]
    for name, boards in (("cluster-1", house), ("cluster-2", school)):
        assert known_clusters.node_keys_in(computer.first / name) == {boards.node_key}


def test_a_token_is_found_in_the_directory_of_another_cluster(computer, school):
    for clone, directory in (("house", "."), ("school", "clusters/school")):
        tokens = tomllib.loads((computer.home / clone / "ansible/web-tokens.toml").read_text())
        found = credentials.find_token({one["sha256"] for one in tokens["token"]})
        assert found == computer.first / directory / "token"
    assert credentials.find_token({"0" * 64}) is None
    assert clone_cluster.directory() == computer.first / "clusters/school"


@pytest.mark.parametrize("replaces", [False, True])
@pytest.mark.parametrize("how", ["other keys", "other keys, no note", "blank, no note"])
def test_an_inventory_with_unknown_boards_needs_an_answer(computer, house, how, replaces):
    before, other = computer.first_files(), Boards()
    if "other keys" in how:
        other.node_key, other.clients = make_key_pair().public, house.clients
    if "no note" in how:
        paths.KNOWN_CLUSTER.unlink()
    for words, has_terminal in (("YES=1", True), ("", False)):
        with pytest.raises(UsageError, match="terminal, without YES=1"):
            computer.make("house", other, words, has_terminal=has_terminal)
    assert (computer.first_files(), computer.known()) == (before, [house.node_key])
    assert computer.make("house", other, replaces=replaces) == 1
    assert computer.known() == [house.node_key] * (not replaces) + [other.node_key]


@pytest.mark.parametrize("words", ["", "PLAYBOOK=rotate-keys"])
def test_a_finished_or_ordinary_run_expects_no_new_keys(computer, house, words):
    house.is_interrupted = not words
    with suppress(KeyboardInterrupt):
        computer.make("house", house, words)
    house.node_key = make_key_pair().public
    assert computer.make("house", house) == 1


@pytest.mark.parametrize("words", ["", "PLAYBOOK=restore"])
def test_an_interrupted_rotation_gives_the_place_to_no_other_cluster(computer, house, words):
    before, other = computer.first_files(), Boards()
    other.node_key, other.clients = make_key_pair().public, house.clients
    house.is_interrupted = True
    with pytest.raises(KeyboardInterrupt):
        computer.make("house", house, "PLAYBOOK=rotate-keys")
    with nullcontext() if words else pytest.raises(UsageError, match="terminal, without YES=1"):
        computer.make("house", other, words, has_terminal=False)
    assert computer.first_files() == before
    computer.make("house", house, words, has_terminal=False)
    assert computer.known() == [house.node_key]


def test_a_repeated_restore_stores_the_keys_of_the_interrupted_one(computer, house, capsys):
    house.node_key, house.is_interrupted = "", True
    with pytest.raises(KeyboardInterrupt):
        computer.make("house", house, "PLAYBOOK=restore")
    assert "do not repeat it" in capsys.readouterr().out
    assert computer.make("house", house, "PLAYBOOK=restore") == 0
    assert computer.known() == [house.node_key]
    assert "Left to do" not in capsys.readouterr().out


def test_a_clone_follows_a_copied_trusted_file(computer, house, school):
    house.node_key = make_key_pair().public
    (computer.first / "trusted.toml").write_text(house.trusted())
    assert computer.shown("house") == {house.node_key}
    assert computer.make("house", house, "YES=1") == 0
    assert computer.known() == [house.node_key, school.node_key]


@pytest.mark.parametrize("replaces", [False, True])
def test_a_token_is_replaced_only_with_its_cluster(computer, house, replaces):
    before, boards = computer.first_files(), Boards()
    boards.is_interrupted = True
    with pytest.raises(KeyboardInterrupt):
        computer.make("school", boards, NAMES, replaces=True)
    paths.KNOWN_CLUSTER.unlink()
    assert computer.make("school", boards, replaces=replaces) == 1
    assert replaces or computer.first_files() == before
    directory = computer.first / ("." if replaces else "clusters/school")
    assert credentials.find_token({one["sha256"] for one in boards.tokens}) == directory / "token"
