"""Takes the pictures of the playground for the README and the manual.

python -m tests.integration.playground.picture
"""

from base64 import b64decode
from threading import Thread

from playwright.sync_api import Browser, expect

from tests import ROOT
from tests.integration.browser.chromium import headless_chromium
from tests.integration.browser.visit import TIMEOUT_MS
from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.live_page import LivePage, in_cpython
from tests.integration.playground.visitor import Visitor, expect_healthy

IMAGES = ROOT / "docs" / "images"


def save(visitor: Visitor, name: str) -> None:
    """Save what the visitor sees, and close the browser's window."""
    # Unlike `page.screenshot`, this can write WebP, which is a third of the size.
    screenshot = visitor.context.new_cdp_session(visitor.page).send(
        "Page.captureScreenshot", {"format": "webp", "quality": 80}
    )
    (IMAGES / name).write_bytes(b64decode(screenshot["data"]))
    visitor.close()


def show_killed_leader(browser: Browser, url: str) -> Visitor:
    """Kill the leader, and wait until there is a new one."""
    # Without motion, blinking LEDs are lit and messages are half way.
    visitor = Visitor(browser, url, color_scheme="dark", reduced_motion="reduce")
    page = visitor.page
    expect_healthy(page)
    page.get_by_role("button", name="Kill the leader", exact=True).click()
    expect(page.get_by_role("region", name="Try it")).to_contain_text("will be back in a moment")
    expect(page.locator("raft-health")).to_contain_text("needs attention")
    # The LED stays yellow for a moment after the election.
    expect(page.locator(".led[data-color=blue]").first).to_be_visible()
    return visitor


def show_lesson(browser: Browser, url: str) -> Visitor:
    """Open Figure 8 at its part (c)."""
    captions = in_cpython("lesson=figure-8")["captions"]
    at_us = next(time_us for time_us, text in captions if text.startswith("(c)"))
    visitor = Visitor(browser, f"{url}replay.html#lesson=figure-8&at={at_us}", color_scheme="dark")
    LivePage(visitor.page).settle()
    return visitor


def main() -> None:
    """Take both pictures."""
    expect.set_options(timeout=TIMEOUT_MS)
    with StaticServer() as server, headless_chromium() as browser:
        Thread(target=server.serve_forever, daemon=True).start()
        save(show_killed_leader(browser, server.url), "playground.webp")
        save(show_lesson(browser, server.url), "lesson.webp")
        server.shutdown()


if __name__ == "__main__":
    main()
