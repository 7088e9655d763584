"""The decisions of recover.yml and restore.yml that keep two clusters from running side by side.

Ansible evaluates the role's own tasks. They print what they would do, instead of doing it.
"""

import json
import re

import pytest
import yaml

from tests.deployment.ansible.paths import ROLE

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]

BOARDS = ("pi1", "pi2", "pi3")
UNREADABLE = {"rc": 12, "stdout": json.dumps({"directories": []})}


def tasks_of(name):
    tasks = yaml.safe_load((ROLE / "tasks/recover" / name).read_text())
    return [inner for task in tasks for inner in task.get("block", [task])]


def messages(ansible, directory, task, hosts, **given):
    """Run a task of the module debug. Return what it prints, by the board."""
    (directory / "filter_plugins").symlink_to(ROLE / "filter_plugins")
    inventory = {"all": {"hosts": hosts, "vars": given}}
    (directory / "hosts.json").write_text(json.dumps(inventory))
    play = {"hosts": "all", "gather_facts": False, "connection": "local", "become": False}
    (directory / "play.yml").write_text(json.dumps([play | {"tasks": [task]}]))
    done = ansible("ansible-playbook", "-i", directory / "hosts.json", directory / "play.yml")
    assert done.returncode == 0, done.stdout + done.stderr
    return dict(re.findall(r"<(pi\d) ([\w ]+)>", done.stdout))


def with_data(name):
    found = {"name": name, "voters": BOARDS, "keys": 1, "damage": ""}
    found |= {"last_index": 9, "last_term": 2, "replica_id": name}
    found["voter_sets"] = [{one: one for one in BOARDS}]
    return {"rc": 0, "stdout": json.dumps({"directories": [found]})}


@pytest.mark.parametrize(
    ("second", "finished"),
    [(UNREADABLE, {"pi1", "pi2"}), (with_data("pi2"), set())],
    ids=["no other data", "newer data"],
)
def test_a_prepared_cluster_is_finished_only_without_other_data(
    ansible, tmp_path, second, finished
):
    (task,) = [
        one for one in tasks_of("recover.yml") if "recover/finish_new_cluster.yml" in one.values()
    ]
    probes = (UNREADABLE, second, {"unreachable": True})
    printed = messages(
        ansible,
        tmp_path,
        {"debug": {"msg": "<{{ inventory_hostname }} finishes>"}, "when": task["when"]},
        {name: {"_raftpi_probe": probe} for name, probe in zip(BOARDS, probes, strict=True)},
        raftpi_members=[{"host": name, "name": name} for name in BOARDS],
        raftpi_lost="pi3",
        raftpi_before_failed_entry=False,
    )
    assert set(printed) == finished


@pytest.mark.parametrize("is_blank", [False, True])
def test_a_boot_during_a_restore_starts_only_the_board_with_the_backup(ansible, tmp_path, is_blank):
    units = [task.get("ansible.builtin.systemd_service", {}) for task in tasks_of("restore.yml")]
    (stop,) = [unit for unit in units if unit.get("state") == "stopped"]
    text = f"<{{{{ inventory_hostname }}}} {stop.get('enabled', 'unchanged')}>"
    hosts = dict.fromkeys(BOARDS, {"raftpi_is_new": True} if is_blank else None)
    printed = messages(
        ansible, tmp_path, {"debug": {"msg": text}}, hosts, raftpi_restore_host="pi2"
    )
    assert printed == {"pi1": "False", "pi2": str(not is_blank), "pi3": "False"}
