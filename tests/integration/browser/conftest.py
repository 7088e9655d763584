"""One browser and one cluster for all of these tests. Each test leaves the cluster healthy."""

import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from raftpi.client import Client
from raftpi.local_cluster import processes
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.tokens import add_token
from tests import ROOT
from tests.integration.browser.chromium import headless_chromium
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.editor import Editor
from tests.integration.browser.gateways import start_gateways
from tests.integration.browser.token_gateway import Site, log_in, token_gateway
from tests.integration.browser.visit import TIMEOUT_MS, Visit

DESKTOP = {"width": 1280, "height": 800}
IMAGES = ROOT / "docs" / "images"


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option --pictures. Look at the pictures before you commit them."""
    text = "write the screenshots of the dashboard to docs/images, for the manual"
    parser.addoption("--pictures", action="store_true", help=text)


# Not for the whole session: while playwright runs, tests of other folders could not use asyncio.
@pytest.fixture(scope="package")
def chromium() -> Iterator[Browser]:
    """Yield a headless Chromium."""
    expect.set_options(timeout=TIMEOUT_MS)
    with headless_chromium() as browser:
        yield browser


@pytest.fixture(scope="package")
def cluster(
    tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config
) -> Iterator[LocalCluster]:
    """Yield three nodes with their gateways, which allow fault injection."""
    directory = tmp_path_factory.mktemp("browser") / "cluster"
    base_port = processes.find_base_port(3)
    # With `wired`, the browsers of other workers delay heartbeats enough for an election. The
    # pictures are taken by a single worker, and show the times of a practice cluster.
    timing = "wired" if pytestconfig.getoption("--pictures", default=False) else "wifi"
    with pytest.MonkeyPatch.context() as patch:
        # Otherwise two workers of pytest-xdist may choose port 8001, and test the same gateway.
        patch.setattr(processes, "HTTP_BASE", base_port + 300)
        cluster = LocalCluster.create(
            directory, base_port=base_port, chaos=True, timing=timing, web=True
        )
    try:
        cluster.start()
        start_gateways(cluster)
        yield cluster
    finally:
        cluster.clean()


@pytest.fixture
def client(cluster: LocalCluster) -> Iterator[Client]:
    """Yield a client. The store is empty at the start and at the end."""
    with Client([node.client for node in cluster.nodes], 20) as client:
        client.delete_prefix("", allow_empty=True)
        yield client
        client.delete_prefix("", allow_empty=True)


@pytest.fixture
def site(cluster: LocalCluster, tmp_path: Path) -> Iterator[Site]:
    """Yield one more gateway of the cluster, which needs tokens."""
    with token_gateway(cluster, tmp_path) as site:
        yield site


@pytest.fixture
def open_dashboard(chromium: Browser, cluster: LocalCluster) -> Iterator[Callable[..., Dashboard]]:
    """Yield a function that opens a node's dashboard. At the end, no page may have had errors."""
    visits: list[Visit] = []

    def open_at(at: int = 1, **options: object) -> Dashboard:
        visit = Visit(chromium, cluster.node(at).http or "", **{"viewport": DESKTOP, **options})
        visits.append(visit)
        return Dashboard(visit)

    yield open_at
    for visit in visits:
        # After a test that failed during a drill, the next test needs a healthy cluster.
        if (end := visit.page.get_by_role("button", name="End it now")).is_visible():
            end.click()
        visit.close()
    assert [visit.errors for visit in visits] == [[] for _ in visits]


@pytest.fixture
def open_editor(
    client: Client, open_dashboard: Callable[..., Dashboard]
) -> Iterator[Callable[..., Editor]]:
    """Yield a function like `open_dashboard`, for tests in which requests are refused.

    The pages are closed before `client` deletes the keys that they follow.
    """
    visits: list[Visit] = []

    def open_at(at: int = 1, **options: object) -> Editor:
        visits.append(open_dashboard(at=at, **options).visit)
        return Editor(visits[-1].page)

    yield open_at
    for visit in visits:
        visit.page.goto("about:blank")  # so that no further request fails
        visit.ignore("Failed to load resource")


@pytest.fixture
def logged_in(chromium: Browser, site: Site) -> Iterator[Callable[..., tuple[Editor, Dashboard]]]:
    """Yield a function that opens the page for a user who may write `home/`."""
    visits: list[Visit] = []

    def open_as(name: str, **options: object) -> tuple[Editor, Dashboard]:
        visits.append(Visit(chromium, site.url, **options))
        log_in(visits[-1], add_token(site.tokens, name, "limited", read=["*"], write=["home/"]))
        return Editor(visits[-1].page), Dashboard(visits[-1])

    yield open_as
    for visit in visits:
        visit.close()
        visit.ignore("Failed to load resource")
        assert visit.errors == []


@pytest.fixture
def take_screenshot(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[..., None]:
    """Return a function that writes a screenshot, with --pictures the one that the README shows.

    Only the README's screenshot waits until the text `once` is visible.
    """
    is_for_readme = request.config.getoption("--pictures", default=False)
    folder = IMAGES if is_for_readme else tmp_path

    def take(dashboard: Dashboard, name: str, once: str | re.Pattern[str] = "") -> None:
        if is_for_readme and once:
            expect(dashboard.page.get_by_text(once)).to_be_visible()
        # Without animations, blinking LEDs are lit and messages are half way.
        dashboard.page.screenshot(path=folder / f"dashboard-{name}.png", animations="disabled")

    return take
