"""The dashboard of `raftpi show --web`, and the services on its cards."""

import subprocess
import sys
from contextlib import ExitStack
from urllib.parse import urlsplit

import httpx
import pytest
from playwright.sync_api import expect

from raftpi.client import Client
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import MOVE_TIMEOUT_MS, Dashboard
from tests.integration.browser.visit import Visit
from tests.support.sample_service import sample_service

pytestmark = pytest.mark.slow

PROJECTOR = {"width": 1280, "height": 720}
PHONE = {"width": 390, "height": 844}
HTML = "<img src=x onerror=alert(1)>"
SEVEN = ("mosquitto", "unbound", "node-red", "zigbee2mqtt", "grafana", "home-assistant", HTML)


@pytest.fixture
def show(cluster):
    command = [sys.executable, "-m", "raftpi", "show", "--web", "--dir", cluster.directory]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            process.link = process.stdout.readline().removeprefix("Dashboard: ").strip()
            yield process
        finally:
            process.terminate()
            process.stdout.read()
    assert process.returncode == 0


@pytest.mark.soak
def test_the_page_outlasts_the_leader_and_shows_its_service_move(chromium, cluster, show):
    with sample_service(cluster) as holder, Client(cluster.endpoints()) as client:
        old = holder()
        if cluster.wait_for_leader().id != old.id:
            client.transfer(old.id)
        visit = Visit(chromium, show.link, viewport=PROJECTOR)
        dashboard = Dashboard(visit)
        try:
            expect(dashboard.headline).to_have_text(f"{old.name} leads")
            expect(dashboard.node(old.id)).to_contain_text("runs hereheater")
            expect(visit.page.locator("line[data-state=idle]")).to_have_count(2)
            cluster.kill(old.id)
            expect(dashboard.node(old.id)).to_contain_text("s leftheater")
            expect(visit.page.locator("line[data-state=offline]")).to_have_count(4)
            leader = dashboard.expect_leader(but_not=old.id)
            move = visit.page.locator("raft-services").get_by_text(f"has moved from {old.name}")
            expect(move).to_be_in_viewport(ratio=1, timeout=MOVE_TIMEOUT_MS)
            expect(move).to_contain_text("That took about")
            expect(dashboard.node(holder().id)).to_contain_text("runs hereheater")
            expect(dashboard.run("SET mode eco")).to_contain_text("✓")
            assert not visit.page.context.cookies()
            assert not visit.errors
            cluster.kill(leader)
            expect(visit.page.locator("raft-services")).to_contain_text(
                "services stop", ignore_case=True
            )
            show.terminate()
            show.stdout.read()
            # The signal of the fixture would kill a Python that is still ending.
            assert show.wait() == 0
            expect(dashboard.headline).to_have_text("raftpi show does not answer")
        finally:
            visit.close()
            for node in cluster.nodes:
                cluster.start_node(node.id)


def test_neither_another_program_nor_another_site_gets_the_rights(show):
    link = urlsplit(show.link)
    assert link.hostname == "127.0.0.1"
    with httpx.Client(trust_env=False) as http:
        assert http.put(f"http://{link.netloc}/v1/kv/guard", content="1").status_code == 404
        assert http.get(f"http://{link.netloc}/v1/events").status_code == 404
        for headers, status in [({"Origin": "http://x.test"}, 403), ({"Host": "x.test"}, 421)]:
            assert http.get(f"{show.link}client/status", headers=headers).status_code == status
        assert http.get(f"{show.link}v1/kv/guard").json()["status"] == 404
        assert len(http.get(f"{show.link}client/status").json()["nodes"]) == 3


@pytest.mark.soak
@pytest.mark.parametrize("viewport", [PROJECTOR, PHONE])
def test_seven_services_are_text_and_cover_no_other_card(open_dashboard, cluster, viewport):
    with Client(cluster.endpoints()) as client, ExitStack() as locks:
        for name in SEVEN:
            locks.enter_context(client.lock(f"one-board/{name}", value="pi1"))
        dashboard = open_dashboard(viewport=viewport)
        expect(dashboard.node(1).get_by_role("listitem")).to_have_text(sorted(SEVEN))
        top = dashboard.node(1).bounding_box()
        for other in (dashboard.node(2), dashboard.page.locator(".term-dial b")):
            assert top["y"] + top["height"] <= other.bounding_box()["y"]
        assert dashboard.page.evaluate("document.body.scrollWidth") <= viewport["width"]
        assert not accessibility_problems(dashboard.page)
