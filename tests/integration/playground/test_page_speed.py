"""How much a first visit transfers, and how long a start and a write take."""

from collections.abc import Callable
from time import perf_counter

import pytest

from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.visitor import Visitor, expect_healthy, expect_leader

pytestmark = [pytest.mark.slow, pytest.mark.alone]

FIRST_LOAD_BYTES = 16_000_000
FIRST_LOAD_S, RELOAD_S, PUT_MS = 5, 4, 20
VISIT_COUNT = 12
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


def measure(visit: Callable[..., Visitor]) -> tuple[float, float, float]:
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
    print(f"\nfirst load {first_s:.1f} s; reload {reload_s:.1f} s; put {put_ms:.1f} ms")
    return first_s, reload_s, put_ms


# These times are for two cores without other work. On a virtual machine, the work of other guests
# makes one visit up to 70 % slower than the next, so one visit within all limits is enough.
@pytest.mark.soak
def test_the_figures_in_the_readme(
    visit: Callable[..., Visitor], capsys: pytest.CaptureFixture[str]
) -> None:
    with capsys.disabled():
        assert any(
            first_s < FIRST_LOAD_S and reload_s < RELOAD_S and put_ms < PUT_MS
            for first_s, reload_s, put_ms in (measure(visit) for _ in range(VISIT_COUNT))
        )
