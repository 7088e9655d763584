"""What the callback shows of a real run of Ansible."""

import json
import subprocess

import pytest

from installer import paths
from installer.playbooks import progress_line
from tests.deployment.ansible.conftest import ansible  # noqa: F401 - a fixture
from tests.deployment.ansible.paths import ENVIRONMENT


@pytest.mark.parametrize(
    ("before", "now", "done", "expected"),
    [
        ("7 Install packages", "7 Install packages", "Collect", "Now: Install packages"),
        ("7 Install packages", "9 Use the next keys", "Install packages", "Done: Install packages"),
        ("", "", "Collect", "Done: Collect"),
        ("", "", "", "Now: Start Ansible"),
    ],
)
def test_a_task_that_may_still_be_skipped_is_not_named(before, now, done, expected):
    assert progress_line(before, now, done) == expected


def command(name, text, **more):
    return {"name": name, "ansible.builtin.raw": text, **more}


@pytest.fixture
def play(ansible, tmp_path):  # noqa: F811
    def run(*tasks, before=(), after=()):
        """Run tasks of the role for two hosts. Return what is shown, and the last task done."""
        role = tmp_path / "roles/raftpi/tasks"
        role.mkdir(parents=True)
        (role / "main.yml").write_text(json.dumps(tasks))
        plays = [{"name": "Play", "hosts": "all", "gather_facts": False, "roles": ["raftpi"]}]
        (tmp_path / "site.yml").write_text(json.dumps([*plays, *after]))
        (tmp_path / "play.yml").write_text(json.dumps([*before, {"import_playbook": "site.yml"}]))
        environment = {
            "HOME": str(tmp_path),
            "LC_ALL": "C.UTF-8",
            "PYTHONWARNINGS": "ignore",
            "ANSIBLE_CALLBACK_PLUGINS": str(paths.INSTALLER / "callback_plugins"),
            "RAFTPI_RESULTS": str(tmp_path),
        }
        done = subprocess.run(
            [ENVIRONMENT / "bin/ansible-playbook", "-i", "pi1,pi3", "-c", "local", "play.yml"],
            cwd=tmp_path,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        return done.stderr, (tmp_path / "done").read_text()

    return run


@pytest.mark.slow
@pytest.mark.limit_s(600)
def test_a_repair_and_a_refusal_are_no_failures_of_the_first_board(play):
    shown, done = play(
        command("Start", "exit 1", ignore_errors=True),
        command("Repair", "true"),
        command("Use the next keys", "true", when=False),
        {"name": "Fail if", "ansible.builtin.assert": {"that": "true"}},
        {"name": "Check", "ansible.builtin.fail": {"msg": "pi3 is wrong"}, "run_once": True},
    )
    assert shown.endswith("- Step 1 of 1: Play\nSTOPPED:\n    pi3 is wrong\n")
    assert "FAILED" not in shown
    assert done == "Repair (step 1 of 1)"


@pytest.mark.slow
@pytest.mark.limit_s(600)
def test_a_failed_command_is_one_line(play):
    task = {"name": "Look", "ansible.builtin.command": "false 'two words'"}
    shown, _ = play(command("Start", "true"), task)
    assert "\n    false 'two words'\n" in shown


@pytest.mark.slow
@pytest.mark.limit_s(600)
def test_a_full_card_is_told_from_other_failures(play, tmp_path):
    reason = "{{ 'No space left on device' if inventory_hostname == 'pi3' else 'other' }}"
    shown, _ = play(command("Look", "true"), command("Write", f"echo {reason}; exit 1"))
    assert "FAILED on pi3: Write\n" in shown
    assert json.loads((tmp_path / "recap").read_text())["full"] == ["pi3"]


@pytest.mark.slow
@pytest.mark.limit_s(600)
def test_steps_and_boards_are_counted_from_the_playbook(play):
    def step(name, *tasks, **more):
        return {"name": name, "hosts": "all", "gather_facts": False, "tasks": tasks, **more}

    only_pi3 = {"when": "inventory_hostname == 'pi3'"}
    shown, done = play(
        command("Unpack", "true", vars={"raftpi_done_text": "has the program"}, **only_pi3),
        before=[step("First", command("Look", "true"))],
        after=[
            step("Skipped", command("Vote", "true", when=False)),
            step("Restart", command("Wait (not yet)", "true", until="true", **only_pi3), serial=1),
        ],
    )
    assert shown[shown.index("- Step") :].splitlines() == [
        "- Step 1 of 4: First",
        "- Step 2 of 4: Play",
        "    pi3 has the program",
        "- Step 4 of 4: Restart",
        "    pi3 (step 4 of 4, board 2 of 2)",
    ]
    assert done == "Wait (step 4 of 4, board 2 of 2)"


@pytest.mark.slow
@pytest.mark.limit_s(600)
def test_plain_ansible_preloads_the_filters(ansible):  # noqa: F811
    done = ansible("ansible-playbook", "-vvvv", "describe-access.yml")
    assert "Loading callback plugin raftpi_preload" in done.stdout
    assert "Callback dispatch" not in done.stderr
