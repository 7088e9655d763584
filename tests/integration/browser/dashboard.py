"""The dashboard as its users see it: nodes, fault injection and the console."""

import re

from playwright.sync_api import Locator, expect

from raftpi.chaos import CATALOGUE
from tests.integration.browser.visit import Visit

UP_TO_DATE_LOG = re.compile(r"log ([0-9,]+)/\1\b")
MAX_TAB_COUNT = 60
MAX_REFUSAL_COUNT = 5
# A drill takes a few seconds, and its result is checked afterwards.
RESULT_TIMEOUT_MS = 40_000
# A service moves when its lock has expired, which takes 15 s after an election.
MOVE_TIMEOUT_MS = 40_000


def drill_title(name: str) -> str:
    """Return the title that the page shows for a drill such as "kill-leader"."""
    return next(kind.title for kind in CATALOGUE if kind.name == name)


class Dashboard:
    """A page that shows a cluster, with the actions of a user."""

    def __init__(self, visit: Visit) -> None:
        self.visit = visit
        self.page = page = visit.page
        self.headline = page.get_by_role("heading", level=1)
        self.drill = page.locator("[data-phase]")
        self.verdict = self.drill.locator(".verdict")

    def node(self, node_id: int) -> Locator:
        """Return the part of the page that shows one node."""
        return self.page.locator(f'[data-node="{node_id}"]')

    def nodes_with_led(self, led: str) -> Locator:
        """Return the nodes whose LED has this accessible name, such as "red, blinking"."""
        image = self.page.get_by_role("img", name=f"LED: {led}", exact=True)
        return self.page.locator("[data-node]", has=image)

    def expect_leader(self, *, but_not: int = 0) -> int:
        """Wait until the LED of one node shows that it leads, and return its id."""
        leading = self.nodes_with_led("blue").and_(
            self.page.locator(f':not([data-node="{but_not}"])')
        )
        expect(leading).to_have_count(1)
        return int(leading.get_attribute("data-node") or 0)

    def expect_healthy(self) -> None:
        """Wait until one node leads and the other two follow."""
        expect(self.nodes_with_led("blue")).to_have_count(1)
        expect(self.nodes_with_led("green")).to_have_count(2)

    def choose(self, drill: str, *, seconds: int) -> None:
        """Choose a drill by its name, and its duration."""
        title = drill_title(drill)
        self.page.get_by_text(title, exact=True).click()
        expect(self.page.get_by_role("radio", name=title)).to_be_checked()
        self.page.get_by_role("spinbutton", name="seconds").fill(str(seconds))

    def choose_sides(self, sides: str) -> None:
        """Choose the sides of a network partition: "ABB" separates pi1 from the others."""
        for node_id, side in enumerate(sides, start=1):
            self.page.get_by_role("combobox", name=f"pi{node_id}").select_option(side)

    def start_drill(self) -> None:
        """Start the chosen drill; try again if the cluster is not healthy enough for it yet."""
        for _ in range(MAX_REFUSAL_COUNT):
            with self.page.expect_response(
                lambda one: one.request.method == "POST" and one.url.endswith("/v1/drills")
            ) as answer:
                self.page.get_by_role("button", name="Inject fault").click()
            if answer.value.ok:
                expect(self.drill).to_be_visible()
                return
            self.visit.ignore("/v1/drills")
            self.expect_healthy()
        raise AssertionError(answer.value.text())

    def expect_passed(self) -> None:
        """Wait for the result; no acknowledged write may be lost."""
        expect(self.verdict).to_contain_text("✓", timeout=RESULT_TIMEOUT_MS)
        expect(self.result("lost writes")).to_have_text("0")
        expect(self.result("linearizable")).to_have_text("yes")

    def result(self, name: str) -> Locator:
        """Return one value of the result."""
        term = self.page.get_by_role("term").filter(has_text=name)
        return self.drill.locator("div", has=term).get_by_role("definition")

    def end_drill(self) -> None:
        """End the running drill, and wait for its result."""
        self.page.get_by_role("button", name="End it now").click()
        expect(self.verdict).to_be_visible(timeout=RESULT_TIMEOUT_MS)

    def tab_to(self, role: str, name: str) -> None:
        """Press Tab until this control has the focus."""
        for _ in range(MAX_TAB_COUNT):
            self.page.keyboard.press("Tab")
            if self.page.locator(":focus").and_(self.page.get_by_role(role, name=name)).count():  # type: ignore[arg-type]
                return
        raise AssertionError(f"no {role} {name!r} has the focus after {MAX_TAB_COUNT} times Tab")

    def expect_log(self, node_id: int, *, up_to_date: bool) -> None:
        """Wait until this node shows "log X/Y" with X equal to Y, or until X is less."""
        text = expect(self.node(node_id))
        (text.to_contain_text if up_to_date else text.not_to_contain_text)(UP_TO_DATE_LOG)

    def run(self, command: str) -> Locator:
        """Run a command in the console, and return the line with its answer."""
        box = self.page.get_by_role("textbox", name="Command")
        expect(self.page.get_by_role("button", name="Run", exact=True)).to_be_enabled()
        box.fill(command)
        box.press("Enter")
        return self.page.locator("[data-outcome]", has_text=command).first
