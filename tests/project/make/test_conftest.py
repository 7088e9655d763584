"""A test that hangs or patches does no harm to the next tests."""

from pathlib import Path

import pytest

from tests import ROOT

pytest_plugins = ["pytester"]

HANGING = """
import os
import threading
import conftest
import pytest

@pytest.mark.limit_s(0.2)
def test_hangs():
    try:
        threading.Event().wait(30)
    except Exception:
        pass

def test_goes_on():
    pass

@pytest.mark.limit_s(0.2)
def test_waits_an_hour_for_a_processor():
    conftest.SCHEDSTAT = os.open("an-hour-later", os.O_RDONLY)
    threading.Event().wait(0.3)
"""


@pytest.fixture(autouse=True)
def without_plugins(monkeypatch):
    """They take most of the time of pytest's start."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


@pytest.mark.limit_s(60)
def test_a_hanging_test_fails_and_the_next_one_runs(pytester: pytest.Pytester) -> None:
    pytester.makeconftest((ROOT / "tests" / "conftest.py").read_text(encoding="utf-8"))
    pytester.makeini("[pytest]\nmarkers = limit_s\n")
    (pytester.path / "an-hour-later").write_text("0 3600000000000 0")
    path: Path = pytester.makepyfile(HANGING)
    result = pytester.runpytest_subprocess(str(path))
    result.assert_outcomes(failed=1, passed=2)
    result.stdout.fnmatch_lines(["*still not done after 0.2 s*"])


PATCHING = """
from raftpi.client import find_cluster

def test_patches(monkeypatch):
    monkeypatch.setattr(find_cluster, "BOARD_CONFIG", "patched")
    import raftpi.cli.arguments.board

def test_next():
    from raftpi.cli.arguments.board import BOARD_CONFIG
    assert BOARD_CONFIG == "/etc/raftpi/raftpi.toml"
"""


@pytest.mark.slow
def test_a_module_that_is_imported_late_does_not_keep_a_patch(pytester):
    pytester.makeconftest((ROOT / "tests" / "conftest.py").read_text(encoding="utf-8"))
    pytester.makepyfile(PATCHING)
    pytester.runpytest_subprocess().assert_outcomes(passed=2)
