"""The parts of `.ci/run`, `make soak` and `make service`."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests import ROOT
from tests.project.make.test_other_laptops import add_program

MAKE = shutil.which("make")


@pytest.fixture
def run(tmp_path):
    """Run a command for which `make` only prints its arguments, and fails for one target."""
    add_program(tmp_path / "make", 'echo "made $* SOAK=$SOAK"; [ "$1" != "$FAILING" ]')
    return lambda *words, failing="": subprocess.run(
        words,
        cwd=ROOT,
        env={"PATH": f"{tmp_path}:{os.environ['PATH']}", "FAILING": failing},
        capture_output=True,
        text=True,
    )


def results(done):
    """Return the result of each part in the table of times."""
    table = done.stdout.partition("== times")[2]
    return dict(re.findall(r"^(\S+) +(\w+) +\d+ min \d\d s$", table, re.MULTILINE))


@pytest.mark.parametrize("failing", ["", "test", "images", "test-slow"])
def test_ci_runs_all_tests_also_after_a_failure_and_fails_at_the_end(run, failing):
    done = run("bash", ".ci/run", failing=failing)
    targets = set(re.findall(r"^(test[a-z-]*):.*##", (ROOT / "Makefile").read_text(), re.MULTILINE))
    parts = targets - {"test-programs", "test-zero"} | {"images", "lint-workflow"}
    assert results(done) == {part: "FAILED" if part == failing else "passed" for part in parts}
    assert all(f"made {part} " in done.stdout for part in parts)
    assert done.returncode == (1 if failing else 0)


def test_ci_runs_only_the_named_parts(run):
    assert list(results(run("bash", ".ci/run", "test-gpio", "test"))) == ["test-gpio", "test"]


@pytest.mark.parametrize("name", ["slow", "", "*", "test images"])
def test_ci_refuses_an_unknown_part_before_it_does_anything(run, name):
    done = run("bash", ".ci/run", "test", name)
    assert (done.returncode, done.stdout) == (2, "")
    assert "test-slow" in done.stderr


def test_soak_goes_on_after_a_failure_and_passes_its_size_on(run):
    done = run(MAKE, "soak", "SOAK=full", failing="soak-parallel")
    assert "made soak-kubernetes SOAK=full" in done.stdout
    assert done.returncode != 0


@pytest.mark.slow
def test_each_soak_test_on_boards_is_in_one_part_of_service(run):
    commands = run(MAKE, "--dry-run", *results(run(MAKE, "service"))).stdout
    collected = run(
        sys.executable, "-m", "pytest", "--co", "-q", "-m", "soak and boards", "tests/deployment"
    )
    assert collected.returncode == 0, collected.stdout
    files = set(re.findall(r"^(\S+\.py)::", collected.stdout, re.MULTILINE))
    assert sorted(re.findall(r"tests/\S+\.py", commands)) == sorted(files)
