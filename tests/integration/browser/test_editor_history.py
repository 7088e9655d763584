"""The history in the dashboard: who has changed a value, earlier values, and deleted keys."""

import re
import time

import pytest
from playwright.sync_api import expect

from raftpi.coordination import RECORD_PREFIXES
from raftpi.kv.history import DEPTH_COUNT
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.editor import HISTORY, NO_QUORUM, PHONE, READS, WRITES
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow

TODAY = r"today at \d\d:\d\d"


def press_with_keyboard(dashboard, button):
    dashboard.tab_to("button", button)
    expect(dashboard.page.locator(":focus")).to_be_enabled()
    dashboard.page.keyboard.press("Enter")


def lose_answer(route):
    route.fetch()
    route.abort()


def test_a_user_sees_who_has_changed_a_set_point_and_puts_it_back(site, logged_in, take_screenshot):
    site.client.put("home/bath/set-point", "21")
    (anna, phone), (carla, _) = logged_in("anna", **PHONE), logged_in("carla")
    anna.open("home/bath/set-point").fill("22")
    carla.open("home/bath/set-point").fill("30")
    carla.press("Save")
    carla.expect_result("committed", "Saved")
    anna.press("Save")
    question = anna.dialog.get_by_role("group", name="somebody else has changed")
    expect(question).to_contain_text(re.compile(f"30.*Changed by .*carla.* {TODAY}", re.S))
    anna.press("Discard mine")

    anna.button("home/bath/set-point").tap()
    expect(anna.author).to_contain_text("carla")
    take_screenshot(phone, "editor")
    anna.earlier.get_by_role("button", name="21").tap()
    expect(anna.field).to_have_value("21")
    assert site.client.get("home/bath/set-point").value == b"30"
    assert accessibility_problems(anna.page) == []
    anna.press("Save")
    anna.expect_result("committed", "Saved")
    assert site.client.get("home/bath/set-point").value == b"21"
    carla.open("home/bath/set-point")
    expect(carla.author).to_contain_text("anna")
    expect(carla.earlier.get_by_role("button")).to_contain_text(["30", "21"])


@pytest.mark.soak
def test_the_keyboard_alone_brings_back_a_value_and_a_deleted_key(site, logged_in):
    for value in ("eco\n", "off"):
        site.client.put("home/mode", value)
    editor, dashboard = logged_in("anna")
    expect(editor.button("home/mode")).to_be_visible()
    press_with_keyboard(dashboard, "off")
    expect(editor.earlier).to_be_visible()
    press_with_keyboard(dashboard, "eco")
    expect(editor.page.locator(":focus")).to_be_enabled()
    editor.page.keyboard.press("Enter")  # on "Save"
    expect(editor.button("home/mode")).to_have_text("eco↵")
    expect(editor.button("home/mode")).to_be_focused()
    editor.page.keyboard.press("Enter")
    for button in ("Delete", "Yes, delete"):
        press_with_keyboard(dashboard, button)
    expect(editor.results("committed")).to_be_focused()
    assert site.client.get("home/mode") is None
    press_with_keyboard(dashboard, "Undo")
    editor.expect_result("committed", "Saved")
    assert site.client.get("home/mode").value == b"eco\n"


def test_undo_overwrites_nothing(open_editor, client):
    client.put("undone", "mine")
    editor = open_editor()
    editor.delete("undone")
    client.put("undone", "theirs")
    editor.page.get_by_role("button", name="Undo", exact=True).click()
    editor.expect_result("failed", "this key exists again")
    assert client.get("undone").value == b"theirs"


@pytest.mark.soak
def test_a_key_with_a_ttl_or_without_the_right_has_no_history(site, logged_in):
    for value in "12":
        site.client.put("outside", value)
        site.client.put("home/guest", value)
    site.client.put("home/guest", "3", ttl_s=600)
    editor, _ = logged_in("anna")
    asked = []
    editor.page.on("request", lambda request: asked.append(request.url))
    editor.open("outside")
    expect(editor.dialog).to_contain_text("does not expire")
    editor.press("Close")
    editor.open("home/guest")
    editor.press("Delete")
    editor.expect_question("There is no Undo for a key with a TTL")
    editor.press("Yes, delete")
    editor.expect_result("committed", "Deleted")
    expect(editor.results("committed").get_by_role("button")).to_have_count(0)
    assert not [url for url in asked if "/v1/history" in url]


@pytest.mark.parametrize("prefix", soak_except([RECORD_PREFIXES[-1]], RECORD_PREFIXES))
def test_nothing_puts_back_a_record(open_editor, client, prefix):
    key = f"{prefix.decode()}test"
    for value in ("first", "second"):
        client.put(key, value)
    editor = open_editor()
    editor.open(key)
    expect(editor.earlier).to_contain_text("first")
    expect(editor.earlier.get_by_role("button")).to_have_count(0)
    editor.press("Delete")
    editor.expect_question("There is no Undo for this key")
    editor.press("Yes, delete")
    editor.expect_result("committed", "Deleted")
    expect(editor.results("committed").get_by_role("button")).to_have_count(0)
    editor.filter.fill(key)
    editor.open_changes()
    expect(editor.recent).to_contain_text(re.compile("Deleted by|No changed key"))
    expect(editor.changes.get_by_role("button")).to_have_count(0)


@pytest.mark.soak
def test_an_unknown_undo_stays_unknown_when_the_next_try_fails(open_editor, client):
    client.put("undone", "mine")
    editor = open_editor()
    editor.delete("undone")
    editor.page.route(WRITES, lose_answer, times=1)
    editor.page.get_by_role("button", name="Undo", exact=True).click()
    editor.expect_result("unknown", "may or may not")
    editor.page.route(HISTORY, lambda route: route.fulfill(**NO_QUORUM), times=1)
    again = editor.page.get_by_role("button", name="Try again")
    with editor.page.expect_response(HISTORY):
        again.click()
    expect(again).to_be_enabled()
    expect(editor.results("failed")).to_have_count(0)
    assert client.get("undone").value == b"mine"
    again.click()
    editor.expect_result("committed", "Saved")


@pytest.mark.soak
def test_the_history_comes_after_an_outage(open_editor, client):
    for value in ("eco", "off"):
        client.put("outage", value)
    editor = open_editor()
    editor.page.route(HISTORY, lambda route: route.fulfill(**NO_QUORUM))
    editor.open("outage")
    expect(editor.dialog).to_contain_text("The history cannot be read: no quorum")
    editor.page.unroute(HISTORY)
    expect(editor.earlier).to_contain_text("eco")


@pytest.mark.soak
def test_a_slow_history_of_a_busy_key_is_shown_and_read_once_at_a_time(open_editor, client):
    for value in ("first", "second"):
        client.put("busy", value)
    editor, held = open_editor(), []
    editor.page.route(HISTORY, lambda route: held.append((route, route.fetch())))
    with editor.page.expect_request(HISTORY):
        editor.open("busy")
    for value in ("third", "second", "fourth", "second"):
        client.put("busy", value)
        if value == "second":
            expect(editor.present).to_be_hidden()
        else:
            expect(editor.present).to_contain_text(value)
    ((route, response),) = held
    route.fulfill(response=response)
    expect(editor.earlier).to_contain_text("first")
    expect(editor.author).to_have_count(0)  # that answer has an earlier change to the same value
    while len(held) < 2:
        editor.page.evaluate("new Promise(requestAnimationFrame)")
    held[1][0].fulfill(response=held[1][1])
    expect(editor.earlier).to_contain_text("fourth")
    expect(editor.author).to_be_visible()
    editor.page.unroute_all(behavior="ignoreErrors")


@pytest.mark.soak
def test_a_forget_is_named_only_while_it_is_the_reason_for_missing_values(open_editor, client):
    for value in ("secret", "0"):
        client.put("wifi/password", value)
    client.forget("wifi/", prefix=True)
    client.put("wifi/name", "new")
    editor = open_editor()
    editor.open("wifi/name")
    expect(editor.author).to_contain_text("Created")
    expect(editor.dialog).not_to_contain_text("erased")
    editor.press("Cancel")
    editor.open("wifi/password")
    expect(editor.dialog).to_contain_text("Older values were erased by")
    expect(editor.dialog).not_to_contain_text("secret")
    for count in range(DEPTH_COUNT + 1):
        client.put("wifi/password", str(count + 1))
    expect(editor.dialog).to_contain_text("Older changes are not known.")


@pytest.mark.soak
def test_an_earlier_value_replaces_typed_text_only_after_a_question(open_editor, client):
    for value in ("20", "21", "22"):
        client.put("typed", value)
    editor = open_editor()
    editor.open("typed").fill("a long\ntext")
    for answer, text in (("Keep editing", "a long\ntext"), ("Use the earlier value", "21")):
        editor.earlier.get_by_role("button", name="21").click()
        editor.expect_question("Replace it with the earlier value?")
        editor.press(answer)
        expect(editor.field).to_have_value(text)
    expect(editor.dialog.get_by_role("button", name="Save")).to_be_focused()
    editor.field.press("Control+z")
    expect(editor.field).to_have_value("21")
    editor.earlier.get_by_role("button", name="20").click()
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert client.get("typed").value == b"20"


@pytest.mark.soak
def test_a_new_key_outside_the_users_prefixes_is_refused_with_them(site, logged_in):
    editor, _ = logged_in("anna")
    name = editor.dialog.get_by_role("textbox", name="Key")
    editor.add("")
    name.fill("Home/x")
    editor.field.fill("1")
    editor.press("Save")
    editor.expect_result("failed", "your token may only write keys that begin with home/")
    editor.press("Cancel")
    editor.page.get_by_role("button", name="Open again").click()
    name.fill("home/x")
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert site.client.get("home/x").value == b"1"


@pytest.mark.soak
@pytest.mark.parametrize("press", ["click", "key"])
def test_a_double_press_on_an_earlier_value_saves_nothing(open_editor, client, press):
    lines = "".join(f"line {number}\n" for number in range(7))
    for value in (lines, "present"):
        client.put(f"double/{press}", value)
    editor = open_editor()
    editor.open(f"double/{press}")
    save = editor.dialog.get_by_role("button", name="Save")
    editor.earlier.get_by_role("button").focus()
    editor.page.clock.install()
    editor.page.clock.pause_at(time.time() + 1)
    editor.page.keyboard.press("Enter")
    if press == "key":
        editor.page.keyboard.press("Enter")
    else:  # the field has grown, and has pushed this button under the finger
        save.click(force=True)
    assert editor.dialog.locator("form").get_attribute("data-editor-state") == "editing"
    editor.page.clock.resume()
    expect(editor.hint).to_contain_text("too soon")
    expect(editor.field).to_have_value(lines)
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert client.get(f"double/{press}").value == lines.encode()


@pytest.mark.soak
def test_a_delete_whose_answer_is_lost_can_be_undone(open_editor, client):
    client.put("undone", "mine")
    editor = open_editor()
    editor.page.route(WRITES, lose_answer, times=1)
    editor.delete("undone")
    editor.page.get_by_role("button", name="Undo", exact=True).click()
    editor.expect_result("committed", "Saved")
    assert client.get("undone").value == b"mine"


@pytest.mark.parametrize("is_reopened", soak_except([False], [False, True]))
def test_an_unknown_delete_that_has_arrived_can_be_undone(open_editor, client, is_reopened):
    client.put("undone", "mine")
    editor = open_editor(**PHONE)
    editor.open("undone")
    editor.lose_next_answer()
    editor.press("Delete")
    editor.press("Yes, delete")
    editor.expect_result("unknown", "may or may not have been deleted")
    if is_reopened:
        editor.press("Close")
        editor.page.get_by_role("button", name="Open again").tap()
    editor.page.unroute(READS)
    editor.expect_result("committed", "Deleted")
    expect(editor.results("unknown")).to_have_count(0)
    editor.page.get_by_role("button", name="Undo", exact=True).tap()
    editor.expect_result("committed", "Saved")
    assert client.get("undone").value == b"mine"


@pytest.mark.soak
def test_long_earlier_values_show_where_they_differ(open_editor, client):
    for low, high in ((17, 21), (18, 21), (17, 22), (18, 22)):
        client.put("long", f"{'# comment' * 20}\nlow: {low}\n{'more' * 30}\nhigh: {high}\n")
    editor = open_editor(**PHONE)
    editor.open("long")
    shown = ["…low: 17… high: 22…", "…low: 18… high: 21…", "…low: 17… high: 21…"]
    expect(editor.earlier.get_by_role("button")).to_have_text(shown)
