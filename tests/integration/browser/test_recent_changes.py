"""The list "Recent changes" on a phone: what it finds, what it follows, and what it puts back."""

import re

import pytest
from playwright.sync_api import expect

from raftpi.chaos.runner import PREFIX as DRILL_PREFIX
from raftpi.command import Delete, Put
from raftpi.kv.history import DEPTH_COUNT
from raftpi.web.live_data import ROW_COUNT
from raftpi.web.tokens import add_token
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.editor import HISTORY, PHONE, Editor
from tests.integration.browser.token_gateway import log_in
from tests.integration.browser.visit import Visit
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow


def write_many(client, prefix, value, count=ROW_COUNT):
    client.transaction([Put(key=b"%s%03d" % (prefix, one), value=value) for one in range(count)])


def create_and_delete(client, key, value):
    client.put(key, value)
    client.delete(key)


@pytest.mark.parametrize("busy_count", soak_except([3], [ROW_COUNT, 3]))
def test_a_deleted_key_is_found_among_busy_keys_and_put_back(site, logged_in, busy_count):
    client = site.client
    client.forget("home/", prefix=True)  # what other tests have left
    for key, value in {b"home/\xff": b"\xfe\0", "safe/pin": "1234", "home/<b>": "<i>"}.items():
        create_and_delete(client, key, value)
    create_and_delete(client, "home/back", "1")
    client.put("home/back", "2", ttl_s=600)
    create_and_delete(client, "home/lamp", "on\nwarm")
    for value in range(DEPTH_COUNT):
        write_many(client, b"home/sensor/", b"%d" % value, busy_count)
    for value in ("20", "21"):
        client.put("home/heating", value)
    client.put("home/guest", "1")
    client.put("home/guest", "2", ttl_s=600)
    editor, _ = logged_in("anna", **PHONE)
    expect(editor.keys.get_by_text("Recent changes")).to_be_in_viewport(ratio=1)
    editor.open_changes()
    expect(editor.change("home/lamp")).to_be_in_viewport(ratio=1)
    assert editor.change("home/lamp").locator("del").inner_text() == "on\nwarm"
    changed = editor.recent.get_by_role("list", name="Changed keys").get_by_role("listitem")
    expect(changed.first).to_contain_text(re.compile(r"home/heating\s+20\s+21\s+Changed by .* at"))
    editor.filter.fill("home/b")
    expect(editor.recent).to_have_text("No changed key begins like this.")
    editor.filter.fill("home/<")
    expect(editor.changes.locator("b")).to_have_text(["home/<b>"])
    assert accessibility_problems(editor.page) == []
    editor.filter.fill("")
    for key in ("home/lamp", "home/\\xff"):
        editor.change(key).get_by_role("button").tap()
        expect(editor.change(key)).to_contain_text("Created by token anna")
    assert client.get("home/lamp").value == b"on\nwarm"
    assert client.get(b"home/\xff").value == b"\xfe\0"
    expect(editor.change("safe/pin").or_(editor.change("home/guest"))).to_have_count(0)


@pytest.mark.soak
def test_drills_and_old_deletions_hide_nothing(open_editor, open_dashboard, client):
    create_and_delete(client, "home/oldest", "1")
    write_many(client, b"old/", b"1")
    client.delete_prefix("old/")
    create_and_delete(client, "home/lamp", "on")
    dashboard = open_dashboard(**PHONE)
    for _ in range(2):
        dashboard.expect_healthy()
        dashboard.choose("partition", seconds=60)
        dashboard.start_drill()
        dashboard.end_drill()
        dashboard.page.reload()
    assert client.history(DRILL_PREFIX, prefix=True).changes
    client.put("home/heating", "21")
    editor = open_editor(**PHONE)
    editor.open_changes()
    for title, key in (("Deleted keys", "home/lamp"), ("Changed keys", "home/heating")):
        expect(editor.recent.get_by_role("list", name=title).locator("b").first).to_have_text(key)
    expect(editor.recent).not_to_contain_text("raftpi/")
    expect(editor.recent).to_contain_text("Only the newest are here")
    editor.put_back("home/lamp")
    editor.expect_result("committed", "Saved")
    editor.filter.fill("home/o")
    editor.put_back("home/oldest")
    expect(editor.button("home/oldest")).to_have_text("1")
    assert client.get("home/lamp").value == b"on"


@pytest.mark.soak
def test_the_list_follows_another_user(site, logged_in, take_screenshot):
    site.client.put("home/lamp", "on")
    site.client.put("home/heating", "21")
    site.client.forget("home/", prefix=True)  # what other tests have left
    (anna, phone), (carla, _) = logged_in("anna", **PHONE), logged_in("carla")
    anna.open_changes()
    expect(anna.recent).to_have_text("No changes are known.")
    carla.delete("home/lamp")
    carla.open("home/heating").fill("30")
    carla.press("Save")
    expect(anna.changes).to_contain_text(["Deleted by token carla", "Changed by token carla"])
    expect(anna.names).to_have_text(["home/heating"])
    expect(anna.keys.locator("[data-change=changed]")).to_have_count(0)
    take_screenshot(phone, "changes")


@pytest.mark.soak
def test_the_list_follows_a_program_and_an_outage(open_editor, client, cluster):
    client.put("live/note", "first")
    editor = open_editor(**PHONE)
    editor.filter.fill("live/")
    editor.open_changes()
    expect(editor.changes).to_contain_text(["Created"])
    client.delete("live/note")
    expect(editor.changes).to_contain_text(["Deleted"])
    try:
        for node_id in (2, 3):
            cluster.kill(node_id)
        expect(editor.recent).to_contain_text("last known changes. The cluster has no quorum")
    finally:
        cluster.start()
    create_and_delete(client, "live/note", "second")
    expect(editor.changes.locator("del")).to_have_text(["second"])
    expect(editor.recent).not_to_contain_text("last known")


@pytest.mark.soak
def test_a_forgotten_value_leaves_the_list_and_the_editor(open_editor, client):
    client.put("wifi/password", "hunter2")
    client.put("wifi/password", "staple")
    editor = open_editor(**PHONE)
    editor.open_changes()
    expect(editor.change("wifi/password")).to_contain_text("hunter2")
    editor.open("wifi/password")
    expect(editor.earlier).to_contain_text("hunter2")
    client.forget("wifi/password")
    expect(editor.dialog).to_contain_text("Older values were erased")
    expect(editor.page.locator("body")).not_to_contain_text("hunter2")


@pytest.mark.soak
@pytest.mark.parametrize(("typed", "present"), [("", "staple"), ("", None), ("mine", "staple")])
def test_a_forgotten_value_leaves_the_field_but_typed_text_stays(
    open_editor, client, typed, present
):
    client.put("wifi/password", "hunter2")
    editor = open_editor(**PHONE)
    editor.open("wifi/password")
    expect(editor.author).to_be_visible()
    if typed:
        editor.field.fill(typed)
    if present:
        client.put("wifi/password", present)
    else:
        client.delete("wifi/password")
    expect(editor.earlier).to_contain_text("hunter2")
    expect(editor.field).to_have_value(typed or "hunter2")
    client.forget("wifi/password")
    expect(editor.earlier).to_have_count(0)
    assert editor.field.input_value() == (typed or present or "")


@pytest.mark.soak
def test_a_value_that_is_forgotten_during_a_question_leaves_the_field(open_editor, client):
    client.put("wifi/guest", "hunter2")
    editor = open_editor(**PHONE)
    editor.open("wifi/guest")
    editor.press("Delete")
    client.put("wifi/guest", "staple")
    client.forget("wifi/guest")
    element = editor.page.locator("raft-editor").element_handle()
    editor.page.wait_for_function(
        "({ edit }) => edit.history.hasForgotten(edit.original)", arg=element
    )
    editor.press("Keep it")
    expect(editor.field).to_have_value("staple")


@pytest.mark.soak
def test_undo_writes_the_last_value_and_no_forgotten_value(open_editor, client):
    client.put("note", "first")
    editor = open_editor(**PHONE)
    undo = editor.page.get_by_role("button", name="Undo", exact=True)
    editor.delete("note")
    create_and_delete(client, "note", "second")
    undo.tap()
    expect(editor.button("note")).to_have_text("second")
    editor.delete("note")
    client.forget("note")
    undo.tap()
    editor.expect_result("failed", "its last value is no longer known")
    expect(editor.results("failed").get_by_role("button")).to_have_text(["Close"])
    assert client.get("note") is None


@pytest.mark.soak
@pytest.mark.parametrize("device", ["finger", "keyboard"])
def test_further_presses_put_back_no_other_key(open_editor, client, device):
    keys = [f"{device}/{name}".encode() for name in "abc"]
    client.transaction([Put(key=key, value=b"1") for key in keys])
    client.transaction([Delete(key=key) for key in keys])
    editor = open_editor(**PHONE)
    editor.filter.fill(device)
    editor.open_changes()
    buttons = editor.recent.get_by_role("button")
    expect(buttons).to_have_text(["Put back"] * 3)
    buttons.first.tap(trial=True)
    boxes = [one.bounding_box() for one in buttons.all()]

    def press():
        if device == "finger":
            editor.page.touchscreen.tap(boxes[0]["x"] + 20, boxes[0]["y"] + 20)
        else:
            editor.page.keyboard.press("Enter")

    if device == "keyboard":
        buttons.first.focus()
    press()
    editor.expect_result("committed", "Saved")
    press()
    expect(editor.change(f"{device}/a")).to_contain_text("Created")
    press()
    expect(buttons).to_have_text(["✓ Is back", "Put back", "Put back"])
    expect(buttons.first).to_be_focused()
    expect(editor.recent.get_by_role("heading").first).to_have_text("Deleted keys 2")
    assert [one.bounding_box() for one in buttons.all()] == boxes
    expect(editor.results("pending").or_(editor.results("failed"))).to_have_count(0)
    assert [client.get(key) is not None for key in keys] == [True, False, False]
    client.forget(keys[0])
    expect(buttons).to_have_text(["Put back"] * 2)


@pytest.mark.soak
def test_a_key_that_is_back_already_is_no_failure(open_editor, client):
    create_and_delete(client, "twice", "1")
    editor = open_editor(**PHONE)
    editor.open_changes()
    editor.page.route(HISTORY, lambda route: (client.put("twice", "1"), route.continue_()), times=1)
    editor.put_back("twice")
    editor.expect_result("committed", "Saved")


@pytest.mark.soak
def test_a_name_that_fits_in_no_url_is_left_to_the_command(open_editor, client):
    create_and_delete(client, "..", "1")
    editor = open_editor(**PHONE)
    editor.open_changes()
    editor.put_back("..")
    editor.expect_result("failed", 'Use the command "raftpi revert"')
    expect(editor.results("failed").get_by_role("button")).to_have_text(["Close"])


@pytest.mark.soak
def test_an_outage_of_all_nodes_is_one_plain_sentence(chromium, site, cluster, logged_in):
    for key in ("home/a", "home/b"):
        site.client.put(key, "1")
    editor, _ = logged_in("anna", **PHONE)
    visit = Visit(chromium, site.url)
    log_in(visit, add_token(site.tokens, "owner", "admin"))
    editor.delete("home/a")
    editor.open_changes()
    expect(editor.change("home/a")).to_be_visible()
    try:
        for node in cluster.nodes:
            cluster.kill(node.id)
        visit.page.get_by_role("button", name="Download a backup").click()
        editor.page.get_by_role("button", name="Undo", exact=True).tap()
        editor.expect_result("failed", "Not saved: the cluster does not answer.")
        editor.button("home/b").dispatch_event("click")
        editor.field.fill("2")
        editor.press("Save")
        expect(editor.dialog.get_by_role("alert")).to_have_text(
            "✗ Not saved: the cluster does not answer."
        )
        assert not re.search("tcp:|Python", editor.page.locator("body").inner_text())
        expect(Editor(visit.page).keys).to_contain_text("No backup: the cluster does not answer.")
    finally:
        visit.close()
        cluster.start()
