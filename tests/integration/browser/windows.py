"""One window of Chromium, Firefox or WebKit, for the tests that run in all of them.

Playwright drives only its own builds of Firefox and WebKit. Those that users have are driven by
WebDriver: https://www.w3.org/TR/webdriver2/
"""

import base64
import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Protocol

from playwright.sync_api import Error, Page

from tests.integration.browser.chromium import NAMES
from tests.support.ports import free_port
from tests.support.programs import need
from tests.support.waiting import wait_until

# For the start of a browser, or of Python in it, on a busy machine.
LIMIT_S = 120.0
POLL_S = 0.1
WIDTH, HEIGHT = 1280, 900
REMEDY = "Run: make other-browsers-environment"
# scripts/firefox.sh installs it.
CONDA = Path(sys.prefix) / "firefox" / "bin"
# The browser gets its own /etc/hosts, and all its processes end with the first one.
ISOLATED = (
    *("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"),
    *("sh", "-c", 'mount --bind "$0" /etc/hosts && "$@"'),
)


class PageError(Exception):
    """The browser could not do it, for example because the page was just replaced."""


class Window(Protocol):
    """What the tests do with a browser. A selector is one of CSS."""

    def visit(self, url: str) -> None:
        """Go to an address, as if it was typed."""

    def evaluate(self, expression: str) -> Any:
        """Return the value of a JavaScript expression, or of its promise. Raises PageError."""

    def click(self, selector: str) -> None:
        """Click the first such element with the mouse."""

    def type(self, selector: str, text: str) -> None:
        """Type into the first such element."""

    def screenshot(self, path: Path) -> None:
        """Write a PNG file."""


def wait_for(window: Window, expression: str) -> Any:
    """Wait until a JavaScript expression is true, also through reloads. Return its value."""

    value = None

    def is_true() -> bool:
        nonlocal value
        with suppress(PageError):
            value = window.evaluate(expression)
        return bool(value)

    wait_until(is_true, expression, LIMIT_S, POLL_S)
    return value


def wait_for_text(window: Window, selector: str, pattern: str) -> str:
    """Wait until the text of the first such element matches a pattern. Return the match."""
    text = f"document.querySelector({json.dumps(selector)})?.innerText"
    return str(wait_for(window, f"{text}.match({json.dumps(pattern)})?.[0]"))


def wait_until_listening(port: int) -> None:
    """Wait until a program listens on this port of 127.0.0.1."""

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until(is_listening, f"port {port} is open", LIMIT_S)


class PlaywrightWindow:
    """A `Window` of Chromium."""

    def __init__(self, page: Page) -> None:
        self._page = page

    def visit(self, url: str) -> None:
        self._page.goto(url, wait_until="commit")

    def evaluate(self, expression: str) -> Any:
        try:
            return self._page.evaluate(expression)
        except Error as error:
            raise PageError(error.message) from error

    def click(self, selector: str) -> None:
        self._page.locator(selector).first.click()

    def type(self, selector: str, text: str) -> None:
        self._page.locator(selector).first.press_sequentially(text)

    def screenshot(self, path: Path) -> None:
        self._page.screenshot(path=path)


class WebDriverWindow:
    """A `Window` of the browser that the driver on this port starts."""

    def __init__(self, port: int, capabilities: dict[str, object]) -> None:
        self._port = port
        self._session = "/session"
        timeouts = {"script": int(1000 * LIMIT_S)}
        wanted = {"proxy": {"proxyType": "direct"}, "timeouts": timeouts, **capabilities}
        answer = self._ask("", {"capabilities": {"alwaysMatch": wanted}})
        self._session += f"/{answer['sessionId']}"
        self._ask("/window/rect", {"width": WIDTH, "height": HEIGHT})

    def visit(self, url: str) -> None:
        self._ask("/url", {"url": url})

    def evaluate(self, expression: str) -> Any:
        return self._ask("/execute/sync", {"script": f"return {expression}", "args": []})

    def click(self, selector: str) -> None:
        self._ask(f"{self._element(selector)}/click", {})

    def type(self, selector: str, text: str) -> None:
        self._ask(f"{self._element(selector)}/value", {"text": text})

    def screenshot(self, path: Path) -> None:
        path.write_bytes(base64.b64decode(self._ask("/screenshot")))

    def _element(self, selector: str) -> str:
        (reference,) = self._ask("/element", {"using": "css selector", "value": selector}).values()
        return f"/element/{reference}"

    def _ask(self, path: str, body: dict[str, object] | None = None) -> Any:
        connection = HTTPConnection("127.0.0.1", self._port, timeout=2 * LIMIT_S)
        try:
            if body is None:
                connection.request("GET", self._session + path)
            else:
                headers = {"Content-Type": "application/json"}
                connection.request("POST", self._session + path, json.dumps(body), headers)
            response = connection.getresponse()
            value = json.load(response)["value"]
        finally:
            connection.close()
        if response.status != 200:
            raise PageError(f"{value['error']}: {value['message']}")
        return value


@contextmanager
def other_browser(name: str, home: Path) -> Iterator[Window]:
    """Yield a window of "firefox", "firefox-115" or "webkit". It needs root."""
    port = free_port()
    capabilities: dict[str, object] = {}
    if name == "webkit":
        screen = f"--server-args=-screen 0 {WIDTH}x{HEIGHT}x24"
        driver = [need("xvfb-run", REMEDY), "-a", screen, need("WebKitWebDriver", REMEDY)]
    else:
        program = "firefox-esr" if name == "firefox" else str(CONDA / "FirefoxApp" / "firefox")
        driver = [need(str(CONDA / "geckodriver"), REMEDY), "--binary", need(program, REMEDY)]
        capabilities["moz:firefoxOptions"] = {"args": ["-headless"]}
    hosts = home / "hosts"
    hosts.write_text(f"127.0.0.1 localhost {' '.join(NAMES)}\n")
    environment = {"PATH": os.environ["PATH"], "HOME": str(home), "TMPDIR": str(home)}
    with subprocess.Popen([*ISOLATED, hosts, *driver, f"--port={port}"], env=environment) as first:
        try:
            wait_until_listening(port)
            yield WebDriverWindow(port, capabilities)
        finally:
            first.kill()
