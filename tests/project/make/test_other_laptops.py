"""`make test` without apt, with the packages of Ubuntu, and in a clone from Git for Windows."""

import os
import shutil
import subprocess

import pytest

from tests import ROOT

pytest_plugins = ["pytester"]


def add_program(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def make_test(tmp_path):
    """Run `make test` up to the start of pytest, without apt and without GNU's nproc."""
    shutil.copy(ROOT / "Makefile", tmp_path)
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    add_program(tmp_path / ".venv/bin/python", 'echo "python $*"')
    add_program(tmp_path / "bin/getconf", "echo 4")
    for tool in ("make", "sh", "expr", "basename", "uname", "head", "mktemp", "mkdir", "mv", "rm"):
        (tmp_path / "bin" / tool).symlink_to(shutil.which(tool))
    return lambda *words: subprocess.run(
        ["make", "-o", "lint", "test", *words],
        cwd=tmp_path,
        env={"PATH": str(tmp_path / "bin")},
        capture_output=True,
        text=True,
    )


def test_pytest_starts_without_apt(make_test):
    assert "python -m pytest -rfE -n 6 " in make_test().stdout


def test_a_wrong_micropython_that_the_user_named_is_an_error(make_test):
    done = make_test("MICROPYTHON=misspelt")
    assert done.returncode == 2
    assert "misspelt is not a MicroPython" in done.stderr


@pytest.mark.parametrize("package", ["promtool", "prometheus"])
def test_promtool_comes_from_the_package_that_has_it(make_test, tmp_path, package):
    add_program(tmp_path / "bin/apt-get", "")  # which knows no mirror of Debian, as on Ubuntu
    extract = f"case $2 in {package}_*) mkdir -p usr/bin; : >usr/bin/promtool ;; esac"
    add_program(tmp_path / "bin/dpkg-deb", extract)
    assert "python -m pytest" in make_test().stdout
    assert (tmp_path / ".venv/bin/promtool").exists()


@pytest.mark.slow
def test_a_missing_program_is_named_in_the_last_lines_and_fails_in_ci(pytester, monkeypatch):
    pytester.makeconftest((ROOT / "tests/conftest.py").read_text())
    shutil.copy(ROOT / "tests/support/programs.py", pytester.path)
    pytester.makepyfile(test_it="from programs import need\ndef test_it(): need('absent')")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv("CI", raising=False)
    result = pytester.runpytest_subprocess("-ra")
    assert result.ret == 0
    assert result.outlines[-2] == "1 in test_it.py: absent is missing. Install the package absent."
    monkeypatch.setenv("CI", "true")
    pytester.runpytest_subprocess().assert_outcomes(failed=1)


def test_git_for_windows_checks_out_no_crlf(tmp_path):
    for name in (".gitattributes", "Makefile", "scripts/environment.sh"):
        shutil.copy(ROOT / name, tmp_path)
    for words in ("init -q", "add .", "checkout-index --all --prefix=clone/"):
        command = ["git", "-c", "core.autocrlf=true", *words.split()]
        subprocess.run(command, cwd=tmp_path, env={"PATH": os.environ["PATH"]}, check=True)
    for name in ("Makefile", "environment.sh"):
        assert b"\r" not in (tmp_path / "clone" / name).read_bytes()
