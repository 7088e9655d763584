"""The table of keys and its editor, with the actions of a user."""

import re

from playwright.sync_api import Locator, Page, Route, expect

WRITES = re.compile(r"/v1/kv/.*\?revision=")
HISTORY = re.compile("/v1/history/")
READS = re.compile("/client/read/")
NO_QUORUM = {"status": 503, "json": {"detail": "no quorum", "outcome": "failed"}}
PHONE = {"viewport": {"width": 320, "height": 568}, "has_touch": True, "is_mobile": True}


class Editor:
    """`field` has the value in the open dialog, and `names` are those of the table's rows."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.keys = page.get_by_role("region", name="Keys", exact=True)
        self.names = self.keys.get_by_role("rowheader")
        self.filter = page.get_by_role("searchbox")
        self.dialog = page.get_by_role("dialog")
        self.recent = self.keys.locator("raft-recent-changes")
        # Without the rows that only keep their place after "Put back".
        self.changes = self.recent.get_by_role("listitem").filter(has_not_text="✓ Is back")
        self.hint = page.locator(".hint")
        self.author = self.dialog.locator(".author")
        self.earlier = self.dialog.get_by_role("list", name="Earlier values")
        self.present = self.dialog.locator("figure")
        self.field = self.dialog.get_by_role("textbox", name="value")

    def button(self, key: str) -> Locator:
        """Return the value of a key in the table."""
        name = self.page.get_by_role("rowheader", name=key, exact=True)
        return self.keys.get_by_role("row").filter(has=name).get_by_role("button")

    def open(self, key: str) -> Locator:
        """Open a key, and return `field`."""
        self.button(key).click()
        return self.field

    def open_changes(self) -> None:
        """Open the list of recent changes."""
        self.keys.get_by_text("Recent changes").click()

    def change(self, key: str) -> Locator:
        """Return the row of a key in that list."""
        name = self.page.locator("b", has_text=re.compile(f"^{re.escape(key)}$"))
        return self.changes.filter(has=name)

    def put_back(self, key: str) -> None:
        """Press "Put back" in that row."""
        self.change(key).get_by_role("button", name="Put back").click()

    def delete(self, key: str) -> None:
        """Delete a key in the dialog."""
        self.open(key)
        self.press("Delete")
        self.press("Yes, delete")
        self.expect_result("committed", "Deleted")

    def lose_next_answer(self) -> None:
        """Let the next write arrive, but neither its answer nor reads, until `unroute(READS)`."""

        def lose(route: Route) -> None:
            self.page.route(READS, lambda read: read.abort())
            route.fetch()
            route.fulfill(status=502, body="<h1>Bad Gateway</h1>")

        self.page.route(WRITES, lose, times=1)

    def press(self, button: str) -> None:
        """Click on a button of the dialog."""
        self.dialog.get_by_role("button", name=button, exact=True).click()

    def expect_result(self, outcome: str, text: str) -> None:
        """Wait for the result of a write."""
        expect(self.results(outcome).filter(has_text=text)).to_be_visible()

    def results(self, outcome: str) -> Locator:
        """Return the results of writes that are shown, in the dialog or as messages."""
        return self.page.locator(f"raft-editor [data-outcome={outcome}]")

    def expect_question(self, text: str) -> None:
        """Wait for a question of the dialog."""
        expect(self.dialog.get_by_role("group", name=text)).to_be_visible()

    def pretend_feature_level(self, level: int) -> None:
        """Load the page again, and let its events name this feature level."""
        replaced = f"""text.replace(/"level":\\d+/, '"level":{level}')"""
        self.page.add_init_script(
            f"const parse = JSON.parse; JSON.parse = (text) => parse({replaced});"
        )
        self.page.reload()

    def add(self, name: str) -> None:
        """Open the dialog for a new key, and type its name."""
        self.keys.get_by_role("button", name="Add a key").click()
        self.page.keyboard.type(name)
