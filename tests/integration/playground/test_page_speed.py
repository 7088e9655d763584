"""How much a first visit transfers, and how long a start and a write take."""

from collections.abc import Callable
from functools import partial
from time import perf_counter

import pytest

from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.speed import Times, check_speed
from tests.integration.playground.visitor import Visitor, expect_healthy, expect_leader

pytestmark = [pytest.mark.slow, pytest.mark.alone]

FIRST_LOAD_BYTES = 16_000_000
LIMITS = {"first_load_s": 5, "reload_s": 4, "put_ms": 20}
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


def measure(visit: Callable[..., Visitor], url: str) -> Times:
    begin_s = perf_counter()
    visitor = visit(url)
    expect_leader(visitor.page)
    first_s = perf_counter() - begin_s
    expect_healthy(visitor.page)
    put_ms = visitor.run(MEDIAN_MS)
    begin_s = perf_counter()
    visitor.page.reload()
    expect_leader(visitor.page)
    reload_s = perf_counter() - begin_s
    visitor.close()
    return {"first_load_s": first_s, "reload_s": reload_s, "put_ms": put_ms}


@pytest.mark.soak
def test_the_page_meets_its_limits_or_is_as_fast_as_a_release_that_does(
    visit: Callable[..., Visitor], server: StaticServer, capsys: pytest.CaptureFixture[str]
) -> None:
    with capsys.disabled():
        check_speed(partial(measure, visit), server.url, LIMITS)
