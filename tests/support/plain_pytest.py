"""Let plain `pytest` run the quick tests of this working tree, and name missing packages.

pyproject.toml loads this plugin before any conftest.py, so it may import no other test package.
"""

import atexit
import os
import re
import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path

import pytest

from tests import ROOT

NOT_QUICK = ("slow", "root", "soak")
# For `-m`. pytest cannot tell an empty expression from none.
ALL_TESTS = "slow or not slow"


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests() -> None:
    if "PYTEST_XDIST_WORKER" in os.environ:
        return  # the main process has done this
    if missing := missing_packages():
        text = (
            f"The tests need packages that are missing: {', '.join(missing)}.\n"
            "In the clone, run: pip install -c constraints.txt -e '.[firmware,test]'"
        )
        # After an ImportError in a conftest.py, pytest calls no hook that could print this last.
        atexit.register(print, text, file=sys.__stderr__)
    if not children_import_this_tree():
        paths = [str(ROOT), os.environ.get("PYTHONPATH")]
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, paths))


def missing_packages() -> list[str]:
    """Return the packages for tests that are not installed."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = project["optional-dependencies"]
    required = [*project["dependencies"], *extras["firmware"], *extras["test"]]
    names = {re.match(r"[\w.-]+", text)[0] for text in required}
    return sorted(name for name in names if not any(metadata.distributions(name=name)))


def children_import_this_tree() -> bool:
    """Return False if they would get a copy, as after `pip install .`, or another clone."""
    words = [sys.executable, "-P", "-c", "import raftpi; print(raftpi.__path__[0])"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    return Path(done.stdout.strip()) == ROOT / "raftpi"


def pytest_report_header(config: pytest.Config) -> str | None:
    if config.option.markexpr:
        return None
    return "Tests that are slow or need root run only if you name their file, or use -m."


# Last, because a conftest.py may add markers.
@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(
    session: pytest.Session, config: pytest.Config, items: list[pytest.Item]
) -> None:
    """Without `-m`, keep the quick tests, and all tests of the files that were named."""
    if config.option.markexpr:
        return
    kept = []
    deselected = []
    for item in items:
        is_quick = not any(item.get_closest_marker(name) for name in NOT_QUICK)
        if is_quick or session.isinitpath(item.path):
            kept.append(item)
        else:
            deselected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = kept
