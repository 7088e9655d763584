"""Every known bug is found when it is put back; `make mutants` searches for all of them again."""

from pathlib import Path

import pytest

from raftpi.verification.sim.run import run_seed
from tests.correctness.mutants import details, hunt, table
from tests.correctness.mutants.catalogue import CATALOGUE
from tests.correctness.mutants.caught import CAUGHT
from tests.correctness.mutants.hunt import hunt_with_seeds, hunt_with_tests
from tests.support.soak import soak_except

SEED = "seed "
# Each change of a node or of the client changes the runs, and only one run in fifty finds some of
# the bugs. So this many seeds are tried if the stored one finds nothing.
OTHER_SEED_COUNT = 400
# Of each kind of bug, one that the simulator finds and one that a test finds.
EXAMPLES = {(CATALOGUE[name].kind, by.startswith(SEED)): name for name, by in CAUGHT.items()}


def test_every_mutant_is_caught_by_something() -> None:
    assert sorted(CAUGHT) == sorted(CATALOGUE)


@pytest.mark.parametrize("name", details.CHANGES)
def test_the_text_that_a_mutant_replaces_is_still_in_the_code(name: str) -> None:
    function, *texts = details.CHANGES[name]
    assert details.changed_code(function, *texts).co_name == function.__name__


@pytest.mark.slow
@pytest.mark.parametrize("name", soak_except(EXAMPLES.values(), sorted(CAUGHT)))
def test_what_caught_a_mutant_still_does(name: str) -> None:
    stored = CAUGHT[name]
    if not stored.startswith(SEED):
        assert hunt_with_tests(name, [stored]).by == stored
        return
    by = hunt_with_seeds(name, [int(stored.removeprefix(SEED)), *range(OTHER_SEED_COUNT)]).by
    assert by
    if by not in (stored, hunt.NEVER_ENDS):
        print(f"{name} is now found by {by}. Store that in caught.py to save time.")
        report = run_seed(int(by.removeprefix(SEED)), CATALOGUE[name].runs)
        assert not report.failed, f"{by} also fails without the bug: {report.text}"


@pytest.mark.parametrize(
    ("run", "by"),
    [("while True: pass", hunt.NEVER_ENDS), ("import time; time.sleep(0.4)", "")],
    ids=["computes", "waits"],
)
def test_only_processor_time_shows_that_a_run_never_ends(
    run: str, by: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = hunt.PROGRAM.partition("report = ")[0] + f"{run}\nimport os; os._exit(0)"
    monkeypatch.setattr(hunt, "PROGRAM", program)
    monkeypatch.setattr(hunt, "SEED_LIMIT_S", 0.2)
    assert hunt_with_seeds("commit_falls", [0]).by == by


def test_the_table_says_of_each_mutant_what_finds_it() -> None:
    rows = table.table().splitlines()[2:]
    assert len(rows) == len(CATALOGUE)
    assert "| append acknowledged before the sync | D | the simulator |" in rows
    assert "| real and pre-vote replies confused | S | `test_a_pre_vote_is_no_vote` |" in rows


@pytest.mark.slow
def test_a_wrapper_that_no_longer_fits_is_not_counted_as_caught(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    misfit = "from raftpi.raft.driver import Driver; Driver.step = lambda self: None"
    monkeypatch.setattr(hunt, "PROGRAM", hunt.PROGRAM.replace("mutant.infect()", misfit))
    with pytest.raises(AssertionError, match="is broken: TypeError"):
        hunt_with_seeds("commit_falls", [0])
    test = tmp_path / "test_misfit.py"
    test.write_text(f"{misfit}\ndef test_step(): Driver.step(None, None, 0)")
    with pytest.raises(AssertionError, match="is broken: TypeError"):
        hunt_with_tests("commit_falls", [str(test)])
