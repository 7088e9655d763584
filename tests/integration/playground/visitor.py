"""Somebody who uses the playground, with one or several windows."""

import re
from pathlib import Path
from typing import Any

from playwright.sync_api import Browser, Locator, Page, expect

from tests.integration.browser.visit import TIMEOUT_MS

STAGE = {"width": 1400, "height": 900}

# Runs in the page, before each of the scripts below. `submit` returns the answer, or null after an
# error.
FUNCTIONS = """
const { kill, nodeIds } = await import(new URL('cluster.js', document.baseURI));
const connection = await import(new URL('static/connection.js', document.baseURI));
const send = async (method, path, body, timeoutMs) => {
  const options = { method, body: body && JSON.stringify(body) };
  const reply = await connection.send(path, { ...options, signal: AbortSignal.timeout(timeoutMs) });
  return { status: reply.status, json: await reply.json() };
};
const sleep = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
const submit = async (body) => {
  const { status, json } = await send('POST', '/client/submit', body, 15000);
  return status < 400 ? json : null;
};
const put = async (key, value) => {
  const answer = await submit({ op: 'set', key, value });
  return answer?.outcome === 'committed';
};
const keysWith = async (prefix) => {
  const keys = [];
  for (let more = true, after; more;) {
    const page = await submit({ op: 'list', prefix, ...(after && { after }) });
    keys.push(...page.items.map((item) => item.key));
    more = page.more;
    after = keys.at(-1);
  }
  return keys;
};
"""


class Visitor:
    """A browser profile with the page. All windows of a visitor share their storage."""

    def __init__(self, browser: Browser, url: str, **options: object) -> None:
        """Open the first window at `url`. `options` are those of `Browser.new_context`."""
        self.url = url
        self.errors: list[str] = []
        self.context = browser.new_context(**{"viewport": STAGE, **options})  # type: ignore[arg-type]
        self.context.set_default_timeout(TIMEOUT_MS)
        self.context.on("weberror", lambda error: self.errors.append(str(error.error)))
        self.page = self.open_window()

    def open_window(self, query: str = "") -> Page:
        """Open another window."""
        page = self.context.new_page()
        page.goto(self.url + query)
        return page

    def busiest_process(self) -> int:
        """Return the process of the page that has used most processor time."""
        browser = self.context.browser
        assert browser is not None
        session = browser.new_browser_cdp_session()
        processes = session.send("SystemInfo.getProcessInfo")["processInfo"]
        session.detach()
        pages = [process for process in processes if process["type"] == "renderer"]
        return int(max(pages, key=lambda process: process["cpuTime"])["id"])

    def memory_bytes(self) -> int:
        """Return the memory of the process with the page and its worker.

        This is Linux's proportional set size without mapped files. Those are the browser's program,
        whose share depends on how many other tabs and browsers are open.
        """
        summary = Path(f"/proc/{self.busiest_process()}/smaps_rollup").read_text()
        return 1024 * sum(map(int, re.findall(r"^Pss_(?:Anon|Shmem): +(\d+) kB", summary, re.M)))

    def close(self) -> None:
        """Close all windows, and delete the storage."""
        self.context.close()

    def run(self, script: str, argument: object = None, page: Page | None = None) -> Any:
        """Run the body of an asynchronous function with the parameter `argument` in the page."""
        return (page or self.page).evaluate(
            f"async (argument) => {{ {FUNCTIONS} {script} }}", argument
        )


def headline(page: Page) -> Locator:
    """Return the headline, such as "pi2 leads"."""
    return page.get_by_role("heading", level=1)


def expect_leader(page: Page, but_not: str = "nobody", timeout_ms: float = TIMEOUT_MS) -> str:
    """Wait until a node leads, and return its name."""
    # One step waits and reads, because the headline can change at any time.
    leads = headline(page).filter(has_text=re.compile(rf"^\s*(?!{but_not} )\w+ leads\s*$"))
    return (leads.text_content(timeout=timeout_ms) or "").split()[0]


def kill_leader(page: Page) -> str:
    """Press the large button, and return the name of the only killed node.

    It may not be the one that led a moment ago: a busy computer causes elections.
    """
    page.get_by_role("button", name="Kill the leader", exact=True).click()
    card = page.get_by_role("article").filter(has_text="starts again in")
    return re.findall(r"pi\d", card.text_content() or "")[0]


def expect_healthy(page: Page, count: int = 3) -> None:
    """Wait until one node leads and all others follow."""
    expect(page.get_by_role("img", name="LED: blue", exact=True)).to_have_count(1)
    expect(page.get_by_role("img", name="LED: green", exact=True)).to_have_count(count - 1)
