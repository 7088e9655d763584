"""The login in a real browser: who gets the token, and how long the browser keeps it."""

import json

import pytest
from playwright.sync_api import expect
from starlette.responses import HTMLResponse

from raftpi.web.tokens import add_token, remove_token
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.token_gateway import log_in
from tests.integration.browser.visit import Visit
from tests.project.docs.blocks import blocks
from tests.unit.web.server_thread import ServerThread

pytestmark = pytest.mark.slow


@pytest.fixture
def visit(chromium, site):
    visit = Visit(chromium, site.url)
    yield visit
    visit.close()
    visit.ignore("401")
    assert visit.errors == []


def expect_login(page):
    expect(page.get_by_role("heading", level=1)).to_have_text("Log in")


def test_a_user_stays_logged_in_until_she_logs_out(site, visit):
    page = visit.page
    expect_login(page)
    assert accessibility_problems(page) == []
    for wrong in ("guess", "“quoted”"):
        log_in(visit, wrong)
        expect(page.get_by_role("alert")).to_have_text("This token is not valid.")
    log_in(visit, f" {site.token} ")
    expect(page.get_by_role("button", name="Log out")).to_be_visible()
    other = page.context.new_page()
    other.goto(site.url)
    expect(other.locator("[data-health]")).to_be_visible()
    other.get_by_role("button", name="Log out").click()
    expect_login(other)
    expect_login(page)
    assert site.token not in json.dumps(page.context.storage_state())


def test_a_removed_token_leaves_the_page_and_the_browser(site, visit):
    log_in(visit, site.token)
    expect(visit.page.locator("[data-health]")).to_be_visible()
    remove_token(site.tokens, "attic")
    expect_login(visit.page)
    expect(visit.page.get_by_role("alert")).to_have_text("Your token is no longer valid.")
    assert site.token not in json.dumps(visit.page.context.storage_state())


@pytest.mark.soak
def test_the_login_works_behind_a_proxy_that_asks_for_a_password(site, visit):
    page, seen = visit.page, []
    page.on("request", lambda request: seen.append(request.headers))
    log_in(visit, site.token)
    expect(page.locator("[data-health]")).to_be_visible()
    assert [one for one in seen if one.get("raftpi-token") == site.token]
    assert not [one for one in seen if "authorization" in one]

    challenge = {"WWW-Authenticate": 'Basic realm="home"'}
    page.route("**/v1/events", lambda route: route.fulfill(status=401, headers=challenge), times=1)
    page.reload()
    expect(page.locator("[data-health]")).to_be_visible()


def test_a_server_on_another_port_receives_no_credential(site, visit):
    received = []

    async def service(scope, receive, send):
        received.append(dict(scope["headers"]))
        await HTMLResponse("<!doctype html><title>Service</title>")(scope, receive, send)

    page = visit.page
    log_in(visit, site.token)
    expect(page.locator("[data-health]")).to_be_visible()
    server = ServerThread(service)
    try:
        page.goto("http://{}:{}/".format(*server.address))
        page.evaluate("fetch('/', { credentials: 'include' }).then(() => 0)")
        assert page.evaluate("[localStorage.length, document.cookie]") == [0, ""]
    finally:
        server.close()
    assert len(received) >= 2
    assert not [
        one for one in received if one.keys() & {b"cookie", b"authorization", b"raftpi-token"}
    ]
    assert site.token not in str(received)


@pytest.mark.soak
def test_an_admin_downloads_a_backup_and_the_report_of_a_drill(site, visit):
    site.client.put("safe/pin", "1234")
    page, dashboard = visit.page, Dashboard(visit)
    log_in(visit, add_token(site.tokens, "anna", "admin"))
    with page.expect_download() as backup:
        page.get_by_role("button", name="Download a backup").click()
    assert '"safe/pin"' in backup.value.path().read_text()
    dashboard.choose("lossy-network", seconds=1)
    dashboard.start_drill()
    dashboard.expect_passed()
    page.get_by_text("Show the diagram").click()
    expect(dashboard.drill.get_by_role("img")).not_to_have_js_property("naturalWidth", 0)
    with page.expect_download() as report:
        page.get_by_role("link", name="Save the report").click()
    assert json.loads(report.value.path().read_text())["state"]["verdict"]["passed"]


def test_the_example_of_the_manual_follows_the_keys(site, visit):
    (example,) = blocks("docs/HTTP.md", "js", "/v1/watch")
    example = example.replace("const keys =", "window.keys =")
    site.client.put("room/bath", "21")
    token = add_token(site.tokens, "room", "limited", read=["room/"])
    visit.page.evaluate(f"(token) => {{ (async () => {{ {example} }})(); }}", token)
    visit.page.wait_for_function("() => keys.get('room/bath') === '21'")
    site.client.put("room/hall", "two\n\nlines")
    site.client.delete("room/bath")
    visit.page.wait_for_function("() => !keys.has('room/bath')")
    assert visit.page.evaluate("[...keys]") == [["room/hall", "two\n\nlines"]]
