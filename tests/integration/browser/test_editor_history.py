"""The history in the dashboard: who has changed a value, earlier values, and deleted keys."""

import re

import pytest
from playwright.sync_api import expect

from raftpi.web.tokens import add_token
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.editor import PHONE, Editor
from tests.integration.browser.token_gateway import log_in
from tests.integration.browser.visit import Visit

pytestmark = pytest.mark.slow

TODAY = r"today at \d\d:\d\d"


@pytest.fixture
def logged_in(chromium, site):
    """Yield a function that opens the page for a user who may write `home/`."""
    visits = []

    def open_as(name, **options):
        visits.append(Visit(chromium, site.url, **options))
        log_in(visits[-1], add_token(site.tokens, name, "limited", read=["*"], write=["home/"]))
        return Editor(visits[-1].page), Dashboard(visits[-1])

    yield open_as
    for visit in visits:
        visit.close()
        visit.ignore("Failed to load resource")
        assert visit.errors == []


def press_with_keyboard(dashboard, button):
    dashboard.tab_to("button", button)
    expect(dashboard.page.locator(":focus")).to_be_enabled()
    dashboard.page.keyboard.press("Enter")


def delete(editor, key):
    editor.open(key)
    editor.press("Delete")
    editor.press("Yes, delete")
    editor.expect_result("committed", "Deleted")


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


def test_the_keyboard_alone_brings_back_a_value_and_a_deleted_key(site, logged_in):
    for value in ("eco\n", "off"):
        site.client.put("home/mode", value)
    editor, dashboard = logged_in("anna")
    expect(editor.button("home/mode")).to_be_visible()
    press_with_keyboard(dashboard, "off")
    expect(editor.earlier).to_be_visible()
    press_with_keyboard(dashboard, "eco")
    editor.page.keyboard.press("Enter")  # on "Save"
    expect(editor.button("home/mode")).to_have_text("eco↵")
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
    delete(editor, "undone")
    client.put("undone", "theirs")
    editor.page.get_by_role("button", name="Undo", exact=True).click()
    editor.expect_result("failed", "this key exists again")
    assert client.get("undone").value == b"theirs"


def test_recent_changes_bring_back_a_deleted_key(site, logged_in):
    site.client.forget("home/", prefix=True)  # what other tests have left
    for key, value in {b"home/\xff": b"\xfe\0", "home/<b>": "<i>", "safe/pin": "1234"}.items():
        site.client.put(key, value)
        site.client.delete(key)
    site.client.put("home/guest", "1")
    site.client.put("home/guest", "2", ttl_s=600)
    site.client.put("home/light", "on")
    editor, _ = logged_in("anna", **PHONE)
    asked = []
    editor.page.on("request", lambda request: asked.append(request.url))
    expect(editor.button("home/light")).to_be_visible()
    assert not [url for url in asked if "/v1/history" in url]
    editor.keys.get_by_text("Recent changes").tap()
    expect(editor.changes.locator("b")).to_have_text(["home/<b>", "home/\\xff", "home/light"])
    expect(editor.changes.first).to_contain_text(re.compile(f"<i>.*Deleted by .* {TODAY}", re.S))
    assert accessibility_problems(editor.page) == []
    editor.filter.fill("home/l")
    expect(editor.changes).to_have_count(1)
    editor.filter.fill("")
    editor.changes.filter(has_text="xff").get_by_role("button", name="Put back").tap()
    expect(editor.changes.get_by_role("button")).to_have_count(1)
    assert site.client.get(b"home/\xff").value == b"\xfe\0"
    assert site.client.get("home/<b>") is None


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
    delete(editor, "home/guest")
    expect(editor.results("committed").get_by_role("button")).to_have_count(0)
    assert not [url for url in asked if "/v1/history" in url]


def test_nothing_puts_back_a_key_of_the_services(open_editor, client):
    for value in ("first", "second"):
        client.put("one-board/test", value)
    editor = open_editor()
    editor.open("one-board/test")
    expect(editor.earlier).to_contain_text("first")
    expect(editor.earlier.get_by_role("button")).to_have_count(0)
    editor.press("Cancel")
    delete(editor, "one-board/test")
    expect(editor.results("committed").get_by_role("button")).to_have_count(0)
    editor.filter.fill("one-board/")
    editor.keys.get_by_text("Recent changes").click()
    expect(editor.changes).to_contain_text(["Deleted"])
    expect(editor.changes.get_by_role("button")).to_have_count(0)


def test_below_feature_level_3_the_page_offers_no_history(open_editor, client):
    for value in "12":
        client.put("mode", value)
    editor = open_editor()
    before, after = '"level":3', '"level":2'
    editor.page.add_init_script(
        f"const parse = JSON.parse; JSON.parse = (t) => parse(t.replace('{before}', '{after}'));"
    )
    editor.page.reload()
    asked = []
    editor.page.on("request", lambda request: asked.append(request.url))
    delete(editor, "mode")
    expect(editor.results("committed").get_by_role("button")).to_have_count(0)
    expect(editor.keys).not_to_contain_text("Recent changes")
    assert not [url for url in asked if "/v1/history" in url]
