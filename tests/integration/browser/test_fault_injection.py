"""Drills that are started on the page, and the results that it shows."""

import json
import re
from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from raftpi.client import Client
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import (
    MOVE_TIMEOUT_MS,
    RESULT_TIMEOUT_MS,
    Dashboard,
    drill_title,
)
from tests.support.sample_service import sample_service
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

OpenDashboard = Callable[..., Dashboard]
TakeScreenshot = Callable[..., None]

SOME_READINGS = re.compile(r"\b1\d committed")
NOT_COMMITTED = re.compile("failed|unknown")


def test_the_leader_is_killed_and_another_node_leads(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    leader = dashboard.expect_leader()
    # The test must look at the page within this time, also on a busy computer.
    dashboard.choose("kill-leader", seconds=15)
    dashboard.page.get_by_role("checkbox", name="Restart killed nodes").uncheck()
    dashboard.start_drill()
    expect(dashboard.drill).to_contain_text("Killed nodes stay down until the time is over.")
    expect(dashboard.page.get_by_role("button", name="End it now")).to_have_count(0)
    expect(dashboard.node(leader)).to_contain_text("offline")
    successor = dashboard.expect_leader(but_not=leader)
    expect(dashboard.headline).to_have_text(f"pi{successor} leads")
    dashboard.expect_passed()
    dashboard.expect_healthy()
    dashboard.page.get_by_text("Show the diagram").click()
    diagram = dashboard.drill.get_by_role("img")
    expect(diagram).to_have_js_property("complete", True)
    expect(diagram).not_to_have_js_property("naturalWidth", 0)
    with dashboard.page.expect_download() as download:
        dashboard.page.get_by_role("link", name="Save the report").click()
    report = json.loads(download.value.path().read_text())
    assert report["state"]["verdict"]["passed"]


def test_the_hint_says_how_to_switch_fault_injection_on(open_dashboard: OpenDashboard) -> None:
    page = open_dashboard().page
    # All tests share a cluster that allows faults.
    page.evaluate("""async () => {
      const { state } = await import('./static/gateway.js');
      let cluster = state.cluster;
      Object.defineProperty(state, 'cluster', {
        get: () => cluster && { ...cluster, chaos: false }, set: (next) => { cluster = next; },
      });
    }""")
    page.get_by_text("Fault injection is switched off").click()
    expect(page.get_by_role("button", name="Inject fault")).to_have_count(0)
    expect(page.get_by_text("raftpi cluster start --chaos --dir drills")).to_be_visible()
    expect(page.get_by_text("cluster clean")).to_have_count(0)


def test_without_a_quorum_a_write_is_not_committed(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    dashboard.choose("partition", seconds=60)
    dashboard.choose_sides("ABC")
    dashboard.start_drill()
    expect(dashboard.headline).to_have_text("No quorum")
    expect(dashboard.run("SET quorum missing")).to_have_attribute("data-outcome", NOT_COMMITTED)
    dashboard.visit.ignore("/client/submit")
    dashboard.end_drill()
    dashboard.expect_healthy()
    expect(dashboard.run("SET quorum back")).to_contain_text("Committed (")


@pytest.mark.soak
def test_a_rogue_node_returns_without_an_election(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    dashboard.choose("rogue", seconds=3)
    dashboard.start_drill()
    dashboard.expect_passed()
    assert not accessibility_problems(dashboard.page)
    counterfactual = dashboard.drill.get_by_role("figure")
    expect(counterfactual).to_contain_text("without pre-vote")


@pytest.mark.soak
def test_a_reloaded_page_shows_the_running_drill(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    dashboard.choose("lossy-network", seconds=60)
    dashboard.start_drill()
    expect(dashboard.drill).to_have_attribute("data-phase", "fault")
    dashboard.page.reload()
    expect(dashboard.drill).to_have_attribute("data-phase", "fault")
    expect(dashboard.drill).to_contain_text(drill_title("lossy-network"))
    assert not accessibility_problems(dashboard.page)
    dashboard.end_drill()


def test_a_drill_can_be_started_and_ended_with_the_keyboard(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    press = dashboard.page.keyboard.press
    dashboard.tab_to("radio", drill_title("kill-leader"))
    press("ArrowRight")
    dashboard.tab_to("spinbutton", "seconds")
    dashboard.page.keyboard.type("60")  # so that the drill does not end by itself
    dashboard.tab_to("button", "Inject fault")
    press("Enter")
    expect(dashboard.drill).to_have_attribute("data-phase", "fault")
    dashboard.tab_to("button", "End it now")
    press("Enter")
    expect(dashboard.verdict).to_be_visible(timeout=RESULT_TIMEOUT_MS)


@pytest.fixture
def heater(cluster):
    """Run a service on the leader, for the README's picture."""
    with sample_service(cluster) as holder, Client(cluster.endpoints()) as client:
        if cluster.wait_for_leader().id != holder().id:
            client.transfer(holder().id)
        wait_until(lambda: cluster.wait_for_leader().id == holder().id, "the holder leads", 20)
        yield


@pytest.mark.soak
@pytest.mark.usefixtures("heater")
def test_a_minority_rejects_writes_and_catches_up_later(
    open_dashboard: OpenDashboard, take_screenshot: TakeScreenshot
) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    leader = dashboard.expect_leader()
    dashboard.page.get_by_role("button", name="Start a sensor").click()
    dashboard.choose("partition", seconds=60)
    dashboard.choose_sides("".join("A" if node == leader else "B" for node in (1, 2, 3)))
    dashboard.start_drill()
    dashboard.expect_leader(but_not=leader)
    expect(dashboard.drill).to_contain_text(f"pi{leader} rejects writes")
    expect(dashboard.node(leader)).to_contain_text("cut off")
    dashboard.expect_log(leader, up_to_date=False)
    expect(dashboard.page.locator("raft-health")).to_contain_text(f"pi{leader} does not hear")
    services = dashboard.page.locator("raft-services")
    expect(services).to_contain_text(f"moved from pi{leader}", timeout=MOVE_TIMEOUT_MS)
    for scheme in ("light", "dark"):
        dashboard.page.emulate_media(color_scheme=scheme)
        take_screenshot(dashboard, scheme, once=SOME_READINGS)
    dashboard.end_drill()
    dashboard.expect_passed()
    dashboard.expect_healthy()
    dashboard.expect_log(leader, up_to_date=True)
    expect(dashboard.page.get_by_text("0 failed, 0 unknown")).to_be_visible()
    assert not accessibility_problems(dashboard.page)
