"""Chromium in the network of the owner's laptop, on the page whose link `make show` prints."""

import re
import shlex
import threading
from contextlib import closing, contextmanager

from playwright.sync_api import expect

from tests.deployment.boards.bench import layout
from tests.deployment.boards.household import LAPTOP
from tests.integration.browser.chromium import chromium_program, headless_chromium
from tests.integration.browser.visit import Visit

LINK = r"http://127\.0\.0\.1:\d+/\w+/"
PROJECTOR = {"width": 1280, "height": 720}
TIMEOUT_MS = 60_000


@contextmanager
def laptop_dashboard(screen, directory):
    """Yield the page. It must neither be loaded again nor report an error."""
    screen.wait_for(LINK, 60)
    link = re.search(LINK, screen.text)[0]
    inside = ["ip", "netns", "exec", layout.board_namespace(LAPTOP.number), chromium_program()]
    program = directory / "chromium"
    program.write_text(f'#!/bin/sh\nexec {shlex.join(inside)} "$@"\n')
    program.chmod(0o755)
    expect.set_options(timeout=TIMEOUT_MS)
    ending = threading.Event()

    def read_screen():
        while not ending.is_set() and screen.is_running():
            pass

    reader = threading.Thread(target=read_screen)
    reader.start()
    try:
        with (
            headless_chromium(str(program)) as browser,
            closing(Visit(browser, link, viewport=PROJECTOR)) as visit,
        ):
            visit.page.evaluate("window.isFirstLoad = true")
            yield visit.page
            assert visit.page.evaluate("window.isFirstLoad")
            assert not visit.errors
    finally:
        ending.set()
        reader.join()
