"""pytest finds the plugin after an installation without extras."""

import sys
from pathlib import Path

import pytest

from tests.project.docs.blocks import blocks
from tests.project.wheel.built import pip, run

pytestmark = pytest.mark.slow


@pytest.mark.soak
def test_the_lines_of_the_manual_pass(wheel: Path, fresh: Path, tmp_path: Path) -> None:
    # The pytest of Debian 12 does not run on the latest versions of Python.
    requirement = "pytest==7.2.1" if sys.version_info < (3, 12) else "pytest"
    pip("-q", "install", wheel, requirement, python=fresh)
    project = tmp_path / "project"
    project.mkdir()
    (project / "test_it.py").write_text(*blocks("docs/API.md", "python", "raftpi_cluster"))
    assert "1 passed" in run([fresh, "-m", "pytest"], cwd=project, env={})
    # raftpi is imported first, and the plugin is also named, as a project for boards does.
    (project / "conftest.py").write_text('pytest_plugins = ["raftpi.testing"]\n')
    code = "import pytest, raftpi; raise SystemExit(pytest.main(['-p', 'raftpi.testing']))"
    assert " 1 passed in " in run([fresh, "-c", code], cwd=project, env={})
