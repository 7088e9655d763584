"""scripts/ansible_environment.sh creates the virtual environment of Ansible once.

The interpreter and ssh are replaced by scripts that record their calls.
"""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.deployment.ansible.paths import ROOT

PYTHON = """#!/bin/sh
case "$*" in
    *version_info*) [ ! -e {root}/python-is-old ] ;;
    "-m venv "*) echo venv >>{root}/asked; mkdir -p "$3/bin"; cp "$0" "$3/bin/python"
        touch "$3/pyvenv.cfg" ;;
    "-m pip "*) echo pip >>{root}/asked; [ ! -e {root}/network-is-down ] ;;
    "-c import pip") [ ! -e "$0.is-upgraded" ] ;;
    *) echo "unexpected: $*" >&2; exit 99 ;;
esac
"""


class Machine:
    """A computer whose PATH contains only what the script needs."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.venv = root / "venv"
        self.bin = root / "bin"
        self.bin.mkdir()
        for tool in ("sh", "cat", "rm", "mkdir", "cp", "touch", "dirname"):
            (self.bin / tool).symlink_to(shutil.which(tool) or tool)
        self.add_program("python3", PYTHON.format(root=root))
        self.add_program("ssh", "#!/bin/sh\n")
        self.add_program("id", "#!/bin/sh\necho 1000\n")

    def add_program(self, name: str, text: str) -> None:
        (self.bin / name).write_text(text)
        (self.bin / name).chmod(0o755)

    def run(self) -> subprocess.CompletedProcess[str]:
        script = ROOT / "scripts" / "ansible_environment.sh"
        return subprocess.run(
            [self.bin / "sh", script, self.venv],
            env={"PATH": str(self.bin)},
            cwd=self.root,
            capture_output=True,
            text=True,
            check=False,
        )

    def calls(self) -> list[str]:
        path = self.root / "asked"
        return path.read_text().split() if path.exists() else []


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_the_environment_is_created_once(machine: Machine) -> None:
    assert machine.run().returncode == 0
    assert machine.calls() == ["venv", "pip"]
    again = machine.run()
    assert (again.returncode, again.stdout, again.stderr) == (0, "", "")
    assert machine.calls() == ["venv", "pip"]


def test_a_new_list_of_packages_creates_it_again(machine: Machine) -> None:
    machine.run()
    (machine.venv / "stamp").write_text("ansible-core==1\n")
    (machine.venv / "left-over").touch()
    assert machine.run().returncode == 0
    assert machine.calls() == ["venv", "pip"] * 2
    assert not (machine.venv / "left-over").exists()


def test_an_incomplete_environment_is_created_again(machine: Machine) -> None:
    (machine.root / "network-is-down").touch()
    assert machine.run().returncode != 0
    (machine.root / "network-is-down").unlink()
    assert machine.run().returncode == 0
    assert machine.calls() == ["venv", "pip"] * 2


def test_another_directory_is_never_deleted(machine: Machine) -> None:
    machine.venv.mkdir()
    (machine.venv / "letters").touch()
    (machine.venv / "pyvenv.cfg").touch()
    done = machine.run()
    assert done.returncode != 0
    assert "no virtual environment" in done.stderr
    assert (machine.venv / "letters").exists()


def test_a_newer_python_of_the_system_creates_it_again(machine: Machine) -> None:
    machine.run()
    (machine.venv / "bin/python.is-upgraded").touch()
    assert machine.run().returncode == 0
    assert machine.calls() == ["venv", "pip"] * 2


def test_an_old_python_is_reported(machine: Machine) -> None:
    (machine.root / "python-is-old").touch()
    done = machine.run()
    assert done.returncode != 0
    assert "Python 3.11 or newer" in done.stderr


def test_a_missing_ssh_is_reported_with_the_command_to_install_it(machine: Machine) -> None:
    (machine.bin / "ssh").unlink()
    done = machine.run()
    assert done.returncode != 0
    assert "sudo apt-get install openssh-client" in done.stderr
