"""Serves the playground that `make playground` has built, and opens it in headless Chromium."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, expect

from tests import ROOT
from tests.integration.browser.chromium import headless_chromium
from tests.integration.browser.visit import TIMEOUT_MS
from tests.integration.playground.visitor import Visitor

SITE = ROOT / "dist" / "playground"


class StaticServer(ThreadingHTTPServer):
    """Serves the site below a sub-path, as simple web servers do it.

    `sent_bytes` counts what was sent. `replacements` has other contents for some files, by name.
    """

    daemon_threads = True

    def __init__(self, site: Path = SITE) -> None:
        super().__init__(("127.0.0.1", 0), partial(SiteFiles, directory=str(site)))
        self.sent_bytes = 0
        self.replacements: dict[str, bytes] = {}
        self.url = f"http://127.0.0.1:{self.server_port}/sub/path/"


class SiteFiles(SimpleHTTPRequestHandler):
    """Answers one request of `StaticServer`."""

    server: StaticServer

    def translate_path(self, path: str) -> str:
        """Return the file for this path."""
        return super().translate_path(path.removeprefix("/sub/path"))

    def do_GET(self) -> None:
        """Send a file."""
        content = self.server.replacements.get(self.path.rpartition("/")[2])
        if content is None:
            super().do_GET()
            return
        self.send_response(200)
        self.send_header("Content-Type", "text/javascript")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def copyfile(self, source: object, outputfile: object) -> None:
        """Send the content of a file."""
        content = source.read()  # type: ignore[attr-defined]
        self.server.sent_bytes += len(content)
        outputfile.write(content)  # type: ignore[attr-defined]

    def log_message(self, format: str, *args: object) -> None:
        """Write no log."""


# Not for the whole folder: while playwright runs, other tests could not use asyncio.
@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Yield a headless Chromium."""
    expect.set_options(timeout=TIMEOUT_MS)
    with headless_chromium() as browser:
        yield browser


@contextmanager
def serving(site: Path = SITE) -> Iterator[StaticServer]:
    """Yield a server of the site."""
    if not (site / "index.html").exists():
        pytest.fail("The site is missing. Build it with: make playground")
    with StaticServer(site) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.fixture
def server() -> Iterator[StaticServer]:
    """Yield a server of the site, on a port of its own, so that each test has its own storage."""
    with serving() as server:
        yield server


@pytest.fixture
def visit(
    browser: Browser, server: StaticServer, request: pytest.FixtureRequest
) -> Iterator[Callable[..., Visitor]]:
    """Yield a function that opens the page for a new visitor. There may be no errors at the end."""
    visitors: list[Visitor] = []

    def open_page(url: str = server.url, **options: object) -> Visitor:
        # On busy processors its workers stand still for seconds, and the cluster keeps no leader.
        if urlsplit(url).path.endswith(("/sub/path/", "/index.html")):
            assert request.node.get_closest_marker("alone"), "the real-time page needs `alone`"
        visitors.append(Visitor(browser, url, **options))
        return visitors[-1]

    yield open_page
    for visitor in visitors:
        visitor.close()
    assert [visitor.errors for visitor in visitors] == [[] for _ in visitors]
