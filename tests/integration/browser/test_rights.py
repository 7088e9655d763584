"""A token with rights in a real browser: its dashboard, and a page of a named origin."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from raftpi.web.tokens import add_token, remove_token
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.conftest import DESKTOP
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.token_gateway import Site, log_in
from tests.integration.browser.visit import Visit

pytestmark = pytest.mark.slow

CALL = """async ([url, options]) => {
  const response = await fetch(url, options).catch(() => null);
  return response && [response.status, response.headers.get('etag'), await response.text()];
}"""
WATCH = """async ([url, options]) => {
  const reader = (await fetch(url, options)).body.pipeThrough(new TextDecoderStream()).getReader();
  window.watch = { text: '', isOver: false };
  (async () => {
    for (let part; !(part = await reader.read()).done;) watch.text += part.value;
    watch.isOver = true;
  })();
}"""


@pytest.fixture
def visit(chromium: Browser, site: Site) -> Iterator[Visit]:
    """Yield a browser that is logged in."""
    visit = Visit(chromium, site.url, viewport=DESKTOP)
    log_in(visit, site.token)
    expect(visit.page.get_by_text("Your token may write")).to_be_visible()
    visit.ignore("401")
    yield visit
    visit.close()


def test_the_dashboard_shows_what_the_token_may_read(
    site: Site, visit: Visit, tmp_path: Path
) -> None:
    page = visit.page
    site.client.put("safe/pin", "1234")
    site.client.put("set-points/heat", "21")
    page.get_by_label("Command").fill("SET attic/heat 19")
    page.get_by_role("button", name="Run").click()
    expect(page.locator("raft-keys tbody th")).to_have_text(["attic/heat", "set-points/heat"])
    assert visit.errors == []
    page.get_by_label("Command").fill("GET safe/pin")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_text("has no right to read 'safe/pin'")).to_be_visible()
    assert accessibility_problems(page) == []
    page.screenshot(path=tmp_path / "limited.png", full_page=True)
    remove_token(site.tokens, "attic")
    expect(page.get_by_role("heading", name="Log in")).to_be_visible()


@pytest.mark.soak
def test_a_token_that_may_read_can_use_get_and_list(chromium: Browser, site: Site) -> None:
    site.client.put("set-points/heat", "21")
    visit = Visit(chromium, site.url, viewport=DESKTOP)
    dashboard, page = Dashboard(visit), visit.page
    log_in(visit, add_token(site.tokens, "class", "read"))
    expect(dashboard.run("GET set-points/heat")).to_contain_text("set-points/heat = 21")
    page.get_by_role("button", name="LIST").click()
    expect(page.locator(".answers li", has_text="LIST")).to_contain_text("set-points/heat = 21")
    expect(page.get_by_role("button", name=re.compile("SET|Add|sensor|Inject"))).to_have_count(0)
    for value in range(3):  # so many answers that their list has a scroll bar
        expect(dashboard.run(f"SET set-points/heat {value}")).to_contain_text("Failed")
    assert site.client.get("set-points/heat").value == b"21"
    assert accessibility_problems(page) == []
    visit.close()


def test_a_named_origin_works_with_a_token_and_only_so(site: Site, visit: Visit) -> None:
    page, key = visit.page, f"{site.url}v1/kv/attic/heat"
    headers = {"Authorization": f"Bearer {site.token}"}
    page.goto(site.page_url)
    page.evaluate(WATCH, [f"{site.url}v1/watch?prefix=attic/", {"headers": headers}])
    put = {"method": "PUT", "body": "19", "headers": headers | {"If-None-Match": "*"}}
    status, etag, _ = page.evaluate(CALL, [key, put])
    assert (status, etag) == (200, f'"{site.client.get("attic/heat").revision}"')
    page.wait_for_function("watch.text.includes('\"19\"')")
    status, _, text = page.evaluate(CALL, [f"{site.url}v1/kv/safe/pin", {"headers": headers}])
    assert (status, "no right to read" in text) == (403, True)

    # The login to the dashboard gives this page nothing.
    assert page.evaluate(CALL, [key, {}])[0] == 401
    assert page.evaluate(CALL, [key, {"credentials": "include"}]) is None
    post = {"method": "POST", "body": '{"command": "DEL attic/heat"}', "credentials": "include"}
    assert page.evaluate(CALL, [f"{site.url}client/submit", post]) is None
    other = page.context.new_page()
    other.goto(site.page_url.replace("127.0.0.1", "localhost"))
    assert other.evaluate(CALL, [key, {"method": "DELETE", "headers": headers}]) is None
    assert site.client.get("attic/heat").value == b"19"

    remove_token(site.tokens, "attic")
    site.client.put("attic/heat", "too late")
    page.wait_for_function("watch.isOver")
    assert "too late" not in page.evaluate("watch.text")
