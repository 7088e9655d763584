"""What the page shows is true, or marked as old."""

import itertools
import re

import pytest
from playwright.sync_api import expect

from tests.integration.browser.editor import Editor
from tests.integration.browser.gateways import kill_gateway, start_gateways
from tests.integration.browser.test_silent_members import open_page
from tests.integration.browser.test_silent_members import url as url
from tests.support.fake_feeds import make_status

pytestmark = pytest.mark.slow

HIDE = """(value) => {
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
}"""
# Notes each pair of the headline and the health that is drawn.
NOTE_VERDICTS = """() => {
  window.verdicts = new Set();
  const texts = () => ['h1', 'raft-health h2'].map((id) => document.querySelector(id).textContent);
  new MutationObserver(() => verdicts.add(texts().join(': ')))
    .observe(document.body, { subtree: true, childList: true, characterData: true });
}"""
DISK_FULL = (
    "disk full: the file system of /var/lib/raftpi/a-directory-with-a-long-name/data has no free "
    "space. 0 bytes are free, 1048576 are needed; the node then continues automatically"
)


@pytest.mark.soak
def test_the_quorum_is_lost_and_returns(open_dashboard, client, cluster):
    client.put("heater", "on")
    watching, away = open_dashboard(at=1), open_dashboard(at=2)
    editor, old = Editor(watching.page), Editor(away.page)
    expect(old.button("heater")).to_have_text("on")
    away.page.evaluate(HIDE, True)
    kill_gateway(cluster, 2)
    try:
        client.put("heater", "off")
        expect(editor.button("heater")).to_have_text("off")
        expect(watching.page.locator("[data-health]")).to_be_visible()
        watching.page.evaluate(NOTE_VERDICTS)
        for node_id in (2, 3):
            cluster.kill(node_id)
        start_gateways(cluster)
        expect(editor.keys).to_contain_text("last known keys. The cluster has no quorum")
        editor.open("heater").fill("eco")
        expect(editor.present).to_contain_text("Its last known value off")
        editor.press("Save")

        away.page.evaluate(HIDE, False)
        expect(away.headline).to_have_text("No quorum")
        expect(old.keys).to_contain_text(re.compile("last known keys|keys are not known"))
        away.page.reload()
        for name in ("keys", "locks"):
            expect(away.page.get_by_text(f"{name} are not known. The cluster has")).to_be_visible()
        editor.expect_result("failed", "Not saved")
    finally:
        cluster.start()
        start_gateways(cluster)
    for one in (editor, old):
        expect(one.keys).not_to_contain_text("known")
    expect(old.button("heater")).to_have_text("off")
    editor.press("Save")
    expect(old.button("heater")).to_have_text("eco")
    verdicts = watching.page.evaluate("[...verdicts]")
    assert "No quorum: The cluster is down" in verdicts
    assert not [one for one in verdicts if re.match("No quorum.*healthy|.* leads.*down", one)]
    for dashboard in (watching, away):
        dashboard.visit.ignore("Failed to load resource")


def test_the_console_shows_values_as_they_are_stored(open_dashboard, client):
    client.put(b"bin\xff", b"\xff\xfe\0")
    client.put("long", "x" * 500)
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    answers = dashboard.page.get_by_role("list", name="Answers")
    expect(dashboard.run("LIST bin")).to_contain_text("bin\\xff = (3 bytes)")
    expect(dashboard.run("SET yaml a    b\n  c")).to_contain_text("Committed")
    expect(dashboard.run("GET yaml")).to_contain_text("revision")
    assert "yaml = a    b\n  c (" in answers.inner_text()
    expect(dashboard.run("GET long")).to_contain_text("revision")
    assert answers.evaluate("list => list.scrollWidth === list.clientWidth")
    expect(dashboard.run("DEL missing")).to_contain_text("Not changed: there is no such key")
    expect(dashboard.run("SETT a 1")).to_contain_text("Failed")
    expect(dashboard.page.get_by_role("textbox", name="Command")).to_have_value("SETT a 1")
    dashboard.visit.ignore("400")


def test_the_refusal_of_a_drill_goes_with_its_reason(open_dashboard, cluster):
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    page, alert = dashboard.page, dashboard.page.locator("raft-drills [role=alert]")
    dashboard.visit.ignore("409")
    posts = []
    page.on("request", lambda request: request.method == "POST" and posts.append(request))
    page.route(
        "**/v1/drills",
        lambda route: route.fulfill(status=409, json={"detail": "the cluster is not ready"}),
    )
    expect(page.locator("[data-health]")).to_be_visible()
    page.get_by_role("button", name="Inject fault").evaluate("one => { one.click(); one.click(); }")
    expect(alert).to_have_text("the cluster is not ready")
    assert len(posts) == 1
    cluster.kill(3)
    try:
        expect(alert).to_be_empty()
    finally:
        cluster.start()


@pytest.mark.soak
def test_the_colour_scheme_outlasts_a_reload(chromium, url):
    page = open_page(chromium, url, make_status(1), color_scheme="light")
    page.get_by_role("button", name="Light / dark").click()
    page.reload()
    expect(page.locator("html")).to_have_css("color-scheme", "dark")
    page.close()


@pytest.mark.soak
@pytest.mark.parametrize("reason", ["", DISK_FULL], ids=["healthy", "full"])
def test_no_card_covers_another(chromium, url, reason, tmp_path):
    others = [make_status(node_id, needs_person=reason) for node_id in (2, 3)]
    for width in (320, 390, 1000, 1280):
        viewport = {"width": width, "height": 800}
        page = open_page(chromium, url, make_status(1), *others, viewport=viewport)
        expect(page.locator('[data-node="2"] .notice')).to_have_text(reason)
        page.screenshot(path=tmp_path / f"{width}.png", animations="disabled")
        boxes = [card.bounding_box() for card in page.get_by_role("article").all()]
        for a, b in itertools.combinations(boxes, 2):
            assert any(
                a[start] + a[size] <= b[start] or b[start] + b[size] <= a[start]
                for start, size in (("x", "width"), ("y", "height"))
            ), width
        assert page.evaluate("document.documentElement.scrollWidth") == width
        page.close()
