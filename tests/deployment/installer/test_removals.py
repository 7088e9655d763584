"""A command that ends before a removal is in effect says so in its last line."""

from dataclasses import replace

import pytest

from installer import __main__ as command
from installer import paths, playbooks
from installer.computer import credentials
from installer.playbooks import Ansible, FullCards
from installer.record.removals import UNTIL_HEARD
from raftpi.errors import UsageError
from tests.deployment.installer.boards import LAPTOP, state

LOST = {"name": "lost", "role": "admin", "public": "second"}
HOSTS = ("pi1", "pi2", "pi3")
BOTH = "Still accepted: the key lost, the user lodger (group raftpi)"


class Cluster:
    """Boards whose playbooks apply the clients and people of the inventory."""

    def __init__(self):
        self.clients, self.people = [LAPTOP, LOST], ["anna", "lodger"]
        self.installed = dict.fromkeys(HOSTS, (self.clients, self.people))
        self.removed = dict.fromkeys(HOSTS, ())
        self.hosts = HOSTS
        self.off, self.full, self.failures, self.played = "", "", {}, []

    def remove(self):
        self.clients, self.people = [LAPTOP], ["anna"]

    def probe(self):
        self.fail("probe")
        boards = [state(number).board for number in (1, 2, 3)]
        silent = {"login_error": "No route to host", "facts": {}}
        return [replace(one, **silent) if one.name == self.off else one for one in boards]

    def state(self, host):
        clients, people = self.installed[host]
        return state(
            int(host[-1]),
            clients=clients,
            people=[*people, "added-by-hand"],
            removed=self.removed[host],
            record={"settings": {host[-1]: {"raftpi_people": people}}},
            wanted={"clients": self.clients, "settings": {"raftpi_people": self.people}},
        )

    def fail(self, step):
        if step in self.failures:
            raise self.failures[step]

    def run(self, words, _environment):
        self.fail(words[0])
        if words[0] == "describe-access.yml":
            usual = {"entries": self.clients, "people": ", ".join(self.people)}
            return {"report": [usual | {"host": host} for host in self.hosts]}
        limit = words[words.index("--limit") + 1].split(",") if "--limit" in words else HOSTS
        hosts = [host for host in HOSTS if host in limit]
        if self.full in hosts:
            raise FullCards([self.full])
        if words[0] == "describe.yml":
            return {"report": [{"host": host} for host in hosts]}
        self.played.append((words[0], hosts))
        for host in hosts if words[0] in ("site.yml", "partial.yml") else ():
            self.installed[host] = (self.clients, self.people)
            self.removed[host] = [LOST["public"]] * (LOST not in self.clients)
        self.fail("end")
        return {"recap": {"changed": hosts}}


@pytest.fixture
def cluster(monkeypatch, capsys):
    """Return a cluster after a good run. Its `make` gives the exit code and the last line."""
    found = Cluster()
    paths.INVENTORY.write_text("raftpi:\n  vars: {}\n")
    monkeypatch.setattr("shutil.which", lambda name: name == "ssh")
    monkeypatch.setattr("sys.stdin.isatty", lambda: False)
    monkeypatch.setattr(credentials, "public_key", lambda *_: LAPTOP["public"])
    monkeypatch.setattr(Ansible, "probe", lambda _: found.probe())
    monkeypatch.setattr(Ansible, "_run_with_log", lambda _, *words: found.run(*words))
    monkeypatch.setattr(playbooks, "from_description", lambda board, _: found.state(board.name))

    def make(words=""):
        found.played.clear()
        code = command.main(words.split())
        found.printed, errors = capsys.readouterr()
        found.left = found.printed.partition("Left to do:")[2]
        found.printed += errors
        return code, errors.rstrip().rpartition("\n")[2]

    found.make = make
    assert make() == (0, "")
    return found


def test_a_good_run_names_the_removals_only_in_its_plan(cluster):
    cluster.remove()
    assert cluster.make() == (0, "")
    assert "Remove the key lost, the user lodger (group raftpi)." in cluster.printed
    cluster.failures = {"probe": UsageError("pi2 has no id")}
    assert cluster.make() == (1, "pi2 has no id")


@pytest.mark.parametrize(
    ("step", "error", "code"),
    [
        ("probe", UsageError("pi2 has no id"), 1),
        ("describe.yml", UsageError("Ansible has failed"), 1),
        ("site.yml", UsageError("Ansible has failed"), 1),
        ("site.yml", KeyboardInterrupt(), 130),
    ],
)
def test_a_run_that_ends_early_names_them(cluster, step, error, code):
    cluster.remove()
    cluster.failures = {step: error}
    assert cluster.make() == (code, BOTH)


@pytest.mark.parametrize("people", [["anna", "lodger"], ["anna"]])
def test_a_deleted_board_removes_no_person(cluster, people):
    cluster.hosts, cluster.people = HOSTS[:2], people
    cluster.failures = {"probe": UsageError("its host key has changed")}
    removed = "Still accepted: the user lodger (group raftpi)"
    assert cluster.make() == (1, "its host key has changed" if "lodger" in people else removed)


def test_a_failure_after_the_removal_names_nothing(cluster):
    cluster.remove()
    cluster.failures = {"end": UsageError("a service does not start")}
    assert cluster.make() == (1, "a service does not start")


def test_a_playbook_that_removes_nothing_names_them(cluster):
    (paths.PLAYBOOKS / "status.yml").touch()
    cluster.remove()
    assert cluster.make("PLAYBOOK=status") == (0, BOTH)


def test_an_inventory_that_cannot_be_read_has_removed_nothing(cluster):
    paths.INVENTORY.write_text("raftpi: [")
    assert cluster.make()[1].startswith("Still accepted: every key, token and user as before")


@pytest.mark.parametrize("problem", ["off", "full"])
def test_the_other_boards_get_the_removal_and_the_line_stays_until_all_have_it(cluster, problem):
    cluster.remove()
    setattr(cluster, problem, "pi3")
    line = f"Still accepted: the user lodger (group raftpi); the key lost{UNTIL_HEARD}"
    assert cluster.make() == (1, line)
    assert cluster.played == [("partial.yml", ["pi1", "pi2"])]
    assert ("The SD card is full on pi3" in cluster.printed) == (problem == "full")
    assert cluster.make() == (1, line)
    setattr(cluster, problem, "")
    assert cluster.make() == (0, "")


def test_a_key_that_was_removed_on_one_board_comes_back_only_by_force(cluster):
    cluster.removed["pi2"] = [LOST["public"]]
    assert cluster.make()[0] == 1
    assert "the key lost was removed from the boards" in cluster.printed
    assert cluster.make("FORCE=1") == (0, "")


@pytest.mark.parametrize("words", ["", "PLAYBOOK=site"])
@pytest.mark.parametrize("failures", [{}, {"end": UsageError("a service does not start")}])
def test_the_steps_after_a_person_has_left_come_last_and_once(cluster, words, failures):
    (paths.PLAYBOOKS / "site.yml").touch()
    cluster.remove()
    cluster.failures = failures
    cluster.make(words)
    assert cluster.left.endswith(
        "sudo loginctl terminate-user lodger\n"
        "        Then replace the keys from here: make boards-rotate-keys\n"
    )
    cluster.make(words)
    assert "lodger" not in cluster.printed


def test_these_steps_are_not_lost_by_an_interruption(cluster):
    cluster.remove()
    cluster.failures = {"end": KeyboardInterrupt()}
    assert cluster.make() == (130, BOTH)
    cluster.failures = {}
    assert cluster.make() == (0, "")
    assert "terminate-user lodger" in cluster.left
