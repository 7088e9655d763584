"""The role copes with what an owner has on a board: package sources, and Python files."""

import hashlib
import json
import re
import subprocess

import pytest
import yaml

from tests.deployment.ansible.paths import PLAYBOOKS, ROLE, ROOT
from tests.deployment.ansible.test_level import run_tasks
from tests.support.programs import need

APT_DIRECTORIES = (
    "etc/apt/apt.conf.d etc/apt/preferences.d etc/apt/sources.list.d var/lib/apt/lists/partial "
    "var/lib/dpkg var/cache/apt/archives/partial var/log/apt"
)


def play(ansible, directory, tasks, environment=None, **variables):
    """Run tasks on this computer. As on a board, modules arrive on Python's standard input."""
    one = {"hosts": "pi1", "gather_facts": False, "vars": variables, "tasks": tasks}
    (directory / "play.yml").write_text(json.dumps([one | {"environment": environment or {}}]))
    options = ["-i", "pi1,", "-c", "local", "-e", "ansible_pipelining=true"]
    done = ansible("ansible-playbook", *options, directory / "play.yml")
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def write_source(directory, name):
    """Write an unsigned source with one empty package."""
    control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: a\nDescription: none\n"
    (directory / "files/DEBIAN").mkdir(parents=True)
    (directory / "files/DEBIAN/control").write_text(control)
    subprocess.run(["dpkg-deb", "-Zgzip", "-b", "files", "a.deb"], cwd=directory, check=True)
    package = (directory / "a.deb").read_bytes()
    digest = hashlib.sha256(package).hexdigest()
    fields = f"Filename: ./a.deb\nSize: {len(package)}\nSHA256: {digest}\n"
    (directory / "Packages").write_text(control + fields)


@pytest.mark.root
@pytest.mark.parametrize(("package", "is_installed"), [("trusted", True), ("unsigned", False)])
def test_a_dead_or_unsigned_source_only_withholds_its_own_packages(
    ansible, tmp_path, package, is_installed
):
    need("apt-get", package="apt")
    root = tmp_path / "root"
    for name in APT_DIRECTORIES.split():
        (root / name).mkdir(parents=True)
    status = root / "var/lib/dpkg/status"
    status.touch()
    for name in ("trusted", "unsigned"):
        write_source(tmp_path / name, name)
    (root / "etc/apt/sources.list").write_text(
        f"deb [trusted=yes] file:{tmp_path}/trusted ./\n"
        f"deb file:{tmp_path}/unsigned ./\n"
        f"deb file:{tmp_path}/dead stable main\n"
    )
    (tmp_path / "apt.conf").write_text(
        f'Dir "{root}"; Dir::State::status "{status}"; APT::Sandbox::User "root";\n'
        f'DPkg::Options {{ "--root={root}"; "--log={tmp_path}/dpkg.log"; }};\n'
    )
    tasks = yaml.safe_load((ROLE / "tasks/install/install_release.yml").read_text())
    tasks = tasks[: [one["name"] for one in tasks].index("Install missing packages") + 1]
    environment = {"APT_CONFIG": str(tmp_path / "apt.conf")}
    survey = {"missing_packages": [package]}
    code, printed = play(ansible, tmp_path, tasks, environment, raftpi_survey=survey)
    assert (code == 0, f"Package: {package}" in status.read_text()) == (is_installed,) * 2, printed
    assert "WARNING: `apt update` has a problem on pi1" in printed
    assert f"{tmp_path}/dead" in printed


def test_every_python_of_the_role_is_isolated():
    files = [ROOT / "installer/probe.sh", *ROLE.rglob("*.yml")]
    starts = [
        f"{path.name}: {line.strip()}"
        for path in files
        for line in path.read_text().splitlines()
        if "/usr/bin/python3" in line and not re.search(r"python3\W+(I|P\W+s)\b", line)
    ]
    assert starts == []
    plays = [one for path in PLAYBOOKS.glob("*.yml") for one in path.read_text().split("\n- name:")]
    assert {'PYTHONSAFEPATH: "1"' in one for one in plays if "\n  hosts: " in one} == {True}


@pytest.mark.slow
def test_no_file_of_the_owner_is_imported(ansible, tmp_path):
    """The local connection starts modules in the directory of the playbook."""
    for name in ("datetime", "json", "struct"):
        (tmp_path / f"{name}.py").write_text(f"raise SystemExit('my own {name}.py')")
    read = yaml.safe_load((ROLE / "tasks/survey/read_card.yml").read_text())
    for name in ("files", "action_plugins"):
        (tmp_path / name).symlink_to(ROLE / name)
    show = {"debug": {"msg": "card with {{ (raftpi_card_run.stdout | from_json).keys() | list }}"}}
    assert "my own datetime.py" in play(ansible, tmp_path, [{"ping": {}}])[1]
    environment = yaml.safe_load((PLAYBOOKS / "site.yml").read_text())[0]["environment"]
    code, printed = play(ansible, tmp_path, [{"ping": {}}, *read, show], environment)
    assert code == 0, printed
    assert "card with ['id', 'name'" in printed


@pytest.mark.slow
def test_a_command_without_a_module_has_its_own_input_environment_and_output(ansible, tmp_path):
    (tmp_path / "action_plugins").symlink_to(ROLE / "action_plugins")
    shell = tmp_path / "sh"
    shell.write_text('#!/bin/sh\necho Welcome\necho "$@" >> "$0.log"\nexec /bin/sh "$@"\n')
    shell.chmod(0o755)
    text = "a 'secret' $word `id` \\n %s ä\n" * 5000 + "end"
    words = {"cmd": 'cat > copy; echo "$WORD"; echo wrong >&2; exit 3 # a comment', "stdin": text}
    tasks = [
        {"raftpi_shell": words, "register": "done", "ignore_errors": True},
        {"raftpi_shell": {"cmd": "rm copy"}, "check_mode": True},
        {"debug": {"msg": "{{ done.stdout }}|{{ done.stderr }}|{{ done.rc }}|{{ done.failed }}"}},
    ]
    given = {"ansible_shell_executable": str(shell)}
    _, printed = play(ansible, tmp_path, tasks, {"WORD": "two words"}, **given)
    assert "msg: two words|wrong|3|True" in printed
    assert (tmp_path / "copy").read_text() == text
    assert "secret" not in printed + (tmp_path / "sh.log").read_text()


@pytest.mark.slow
def test_only_the_tasks_of_the_owner_run_without_isolation(ansible, tmp_path):
    (tmp_path / "datetime.py").write_text("raise SystemExit('my own datetime.py')")
    (tmp_path / "own.yml").write_text("- debug: {var: ansible_facts.system}")
    tasks = yaml.safe_load((ROLE / "tasks/services/own_services.yml").read_text())[0]["block"]
    own = [one for one in tasks if one["name"] == "Run your own tasks"]
    environment = yaml.safe_load((PLAYBOOKS / "site.yml").read_text())[0]["environment"]
    paths = dict.fromkeys(["raftpi_own_tasks", "raftpi_own_tasks_path"], "own.yml")
    code, printed = play(ansible, tmp_path, own, environment, **paths)
    assert (code, "my own datetime.py" in printed, "Linux" in printed) == (0, False, True), printed


@pytest.mark.soak
@pytest.mark.parametrize("tasks", ["check/card_ids", "survey/read_card"])
def test_a_card_that_cannot_be_read_ends_the_play(ansible, tmp_path, tasks):
    shell = tmp_path / "sh"
    shell.write_text("#!/bin/sh\ncat >/dev/null\necho 'Input/output error' >&2\nexit 1\n")
    shell.chmod(0o755)
    boards = {"ansible_shell_executable": str(shell)}
    printed = run_tasks(ansible, tmp_path, tasks, **boards)
    assert "msg: continues" not in printed
    is_compared = tasks == "check/card_ids"
    assert ("The SD card of pi2 cannot be read: Input/output error" in printed) == is_compared
