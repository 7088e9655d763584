"""What the dashboard does when its token ends, and when a drill ends before its fault."""

import pytest
from playwright.sync_api import expect

from raftpi.web.tokens import remove_token

pytestmark = [pytest.mark.slow, pytest.mark.soak]

SHOW_DRILL = """async (said) => {
  const { redraw, state } = await import('/static/gateway.js');
  state.drill = { id: 1000, phase: 'ended', verdict: null, said };
  redraw();
}"""


def type_and_refuse_to_leave(site, editor):
    """Return the list of the browser's questions, to each of which the user answers "Stay"."""
    questions = []
    editor.page.on("dialog", lambda one: (questions.append(one.type), one.dismiss()))
    site.client.put("home/a", "1")
    editor.open("home/a").fill("2")
    return questions


def test_a_logout_in_another_tab_cannot_be_refused(site, logged_in):
    editor, _ = logged_in("anna")
    questions = type_and_refuse_to_leave(site, editor)
    # So another tab's logout arrives.
    editor.page.evaluate("localStorage.clear(); setTimeout(dispatchEvent, 0, new Event('storage'))")
    expect(editor.page.get_by_role("heading", name="Log in")).to_be_visible()
    assert questions == []


def test_the_editor_ends_with_its_token(site, logged_in):
    editor, _ = logged_in("anna")
    questions = type_and_refuse_to_leave(site, editor)
    element = editor.page.locator("raft-editor").element_handle()
    remove_token(site.tokens, "anna")
    expect(editor.page.get_by_role("heading", name="Log in")).to_be_visible()
    assert not element.evaluate("editor => editor.edit.stored.isFollowing")
    editor.page.get_by_label("Token").fill(site.token)
    editor.page.get_by_role("button", name="Log in").click()
    expect(editor.keys).to_be_visible()
    assert questions == []


def test_a_drill_that_ends_before_its_fault_says_why(open_dashboard):
    page = open_dashboard().page
    drills = page.get_by_role("region", name="Fault injection")
    expect(drills.get_by_role("button").first).to_be_visible()
    reason = "✗ there is no leader, so no fault can be injected"
    rest = "✗ the keys raftpi/drill/… are only deleted by the next drill: no quorum"
    page.evaluate(SHOW_DRILL, ["pi1 is no longer the leader", reason, rest])
    expect(drills.get_by_role("alert")).to_have_text(reason)
