"""Random clicks, keys, writes of others and outages reach the dialog and the recent changes.

The page's writes pass through the test, so it knows that none of them loses a value.
"""

import re
from random import Random

import pytest
from playwright.sync_api import expect

from tests.integration.browser.editor import HISTORY, READS, WRITES

pytestmark = pytest.mark.slow

KEY = "random"
STEP_COUNT = 70
# Outages can prevent all writes of those steps. Then a trial goes on until its first write.
MAX_STEP_COUNT = 280
KEYS = ("Enter", "Enter", "Control+Enter", "Tab", "Shift+Tab", "Space", "Escape")
# Notes each press of a button, with what the dialog has shown at that moment. Keys that
# come after the dialog has closed are dropped, because they would open it again.
NOTE_PRESSES = """async () => {
  const { areAnswersDelayed } = await import('/static/editor/answers.js');
  window.presses = [];
  addEventListener('click', ({ target }) => {
    const text = (selector) => document.querySelector(`dialog[open] ${selector}`)?.textContent;
    const button = target.closest('button');
    // A button takes answers again one frame before it is drawn so.
    if (!button || (button.ariaDisabled === 'true' && areAnswersDelayed())) return;
    presses.push({ label: button.textContent, present: text('pre') ?? null });
  }, { capture: true });
  addEventListener('keydown', (event) => {
    if (!document.querySelector('dialog[open]')) event.preventDefault();
  }, { capture: true });
}"""
ARE_BUTTONS_READY = "() => !document.querySelector('dialog .buttons [aria-disabled=true]')"
BUTTON_CENTRES = """() => [...document.querySelectorAll('dialog .buttons button')]
  .map((one) => one.getBoundingClientRect()).map((box) => [box.x + box.width / 2, box.y + 20])"""
SHOWN = """() => {
  const form = document.querySelector('dialog[open] form');
  const results = [...document.querySelectorAll('raft-editor [data-outcome]')];
  return {
    state: form?.dataset.editorState ?? 'closed',
    text: form?.elements.value.value ?? null,
    outcomes: results.map((one) => one.dataset.outcome),
  };
}"""


class Trial:
    """One user at the dialog, and another program that writes the same key."""

    def __init__(self, editor, client, seed):
        self.editor, self.page, self.client = editor, editor.page, client
        self.random = Random(seed)
        self.outage = None
        self.count = 0
        self.opened_with = None
        self.writes = []  # of this step: (value before, value after, whether it was answered)
        self.write_count = 0
        self.page.route(WRITES, self.pass_write)
        self.page.route(READS, self.pass_read)
        self.page.route(HISTORY, self.pass_read)
        self.page.evaluate(NOTE_PRESSES)
        self.last_value = None  # that the key has or had, unless it was forgotten
        editor.filter.fill(KEY)
        editor.open_changes()

    def stored(self):
        entry = self.client.get(KEY)
        return entry and entry.value.decode()

    def pass_read(self, route):
        route.abort() if self.outage == "gateway" else route.continue_()

    def pass_write(self, route):
        if self.outage == "quorum":
            route.fulfill(status=503, json={"detail": "no quorum", "outcome": "failed"})
            return
        if self.outage == "race":
            self.outage = None
            self.write_as_another()
        before, response = self.stored(), route.fetch()
        is_answered = self.outage != "answer"
        if response.ok:
            self.writes.append((before, self.stored(), is_answered))
            self.last_value = before if self.stored() is None else self.stored()
        route.fulfill(response=response) if is_answered else route.abort()

    def new_value(self, name):
        self.count += 1
        return f"{name}{self.count}"

    # --- the steps ---

    def open(self):
        if self.stored() is None:
            self.write_as_another()
        revision = self.editor.keys.get_by_role(
            "cell", name=str(self.client.get(KEY).revision), exact=True
        )
        expect(revision).to_be_visible()
        # Messages may cover the row.
        self.editor.button(KEY).and_(self.page.locator(":enabled")).dispatch_event("click")
        expect(self.editor.field).to_be_visible()

    def type(self):
        self.editor.field.fill(self.new_value("mine"))

    def press_key(self):
        key = self.random.choice(KEYS)
        for _ in range(self.random.randint(1, 3)):
            self.page.keyboard.down(key) if key == "Enter" else self.page.keyboard.press(key)
        self.page.keyboard.up("Enter")

    def click(self):
        """Click on a button: at once and twice, or after reading."""
        has_read = self.random.random() < 0.7
        if has_read:
            self.page.wait_for_function(ARE_BUTTONS_READY)
        centres = self.page.evaluate(BUTTON_CENTRES)
        x, y = centres[self.random.choice([0, 0, 0, -1, 1]) % len(centres)]
        self.page.mouse.click(x, y, click_count=1 if has_read else 2)

    def write_as_another(self):
        self.last_value = self.new_value("theirs")
        self.client.put(KEY, self.last_value)

    def delete_as_another(self):
        self.client.delete(KEY)

    def change_outage(self):
        self.outage = self.random.choice([None, None, "gateway", "quorum", "answer", "race"])

    def forget(self):
        self.client.forget(KEY)
        self.last_value = self.stored()

    def put_back(self):
        """Press "Put back" in a list that others may just have made out of date."""
        if self.stored() is None:
            self.write_as_another()
        self.delete_as_another()
        row = self.editor.change(KEY).filter(has_text="Deleted by")
        expect(row.locator("del")).to_have_text(visible_pattern(self.last_value))
        button = row.get_by_role("button").element_handle()
        write, delete = self.write_as_another, self.delete_as_another
        for step in self.random.choice([[], [write], [write, delete], [self.forget]]):
            step()
        before, last = self.stored(), self.last_value
        is_possible = before is None and last is not None and self.outage in (None, "answer")
        button.evaluate("button => button.click()")
        self.page.evaluate("new Promise(requestAnimationFrame)")
        expect(self.editor.results("pending")).to_have_count(0)
        assert self.writes == ([(None, last, self.outage is None)] if is_possible else [])
        outcome = ("unknown" if self.outage else "committed") if is_possible else "failed"
        expect(self.editor.results(outcome).last).to_be_visible()
        self.writes.clear()
        self.expect_true_list()

    def expect_true_list(self):
        row = self.editor.change(KEY)
        if self.last_value is None:
            expect(row).to_have_count(0)
        else:
            shown = row.locator("del" if self.stored() is None else "p > span")
            expect(shown).to_have_text(visible_pattern(self.last_value))

    def close_messages(self):
        for _ in self.editor.results("failed").or_(self.editor.results("unknown")).all():
            self.page.locator(".toast:not([data-outcome=committed])").first.get_by_role(
                "button", name="Close"
            ).click()

    def step(self):
        before = self.page.evaluate(SHOWN)
        if before["state"] == "closed" and self.random.random() < 0.2:
            self.put_back()
            self.close_messages()
            return
        steps = [self.type, self.press_key, self.click, self.write_as_another]
        steps += [self.delete_as_another, self.change_outage]
        (step,) = self.random.choices(steps, [3, 4, 8, 2, 1, 2])
        (self.open if before["state"] == "closed" else step)()
        expect(self.editor.results("pending")).to_have_count(0)
        if any(not is_answered for *_, is_answered in self.writes):
            # An open dialog finds out by itself that the write has arrived.
            expect(self.editor.dialog.get_by_role("alert")).to_have_count(0)
        after, presses = self.page.evaluate(SHOWN), self.page.evaluate("presses.splice(0)")
        if before["state"] == "closed":
            self.opened_with = after["text"]
        else:
            self.check(before, after, presses, step)
        self.write_count += len(self.writes)
        self.writes.clear()

    def check(self, before, after, presses, step):
        answers = [one for one in presses if one["label"] in ("Replace with mine", "Yes, delete")]
        seen = {self.opened_with} | {one["present"] for one in answers}
        labels = {one["label"] for one in presses}
        for replaced, value, is_answered in self.writes:
            if replaced is None:
                assert labels & {"Create it again", "Create it without a TTL", "Undo"}
            else:
                assert visible(replaced) in {visible(one) for one in seen if one is not None}
            assert value is not None or "Yes, delete" in labels
            assert "committed" in after["outcomes"] or (
                "unknown" in after["outcomes"] and not is_answered
            )
        if "committed" in after["outcomes"] and after["state"] == "closed":
            is_deleted = "Deleted" in self.editor.results("committed").inner_text()
            stored = self.stored()
            assert stored is None if is_deleted else stored is not None
            if step == self.click and not is_deleted:
                assert stored.strip() == before["text"].strip()
        elif "unknown" not in after["outcomes"]:
            assert self.writes == []
            if after["state"] == "closed" and before["text"] != self.opened_with:
                assert labels & {"Cancel", "Close", "Discard mine"}, (step.__name__, before, after)


def visible(text):
    return text.strip(" \n␣↵") if text else "empty"


def visible_pattern(text):
    middle = re.escape(visible(text.strip())) if text.strip() else "(empty)?"
    return re.compile(f"^[␣↵\\s]*{middle}[␣↵\\s]*$")


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(1, 13))
def test_no_value_is_lost_and_each_result_is_true(open_editor, client, seed):
    trial = Trial(open_editor(), client, seed)
    for count in range(MAX_STEP_COUNT):
        if count >= STEP_COUNT and trial.write_count:
            break
        trial.step()
    if trial.page.evaluate(SHOWN)["state"] != "closed":
        trial.page.locator("raft-editor").evaluate("editor => editor.edit.send('close')")
    trial.put_back()
    assert trial.write_count > 0
    trial.page.unroute_all(behavior="wait")
