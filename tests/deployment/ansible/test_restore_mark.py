"""The mark of an unfinished restore: its script, and when a restore continues."""

import json
import subprocess
from pathlib import Path

import pytest
import yaml

from installer.rules import restore
from raftpi.config.restore_mark import is_marked
from tests.deployment.ansible.paths import PLAYBOOKS, ROLE, load

survey = load("files/survey.py")


class Card:
    """An installed board below a directory."""

    def __init__(self, root):
        self.root, self.config = root, root / "etc/raftpi/raftpi.toml"
        for path in (self.config, root / "etc/systemd/system/raftpi.service"):
            path.parent.mkdir(parents=True)
            path.touch()

    def run(self, *words):
        text = (ROLE / "files/restore_mark.sh").read_text()
        for top in ("/opt/", "/etc/"):
            text = text.replace(top, f"{self.root}{top}")
        command = ["sh", "-c", f"sync() {{ :; }}; systemctl() {{ :; }}\n{text}", "sh", *words]
        return subprocess.check_output(command, text=True).splitlines()

    def seen(self):
        """Return the facts of the script, and what the daemon and the rules make of the mark."""
        found = {"paths": survey.paths(self.root)}
        assert restore.is_marked(found) == is_marked(self.config)
        return self.run("look"), restore.is_unfinished([found]), restore.is_installing([found])


def test_a_restore_that_installs_boards_keeps_its_note_when_it_begins_again(tmp_path):
    card = Card(tmp_path)
    assert card.seen() == ([], False, False)
    card.run("begin")
    assert card.seen() == (["incomplete=yes", "restoring="], True, True)
    card.run("note", "sum 07")
    card.run("begin")
    assert card.seen() == (["incomplete=yes", "restoring=sum 07"], True, True)
    card.run("end")
    assert card.seen() == ([], False, False)


def test_a_restore_that_installs_nothing_needs_no_installation_to_continue(tmp_path):
    card = Card(tmp_path)
    card.run("begin", "only-keys")
    assert card.seen() == (["restoring="], True, False)
    card.run("note", "sum 07")
    assert card.seen() == (["restoring=sum 07"], True, False)
    card.run("begin")
    assert card.seen() == (["incomplete=yes", "restoring=sum 07"], True, True)


def test_the_empty_directory_of_0_11_is_a_mark_without_a_note(tmp_path):
    card = Card(tmp_path)
    Path(f"{tmp_path}/opt/raftpi/restoring").mkdir(parents=True)
    assert card.seen() == (["incomplete=yes", "restoring="], True, True)
    assert "awaits_data=yes" in card.run("look", str(tmp_path))
    (tmp_path / "identity").touch()
    assert "awaits_data=yes" not in card.run("look", str(tmp_path))


def test_a_note_follows_only_the_recovery_of_its_own_cluster(tmp_path):
    card = Card(tmp_path)
    card.run("follow", "07", "08")
    assert card.run("look") == []
    card.run("begin", "only-keys")
    card.run("note", "sum 07")
    card.run("follow", "01", "02")
    assert card.run("look") == ["restoring=sum 07"]
    card.run("follow", "07", "08")
    assert card.run("look") == ["restoring=sum 08"]


def test_the_mark_lasts_from_before_the_stop_until_after_the_last_check():
    restoring = (ROLE / "tasks/recover/restore.yml").read_text()
    assert restoring.index("begin only-keys") < restoring.index("state: stopped")
    tasks = yaml.safe_load((PLAYBOOKS / "site.yml").read_text())[-1]["tasks"]
    files = [one.get("ansible.builtin.include_role", {}).get("tasks_from") for one in tasks]
    assert files[-2:] == ["recover/end_restore", "report/verdict"]


@pytest.mark.parametrize(
    ("voters", "kept", "lost"),
    [("123", "1", "pi2,pi3"), ("12", "1", "pi2"), ("123", "13", ""), ("1", "1", "")],
)
def test_a_restore_whose_cluster_has_no_quorum_names_the_recovery(voters, kept, lost):
    found = {"last_term": 1, "last_index": 9, "voter_sets": [{n: f"pi{n}" for n in voters}]}
    held = {n: [found | {"replica_id": n}] * (n in kept) for n in "123"}
    hostvars = {
        n: {"_raftpi_stored_data": {"stdout": json.dumps({"directories": held[n]})}} for n in held
    }
    error = restore.lost_quorum_error(kept, "123", hostvars)
    assert f"`make boards-recover raftpi_lost={lost}`" in error if lost else error == ""
    assert restore.lost_quorum_error([], "123", hostvars) == ""


def test_a_blank_card_is_incomplete(tmp_path):
    card = Card(tmp_path)
    card.config.unlink()
    assert card.seen() == (["incomplete=yes"], False, False)


OLD, MADE, LATER = ("01", 9), ("07", 1 << 40), ("08", 2 << 40)


@pytest.mark.parametrize(
    ("notes", "clusters", "continuing"),
    [
        (["sum 07"] * 3, [MADE, MADE, OLD], ["h0", "h1"]),
        (["sum 07", "", ""], [MADE, None, None], ["h0"]),
        ([None, "sum 07", "sum 07"], [None, MADE, MADE], ["h1", "h2"]),
        (["sum 07", None], [MADE, LATER], ["h0"]),
        (["other 07"] * 2, [MADE, MADE], []),
        (["", ""], [MADE, MADE], []),
        ([None, None], [MADE, MADE], []),
        ([None, "sum 07"], [None, OLD], []),
        (["sum 07"] * 2, [None, None], []),
        (["sum 07"] * 2, [LATER, MADE], []),
    ],
    ids=[
        "the third board has not joined",
        "only the first board has the note",
        "the first card is new, and the others have joined",
        "a board of another cluster has come back",
        "another backup",
        "marks of 0.11.0",
        "the restore is finished",
        "the only card with the keys is new",
        "no data can be read",
        "another restore has taken its keys",
    ],
)
def test_a_restore_continues_only_with_the_cluster_of_its_backup(notes, clusters, continuing):
    hostvars = {}
    for number, (note, cluster) in enumerate(zip(notes, clusters, strict=True)):
        held = [{"cluster_id": cluster[0], "last_index": cluster[1]}] if cluster else []
        hostvars[f"h{number}"] = {
            "_raftpi_probe": {"stdout": "" if note is None else f"restoring={note}"},
            "_raftpi_stored_data": {"stdout": json.dumps({"directories": held})},
        }
    marks = restore.marks(list(hostvars), hostvars)
    assert restore.restored_hosts(marks, "sum", hostvars) == continuing


@pytest.mark.parametrize(
    ("note", "replaced", "is_refused"),
    [
        ("sum 07", ["07"], True),
        ("sum 08", ["07"], False),
        ("other 07", ["07"], False),
        ("sum 07", [], False),
    ],
)
def test_a_cluster_that_was_recovered_without_a_note_is_not_replaced(note, replaced, is_refused):
    held = [{"cluster_id": "08", "last_index": 2 << 40, "replaced_clusters": replaced}]
    hostvars = {"h0": {"_raftpi_stored_data": {"stdout": json.dumps({"directories": held})}}}
    assert bool(restore.recovered_since_error({"h0": note}, "sum", hostvars)) == is_refused
