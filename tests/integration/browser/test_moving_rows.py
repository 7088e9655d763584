"""A press goes to the row that the user saw, while other rows come and go."""

import time

import pytest
from playwright.sync_api import expect

from tests.integration.browser.editor import PHONE

pytestmark = pytest.mark.slow


def centre(button):
    button.scroll_into_view_if_needed()
    box = button.bounding_box()
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


@pytest.fixture
def editor(open_editor, client):
    for key in ("a1", "a2", "a3", "a4"):
        client.put(key, "1")
    editor = open_editor(**PHONE)
    editor.page.evaluate("document.body.style.overflowAnchor = 'none'")  # as in Safari
    expect(editor.names).to_have_count(4)
    return editor


@pytest.mark.soak
def test_a_press_stays_with_its_row_and_a_key_is_never_there_twice(editor, client):
    editor.page.mouse.move(*centre(editor.button("a2")))
    editor.page.mouse.down()
    client.delete("a1")
    expect(editor.names).to_have_count(3)
    editor.page.mouse.up()
    expect(editor.dialog.get_by_role("heading").first).to_have_text("a2")
    editor.press("Cancel")
    client.delete("a3")
    expect(editor.button("a3")).to_be_disabled()
    client.put("a3", "again")
    expect(editor.keys.get_by_role("button", name="again")).to_be_visible()
    assert editor.names.all_inner_texts() == ["a2", "a3", "a4"]


def test_a_tap_on_a_row_that_has_just_moved_opens_nothing_and_says_so(editor, client):
    place = centre(editor.button("a2"))
    editor.page.clock.install()
    editor.page.clock.pause_at(time.time() + 1)
    client.put("a0", "1")
    while editor.names.count() < 5:
        editor.page.clock.run_for(20)
    editor.page.touchscreen.tap(*place)
    editor.page.clock.resume()
    expect(editor.hint).to_have_text("The rows have just moved. Press again.")
    expect(editor.dialog).to_be_hidden()
    editor.button("a2").tap()
    expect(editor.dialog.get_by_role("heading").first).to_have_text("a2")


def test_a_button_that_ignores_a_press_is_disabled_with_its_row(editor, client):
    editor.filter.fill("a2")
    editor.open_changes()
    expect(editor.change("a2")).to_be_visible()
    editor.page.clock.install()
    editor.page.clock.pause_at(time.time() + 1)
    client.delete("a2")
    button = editor.change("a2").get_by_role("button", name="Put back")
    while not button.count():
        editor.page.clock.run_for(20)
    assert button.is_disabled()
    editor.page.clock.resume()
    button.tap()
    editor.expect_result("committed", "Saved")
