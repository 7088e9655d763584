"""The drills of the dashboard, in the page."""

from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from raftpi.chaos.plan import CATALOGUE
from tests.integration.browser.dashboard import Dashboard
from tests.integration.playground.visitor import Visitor, expect_healthy, expect_leader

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


@pytest.mark.soak
def test_a_slow_network_moves_the_leader_with_the_timing_of_wifi(visit) -> None:
    visitor = visit()
    page, dashboard = visitor.page, Dashboard(visitor)
    page.evaluate("localStorage.setItem('raftpi playground', JSON.stringify({ timing: 'wifi' }))")
    page.reload()
    expect_healthy(page)
    leader = expect_leader(page)
    dashboard.choose("slow-network", seconds=5)
    page.get_by_role("button", name="Inject fault").click()
    dashboard.expect_passed()
    expect(dashboard.drill).to_contain_text("delayed by 3200 ms")
    expect_leader(page, but_not=leader)
    expect(page.locator("raft-health")).to_contain_text("healthy")
