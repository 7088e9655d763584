"""The page says which member is silent, since when, and how many more may fail."""

import json
from collections.abc import Iterator
from functools import partial
from http.server import ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from playwright.sync_api import Browser, Page, expect

from raftpi.health.cluster_health import assess
from raftpi.status import NodeStatus
from tests import ROOT
from tests.integration.browser.test_led_patterns import StaticFiles
from tests.support.fake_cluster import FakeCluster
from tests.support.fake_feeds import make_status

pytestmark = pytest.mark.slow

WIDE, NARROW = {"width": 1280, "height": 800}, {"width": 390, "height": 844}
# Replaces the connection to a gateway: these events come again and again.
FAKE_EVENTS = """
const events = %s;
const text = Object.entries(events)
  .map(([type, data]) => `event: ${type}\\ndata: ${JSON.stringify(data)}\\n\\n`).join('');
window.fetch = async (url) => (url.endsWith('/v1/events') ? new Response(new ReadableStream({
  start: (stream) => { setInterval(() => stream.enqueue(new TextEncoder().encode(text)), 200); },
})) : Promise.reject());"""


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    """Yield the address of the page, without a gateway behind it."""
    handler = partial(StaticFiles, directory=str(ROOT / "raftpi" / "web"))
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


def open_page(chromium: Browser, url: str, *statuses: NodeStatus, **options: object) -> Page:
    """Open the page of a gateway that has received these statuses."""
    cluster = FakeCluster()
    cluster.status_feeds.disconnected = {1, 2, 3} - {status.id for status in statuses}
    cluster.publish(*statuses)
    cluster.feed.health.latest = assess(statuses)
    can = {"can": {"write": True, "break": True}}
    events = {"past": cluster.feed.past(), "cluster": can | cluster.feed.cluster()}
    page = chromium.new_page(**options)  # type: ignore[arg-type]
    page.add_init_script(FAKE_EVENTS % json.dumps(events))
    page.goto(url)
    return page


@pytest.mark.parametrize("viewport", [WIDE, NARROW], ids=["wide", "narrow"])
def test_the_page_names_the_silent_member(
    chromium: Browser, url: str, viewport: dict[str, int], tmp_path: Path
) -> None:
    leader = make_status(1, silent=("pi3",), silent_us=600_000_000, spare_count=0)
    page = open_page(chromium, url, leader, make_status(2), viewport=viewport)
    notice = page.locator("[role=status] .notice")
    expect(notice).to_contain_text("pi3 has been silent since")
    expect(notice).to_contain_text("The next failure stops all writes.")
    expect(page.locator("[role=status]")).to_contain_text("pi1 leads")
    expect(page.locator('[data-node="3"]')).to_contain_text("silent since")
    expect(page.locator('[data-node="1"]')).to_contain_text("☆ leader, and a member is silent")
    expect(page.locator("raft-health h2")).to_contain_text("needs attention")
    expect(page.locator("raft-health li")).to_contain_text("check that it runs")
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    page.screenshot(path=tmp_path / "silent.png", animations="disabled")
    page.close()


@pytest.mark.soak
def test_the_page_says_how_many_more_may_fail(chromium: Browser, url: str) -> None:
    leader = make_status(1, silent=("pi2", "pi3"), silent_us=86_400_000_000, spare_count=1)
    page = open_page(chromium, url, leader)
    notice = page.locator("[role=status] .notice")
    expect(notice).to_contain_text("pi2 and pi3 are silent, the first since")
    expect(notice).to_contain_text("1 more may fail.")
    page.close()


def test_the_page_of_a_healthy_cluster_has_no_warning(chromium: Browser, url: str) -> None:
    page = open_page(chromium, url, *(make_status(i, chaos=False) for i in (1, 2, 3)))
    expect(page.locator("[role=status]")).to_contain_text("pi1 leads")
    expect(page.locator("[role=status] .notice")).to_be_empty()
    expect(page.locator("raft-health")).to_contain_text("The cluster is healthy")
    drills = page.locator("raft-drills")
    expect(drills).to_have_text("Fault injection is switched off", use_inner_text=True)
    page.close()


@pytest.mark.soak
@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_a_phone_shows_the_health_first_and_each_state_in_its_colour(
    chromium: Browser, url: str, scheme: str, tmp_path: Path
) -> None:
    colours = set()
    for state, statuses in {
        "healthy": [make_status(i) for i in (1, 2, 3)],
        "needs_attention": [make_status(1), make_status(2)],
        "down": [make_status(1, role="follower", leader=0)],
    }.items():
        page = open_page(chromium, url, *statuses, viewport=NARROW, color_scheme=scheme)
        title = page.locator(f"[data-health={state}]")
        expect(title).to_be_in_viewport()
        assert title.bounding_box()["y"] < page.locator("raft-nodes").bounding_box()["y"]
        colours.add(title.evaluate("title => getComputedStyle(title).color"))
        page.screenshot(path=tmp_path / f"{state}.png", animations="disabled")
        page.close()
    assert len(colours) == 3


@pytest.mark.soak
@pytest.mark.parametrize("width", [320, 1280])
def test_the_indexes_after_a_restore_stay_on_their_cards(chromium, url, width, tmp_path):
    index = 1_657_507_274_288
    statuses = [make_status(1, last_index=index), make_status(2, last_index=index - 2_000_000)]
    page = open_page(chromium, url, *statuses, viewport={"width": width, "height": 720})
    logs = ["log …274,288/…274,288", "log …505,274,288/…507,274,288", "log 0/1,657,507,274,288"]
    expect(page.locator(".log")).to_contain_text(logs)
    page.screenshot(path=tmp_path / "restored.png")
    assert page.locator(".node").evaluate_all(
        "all => all.every((it) => it.scrollWidth <= it.clientWidth)"
    )
    page.close()


def test_the_label_of_the_ring_counts_what_the_ring_shows(chromium, url):
    """A node counts as alive for two election timeouts after it was last heard."""
    page = open_page(chromium, url, make_status(1, alive_count=3), make_status(2, alive_count=3))
    expect(page.locator(".term-dial [data-on=true]")).to_have_count(2)
    expect(page.locator(".term-dial")).to_contain_text("quorum 2/3")
    page.close()
