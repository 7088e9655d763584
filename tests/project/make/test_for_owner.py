"""scripts/for_owner.sh: `sudo make boards` leaves nothing that the clone's owner cannot replace."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests import ROOT

pytestmark = pytest.mark.root

OWNER = 4711
WRITTEN = (
    ".venv-boards/bin/python",
    "build/lib/raftpi/errors.py",
    "dist/raftpi.whl",
    "raftpi.egg-info/PKG-INFO",
    "installer/__pycache__/plan.pyc",
    "ansible/inventory.yml",
    "ansible/web-tokens.toml",
    "ansible/playbook.log",
)
WRITE = f"for one in {' '.join(WRITTEN)}; do mkdir -p $(dirname $one) && touch $one || exit 7; done"


@pytest.fixture
def clone():
    # Other users cannot enter the directories of pytest.
    with tempfile.TemporaryDirectory(prefix="Anna's clone ") as name:
        path = Path(name)
        shutil.copy(ROOT / "scripts/for_owner.sh", path)
        for one in (path, path / "ansible", path / "installer"):
            one.mkdir(exist_ok=True)
            os.chown(one, OWNER, OWNER)
        yield path


def run(clone, script, user):
    return subprocess.run(
        ["sh", "for_owner.sh", ".venv-boards", "sh", "-c", script],
        cwd=clone,
        env={"PATH": "/usr/bin:/bin", "HOME": str(clone)},
        user=user,
        group=user,
        start_new_session=True,
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.parametrize(("end", "code"), [("exit 0", 0), ("exit 3", 3), ("kill -INT 0", 130)])
def test_the_owner_can_replace_what_root_has_written(clone, end, code):
    assert run(clone, f"{WRITE}; mkdir .ansible; : >secret; {end}", 0).returncode == code
    done = run(clone, f"{WRITE}; : >.ansible/tmp", OWNER)
    assert (done.returncode, done.stderr) == (0, "")
    assert (clone / "secret").stat().st_uid == 0


def test_the_printed_command_repairs_a_damaged_clone(clone):
    subprocess.run(WRITE, shell=True, cwd=clone, check=True)
    assert run(clone, "true", OWNER).stderr == ""
    done = run(clone, WRITE, OWNER)
    assert done.returncode == 7
    subprocess.run(done.stderr.partition("    sudo ")[2], shell=True, check=True)
    assert run(clone, WRITE, OWNER).returncode == 0
