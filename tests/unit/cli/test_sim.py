"""`raftpi sim`: output and exit codes."""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from raftpi.cli.commands import sim as command
from raftpi.cli.main import main
from raftpi.verification.sim.node_driver import CodeUnderTest
from raftpi.verification.sim.plan import PlanOverrides
from raftpi.verification.sim.run import RunReport, run_seed
from tests.unit.verification.sim.broken import FALLEN

SHORT = ("--clients", "1", "--faults", "0.5")


def test_one_seed_prints_its_trace_and_ends_with_0(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["sim", "--seed", "3", *SHORT]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith("seed 3: ")
    assert any(re.fullmatch(r" +\d+\.\d{6}  pi\d +leads term 2", line) for line in lines)
    assert lines[-2] == "seed 3: no violation"
    assert re.fullmatch(
        r"[\d.]+ simulated seconds, \d+ events, \d+ operations, \d+ entries committed; "
        r"trace [0-9a-f]{16}",
        lines[-1],
    )


def test_the_trace_depends_only_on_the_seed(
    capsys: pytest.CaptureFixture[str], tmp_path: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert main(["sim", "--seed", "7", "--verbose", *SHORT]) == 0
    first = capsys.readouterr().out
    monkeypatch.chdir(str(tmp_path))
    assert main(["sim", "--seed", "7", "--verbose", *SHORT]) == 0
    assert capsys.readouterr().out == first
    assert str(tmp_path) not in first
    assert "0x" not in first
    assert "client 1 asks to" in first
    assert ": Heartbeat term=" in first


def test_quiet_prints_only_the_result(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["sim", "--seed", "3", "--quiet", *SHORT]) == 0
    assert len(capsys.readouterr().out.splitlines()) == 2


def test_a_run_can_be_recorded(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    path = tmp_path / "run.json"
    assert main(["sim", "--seed", "3", "--quiet", "--record", str(path), *SHORT]) == 0
    document = json.loads(path.read_text(encoding="utf-8"))
    assert document["title"] == "raftpi sim --seed 3 --clients 1 --faults 0.5"
    last = capsys.readouterr().out.splitlines()[-1]
    assert last == f"recorded {len(document['steps'])} steps in {path}"


def test_a_long_recording_says_what_is_missing(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftpi.verification.recording.MAX_STEP_COUNT", 100)
    path = tmp_path / "run.json"
    assert main(["sim", "--seed", "3", "--quiet", "--record", str(path), *SHORT]) == 0
    omitted = json.loads(path.read_text(encoding="utf-8"))["omitted"]
    last = capsys.readouterr().out.splitlines()[-1]
    assert last == f"recorded the last 101 steps in {path}, without the first {omitted}"


def test_many_seeds_print_one_summary(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["sim", "--seeds", "2", "--from", "3", "--jobs", "1", *SHORT]) == 0
    out, err = capsys.readouterr()
    assert out.startswith("2 seeds from 3, ")
    assert out.endswith(": no violations\n")
    assert err == ""


def broken_run(
    seed: int, overrides: PlanOverrides | None = None, *, on_line: Any = None, **_options: object
) -> RunReport:
    return run_seed(seed, overrides, code=FALLEN, on_line=on_line)


def broken_runs(
    seeds: Sequence[int],
    overrides: PlanOverrides,
    *,
    jobs: int,
    code: CodeUnderTest | None = None,
) -> Iterator[RunReport]:
    for seed in seeds:
        yield broken_run(seed, overrides)


@pytest.fixture
def falls(monkeypatch: pytest.MonkeyPatch) -> int:
    """Let the command run a node with a bug, and return a seed that fails."""
    monkeypatch.setattr(command, "run_seed", broken_run)
    monkeypatch.setattr(command, "run_seeds", broken_runs)
    monkeypatch.setattr("raftpi.verification.sim.run.run_seed", broken_run)
    for seed in range(20):
        if broken_run(seed).failed:
            return seed
    raise AssertionError("no seed fails")


def test_a_violation_ends_with_1_and_names_the_command_that_replays_it(
    capsys: pytest.CaptureFixture[str], falls: int
) -> None:
    assert main(["sim", "--seed", str(falls)]) == 1
    out = capsys.readouterr().out
    assert "VIOLATED KeyError: 'a bug of 1 kind'" in out
    assert f"replay it with: raftpi sim --seed {falls}\n" in out
    assert main(["sim", "--seeds", "1", "--from", str(falls), "--jobs", "1"]) == 1
    out = capsys.readouterr().out
    assert ": 1 violation\n" in out
    assert f"replay it with: raftpi sim --seed {falls}\n" in out


@pytest.mark.soak
def test_shrink_prints_a_smaller_command_that_fails(
    capsys: pytest.CaptureFixture[str], falls: int
) -> None:
    assert main(["sim", "--seed", str(falls), "--quiet", "--shrink"]) == 1
    last = capsys.readouterr().out.splitlines()[-1]
    assert last.startswith(f"replay it with: raftpi sim --seed {falls} --without ")
    assert main(last.removeprefix("replay it with: raftpi ").split()) == 1


def test_json_is_one_document(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["sim", "--seed", "3", "--json", *SHORT]) == 0
    assert json.loads(capsys.readouterr().out) == {"runs": 1, "failed": []}


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ([], "--seed N"),
        (["--seed", "1", "--seeds", "2"], "not allowed with"),
        (["--seed", "1", "--without", "weather"], "no kind of fault"),
        (["--seed", "1", "--boards", "12"], "1 to 9 boards"),
        (["--seeds", "2", "--record", "run.json"], "--record needs --seed"),
        (["--seed", "x"], "--seed must be a whole number, not 'x'"),
    ],
)
def test_wrong_arguments_end_with_2(
    capsys: pytest.CaptureFixture[str], words: list[str], said: str
) -> None:
    assert main(["sim", *words]) == 2
    assert said in capsys.readouterr().err
