"""The page says what it does not show: further keys, and that too many dashboards are open."""

import http.client
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.access_control import STREAM_COUNT
from tests.integration.browser.dashboard import Dashboard
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
KEY_COUNT = 1002


class EventStreams:
    """Event streams as of other dashboards."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._address = urlsplit(cluster.node(1).http or "").netloc
        self._connections: list[http.client.HTTPConnection] = []

    def open_all(self) -> None:
        """Open as many as the gateway allows."""
        while (status := self._open()) == 200:
            assert len(self._connections) <= STREAM_COUNT
        assert status == 503

    def count(self) -> int:
        """Return how many are open, as the gateway counts them."""
        connection = http.client.HTTPConnection(self._address, timeout=20)
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
        connection.close()
        return int(float(next(x.split()[1] for x in lines if x.startswith("raftpi_http_streams "))))

    def close(self) -> None:
        """Close all of them."""
        for connection in self._connections:
            connection.close()
        self._connections.clear()

    def _open(self) -> int:
        connection = http.client.HTTPConnection(self._address, timeout=20)
        self._connections.append(connection)
        connection.request("GET", "/v1/events")
        return connection.getresponse().status


@pytest.fixture
def streams(cluster: LocalCluster) -> Iterator[EventStreams]:
    streams = EventStreams(cluster)
    yield streams
    streams.close()


@pytest.mark.soak
def test_a_page_beyond_the_limit_says_so_and_connects_later(
    open_dashboard: Callable[..., Dashboard], streams: EventStreams
) -> None:
    streams.open_all()
    dashboard = open_dashboard(at=1)
    expect(dashboard.headline).to_have_text("Not connected")
    expect(dashboard.page.get_by_role("status")).to_contain_text(
        f"Too many dashboards are open at this gateway ({STREAM_COUNT})."
    )
    streams.close()
    dashboard.expect_healthy()
    expect(dashboard.headline).to_contain_text("leads")
    dashboard.visit.ignore("/v1/events")


@pytest.mark.soak
def test_a_hidden_page_gives_its_place_to_others(
    open_dashboard: Callable[..., Dashboard], streams: EventStreams
) -> None:
    dashboard = open_dashboard(at=1)
    dashboard.expect_healthy()
    assert streams.count() == 1
    hide = "is => { Object.defineProperty(document, 'hidden', { value: is, configurable: true }); }"
    dashboard.page.evaluate(hide, True)
    wait_until(lambda: streams.count() == 0, "the hidden page has closed its stream")
    dashboard.page.evaluate(hide, False)
    wait_until(lambda: streams.count() == 1, "the page is connected again")
    expect(dashboard.headline).to_contain_text("leads")


@pytest.mark.soak
def test_a_long_list_says_that_there_are_more_keys(
    cluster: LocalCluster, open_dashboard: Callable[..., Dashboard]
) -> None:
    keys = [f"many/{number:04}" for number in range(KEY_COUNT)]
    with Client([node.client for node in cluster.nodes], 20) as client:
        with ThreadPoolExecutor(16) as threads:
            list(threads.map(lambda key: client.put(key, "v"), keys))
        dashboard = open_dashboard()
        answer = dashboard.run("LIST many/")
        expect(answer).to_contain_text("1,000 keys, and there are more")
        expect(answer).to_contain_text("many/0999 = v")
        answer.get_by_role("button", name="Show the next keys").click()
        rest = dashboard.page.locator("[data-outcome=read]").first
        expect(rest).to_contain_text("many/1000 = v")
        expect(rest).not_to_contain_text("there are more")
        with ThreadPoolExecutor(16) as threads:
            list(threads.map(client.delete, keys))


def test_a_swap_that_did_not_match_says_so(open_dashboard: Callable[..., Dashboard]) -> None:
    dashboard = open_dashboard()
    dashboard.run("SET swapped 1")
    answer = dashboard.run("CAS swapped 2 3")
    expect(answer).to_contain_text("Not changed: not swapped: the key has another value")
