"""`make lint` checks new JavaScript, and says so if it cannot."""

import os
import shutil
import subprocess

import pytest

from tests import ROOT
from tests.support.programs import need


def check(folder, **environment):
    command = [need("sh"), "scripts/biome.sh", "check", "--error-on-warnings"]
    environment = os.environ | environment
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


@pytest.mark.parametrize(("ci", "code", "text"), [("", 0, "Skipping"), ("true", 1, "")])
def test_without_node_the_check_is_skipped_but_fails_in_ci(tmp_path, ci, code, text):
    (tmp_path / "sh").symlink_to(need("sh"))
    result = check(ROOT, PATH=str(tmp_path), CI=ci)
    assert (result.returncode, result.stdout[:8]) == (code, text)
    assert "Node.js 26 or newer, with npm, is missing" in result.stderr


@pytest.mark.slow
def test_errors_and_format_are_checked_only_in_new_files(tmp_path):
    need("npm", "Install Node.js 26.")
    assert check(ROOT).returncode == 0
    for name in ("scripts", "build"):
        (tmp_path / name).symlink_to(ROOT / name)
    for name in ("biome.jsonc", ".gitignore"):
        shutil.copy(ROOT / name, tmp_path)
    static = tmp_path / "raftpi" / "web" / "static"
    static.mkdir(parents=True)
    (static / "keys.js").write_text("export const old   =   missing;\n")
    for text, code in (("1", 0), ("  1", 1), ("missing", 1)):
        (static / "new.js").write_text(f"export const one = {text};\n")
        assert check(tmp_path).returncode == code, text
