"""How much a first visit transfers, and how long a start and a write take."""

import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from statistics import median
from time import perf_counter

import pytest

from tests import ROOT
from tests.integration.compatibility.versions import release_from_history
from tests.integration.playground.conftest import StaticServer, serving
from tests.integration.playground.visitor import Visitor, expect_healthy, expect_leader

pytestmark = [pytest.mark.slow, pytest.mark.alone]

FIRST_LOAD_BYTES = 16_000_000
FIRST_LOAD_S, RELOAD_S, PUT_MS = 5, 4, 20
VISIT_COUNT = 7
# A release that meets these limits, and by what factor the medians of two sites may differ.
REFERENCE, TOLERANCE = "e4dc36eb", 1.25
MEDIAN_MS = """
const times = [];
for (let number = 0; number < 100; number++) {
  const begin = performance.now();
  await put(`speed/${number}`, 'x');
  times.push(performance.now() - begin);
}
return times.sort((a, b) => a - b)[50];
"""


def test_a_first_visit_stays_within_its_size(
    visit: Callable[..., Visitor], server: StaticServer
) -> None:
    expect_leader(visit().page)
    assert 0 < server.sent_bytes < FIRST_LOAD_BYTES


def measure(name: str, visit: Callable[..., Visitor]) -> tuple[float, float, float]:
    begin_s = perf_counter()
    visitor = visit()
    expect_leader(visitor.page)
    first_s = perf_counter() - begin_s
    expect_healthy(visitor.page)
    put_ms = visitor.run(MEDIAN_MS)
    begin_s = perf_counter()
    visitor.page.reload()
    expect_leader(visitor.page)
    reload_s = perf_counter() - begin_s
    visitor.page.goto("about:blank")
    print(f"\n{name}: first load {first_s:.1f} s; reload {reload_s:.1f} s; put {put_ms:.1f} ms")
    return first_s, reload_s, put_ms


@pytest.fixture
def reference(tmp_path: Path) -> Iterator[StaticServer]:
    """Yield a server with the site of `REFERENCE`."""
    release_from_history(REFERENCE, tmp_path, part=".")
    shutil.copytree(ROOT / "build/playground", tmp_path / "build/playground")  # the downloads
    subprocess.run([sys.executable, "-m", "playground.build"], cwd=tmp_path, check=True)
    with serving(tmp_path / "dist/playground") as server:
        yield server


# The limits are for two cores without other work. On a virtual machine, the work of other guests
# can double the times for hours. If no visit meets the limits, the ratio to the reference decides.
@pytest.mark.soak
def test_the_page_meets_its_limits_or_is_as_fast_as_a_release_that_does(
    reference: StaticServer, visit: Callable[..., Visitor], capsys: pytest.CaptureFixture[str]
) -> None:
    ratios = []
    with capsys.disabled():
        for _ in range(VISIT_COUNT):
            first_s, reload_s, put_ms = times = measure("this version", visit)
            if first_s < FIRST_LOAD_S and reload_s < RELOAD_S and put_ms < PUT_MS:
                return
            before = measure(REFERENCE, partial(visit, reference.url))
            ratios.append([new / old for new, old in zip(times, before, strict=True)])
        medians = [round(median(column), 2) for column in zip(*ratios, strict=True)]
        print(f"\nNo visit has met the limits. The ratios to {REFERENCE} are {medians}.")
    assert max(medians) < TOLERANCE
