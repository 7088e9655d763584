"""`raftpi search`: what it prints, and how it ends."""

import json
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.verification.search.scenarios import SCENARIOS
from tests.unit.verification.search import bugs


def test_without_a_name_it_lists_the_worlds(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["search"]) == 0
    out = capsys.readouterr().out
    assert all(f"  {name} " in out for name in SCENARIOS)


def test_a_world_without_a_fault_ends_with_0(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["search", "growth", "--limit", "100"]) == 0
    out, err = capsys.readouterr()
    assert out.startswith("growth: stopped after 1")
    assert out.endswith(": no violation\n")
    assert err == ""


def test_a_fault_ends_with_1_and_is_recorded(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    bugs.vote_without_request(monkeypatch)
    path = tmp_path / "fault.json"
    assert main(["search", "replacement-transfer", "growth", "--record", str(path)]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert "without entry" in lines[0]
    assert lines[-1].startswith("  pi")
    document = json.loads(path.read_text(encoding="utf-8"))
    assert len(document["steps"]) == len(lines)
    assert document["title"] == SCENARIOS["replacement-transfer"].description


def test_walks_say_the_same_for_the_same_seed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["search", "--walk", "1", "2", "--steps", "300"]) == 0
    first = capsys.readouterr().out
    assert first.startswith("anything, seed 1: 3")
    assert main(["search", "anything", "--walk", "1", "2", "--steps", "300"]) == 0
    assert capsys.readouterr().out == first


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["weather"], "no scenario 'weather'"),
        (["anything"], "--limit STATES"),
        (["--walk", "x"], "--walk"),
    ],
)
def test_a_wrong_use_ends_with_2_and_says_what_is_wrong(
    capsys: pytest.CaptureFixture[str], words: list[str], said: str
) -> None:
    assert main(["search", *words]) == 2
    assert said in capsys.readouterr().err
