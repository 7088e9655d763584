"""Plain `pytest` in a small second clone, while the installed raftpi is another one."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests import ROOT
from tests.support.plain_pytest import ALL_TESTS

TESTS = """
import subprocess, sys, pytest, raftpi

def test_quick():
    assert raftpi.IS_THIS_TREE
    subprocess.run([sys.executable, "-c", "from raftpi import IS_THIS_TREE"], cwd="/", check=True)

@pytest.mark.slow
def test_slow(): pass

@pytest.mark.root
def test_root(): pass

@pytest.mark.soak
def test_soak(): pass
"""


@pytest.fixture
def clone(tmp_path):
    for name in ("tests/support", "raftpi"):
        (tmp_path / name).mkdir(parents=True)
    for name in ("pyproject.toml", "tests/__init__.py", "tests/support/plain_pytest.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "raftpi/__init__.py").write_text("IS_THIS_TREE = True")
    (tmp_path / "tests/test_a.py").write_text(TESTS)
    return tmp_path


def run_pytest(clone, *words):
    return subprocess.run(
        [sys.executable, "-P", "-m", "pytest", "-v", *words],
        cwd=clone,
        env={"PATH": os.defpath, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
    )


@pytest.mark.parametrize(
    ("words", "passed"),
    [
        ([], "quick"),
        (["tests"], "quick"),
        (["tests/test_a.py"], "quick slow root soak"),
        (["tests/test_a.py::test_slow"], "slow"),
        (["-m", "not slow", "tests/test_a.py"], "quick root soak"),
        (["-m", ALL_TESTS], "quick slow root soak"),
    ],
)
def test_which_tests_run(clone, words, passed):
    done = run_pytest(clone, *words)
    assert re.findall(r"::test_(\w+) PASSED", done.stdout) == passed.split(), done


def test_a_missing_package_is_named_last_with_its_remedy(clone):
    settings = clone / "pyproject.toml"
    settings.write_text(settings.read_text().replace('"hypothesis>=', '"not-installed>='))
    (clone / "tests/conftest.py").write_text("import not_installed")
    *_, missing, remedy = run_pytest(clone).stderr.splitlines()
    assert "not-installed" in missing
    assert remedy.endswith("pip install -c constraints.txt -e '.[firmware,test]'")
