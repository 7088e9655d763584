"""The real-time page blames no node for its own delay, and calls the nodes by their names."""

import pytest
from playwright.sync_api import expect

from tests.integration.playground.visitor import expect_healthy, headline

pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.soak]

STALL = """() => { setTimeout(() => {
  for (const end = performance.now() + 6000; performance.now() < end;);
}); }"""
ADDRESS = "tcp://10.0.0.2:7201"


def test_a_late_gateway_is_not_the_fault_of_a_node(visit):
    page = visit().page
    expect_healthy(page)
    (gateway,) = [one for one in page.workers if one.url.endswith("gateway-worker.js")]
    gateway.evaluate(STALL)
    expect(page.get_by_role("region", name="Try it")).to_contain_text("This page is late")
    assert "pi1 does not answer" not in page.inner_text("body")
    expect(headline(page)).to_contain_text("leads")


def test_errors_name_the_nodes_and_values_stay_as_they_are(visit):
    visitor = visit()
    page = visitor.page
    expect_healthy(page)
    assert visitor.run("return put('address', argument)", ADDRESS)
    expect(page.locator(".keys")).to_contain_text(ADDRESS)
    answer = visitor.run("""
      for (const id of nodeIds) kill(id, 60000);
      return send('POST', '/client/submit', { op: 'get', key: 'address' }, 15000);""")
    assert "pi2" in answer["json"]["detail"]
    assert "tcp:" not in answer["json"]["detail"]
    assert "tcp:" not in page.inner_text("body").replace(ADDRESS, "", 1)
