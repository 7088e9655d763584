"""The page does not show a leader that commits nothing as a cluster that works."""

import pytest
from playwright.sync_api import expect

from tests.integration.browser.test_silent_members import open_page
from tests.integration.browser.test_silent_members import url as url
from tests.support.fake_feeds import make_status

pytestmark = pytest.mark.slow


def test_the_headline_and_the_health_name_the_outage(chromium, url, tmp_path):
    leader = make_status(1, commit_wait_us=45_000_000)
    page = open_page(chromium, url, leader, make_status(2), make_status(3))
    expect(page.locator("[role=status] h1")).to_have_text("No writes")
    expect(page.locator("raft-health h2")).to_have_text("The cluster is down")
    expect(page.locator("raft-health li")).to_contain_text("net.ipv4.tcp_mtu_probing=1")
    page.screenshot(path=tmp_path / "no-writes.png", animations="disabled")
