"""A token with rights in a real browser: its dashboard, and a page of a named origin."""

import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect
from starlette.responses import HTMLResponse

from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.tokens import add_token, remove_token
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.conftest import DESKTOP
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.test_login import log_in
from tests.integration.browser.visit import Visit
from tests.support.ports import free_port
from tests.support.waiting import wait_until
from tests.unit.web.server_thread import ServerThread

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


@dataclass
class Site:
    """One more gateway of the cluster, with tokens, and the page that it names as an origin."""

    url: str
    page_url: str
    tokens: Path
    token: str
    client: Client


@pytest.fixture
def site(cluster: LocalCluster, tmp_path: Path) -> Iterator[Site]:
    page = ServerThread(HTMLResponse("<!doctype html><title>Attic</title>"))
    page_url = "http://{}:{}/".format(*page.address)
    tokens, config = tmp_path / "tokens.toml", tmp_path / "raftpi.toml"
    token = add_token(tokens, "attic", "limited", read=["set-points/"], write=["attic/"])
    port = free_port()
    web = f'[web]\nlisten = "127.0.0.1:{port}"\ntokens = "{tokens}"\norigins = ["{page_url}"]\n'
    text = re.sub(r"\[web\]\n(\w.*\n)*", "", Path(cluster.node(1).config).read_text())
    config.write_text(f"{text}\n{web}")

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with (
        Client([member.client for member in load_config(config).members]) as client,
        subprocess.Popen([sys.executable, "-m", "raftpi", "web", "--config", config]) as gateway,
    ):
        try:
            wait_until(is_listening, "the gateway listens")
            yield Site(f"http://127.0.0.1:{port}/", page_url, tokens, token, client)
        finally:
            gateway.terminate()
            page.close()
            for key in ("attic/heat", "set-points/heat", "safe/pin"):
                client.delete(key)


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


def test_a_token_that_may_read_can_use_get_and_list(chromium: Browser, site: Site) -> None:
    site.client.put("set-points/heat", "21")
    visit = Visit(chromium, site.url, viewport=DESKTOP)
    dashboard, page = Dashboard(visit), visit.page
    log_in(visit, add_token(site.tokens, "class", "read"))
    expect(dashboard.run("GET set-points/heat")).to_contain_text("set-points/heat = 21")
    page.get_by_role("button", name="LIST").click()
    expect(page.locator(".answers li", has_text="LIST")).to_contain_text("set-points/heat = 21")
    expect(page.get_by_role("button", name="SET mode eco")).to_be_disabled()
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

    # The browser has the cookie of the login, and sends it to every port of that host.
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
