"""How much a first visit transfers, and how much memory seven nodes need.

bench/playground.py measures the times.
"""

from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.live_page import LivePage
from tests.integration.playground.visitor import Visitor, expect_leader

pytestmark = [pytest.mark.slow, pytest.mark.alone]

FIRST_LOAD_BYTES = 16_000_000
MEMORY_BYTES = 300_000_000


def test_a_first_visit_stays_within_its_size(
    visit: Callable[..., Visitor], server: StaticServer
) -> None:
    page = visit().page
    expect_leader(page)
    # The service worker loads the remaining files, for visits without a network.
    page.wait_for_function("() => navigator.serviceWorker.controller !== null")
    assert 0 < server.sent_bytes < FIRST_LOAD_BYTES


def test_seven_nodes_stay_within_their_memory(
    visit: Callable[..., Visitor], server: StaticServer
) -> None:
    visitor = visit(f"{server.url}replay.html#nodes=7")
    live = LivePage(visitor.page)
    live.settle()
    assert 0 < visitor.memory_bytes() < MEMORY_BYTES
    live.page.get_by_role("combobox", name="Speed").select_option("1/4")
    expect(live.page.locator("[data-role=leader]")).to_be_visible()
    assert visitor.memory_bytes() < MEMORY_BYTES
