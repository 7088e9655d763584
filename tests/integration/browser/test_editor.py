"""The table of keys as an editor: exact values, rights, two users, and faults during a save."""

import re

import pytest
from playwright.sync_api import expect

from raftpi.web.live_data import ROW_COUNT
from raftpi.web.tokens import add_token
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.editor import PHONE, READS, WRITES, Editor
from tests.integration.browser.token_gateway import log_in
from tests.integration.browser.visit import Visit
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow

SET_POINT = "home/greenhouse/set-point"
ABOVE_KEYBOARD_PX = 300


def test_a_set_point_is_changed_on_a_phone_with_two_taps(chromium, site, take_screenshot):
    for name, value in {"alarm": "", "heating": "on", "set-point": "8", "temperature": "4"}.items():
        site.client.put(f"home/greenhouse/{name}", value)
    token = add_token(site.tokens, "family", "limited", read=["home/"], write=[SET_POINT])
    visit = Visit(chromium, site.url, **PHONE)
    page, editor = visit.page, Editor(visit.page)
    log_in(visit, token)
    expect(page.locator("[data-health]")).to_be_in_viewport(ratio=1)
    expect(editor.button(SET_POINT)).to_be_in_viewport(ratio=1)
    assert accessibility_problems(page) == []
    expect(editor.names.first).to_have_text(SET_POINT)
    take_screenshot(Dashboard(visit), "phone")
    editor.button(SET_POINT).tap()
    page.keyboard.type("12")
    save = editor.dialog.get_by_role("button", name="Save")
    assert save.bounding_box()["y"] + save.bounding_box()["height"] < ABOVE_KEYBOARD_PX
    save.tap()
    editor.expect_result("committed", "Saved")
    assert site.client.get(SET_POINT).value == b"12"
    assert page.evaluate("[scrollY, document.documentElement.scrollWidth]") == [0, 320]

    editor.open("home/greenhouse/heating")
    expect(editor.field).not_to_be_editable()
    expect(editor.dialog.get_by_role("button")).to_have_text(["Close"])
    assert accessibility_problems(page) == []
    visit.close()


def test_two_users_edit_one_key_and_neither_value_is_lost(open_editor, client):
    client.put("mode", "eco")
    anna, bert = open_editor(1), open_editor(2)
    anna.open("mode").fill("boost")
    bert.open("mode").fill("off")
    bert.press("Save")
    bert.expect_result("committed", "Saved")
    expect(anna.present).to_contain_text("Its value now off")
    expect(anna.field).to_have_value("boost")
    anna.field.press("Control+Enter")
    anna.expect_question("Not saved: somebody else has changed this key")
    expect(anna.field).to_have_value("boost")
    assert accessibility_problems(anna.page) == []
    anna.field.press("Control+Enter")
    assert client.get("mode").value == b"off"
    client.delete("mode")
    expect(anna.dialog).to_contain_text("has been deleted")
    anna.press("Create it again")
    anna.expect_result("committed", "Saved")
    assert client.get("mode").value == b"boost"


def test_values_are_shown_and_saved_exactly(open_editor, client):
    texts = {
        "yaml": "\ufeffa:\n    b:  1 \n\n",
        "a/../b?c#d %41 ü": "line\r\n" * 50,
        b"\xff": "<b>\u2028",
    }
    fixed = {"binary": (b"\xff\xfe\0", "(3 bytes)"), "mixed": (b"a\r\nb\n", "a\nb\n")}
    for key, value in [*texts.items(), *((key, value) for key, (value, _) in fixed.items())]:
        client.put(key, value)
    editor = open_editor()
    for key, value in texts.items():
        field = editor.open("\\xff" if key == b"\xff" else key)
        expect(field).to_have_value(value.replace("\r\n", "\n"))
        field.press("Control+End")
        editor.page.keyboard.type(" x ")
        editor.press("Save")
        editor.press("Save as typed")
        expect(editor.dialog).to_be_hidden()
        assert client.get(key).value == f"{value} x ".encode()
    for key, (_, shown) in fixed.items():
        expect(editor.open(key)).to_have_value(shown)
        expect(editor.dialog.get_by_role("button")).to_have_text(["Close", "Delete"])
        editor.press("Close")


@pytest.mark.soak
def test_spaces_at_the_ends_of_a_key_are_shown_and_never_added(open_editor, client):
    client.put("home/temp", "20")
    client.put(" a b  ", "1")
    editor = open_editor()
    expect(editor.names).to_have_text(["␣a b␣␣", "home/temp"])
    editor.keys.get_by_role("button", name="Add a key").click()
    name = editor.dialog.get_by_role("textbox", name="Key")
    name.fill(" ")
    assert not name.evaluate("field => field.checkValidity()")
    name.fill("home/temp ")
    editor.field.fill("21")
    editor.press("Save")
    editor.expect_question("this key exists already")
    editor.press("Replace with mine")
    expect(editor.dialog).to_be_hidden()
    editor.open("a b").fill("2")
    editor.press("Save")
    expect(editor.dialog).to_be_hidden()
    assert {one.key: one.value for one in client.list()} == {b" a b  ": b"2", b"home/temp": b"21"}


def test_a_save_keeps_the_ttl(open_editor, client):
    client.put("guest", "1", ttl_s=600)
    before = client.ttl("guest")
    editor = open_editor()
    editor.open("guest").fill("2")
    expect(editor.dialog).to_contain_text(f"TTL 10 min, lease {before.lease}")
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert (client.get("guest").value, client.ttl("guest").lease) == (b"2", before.lease)


@pytest.mark.soak
def test_a_key_is_added_and_deleted_with_the_keyboard(open_dashboard, client):
    client.put("taken", "1")
    dashboard = open_dashboard()
    editor, keyboard = Editor(dashboard.page), dashboard.page.keyboard
    expect(editor.button("taken")).to_be_visible()
    dashboard.tab_to("button", "Add a key")
    keyboard.press("Enter")
    keyboard.type("taken")
    keyboard.press("Tab")
    keyboard.type("2")
    keyboard.press("Control+Enter")
    editor.expect_question("this key exists already")
    keyboard.press("Escape")
    keyboard.press("Shift+Tab")
    keyboard.type("new\n")
    keyboard.press("Control+Enter")
    editor.expect_result("committed", "Saved")
    assert [(one.key, one.value) for one in client.list()] == [(b"new", b"2"), (b"taken", b"1")]
    dashboard.tab_to("button", "2")
    client.put("a row above", "3")
    expect(editor.button("a row above")).to_be_visible()
    keyboard.press("Enter")
    dashboard.tab_to("button", "Delete")
    keyboard.press("Enter")
    editor.expect_question("Delete this key?")
    dashboard.tab_to("button", "Yes, delete")
    expect(editor.page.locator(":focus")).to_be_enabled()
    assert client.get("new") is not None
    keyboard.press("Enter")
    expect(editor.results("committed")).to_be_focused()
    assert [one.key for one in client.list()] == [b"a row above", b"taken"]
    dashboard.visit.ignore("404")  # the key is read before it is written, and after its deletion


@pytest.mark.soak
def test_the_filter_finds_and_follows_keys_that_were_not_loaded(open_editor, client):
    for number in range(ROW_COUNT + 10):
        client.put(f"many/{number:03}", "v")
    editor = open_editor()
    expect(editor.names).to_have_count(ROW_COUNT)
    editor.filter.fill("many/205")
    expect(editor.names).to_have_text(["many/205"])
    client.put("other", "v")
    client.put("many/205", "changed")
    expect(editor.button("many/205")).to_have_text("changed")
    editor.filter.fill("nothing")
    expect(editor.page.get_by_text("No key begins like this.")).to_be_visible()
    editor.filter.fill("")
    expect(editor.names).to_have_count(ROW_COUNT)


def test_a_save_whose_answer_is_lost_is_unknown_until_the_key_is_read(open_editor, client):
    client.put("mode", "eco")
    editor = open_editor()
    editor.open("mode").fill("off")
    editor.lose_next_answer()
    editor.press("Save")
    editor.expect_result("unknown", "may or may not have been saved")
    written = client.get("mode")
    editor.page.unroute(READS)
    editor.expect_result("committed", "Saved")
    assert client.get("mode") == written


@pytest.mark.parametrize("is_seen", soak_except([False], [False, True]))
def test_an_unknown_save_that_has_arrived_is_no_conflict(open_editor, client, is_seen):
    client.put("mode", "eco")
    editor = open_editor()
    if not is_seen:  # only the next save reads the key again
        editor.page.route(re.compile("wait="), lambda route: None)
    editor.open("mode").fill("off")
    editor.lose_next_answer()
    editor.press("Save")
    editor.expect_result("unknown", "may or may not have been saved")
    editor.field.fill("boost")
    editor.page.unroute(READS)
    expect(editor.results("unknown")).to_have_count(0 if is_seen else 1)
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert client.get("mode").value == b"boost"


def test_the_leader_is_killed_during_a_save(open_editor, client, cluster):
    client.put("mode", "eco")
    leader = cluster.wait_for_leader().id
    editor = open_editor(at=leader % 3 + 1)
    editor.open("mode").fill("off")

    def kill_leader(route):
        cluster.pause(leader)  # so that it dies before it has answered
        route.continue_()
        cluster.kill(leader)

    editor.page.route(WRITES, kill_leader, times=1)
    try:
        editor.press("Save")
        editor.expect_result("committed", "Saved")
        assert client.get("mode").value == b"off"
    finally:
        cluster.start()


def test_a_save_does_not_overwrite_the_same_revision_in_another_cluster(open_editor, client):
    """After `cluster clean`, or a restore, revisions begin again."""
    client.put("mode", "of the new cluster")
    revision = client.get("mode").revision
    editor = open_editor()
    expect(editor.button("mode")).to_be_visible()
    row = {"key": "mode", "name": "mode", "value": "eco", "shown": "all", "revision": revision}
    editor.page.locator("raft-editor").evaluate("(editor, row) => editor.open(row)", row)
    editor.field.fill("off")
    editor.press("Save")
    editor.expect_question("somebody else has changed this key")
    expect(editor.dialog.locator("pre")).to_have_text("of the new cluster")
    assert client.get("mode").value == b"of the new cluster"
    editor.press("Replace with mine")
    editor.expect_result("committed", "Saved")
    assert client.get("mode").value == b"off"


@pytest.mark.soak
def test_the_editor_shows_the_whole_of_a_long_name(open_editor, client):
    client.put("x" * 100 + "/end", "v")
    editor = open_editor()
    expect(editor.open("x" * 100 + "…")).to_have_value("v")
    expect(editor.dialog.get_by_role("heading")).to_have_text("x" * 100 + "/end")


@pytest.mark.soak
def test_other_keys_follow_when_the_loaded_ones_are_deleted(open_editor, client):
    for number in range(ROW_COUNT):
        client.put(f"many/{number:03}", "v")
    client.put("set-point", "8")
    editor = open_editor()
    expect(editor.names).to_have_count(ROW_COUNT)
    client.delete_prefix("many/")
    expect(editor.names).to_have_text(["set-point"])
    expect(editor.keys).not_to_contain_text("Not all keys")
