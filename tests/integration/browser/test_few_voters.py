"""The page says that no board may fail, with or without problems."""

import pytest
from playwright.sync_api import expect

from tests.integration.browser.test_silent_members import open_page
from tests.integration.browser.test_silent_members import url as url
from tests.support.fake_feeds import make_status

pytestmark = pytest.mark.slow


@pytest.mark.soak
@pytest.mark.parametrize(("mischief", "state"), [("", "healthy"), ("late", "needs_attention")])
def test_the_note_about_two_voters_is_below_the_verdict(chromium, url, mischief, state):
    statuses = [make_status(n, voter_count=2, mischief=mischief) for n in (1, 2, 3)]
    page = open_page(chromium, url, *statuses)
    expect(page.locator(f"[data-health={state}]")).to_be_visible()
    expect(page.locator("raft-health > small")).to_contain_text("With two voters")
    page.close()
