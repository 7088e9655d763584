"""What a class does, in each browser, over plain http and under names that are not localhost."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest
from playwright.sync_api import Browser
from starlette.responses import HTMLResponse

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.tokens import add_token
from tests.integration.browser.chromium import SCHOOL
from tests.integration.browser.windows import (
    HEIGHT,
    LIMIT_S,
    WIDTH,
    PlaywrightWindow,
    Window,
    other_browser,
    wait_for,
    wait_for_text,
    wait_until_listening,
)
from tests.integration.playground.conftest import serving
from tests.integration.playground.live_page import in_cpython
from tests.support.ports import free_port
from tests.unit.web.server_thread import ServerThread

pytestmark = pytest.mark.slow

OTHERS = [
    pytest.param(name, marks=[pytest.mark.soak, pytest.mark.root])
    for name in ("firefox", "firefox-115", "webkit")
]
SECRET = "only-for-the-class"
SCHOOL_PAGE = """<!doctype html><title>School</title>
<a id="dashboard" href="{url}">Dashboard</a>
<form method="post" enctype="text/plain" action="{url}client/submit">
<input name='{{"command": "SET pin 0' value='"}}'><button>Send</button></form>"""
# Returns all that this page can learn of the gateway's answers.
TRY_EVERYTHING = """(async (url) => {
  const body = '{"command": "SET pin 0"}';
  const ask = (path, options) => fetch(url + path, { credentials: 'include', ...options })
    .then((response) => response.text(), () => '');
  const embed = (tag, path) => new Promise((resolve) => {
    const element = Object.assign(document.createElement(tag), { src: url + path });
    element.onload = () => resolve('loaded');
    element.onerror = () => resolve('');
    document.body.append(element);
  });
  const events = new Promise((resolve) => {
    const source = new EventSource(url + 'v1/events', { withCredentials: true });
    source.onopen = () => resolve('open');
    source.onerror = () => { source.close(); resolve(''); };
  });
  return (await Promise.all([
    ask('v1/kv/pin'),
    ask('v1/kv/pin', { mode: 'no-cors' }),
    ask('v1/kv/pin', { method: 'DELETE' }),
    ask('client/submit', { method: 'POST', body }),
    ask('client/submit', { method: 'POST', body, mode: 'no-cors', referrerPolicy: 'no-referrer' }),
    embed('script', 'static/old-browser.js'),
    embed('img', 'static/icon.svg'),
    events,
  ])).join('');
})"""
LED_SIZE = """['offsetWidth', 'offsetHeight'].map((name) => document.querySelector('.led')[name])"""


@dataclass
class Boards:
    """The dashboards of pi1 and pi2, and the token that both accept."""

    urls: list[str]
    token: str
    gateways: list[subprocess.Popen[bytes]]


@pytest.fixture
def boards(cluster: LocalCluster, tmp_path: Path) -> Iterator[Boards]:
    tokens = tmp_path / "tokens.toml"
    token = add_token(tokens, "teacher", "admin")
    ports = {1: free_port(), 2: free_port()}
    gateways = []
    with ExitStack() as stack:
        for node_id, port in ports.items():
            config = tmp_path / f"pi{node_id}.toml"
            text = re.sub(r"\[web\]\n(\w.*\n)*", "", Path(cluster.node(node_id).config).read_text())
            for other_id, other_port in ports.items():
                url = f"http://pi{other_id}.local:{other_port}"
                text = text.replace(f"{cluster.node(other_id).http}", url)
            config.write_text(f'{text}\n[web]\nlisten = "127.0.0.1:{port}"\ntokens = "{tokens}"\n')
            command = [sys.executable, "-m", "raftpi", "web", "--config", config]
            gateway = stack.enter_context(subprocess.Popen(command))
            stack.callback(gateway.terminate)
            gateways.append(gateway)
        for port in ports.values():
            wait_until_listening(port)
        urls = [f"http://pi{node_id}.local:{port}/" for node_id, port in ports.items()]
        yield Boards(urls, token, gateways)


@pytest.fixture(params=["chromium", *OTHERS])
def window(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Window]:
    if request.param != "chromium":
        with other_browser(request.param, tmp_path) as window:
            yield window
        return
    chromium: Browser = request.getfixturevalue("chromium")
    with chromium.new_context(viewport={"width": WIDTH, "height": HEIGHT}) as context:
        context.set_default_timeout(1000 * LIMIT_S)
        yield PlaywrightWindow(context.new_page())


def log_in(window: Window, url: str, token: str) -> None:
    window.visit(url)
    wait_for_text(window, "h1", "Log in")
    assert window.evaluate("location.pathname") == "/"
    assert not window.evaluate("isSecureContext")
    window.type("#token", token)
    window.click("button")
    wait_for_text(window, "h1", "leads")


def write(window: Window, command: str) -> None:
    wait_for(window, "document.querySelector('.command button:enabled') !== null")
    window.type(".command textarea", command)
    window.click(".command button")
    wait_for_text(window, ".answers li", rf"{command}\s+✓ Committed")


def open_page(window: Window, url: str) -> None:
    window.visit(url)
    wait_for(window, "document.title === 'School' && document.readyState === 'complete'")


def try_to_read_and_change(window: Window, page_url: str, gateway_url: str) -> None:
    open_page(window, page_url)
    assert window.evaluate(f"{TRY_EVERYTHING}({json.dumps(gateway_url)})") == ""
    window.click("form button")
    wait_for(window, "location.pathname === '/client/submit'")


def go_through_a_lesson(window: Window, url: str, pictures: Path) -> None:
    window.visit(f"{url}replay.html#lesson=write")
    wait_for_text(window, ".caption", "only the leader accepts writes")
    window.click("nav button")
    window.screenshot(pictures / "lessons.png")
    window.click("[href='#lesson=figure-2']")
    expected = in_cpython("lesson=figure-2")
    for number, (_, text) in enumerate(expected["captions"]):
        if number:
            window.click(".lesson .primary")
        wait_for(window, f"document.querySelector('.caption').innerText === {json.dumps(text)}")
    window.screenshot(pictures / "lesson.png")
    wait_for_text(window, ".share code", expected["hash"])
    assert window.evaluate("document.querySelector('.old-browser')") is None


def test_a_class_uses_the_dashboard_and_a_lesson(
    window: Window, boards: Boards, cluster: LocalCluster, tmp_path: Path
) -> None:
    pi1, pi2 = boards.urls
    for url in boards.urls:
        log_in(window, url, boards.token)
    write(window, f"SET pin {SECRET}")

    with ExitStack() as stack:
        school = ServerThread(HTMLResponse(SCHOOL_PAGE.format(url=pi1)))
        stack.callback(school.close)
        client = stack.enter_context(Client(cluster.endpoints()))
        stack.callback(client.delete, "pin")
        for host in (SCHOOL, "pi1.local"):
            try_to_read_and_change(window, f"http://{host}:{school.address[1]}/", pi1)
            assert client.get("pin").value == SECRET.encode()
        open_page(window, f"http://{SCHOOL}:{school.address[1]}/")
        window.click("#dashboard")
        leader = wait_for_text(window, "h1", r"pi\d(?= leads)")
        assert window.evaluate("location.href") == pi1

        cluster.kill(int(leader[-1]))
        stack.callback(cluster.start)
        wait_for_text(window, "h1", rf"(?!{leader})pi\d leads")
        write(window, "SET pin changed")
        window.evaluate("scrollTo(0, 0)")
        window.screenshot(tmp_path / "dashboard.png")
        width, height = window.evaluate(LED_SIZE)
        assert width == height
        assert window.evaluate("getComputedStyle(document.querySelector('line')).stroke") != "none"
        assert window.evaluate("document.querySelector('.command textarea').spellcheck") is False

    boards.gateways[0].kill()
    wait_for_text(window, "h1", "pi1 does not answer")
    window.click(f"nav a[href^='{pi2[:-1]}']")
    wait_for(window, f"location.href === '{pi2}' && document.querySelector('.node') !== null")

    with serving() as server:
        go_through_a_lesson(window, server.url.replace("127.0.0.1", SCHOOL), tmp_path)


@pytest.mark.parametrize("page", ["index.html", "replay.html?recording=rogue"])
def test_a_browser_that_is_too_old_is_told_so(chromium: Browser, page: str) -> None:
    with serving() as server, chromium.new_context() as context:
        context.add_init_script("delete window.DecompressionStream")  # as in iPadOS 16.3
        window = PlaywrightWindow(context.new_page())
        window.visit(server.url + page)
        wait_for_text(window, "body", "This browser is too old")
