"""The same seed gives the same run; bugs are found, and their runs are shrunk."""

import subprocess
import sys
from pathlib import Path

import msgpack
import pytest

from raftpi.errors import UsageError
from raftpi.verification.sim.node_driver import CodeUnderTest
from raftpi.verification.sim.plan import KINDS, PlanOverrides, command_for
from raftpi.verification.sim.run import RunReport, run_seed, run_seeds, shrink
from raftpi.verification.sim.trace import Verbosity
from tests.correctness.mutants.mutant import COORDINATION_RUNS
from tests.project.wheel.interpreters import find_interpreters
from tests.unit.verification.sim.broken import FALLEN, HASTY, UNSYNCED

ROOT = Path(__file__).parents[4]
SEEDS = (3, 7, 10)
SHORT = PlanOverrides(clients=2, faults_us=1_000_000)
RUNS = [(seed, SHORT) for seed in SEEDS] + [(seed, COORDINATION_RUNS) for seed in (0, 8)]
PROGRAM = (
    "from raftpi.verification.sim.plan import PlanOverrides\n"
    "from raftpi.verification.sim.run import run_seed\n"
    f"print(*[run_seed(*run).digest for run in {RUNS}])\n"
)


def digests_by(python: str, hash_seed: str, *paths: str) -> str:
    """Return the hashes of the traces that another process computes."""
    environment = {"PYTHONHASHSEED": hash_seed, "PYTHONPATH": ":".join((str(ROOT), *paths))}
    done = subprocess.run(
        [python, "-c", PROGRAM], env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def first_failure(parts: CodeUnderTest, seeds: range) -> RunReport:
    for seed in seeds:
        report = run_seed(seed, code=parts)
        if report.failed:
            return report
    raise AssertionError(f"none of {len(seeds)} seeds found it")


@pytest.mark.soak
def test_the_same_seed_takes_the_same_course_whatever_the_hash_seed() -> None:
    here = " ".join(run_seed(*run).digest for run in RUNS)
    assert digests_by(sys.executable, "0") == here
    assert digests_by(sys.executable, "12345") == here


@pytest.mark.slow
def test_every_supported_python_takes_the_same_course() -> None:
    here = " ".join(run_seed(*run).digest for run in RUNS)
    for name, python in sorted(find_interpreters().items()):
        # msgpack's pure Python code is used if its extension is built for another version.
        packages = str(Path(msgpack.__file__).parents[1])
        assert digests_by(str(python), "1", packages) == here, name


@pytest.mark.slow
def test_another_seed_takes_another_course() -> None:
    assert run_seed(3, SHORT).digest != run_seed(6, SHORT).digest


def test_printing_the_trace_does_not_change_the_course() -> None:
    lines: list[str] = []
    told = run_seed(3, SHORT, on_line=lines.append, verbosity=Verbosity.ALL)
    assert told.digest == run_seed(3, SHORT).digest
    assert any("delivered: Heartbeat" in line for line in lines)
    assert any("leads term" in line for line in lines)


@pytest.mark.slow
def test_runs_in_other_processes_have_the_same_reports() -> None:
    reports = sorted(run_seeds((3, 6), SHORT, jobs=2), key=lambda report: report.seed)
    assert reports == [run_seed(seed, SHORT) for seed in (3, 6)]


@pytest.mark.parametrize("parts", [HASTY, UNSYNCED], ids=["hasty", "unsynced"])
@pytest.mark.slow
def test_bugs_are_found(parts: CodeUnderTest) -> None:
    failed = first_failure(parts, range(60))
    assert not run_seed(failed.seed).failed


@pytest.mark.soak
def test_a_failure_is_shrunk_to_one_that_fails_in_the_same_way() -> None:
    failed = first_failure(FALLEN, range(20))
    assert failed.signature.startswith("error: KeyError")
    shrunk = shrink(failed, code=FALLEN, run_limit_count=40)
    assert shrunk.report.signature == failed.signature
    assert len(shrunk.overrides.without) >= 5
    assert shrunk.overrides.clients in (0, 1)
    again = run_seed(failed.seed, shrunk.overrides, code=FALLEN)
    assert again == shrunk.report


def test_the_command_contains_all_overrides() -> None:
    adjustment = PlanOverrides(without=("kill", "power"), boards=3, clients=2, faults_us=1_500_000)
    assert command_for(9, adjustment) == (
        "raftpi sim --seed 9 --without kill,power --boards 3 --clients 2 --faults 1.5"
    )
    assert command_for(9, PlanOverrides()) == "raftpi sim --seed 9"


def test_impossible_overrides_are_refused() -> None:
    with pytest.raises(UsageError, match="no kind of fault"):
        run_seed(1, PlanOverrides(without=("weather",)))
    with pytest.raises(UsageError, match="1 to 9 boards"):
        run_seed(1, PlanOverrides(boards=10))


def test_a_run_without_fault_kinds_has_no_fault() -> None:
    lines: list[str] = []
    report = run_seed(4, PlanOverrides(without=KINDS), on_line=lines.append)
    assert not report.failed, report.text
    assert lines[3] == "befalls it: nothing"
    assert not [line for line in lines if "killed" in line or "power" in line.split("  ")[-1]]
