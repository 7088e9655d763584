"""Every known bug is found when it is put back; `make mutants` searches for all of them again.

tests/unit/verification/sim/test_many_seeds.py shows that the correct code passes the same seeds.
"""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.correctness.mutants import details, hunt, table
from tests.correctness.mutants.catalogue import CATALOGUE
from tests.correctness.mutants.caught import CAUGHT
from tests.correctness.mutants.hunt import Catch, hunt_with_seeds, hunt_with_tests, seeds_for
from tests.support.soak import soak_except

SEED = "seed "
# Of each kind of bug, one that the simulator finds and one that a test finds.
EXAMPLES = {(CATALOGUE[name].kind, by.startswith(SEED)): name for name, by in CAUGHT.items()}


def test_every_mutant_is_caught_by_something() -> None:
    assert sorted(CAUGHT) == sorted(CATALOGUE)


@pytest.mark.parametrize("name", details.CHANGES)
def test_the_text_that_a_mutant_replaces_is_still_in_the_code(name: str) -> None:
    function, *texts = details.CHANGES[name]
    assert details.changed_code(function, *texts).co_name == function.__name__


@pytest.fixture(scope="module")
def catches(request: pytest.FixtureRequest) -> dict[str, Catch]:
    """Return what finds each requested mutant; one search runs on each processor."""
    # `-k` may have selected only some of them.
    tests = [one for one in request.session.items if "catches" in getattr(one, "fixturenames", ())]
    chosen = [one.callspec.params["name"] for one in tests]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        found = pool.map(hunt_again, chosen)
        return dict(zip(chosen, found, strict=True))


def hunt_again(name: str) -> Catch:
    """Search with what found the mutant last, and if it was a seed, then with the other seeds.

    The same seed may draw another run after a change of the simulator.
    """
    if CAUGHT[name].startswith(SEED):
        first = int(CAUGHT[name].removeprefix(SEED))
        return hunt_with_seeds(name, sorted(seeds_for(name), key=lambda seed: seed != first))
    return hunt_with_tests(name, [CAUGHT[name]])


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.limit_s(900)
@pytest.mark.parametrize("name", soak_except(EXAMPLES.values(), sorted(CAUGHT)))
def test_what_caught_a_mutant_still_does(name: str, catches: dict[str, Catch]) -> None:
    by = catches[name].by
    assert by if CAUGHT[name].startswith(SEED) else by == CAUGHT[name]


def test_the_table_says_of_each_mutant_what_finds_it() -> None:
    rows = table.table().splitlines()[2:]
    assert len(rows) == len(CATALOGUE)
    assert "| append acknowledged before the sync | D | the simulator |" in rows
    assert "| real and pre-vote replies confused | S | `test_a_pre_vote_is_no_vote` |" in rows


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
