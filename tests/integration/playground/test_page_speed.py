"""How much a first visit transfers, and how long a start and a write take."""

from collections.abc import Callable
from time import perf_counter

import pytest

from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.visitor import Visitor, expect_healthy, expect_leader

pytestmark = [pytest.mark.slow, pytest.mark.alone]

FIRST_LOAD_BYTES = 16_000_000
FIRST_LOAD_S, RELOAD_S, PUT_MS = 5, 4, 20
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


# These times are for two cores without other work, which CI does not promise.
@pytest.mark.soak
def test_the_figures_in_the_readme(
    visit: Callable[..., Visitor], server: StaticServer, capsys: pytest.CaptureFixture[str]
) -> None:
    begin_s = perf_counter()
    visitor = visit()
    expect_leader(visitor.page)
    first_s = perf_counter() - begin_s
    first_bytes = server.sent_bytes
    expect_healthy(visitor.page)
    put_ms = visitor.run(MEDIAN_MS)
    begin_s = perf_counter()
    visitor.page.reload()
    expect_leader(visitor.page)
    reload_s = perf_counter() - begin_s
    with capsys.disabled():
        print(
            f"\nfirst load {first_bytes / 1e6:.1f} MB, {first_s:.1f} s; reload {reload_s:.1f} s; "
            f"put {put_ms:.1f} ms"
        )
    assert first_s < FIRST_LOAD_S
    assert reload_s < RELOAD_S
    assert put_ms < PUT_MS
