"""Searches for what finds a mutant: first seeds of the simulator, then the tests."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass

from tests import ROOT
from tests.correctness.mutants.catalogue import mutant_named
from tests.correctness.mutants.mutant import COORDINATION
from tests.correctness.mutants.plugin import VARIABLE
from tests.support.plain_pytest import ALL_TESTS

SEED_COUNT = 40
# Runs with watches, leases and locks are short.
COORDINATION_SEED_COUNT = 100
TESTS = (
    "tests/unit/raft",
    "tests/unit/node",
    "tests/unit/daemon/test_overload.py",
    "tests/unit/daemon/test_restart.py",
    "tests/unit/daemon/test_rights.py",
    "tests/correctness/claims",
    "tests/correctness/scenarios",
    "tests/unit/storage",
    "tests/unit/kv",
    "tests/unit/fsck",
    "tests/unit/client/core/test_lists.py",
    "tests/unit/verification/sim/test_renewals.py",
    "tests/unit/verification/sim/test_reference_state.py",
)
# In processor time, which other programs do not use up. A seed takes one or two seconds with the
# correct code. One that takes this long never ends.
SEED_LIMIT_S = 20
# A process that takes longer is an error, not a catch.
LIMIT_S = 900
NEVER_ENDS = "a run that never ends"
# What Python raises if a mutant no longer fits the code. The place tells nothing: a call of a
# wrapper with the wrong arguments fails in the caller. So a test must catch a bug by an assertion.
MISFIT = re.compile(r"\b(Type|Attribute|Name|UnboundLocal|Import)Error\b.*|values to unpack.*")
PROGRAM = """\
import signal, sys
from raftpi.verification.sim.run import run_seed
from tests.correctness.mutants.catalogue import mutant_named
mutant = mutant_named(sys.argv[1])
mutant.infect()
for seed in map(int, sys.argv[2].split(",")):
    signal.setitimer(signal.ITIMER_PROF, float(sys.argv[3]))
    report = run_seed(seed, mutant.runs)
    if report.failed:
        print(seed, report.signature)
        print(report.text, file=sys.stderr)
        break
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Catch:
    """What found the mutant: "seed 17", the name of a test, or "" if nothing did."""

    by: str
    signature: str
    seed_count: int
    took_s: float


def seeds_for(name: str) -> range:
    """Return the seeds that search for this mutant."""
    is_short = mutant_named(name).kind == COORDINATION
    return range(COORDINATION_SEED_COUNT if is_short else SEED_COUNT)


def hunt_with_seeds(name: str, seeds: Sequence[int]) -> Catch:
    """Run these seeds in a process with the bug until one finds a violation."""
    began_s = time.monotonic()
    listed = ",".join(map(str, seeds))
    done = _run([sys.executable, "-c", PROGRAM, name, listed, str(SEED_LIMIT_S)])
    took_s = time.monotonic() - began_s
    if done.returncode == -signal.SIGPROF:
        return Catch(by=NEVER_ENDS, signature="", seed_count=len(seeds), took_s=took_s)
    if done.returncode != 0:
        raise AssertionError(f"the hunt for {name} failed:\n{done.stderr[-3000:]}")
    _check_fits(name, done.stderr)
    seed, _, signature = done.stdout.strip().partition(" ")
    if not seed:
        return Catch(by="", signature="", seed_count=len(seeds), took_s=took_s)
    count = list(seeds).index(int(seed)) + 1
    return Catch(by=f"seed {seed}", signature=signature, seed_count=count, took_s=took_s)


def hunt_with_tests(name: str, tests: Sequence[str] = TESTS) -> Catch:
    """Run tests in a process with the bug until one fails."""
    began_s = time.monotonic()
    words = [sys.executable, "-m", "pytest", "-x", "-q", "-p", "tests.correctness.mutants.plugin"]
    # Most of these tests take less time than loading plugins that they do not use.
    variables = {VARIABLE: name, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = _run([*words, "-p", "no:cacheprovider", "-m", ALL_TESTS, *tests], variables)
    _check_fits(
        name,
        "\n".join(re.findall(r"^(?:E |INTERNALERROR>).*", done.stdout + done.stderr, re.MULTILINE)),
    )
    found = re.search(r"^(?:FAILED|ERROR) (\S+)", done.stdout, re.MULTILINE)
    return Catch(
        by=found[1] if found else "",
        signature="a test",
        seed_count=0,
        took_s=time.monotonic() - began_s,
    )


def _check_fits(name: str, errors: str) -> None:
    """Raise AssertionError if these errors come from the mutant itself, not from its bug."""
    if found := MISFIT.search(errors):
        raise AssertionError(f"the mutant {name} is broken: {found[0]}")


def _run(
    words: Sequence[str], variables: dict[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        words,
        cwd=ROOT,
        env={**os.environ, **(variables or {}), "PYTHONPATH": str(ROOT)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
