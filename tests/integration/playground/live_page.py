"""What a visitor sees and does on the page replay.html while it shows a live run."""

import json
from typing import Any

from playwright.sync_api import Locator, Page

from playground.python.simulation.session import Session

# For the start of Python on a busy machine.
START_TIMEOUT_MS = 90_000
IS_ON_TOP = """(element) => {
  const { x, y, width, height } = element.getBoundingClientRect();
  return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
}"""


def in_cpython(fragment: str) -> dict[str, Any]:
    """Return the answer to the opening of a link, from the same code outside of the browser."""
    answer: dict[str, Any] = json.loads(Session().handle(json.dumps({"open": fragment})))
    return answer


def link_to(time_us: int, start: str = "nodes=5&seed=1") -> str:
    """Return the fragment of a link that shows a run at this time."""
    fragment = f"{start}&end={time_us}&at={time_us}"
    return f"{fragment}&hash={in_cpython(fragment)['hash']}"


class LivePage:
    """The page with a live run."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.hash = page.locator('[aria-label="This run"] code')  # a lesson hides it
        self.sentence = page.get_by_role("heading", level=1)
        self.caption = page.locator(".caption")
        self.menu = page.get_by_role("dialog")
        self.slider = page.get_by_role("slider")
        self.notice = page.get_by_role("alert")

    @property
    def fragment(self) -> str:
        return str(self.page.evaluate("location.hash.slice(1)"))

    @property
    def time_us(self) -> int:
        return int(self.slider.input_value())

    def button(self, name: str) -> Locator:
        return self.page.get_by_role("button", name=name, exact=True)

    def node(self, node_id: int) -> Locator:
        return self.page.locator(f'[data-node="{node_id}"]')

    def settle(self) -> None:
        """Wait until the page has done what it was asked."""
        self.page.locator("main[data-busy=false]:not([inert])").wait_for(timeout=START_TIMEOUT_MS)

    def open(self, fragment: str) -> None:
        """Go to another run as the address bar does it, without loading Python again."""
        self.page.evaluate(
            """(fragment) => {
              history.pushState(null, '', `#${fragment}`);
              dispatchEvent(new HashChangeEvent('hashchange'));
            }""",
            fragment,
        )
        self.settle()

    def choose(self, thing: Locator, label: str) -> None:
        """Choose from the menu of a node, link or message, with the keyboard."""
        thing.press("Enter")
        self.menu.get_by_role("button", name=label, exact=True).press("Enter")
        self.settle()

    def play(self, speed: str) -> None:
        self.page.get_by_role("combobox", name="Speed").select_option(speed)
        self.button("Play").click()

    def pause(self) -> None:
        self.button("Pause").click()
        self.settle()

    def expect_in_address(self, text: str) -> None:
        self.page.wait_for_function("(text) => location.hash.includes(text)", arg=text)
