"""scripts/environment.sh creates the virtual environment once, and reports what is missing.

The interpreter, apt-get and id are replaced by scripts that record their calls.
"""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests import ROOT

TOOLS = ("sh", "cat", "cksum", "cp", "mkdir", "mktemp", "rm", "tail", "touch")
INSTALL = "-qq --disable-pip-version-check install --prefer-binary"

PYTHON = """#!/bin/sh
case "$*" in
    *"sys.version_info < "*) [ ! -e {machine}/python-is-old ] ;;
    *"import ensurepip"*) [ ! -e {machine}/venv-is-missing ] ;;
    *"%d.%d"*) echo 3.11 ;;
    *purelib*) [ ! -e "$0.is-upgraded" ] ;;
    scripts/owner_command.py*) touch "$2/bin/raftpi" ;;
    *base_prefix*) cat {machine}/base ;;
    "-m venv "*) echo "venv $3" >>{machine}/asked; mkdir -p "$3/bin"
        cp "$0" "$3/bin/python"; touch "$3/pyvenv.cfg" ;;
    "-m pip "*) echo "pip $*" >>{machine}/asked; [ ! -e {machine}/offline ] ;;
    *) echo "unexpected: $*" >&2; exit 99 ;;
esac
"""
APT_GET = """#!/bin/sh
echo "apt-get $*" >>{machine}/asked
case "$1" in
    update) rm -f {machine}/lists-are-missing ;;
    install) [ ! -e {machine}/lists-are-missing ] || {{ echo "no candidate"; exit 100; }}
        rm -f {machine}/venv-is-missing {machine}/python-is-old
        [ -e {machine}/bin/python3 ] || cp {machine}/python3 {machine}/bin/python3 ;;
esac
"""


class Machine:
    """A computer with Debian whose PATH contains only what the script needs."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.repository = root / "repository"
        self.bin = root / "bin"
        for folder in (self.repository / "scripts", self.bin, root / "tmp"):
            folder.mkdir(parents=True)
        shutil.copy(ROOT / "scripts" / "environment.sh", self.repository / "scripts")
        (self.repository / "pyproject.toml").write_text("[project]\n")
        (self.repository / "constraints.txt").write_text("ruff==1\n")
        (root / "base").write_text("3.11 here")
        for tool in TOOLS:
            found = shutil.which(tool)
            assert found is not None
            (self.bin / tool).symlink_to(found)
        self.add_program("python3", PYTHON)
        shutil.copy(self.bin / "python3", root / "python3")
        self.add_program("apt-get", APT_GET)
        self.set_user_id(1000)

    def add_program(self, name: str, text: str) -> None:
        path = self.bin / name
        path.write_text(text.format(machine=self.root))
        path.chmod(0o755)

    def set_user_id(self, user: int) -> None:
        self.add_program("id", f"#!/bin/sh\necho {user}\n")

    def add_mark(self, what: str) -> None:
        (self.root / what).touch()

    def make(self, extra: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["/bin/sh", "scripts/environment.sh", ".venv", extra],
            cwd=self.repository,
            env={"PATH": str(self.bin), "TMPDIR": str(self.root / "tmp"), **variables},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=30,
        )

    def calls(self) -> list[str]:
        """Return all recorded calls since the last time."""
        path = self.root / "asked"
        lines = path.read_text().splitlines() if path.exists() else []
        path.write_text("")
        return lines


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def creation_calls(extras: str) -> list[str]:
    constraints = "-c constraints.txt " if "test" in extras else ""
    return [
        "venv .venv",
        f"pip -m pip {INSTALL} {constraints}-e .[{extras}]",
    ]


def test_the_environment_has_the_packages_of_its_extra(machine: Machine) -> None:
    assert machine.make("demo").returncode == 0
    assert machine.calls() == creation_calls("demo")
    assert machine.make("firmware").returncode == 0
    assert machine.calls() == creation_calls("demo,firmware")
    assert machine.make("test").returncode == 0
    assert machine.calls() == creation_calls("demo,firmware,test")


def test_an_existing_environment_is_not_changed(machine: Machine) -> None:
    machine.make("test")
    machine.calls()
    for extra in ("test", "firmware", "demo"):
        finished = machine.make(extra)
        assert (finished.returncode, finished.stdout, finished.stderr) == (0, "", "")
    assert machine.calls() == []


def test_a_new_wheel_keeps_the_command_of_the_owner(machine: Machine) -> None:
    machine.make("boards")
    calls = machine.calls()
    (machine.repository / "pyproject.toml").write_text("# a new release")
    machine.make("wheel")
    assert machine.calls() == calls[1:]


def test_the_command_of_the_owner_stays_without_internet(machine: Machine) -> None:
    machine.make("boards")
    command = machine.repository / ".venv/bin/raftpi"
    command.touch()
    (machine.repository / "pyproject.toml").write_text("# a new release")
    machine.add_mark("offline")
    for _ in range(2):
        done = machine.make("boards")
        assert (done.returncode, command.exists()) == (0, True)
        assert "could not be updated" in done.stderr


def test_a_renewal_without_internet_says_so_and_leaves_a_command(machine: Machine) -> None:
    machine.make("boards")
    (machine.repository / ".venv/bin/python.is-upgraded").touch()
    machine.add_mark("offline")
    done = machine.make("boards")
    assert done.returncode == 1
    assert "no internet" in done.stderr
    assert (machine.repository / ".venv/bin/raftpi").exists()


def test_a_change_of_pyproject_creates_it_again(machine: Machine) -> None:
    machine.make("test")
    (machine.repository / ".venv" / "old").touch()
    machine.calls()
    (machine.repository / "pyproject.toml").write_text("[project]\nname = 'x'\n")
    machine.make("test")
    assert machine.calls() == creation_calls("demo,firmware,test")
    assert not (machine.repository / ".venv" / "old").exists()


def test_new_constraints_create_it_again_only_for_the_tests(machine: Machine) -> None:
    machine.make("test")
    machine.calls()
    (machine.repository / "constraints.txt").write_text("ruff==2\n")
    machine.make("demo")
    assert machine.calls() == []
    machine.make("test")
    assert machine.calls() == creation_calls("demo,firmware,test")


def test_a_moved_repository_creates_it_again(machine: Machine) -> None:
    machine.make("test")
    machine.calls()
    machine.repository = machine.repository.rename(machine.root / "elsewhere")
    machine.make("test")
    assert machine.calls() == creation_calls("demo,firmware,test")


def test_another_interpreter_creates_it_again(machine: Machine) -> None:
    machine.make("test")
    machine.calls()
    machine.make("test", PYTHON="python3")
    assert machine.calls() == []
    text = (machine.bin / "python3").read_text().replace(f"cat {machine.root}/base", "echo other")
    machine.add_program("python3.12", text)
    machine.make("test", PYTHON="python3.12")
    assert machine.calls() == creation_calls("demo,firmware,test")


def test_an_incomplete_environment_is_created_again(machine: Machine) -> None:
    machine.make("test")
    machine.calls()
    for stamp in (machine.repository / ".venv").glob("stamp-*"):
        stamp.unlink()
    machine.make("test")
    assert machine.calls() == creation_calls("demo,firmware,test")


def test_a_missing_venv_package_is_reported_with_the_command_to_install_it(
    machine: Machine,
) -> None:
    machine.add_mark("venv-is-missing")
    finished = machine.make("test")
    assert finished.returncode == 1
    assert "sudo apt-get install python3.11-venv" in finished.stderr
    assert machine.calls() == []


def test_root_installs_a_missing_venv_package(machine: Machine) -> None:
    machine.add_mark("venv-is-missing")
    machine.set_user_id(0)
    assert machine.make("test").returncode == 0
    assert machine.calls() == [
        "apt-get install -y --no-install-recommends python3.11-venv",
        *creation_calls("demo,firmware,test"),
    ]


def test_package_lists_are_updated_only_if_necessary(machine: Machine) -> None:
    machine.add_mark("venv-is-missing")
    machine.add_mark("lists-are-missing")
    machine.set_user_id(0)
    assert machine.make("demo").returncode == 0
    assert machine.calls() == [
        "apt-get install -y --no-install-recommends python3.11-venv",
        "apt-get update",
        "apt-get install -y --no-install-recommends python3.11-venv",
        *creation_calls("demo"),
    ]


def test_a_missing_python_is_reported_and_root_installs_it(machine: Machine) -> None:
    (machine.bin / "python3").unlink()
    finished = machine.make("demo")
    assert finished.returncode == 1
    assert "python3 is missing" in finished.stderr
    assert "sudo apt-get install python3 python3-venv" in finished.stderr
    machine.set_user_id(0)
    assert machine.make("demo").returncode == 0
    assert machine.calls()[1:] == creation_calls("demo")


def test_an_old_python_is_reported(machine: Machine) -> None:
    machine.add_mark("python-is-old")
    finished = machine.make("demo")
    assert finished.returncode == 1
    assert "python3 is older than 3.11" in finished.stderr
    assert "sudo apt-get install python3.11 python3.11-venv" in finished.stderr


def test_a_system_without_apt_sees_the_names_of_the_packages(machine: Machine) -> None:
    (machine.bin / "apt-get").unlink()
    machine.add_mark("venv-is-missing")
    finished = machine.make("demo")
    assert finished.returncode == 1
    assert "package manager of this system (package on Debian: python3.11-venv)" in finished.stderr


def test_an_unusable_interpreter_is_an_error(machine: Machine) -> None:
    finished = machine.make("demo", PYTHON="python9")
    assert finished.returncode == 1
    assert "PYTHON=python9 is not Python 3.11 or newer." in finished.stderr


def test_another_directory_is_never_deleted(machine: Machine) -> None:
    precious = machine.repository / ".venv" / "thesis.txt"
    precious.parent.mkdir()
    precious.write_text("all of it")
    finished = machine.make("demo")
    assert finished.returncode == 1
    assert "is no virtual environment; delete it" in finished.stderr
    assert precious.read_text() == "all of it"


@pytest.fixture
def own_package(machine):
    """Return a file in an environment that the user has created, as the README says."""
    venv = machine.repository / ".venv"
    subprocess.run([machine.bin / "python3", "-m", "venv", venv], check=True)
    machine.calls()
    (venv / "bin/pip").touch()
    return venv / "bin/pip"


def test_the_environment_of_the_user_gets_the_packages_and_stays(machine, own_package):
    for release in ("1", "2"):
        (machine.repository / "pyproject.toml").write_text(f"# release {release}")
        assert machine.make("test").returncode == 0
        assert machine.make("demo").returncode == 0
        assert machine.calls() == creation_calls("demo,firmware,test")[1:]
    assert "stays" in machine.make("clean").stderr
    machine.add_mark("python-is-old")
    refused = machine.make("test")
    assert (refused.returncode, "VENV=DIR" in refused.stderr) == (1, True)
    assert own_package.exists()


@pytest.mark.parametrize(("target", "stays"), [("boards", True), ("wheel", False)])
def test_clean_leaves_the_command_that_cron_runs_for_backups(machine, target, stays):
    assert machine.make(target).returncode == 0
    assert machine.make("clean").returncode == 0
    assert (machine.repository / ".venv/bin/python").exists() == stays


def test_clean_deletes_an_environment_whose_installation_has_failed(machine):
    machine.add_mark("offline")
    assert machine.make("test").returncode == 1
    machine.make("clean")
    assert not (machine.repository / ".venv").exists()


@pytest.mark.parametrize("extra", ["test", "boards"])
def test_a_newer_python_of_the_system_creates_it_again(machine, extra):
    machine.make(extra)
    calls = machine.calls()
    (machine.repository / ".venv/bin/python.is-upgraded").touch()
    assert machine.make(extra).returncode == 0
    assert machine.calls() == calls


def test_the_environment_of_the_user_stays_after_an_upgrade_of_python(machine, own_package):
    machine.make("demo")
    own_package.with_name("python.is-upgraded").touch()
    refused = machine.make("demo")
    assert (refused.returncode, own_package.exists()) == (1, True)
    assert "was created with another version of Python; delete it" in refused.stderr


def test_the_newest_python_is_found_by_its_own_name(machine):
    (machine.bin / "python3").rename(machine.bin / "python3.15")
    assert machine.make("demo").returncode == 0
