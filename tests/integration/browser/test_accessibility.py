"""The page works on a phone, in both colour schemes, with a screen reader and without motion."""

import re
from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import Dashboard, drill_title

pytestmark = pytest.mark.slow

OpenDashboard = Callable[..., Dashboard]

PHONE = {"width": 360, "height": 740}
DISPLAYS = {
    "dark": {"color_scheme": "dark"},
    "light": {"color_scheme": "light"},
    "phone": {"color_scheme": "dark", "viewport": PHONE, "has_touch": True, "is_mobile": True},
}


@pytest.mark.parametrize("options", DISPLAYS.values(), ids=DISPLAYS.keys())
def test_axe_finds_no_problem(open_dashboard: OpenDashboard, options: dict[str, object]) -> None:
    dashboard = open_dashboard(**options)
    dashboard.expect_healthy()
    expect(dashboard.page.get_by_role("radio", name=drill_title("kill-leader"))).to_be_visible()
    # This also shows the explanation of every control.
    dashboard.page.get_by_role("button", name="Explain").click()
    assert not accessibility_problems(dashboard.page)


def test_nothing_is_wider_than_a_phone(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard(**DISPLAYS["phone"])
    dashboard.expect_healthy()
    expect(dashboard.page.get_by_role("radio", name=drill_title("kill-leader"))).to_be_visible()
    assert dashboard.page.evaluate("document.documentElement.scrollWidth") == PHONE["width"]
    # Messages move down along the connections, not along the upper edge.
    message = dashboard.page.locator("[data-message]").first
    expect(message).not_to_have_css("transform", re.compile(r", 0\)$"))


def test_nothing_moves_for_users_who_prefer_reduced_motion(open_dashboard: OpenDashboard) -> None:
    dashboard = open_dashboard()
    dashboard.expect_healthy()
    running = "document.getAnimations().filter((one) => one.playState === 'running').length"
    assert dashboard.page.evaluate(running) > 0
    dashboard.page.emulate_media(reduced_motion="reduce")
    assert dashboard.page.evaluate(running) == 0
