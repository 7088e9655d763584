"""The owner's `raftpi` says what to run after the system has got another Python."""

import shlex
import shutil
import subprocess
import sys
import venv

import pytest

from raftpi import __version__
from tests import ROOT


@pytest.fixture
def environment(tmp_path):
    """A real environment that `make` takes for up to date, and a link to its command."""
    clone = tmp_path / "anna's clone"
    shutil.copytree(ROOT / "scripts", clone / "scripts")
    (clone / "pyproject.toml").touch()
    directory = clone / ".venv-boards"
    venv.create(directory, symlinks=True)
    (packages,) = directory.glob("lib/*/site-packages")
    (packages / "raftpi.pth").write_text(str(ROOT))
    (directory / "place").write_text(str(clone))
    checksum = subprocess.check_output(["cksum"], input="", text=True).strip()
    (directory / "stamp-boards").write_text(f"{checksum} {clone}")
    subprocess.run(
        ["sh", "scripts/environment.sh", directory.name, "boards"], cwd=clone, check=True
    )
    (tmp_path / "raftpi").symlink_to(directory / "bin/raftpi")
    return directory


def run(tmp_path, *words):
    command = [tmp_path / "raftpi", *words]
    return subprocess.run(
        command, cwd=tmp_path, env={}, capture_output=True, text=True, check=False
    )


def test_it_passes_on_arguments_and_the_exit_code(environment, tmp_path):
    assert run(tmp_path, "--version").stdout == f"raftpi {__version__}\n"
    done = run(tmp_path, "two words")
    assert (done.returncode, "two words" in done.stderr) == (2, True)


@pytest.mark.parametrize("python", ["is newer", "is gone"])
def test_it_names_the_command_that_renews_it(environment, tmp_path, python):
    if python == "is newer":
        packages = environment / f"lib/python3.{sys.version_info.minor}"
        packages.rename(packages.with_name("python3.0"))
    else:
        (environment / "bin/python").unlink()
    done = run(tmp_path, "status")
    renewal = shlex.split(done.stderr.partition("has changed. Run: ")[2])
    assert done.returncode == 1
    assert renewal == ["make", "-C", str(environment.parent), "boards-environment"]
