"""The page shows the keys and locks live, whatever texts they have and however many there are."""

import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import Locator, expect

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.live_data import ROW_COUNT
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.gateways import kill_gateway, start_gateways
from tests.integration.browser.visit import TIMEOUT_MS
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

OpenDashboard = Callable[..., Dashboard]
HTML = "<img src=x onerror=alert(1)> & <b>bold</b>"
KEY_COUNT = 5000
SENSOR = "dashboard/sensor-"


def row(dashboard: Dashboard, table: str, name: str) -> Locator:
    """Return the row of a key or lock."""
    header = dashboard.page.get_by_role("rowheader", name=name, exact=True)
    return dashboard.page.get_by_role("region", name=table).get_by_role("row").filter(has=header)


def test_a_change_is_shown_and_marked(open_dashboard: OpenDashboard, client: Client) -> None:
    client.put("old", "1")
    dashboard = open_dashboard()
    expect(row(dashboard, "Keys", "old")).to_have_attribute("data-change", "")
    client.put("old", "2")
    client.put("fresh", HTML)
    expect(row(dashboard, "Keys", "old")).to_have_attribute("data-change", "changed")
    fresh = row(dashboard, "Keys", "fresh")
    expect(fresh).to_have_attribute("data-change", "new")
    expect(fresh.get_by_role("cell").first).to_have_text(HTML)
    expect(fresh).to_have_attribute("data-change", "")
    # The nodes stay in view beside the other panels, but do not cover this one.
    dashboard.page.evaluate("scrollTo(0, document.body.scrollHeight)")
    dashboard.page.get_by_role("heading", name="Keys").click(trial=True)
    client.delete("fresh")
    expect(fresh).to_have_attribute("data-change", "deleted")
    expect(fresh).to_have_count(0)


@pytest.mark.soak
def test_the_holder_of_a_lock_is_shown(open_dashboard: OpenDashboard, client: Client) -> None:
    dashboard = open_dashboard()
    expect(dashboard.page.get_by_text("Nobody holds a lock.")).to_be_visible()
    with client.lock("heater", value="pi1"):
        expect(row(dashboard, "Locks", "heater")).to_contain_text("pi1")
        assert not accessibility_problems(dashboard.page)
    expect(row(dashboard, "Locks", "heater")).to_have_count(0)


@pytest.mark.parametrize("closes_page", [False, True])
@pytest.mark.soak
def test_the_sensor_removes_its_key(
    open_dashboard: OpenDashboard, client: Client, closes_page: bool
) -> None:
    client.put("sensor/temperature", "of a real sensor")
    dashboard = open_dashboard()
    dashboard.page.get_by_role("button", name="Start a sensor").click()
    expect(dashboard.page.get_by_text(re.compile("^[2-9] committed"))).to_be_visible()
    assert len(client.list(SENSOR)) == 1
    if closes_page:
        dashboard.page.goto("about:blank")
    else:
        dashboard.page.get_by_role("button", name="Stop the sensor").click()
    wait_until(lambda: not client.list(SENSOR), "the key of the sensor is gone")
    assert [entry.key for entry in client.list()] == [b"sensor/temperature"]


@pytest.mark.soak
@pytest.mark.alone
def test_thousands_of_keys_do_not_slow_the_page(
    open_dashboard: OpenDashboard, client: Client
) -> None:
    def fill() -> None:
        with ThreadPoolExecutor(16) as threads:
            list(threads.map(lambda n: client.put(f"many/{n:04}", "v" * 500), range(KEY_COUNT)))

    fill()
    dashboard = open_dashboard()
    rows = dashboard.page.get_by_role("region", name="Keys").get_by_role("row")
    expect(rows).to_have_count(ROW_COUNT + 1)
    expect(dashboard.page.get_by_text(f"Not all keys are here, only {ROW_COUNT}.")).to_be_visible()
    client.put("zebra", "1")
    expect(row(dashboard, "Keys", "zebra")).to_be_visible()
    explain = dashboard.page.get_by_role("button", name="Explain")
    with ThreadPoolExecutor(1) as thread:
        filling = thread.submit(fill)
        while not filling.done():
            explain.click()
            expect(rows).to_have_count(ROW_COUNT + 1)


@pytest.mark.soak
def test_an_event_source_misses_nothing_while_its_gateway_is_down(
    cluster: LocalCluster, open_dashboard: OpenDashboard, client: Client
) -> None:
    dashboard = open_dashboard(at=3)
    page = dashboard.page
    page.evaluate(
        """() => {
          window.received = [];
          const source = new EventSource('/v1/watch?prefix=watched');
          const add = ({ type, data }) => {
            window.received.push([type, JSON.parse(data).changes.map((one) => one.value)]);
          };
          for (const type of ['change', 'reset']) source.addEventListener(type, add);
          return new Promise((resolve) => { source.onopen = resolve; });
        }"""
    )
    # Before the first event, the browser knows already after which revision to continue.
    kill_gateway(cluster, 3)
    try:
        client.put("watched", "1")
        client.put("watched", "2")
    finally:
        start_gateways(cluster)
    page.wait_for_function("() => window.received.length === 2", timeout=TIMEOUT_MS)
    client.put("watched", "3")
    page.wait_for_function("() => window.received.length === 3", timeout=TIMEOUT_MS)
    assert page.evaluate("window.received") == [["change", [value]] for value in "123"]
    dashboard.visit.ignore("net::ERR_")
