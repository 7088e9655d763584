"""Whatever a decoder is given, it returns or raises an error that it documents.

`FUZZ_S=10 pytest -m soak tests/correctness/fuzz` gives each long run ten seconds.
"""

import os
import re
import time
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random

import pytest

from tests import ROOT
from tests.correctness.fuzz.decoders import DECODERS
from tests.support.soak import soak_size

SOAK_S = float(os.environ.get("FUZZ_S") or soak_size(3, full=600))
QUICK_COUNT = 150
# For those that take milliseconds.
QUICK_COUNT_OF = {name: 30 for name in DECODERS if name.startswith(("directory-", "command-line"))}


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def feed(name: str, seed: int) -> None:
    """Give a decoder the input of this seed."""
    decoder, rng = DECODERS[name], Random(seed)
    given = decoder.alter(rng, rng.choice(decoder.samples))
    try:
        with suppress(*decoder.errors):
            decoder.decode(given)
    except Exception as error:
        error.add_note(f"feed({name!r}, {seed}) gave it {given!r:.2000}")
        raise


@pytest.mark.parametrize("name", DECODERS)
def test_the_samples_are_valid(name: str) -> None:
    for sample in DECODERS[name].samples:
        DECODERS[name].decode(sample)


@pytest.mark.parametrize("name", DECODERS)
def test_a_few_altered_inputs(name: str) -> None:
    for seed in range(QUICK_COUNT_OF.get(name, QUICK_COUNT)):
        feed(name, seed)


@pytest.mark.soak
@pytest.mark.limit_s(SOAK_S + 60)
@pytest.mark.parametrize("name", DECODERS)
def test_altered_inputs_for_a_longer_time(name: str) -> None:
    until_s = time.monotonic() + SOAK_S
    for seed in count():
        feed(name, seed)
        if time.monotonic() > until_s:
            break


def test_every_function_that_unpacks_or_parses_is_in_the_table() -> None:
    defined = {
        ".".join((*path.relative_to(ROOT).with_suffix("").parts, name)).replace(".__init__", "")
        for path in (ROOT / "raftpi").rglob("*.py")
        for name in re.findall(r"(?m)^def ((?:unpack|parse)_\w+)", path.read_text(encoding="utf-8"))
    }
    covered = {
        f"{function.__module__}.{function.__name__}"
        for decoder in DECODERS.values()
        for function in (decoder.decode, *decoder.covers)
    }
    assert "raftpi.command.unpack_command" in defined
    assert defined - covered == set(), "add a row to tests/correctness/fuzz/decoders.py"
