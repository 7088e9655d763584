"""The drills of the dashboard, in the page."""

from collections.abc import Callable

import pytest

from raftpi.chaos.plan import CATALOGUE
from tests.integration.playground.visitor import Visitor, expect_healthy

pytestmark = [pytest.mark.slow, pytest.mark.alone]

# The others need the same functions of a worker: a crash, faults of messages, faults of the disk.
# test_gateway_worker.py has the crash.
QUICK = ("lossy-network", "full-disk")
DRILLS = [
    pytest.param(kind.name, marks=[] if kind.name in QUICK else pytest.mark.soak)
    for kind in CATALOGUE
]
RUN = """
const started = await send('POST', '/v1/drills', { drill: argument, duration_s: 3 }, 15000);
if (started.status >= 400) return started.json;
for (;;) {
  const { json } = await send('GET', '/v1/drills/current', null, 15000);
  if (['done', 'ended'].includes(json.phase)) return json.verdict;
  await sleep(200);
}
"""


@pytest.mark.parametrize("drill", DRILLS)
def test_a_drill_passes(visit: Callable[..., Visitor], drill: str) -> None:
    visitor = visit()
    expect_healthy(visitor.page)
    result = visitor.run(RUN, drill)
    assert result["passed"], result
    assert result["acknowledged_count"] > 0
    assert result["leaderless_ms"] <= result["longest_gap_ms"]
    expect_healthy(visitor.page)
