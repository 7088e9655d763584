"""Each guard of `make boards` and `make boards-PLAYBOOK`, with each way to answer.

In each case, the inventory also limits the rights of a key, and changes the log level. So a stop
shows whether it takes access away, and that it applies no setting.
"""

import hashlib
import shutil
from dataclasses import replace

import pytest

from installer import paths
from installer.computer import known_clusters, notes
from installer.decide.table import GUARDS
from installer.rules.restore import MARK
from tests.deployment.ansible.test_cards import card
from tests.deployment.installer.boards import LAPTOP
from tests.deployment.installer.test_bad_day import GUEST, HOSTS, OLD, RESTORE, new_clone

__all__ = ["new_clone"]

COMMANDS = ("", "PLAYBOOK=site", RESTORE, "PLAYBOOK=remove raftpi_board=pi3")
# Enter, "y", YES=1, FORCE=1 without a terminal, and no terminal.
WAYS = (("", ""), ("", "y"), ("YES=1", "n"), ("FORCE=1", None), ("", None))
TRUSTED = ".config/raftpi/trusted.toml"
LOG_LEVEL_HASH = hashlib.sha256(b'"debug"').hexdigest()
SLOW = OLD | {"raftpi_timing": "slow"}


def change(**values):
    return lambda clone, _home: vars(clone).update(values)


def with_cards(**cards):
    def arrange(clone, _home):
        usual = type(clone).state
        clone.state = lambda host: replace(usual(clone, host), card=cards.get(host, {}))

    return arrange


def without_record(clone, _home):
    paths.APPLIED_SETTINGS.unlink()
    clone.applied = SLOW


def with_another_cluster(_clone, home):
    paths.KNOWN_CLUSTER.unlink()
    (home / TRUSTED).write_text('[[node]]\npublic = "other"\n')


def with_assumed_cluster(clone, home):
    with_another_cluster(clone, home)
    notes.write_cluster(known_clusters.add(set()), is_assumed=True)


def with_foreign_board(clone, _home):
    """BOARDS names a fourth board, which has the id of the third."""
    usual = type(clone)
    board = replace(
        usual.state(clone, "pi3").board,
        name="attic_1_",
        aliases=(),
        facts=usual.state(clone, "pi3").board.facts | {"boot_id": "other"},
    )
    foreign = replace(usual.state(clone, "pi3"), board=board)
    clone.targets = "pi1.local pi2.local pi3.local attic"
    clone.state = lambda host: foreign if host == board.name else usual.state(clone, host)
    clone.probe = lambda: usual.probe(clone) + [board] * (len(clone.inventories) > 1)


def with_removed_board(clone, _home):
    clone.hosts = (*HOSTS, "pi4")
    clone.copies = {"pi4": {"4": OLD}}


def with_new_computer(clone, _home):
    clone.own_key = "unlisted"
    paths.INVENTORY.write_text("raftpi:\n  vars:\n    raftpi_clients:\n")


def entry(**settings):
    return change(settings=OLD | {"raftpi_one_board": {"heater": settings}})


# For each of COMMANDS, a letter for each of WAYS:
# R it runs its playbook, a it only takes access away, - it changes nothing.
CASES = {
    "none": (change(), "RRRRR RRRRR RRRRR RRRRR"),
    "old_release": (with_cards(pi2=card(2, version="0.10.0")), "----- ----- ----- -----"),
    "wrong_cards": (with_cards(pi1=card(2), pi2=card(1), pi3=card(1)), "----- ----- ----- -----"),
    "outdated_access": (
        change(trusted=[LAPTOP, GUEST, {"name": "new", "public": "third"}]),
        "---R- ---R- ---R- ---R-",
    ),
    "unknown_boards": (with_another_cluster, "----- ----- ----- -----"),
    "further_cluster": (with_assumed_cluster, "--RRR --RRR --RRR --RRR"),
    "outdated_settings": (change(applied=SLOW), "aaaRa aaaRa aaaRa RRRRR"),
    "unrecorded_settings": (without_record, "-RRRa -RRRa -RRRa RRRRR"),
    "full_cards": (change(full="pi2"), "aaaaa aaaaa aaaaa aaaaa"),
    "wrong_cards_beside_others": (with_cards(pi1=card(1), pi2=card(1)), "aaaaa aaaaa aaaaa RRRRR"),
    "foreign_new_hosts": (with_foreign_board, "----- RRRRR RRRRR RRRRR"),
    "unfinished_restore": (
        change(blank=HOSTS, survey={"paths": {MARK: {}}}),
        "----- ----- RRRRR RRRRR",
    ),
    "empty_cluster": (change(blank=HOSTS), "-RR-- -RR-- RRRRR RRRRR"),
    "lost_majority": (
        change(blank=HOSTS[1:], texts={"status": ""}),
        "----- RRRRR RRRRR RRRRR",
    ),
    "removed_boards": (with_removed_board, "-RRR- ---R- RRRRR ---R-"),
    "silent_member": (change(off=["pi3"]), "aaaaa RRRRR ----- RRRRR"),
    "silent_strangers": (change(hosts=(*HOSTS, "pi4"), off=["pi4"]), "----- RRRRR ----- RRRRR"),
    "missing_local_files": (entry(), "aaaaa RRRRR RRRRR RRRRR"),
    "downgrade": (change(survey={"current": "0.12.0-b"}), "-RRaa -RRaa -RRaa RRRRR"),
    "wrong_entries": (entry(local_files=False, colour=1), "----- ----- ----- RRRRR"),
    "own_access": (with_new_computer, "RRRRR RRRRR RRRRR RRRRR"),
    "risky_steps": (
        change(texts={"entries": "heater = {}"}),
        "-RR-- RRRRR RRRRR RRRRR",
    ),
    "removals": (change(clients=[LAPTOP]), "-RRRR RRRRR RRRRR RRRRR"),
}


def test_each_guard_of_the_table_has_a_case():
    assert {one.check.__name__ for one in GUARDS} == CASES.keys() - {"none", "silent_member"}


def protected_files(home):
    files = (paths.INVENTORY, home / TRUSTED, paths.APPLIED_SETTINGS)
    return [path.exists() and path.read_bytes() for path in files]


@pytest.mark.parametrize("name", CASES)
def test_each_command_with_each_way_to_answer(new_clone, home, tmp_path_factory, name):
    clone, (arrange, expected) = new_clone, CASES[name]
    clone.clients = clone.trusted = [LAPTOP, GUEST]
    assert clone.make() == 0
    clone.clients = [LAPTOP, GUEST | {"role": "ordinary"}]
    clone.targets = ""
    arrange(clone, home)
    clone.settings = clone.settings | {"raftpi_log_level": "debug"}
    boards, files = dict(vars(clone)), tmp_path_factory.mktemp("files") / "home"
    shutil.copytree(home, files, symlinks=True)

    def outcome(command, words, answer):
        shutil.rmtree(home)
        shutil.copytree(files, home, symlinks=True)
        vars(clone).update(boards, is_incomplete=command == RESTORE)
        before = protected_files(home)
        code = clone.make(f"{command or clone.targets} {words}", answer)
        if not clone.played:
            assert (code, protected_files(home)) == (1, before), clone.printed
            return "-"
        if clone.played != ["partial"]:
            return "R"
        assert (code, clone.applied) == (1, boards["applied"])
        if name != "silent_member":
            assert clone.variables["_raftpi_keeps_settings"]
            assert protected_files(home)[:2] == before[:2]
            assert LOG_LEVEL_HASH not in str(protected_files(home)[2])
        return "a"

    found = ["".join(outcome(command, *way) for way in WAYS) for command in COMMANDS]
    assert " ".join(found) == expected
