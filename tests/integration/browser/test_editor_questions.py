"""The editor loses no value to a key press or a tap, and keeps each failure in view."""

import pytest
from playwright.sync_api import expect

from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.editor import NO_QUORUM, PHONE, WRITES
from tests.integration.browser.gateways import kill_gateway, start_gateways

pytestmark = pytest.mark.slow

# Presses a button as soon as it appears, and then ten times a second until it is gone.
KEEP_PRESSING = """async (label) => {
  const find = () => [...document.querySelectorAll('dialog button')]
    .find((one) => one.textContent === label);
  while (!find()) await new Promise(requestAnimationFrame);
  const hints = [];
  while (find() && hints.length < 100) {
    find().dispatchEvent(new PointerEvent('pointerdown', { bubbles: true }));
    find().click();
    await new Promise(requestAnimationFrame);
    hints.push(document.querySelector('.hint').textContent);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  return hints;
}"""
ASKS_BEFORE_UNLOAD = "!dispatchEvent(new Event('beforeunload', { cancelable: true }))"


def values(client):
    return {one.key.decode(): one.value.decode() for one in client.list()}


def test_enter_begins_a_line_and_never_saves(open_editor, client):
    client.put("lines", "a\nb")
    editor = open_editor(**PHONE)
    keyboard = editor.page.keyboard
    editor.add("json\n")
    expect(editor.field).to_be_focused()
    keyboard.type("{\n}")
    editor.press("Save")
    expect(editor.names).to_have_text(["json", "lines"])
    editor.open("lines").select_text()
    keyboard.type("c\nd")
    editor.press("Save")
    expect(editor.dialog).to_be_hidden()
    assert values(client) == {"json": "{\n}", "lines": "c\nd"}


@pytest.mark.soak
def test_a_repeated_or_held_key_answers_no_question(open_editor, client):
    client.put("mode", "eco")
    editor = open_editor()
    keyboard = editor.page.keyboard
    editor.add("mode\n\n")
    expect(editor.field).to_have_value("\n")
    editor.field.fill("boost")
    keyboard.press("Tab")
    keyboard.down("Enter")
    editor.expect_question("this key exists already")
    keyboard.press("Tab")
    keyboard.press("Tab")
    replace = editor.dialog.get_by_role("button", name="Replace with mine")
    expect(replace).to_be_focused()
    expect(replace).to_be_enabled()
    keyboard.down("Enter")  # it is still held
    keyboard.up("Enter")
    keyboard.press("Escape")
    keyboard.press("Tab")
    keyboard.press("Enter")
    editor.expect_question("this key exists already")
    expect(replace).to_be_enabled()
    keyboard.press("Enter")
    keyboard.press("Space")
    editor.expect_question("this key exists already")
    assert values(client) == {"mode": "eco"}


@pytest.mark.soak
@pytest.mark.parametrize(
    ("button", "answer"), [("Save", "Replace with mine"), ("Delete", "Yes, delete")]
)
def test_an_early_tap_says_so_and_does_not_prolong_the_wait(open_editor, client, button, answer):
    client.put("mode", "eco")
    editor = open_editor(**PHONE)
    editor.open("mode").fill("boost")
    client.put("mode", "off")
    tapped = editor.dialog.get_by_role("button", name=button).bounding_box()
    editor.press(button)
    box = editor.dialog.get_by_role("button", name=answer).bounding_box()
    assert box["y"] >= tapped["y"] + tapped["height"]
    editor.page.keyboard.press("Escape")
    editor.page.evaluate(f"(label) => {{ window.pressing = ({KEEP_PRESSING})(label); }}", answer)
    editor.press(button)
    hints = editor.page.evaluate("pressing")
    assert (hints[0], hints[-1]) == ("That press came too soon. Press again.", "")
    expect(editor.dialog).to_be_hidden()
    assert values(client) == ({"mode": "boost"} if button == "Save" else {})


def test_no_slip_empties_a_value_or_drops_typed_text(open_editor, client):
    client.put("set-point", "21")
    editor = open_editor(**PHONE)
    editor.open("set-point")
    assert not editor.page.evaluate(ASKS_BEFORE_UNLOAD)
    for key, question in (("Enter", "empty, except for spaces"), ("Backspace", "empty. Save it")):
        editor.page.keyboard.press(key)
        editor.press("Save")
        editor.expect_question(question)
        expect(editor.present).to_contain_text("21")
        editor.press("Keep editing")
    editor.page.once("dialog", lambda question: question.dismiss())
    with editor.page.expect_event("dialog"):
        editor.page.evaluate("setTimeout(() => location.reload())")
    assert values(client) == {"set-point": "21"}
    editor.press("Save")
    editor.press("Save an empty value")
    editor.expect_result("committed", "Saved")
    assert values(client) == {"set-point": ""}
    assert not editor.page.evaluate(ASKS_BEFORE_UNLOAD)


@pytest.mark.soak
def test_failures_are_in_view_on_a_low_screen(open_editor, client):
    for number in range(10):
        client.put("lines", f"{number}\n" * 30)
    editor = open_editor(**PHONE | {"viewport": {"width": 667, "height": 320}})
    editor.page.route(WRITES, lambda route: route.fulfill(**NO_QUORUM))
    editor.open("lines").press("x")
    editor.field.press("Control+Enter")
    expect(editor.results("failed")).to_be_in_viewport(ratio=0.95)
    editor.press("Cancel")
    assert editor.page.evaluate(ASKS_BEFORE_UNLOAD)
    editor.button("lines").dispatch_event("click")  # the message covers it
    expect(editor.earlier).to_be_visible()
    expect(editor.results("failed")).to_be_in_viewport(ratio=0.95)
    editor.earlier.get_by_role("button").last.scroll_into_view_if_needed()
    expect(editor.results("failed")).to_be_in_viewport(ratio=0.95)


@pytest.mark.soak
def test_a_double_click_on_cancel_presses_nothing_behind_the_dialog(open_editor, client):
    client.put("mode", "eco")
    editor = open_editor()
    editor.open("mode")
    editor.press("Cancel")
    editor.button("mode").hover()
    editor.page.mouse.down(click_count=2)
    editor.page.mouse.up(click_count=2)
    assert not editor.dialog.is_visible()


def test_escape_asks_before_it_discards_a_typed_value(open_editor, client):
    client.put("mode", "eco")
    editor = open_editor()
    editor.open("mode").press("Escape")
    expect(editor.dialog).to_be_hidden()
    editor.open("mode").fill("boost")
    for _ in range(5):
        editor.page.keyboard.press("Escape")
    editor.expect_question("Your value is not saved")
    expect(editor.field).to_have_value("boost")
    editor.press("Discard mine")
    expect(editor.dialog).to_be_hidden()


@pytest.mark.soak
def test_the_present_value_is_live_or_marked(open_editor, client, cluster):
    client.put("heating", "21")
    editor = open_editor()
    editor.open("heating").fill("22")
    client.put("heating", "23")
    editor.press("Save")
    editor.expect_question("somebody else has changed")
    expect(editor.present).to_contain_text("Its value now 23")
    client.put("heating", "25" * 100)
    expect(editor.present).to_contain_text("Its value now " + "25" * 100)
    kill_gateway(cluster, 1)
    try:
        expect(editor.present).to_contain_text("Its last known value 2525")
        client.delete("heating")
    finally:
        start_gateways(cluster)
    expect(editor.dialog).to_contain_text("This key has been deleted")


@pytest.mark.soak
def test_spaces_and_line_breaks_at_the_ends_are_seen(open_editor, client):
    client.put("echoed", "21\n")
    client.put("mode", "eco")
    editor = open_editor(**PHONE)
    expect(editor.button("echoed")).to_have_text("21↵")
    editor.open("echoed")
    expect(editor.dialog).to_contain_text("The value ends with a line break.")
    editor.page.keyboard.type("22")
    editor.press("Save")
    for answer, shown in (("Trim and save", "boost"), ("Save as typed", "boost␣")):
        editor.open("mode")
        editor.page.keyboard.insert_text("boost ")
        editor.press("Save")
        editor.expect_question("The value ends with a space.")
        editor.press(answer)
        expect(editor.button("mode")).to_have_text(shown)
    assert values(client) == {"echoed": "22", "mode": "boost "}


@pytest.mark.soak
@pytest.mark.parametrize(
    ("answer", "ttl_s"), [("with a TTL of 10 min", 600), ("without a TTL", None)]
)
def test_an_expired_key_gets_its_ttl_or_none_by_choice(open_editor, client, answer, ttl_s):
    client.put("guest", "1", ttl_s=600)
    editor = open_editor()
    editor.open("guest").fill("2")
    expect(editor.dialog).to_contain_text("TTL 10 min")
    client.delete("guest")
    expect(editor.dialog).to_contain_text("This key has been deleted, or has expired.")
    expect(editor.dialog).not_to_contain_text("Saving does not change this")
    editor.press("Save")
    editor.press(f"Create it {answer}")
    editor.expect_result("committed", "Saved")
    assert (client.get("guest").value, client.ttl("guest").ttl_s) == (b"2", ttl_s)


@pytest.mark.soak
def test_a_write_of_the_same_value_is_no_conflict(open_editor, client):
    def write_first(route):
        client.put("alive", "yes")
        route.continue_()

    client.put("alive", "yes")
    editor = open_editor()
    editor.open("alive")
    client.put("alive", "yes")
    editor.page.route(WRITES, write_first, times=2)
    editor.press("Delete")
    editor.press("Yes, delete")
    editor.expect_result("committed", "Deleted")
    assert values(client) == {}


@pytest.mark.soak
def test_a_failure_stays_in_view_until_the_user_deals_with_it(open_editor, client, cluster):
    client.put("a", "1")
    client.put("b", "1")
    editor = open_editor(**PHONE)
    failure, held = editor.results("failed"), []
    editor.page.route(WRITES, lambda route: held.append(route), times=1)
    editor.open("a").fill("2")
    with editor.page.expect_request(WRITES):
        editor.press("Save")
    editor.press("Close")
    editor.open("b").fill("3")
    held[0].fulfill(**NO_QUORUM)
    expect(editor.dialog.locator(".toast")).to_contain_text("Not saved: no quorum a")
    assert accessibility_problems(editor.page) == []
    editor.press("Save")
    editor.expect_result("committed", "Saved b")
    kill_gateway(cluster, 1)
    try:
        expect(editor.keys).to_contain_text("no connection")
        expect(failure).to_be_in_viewport(ratio=1)
    finally:
        start_gateways(cluster)
    expect(editor.keys).not_to_contain_text("last known")
    failure.get_by_role("button", name="Open again").tap()
    expect(editor.field).to_have_value("2")
    editor.press("Save")
    expect(failure).to_have_count(0)
    editor.expect_result("committed", "Saved a")
    assert values(client) == {"a": "2", "b": "3"}


@pytest.mark.soak
def test_a_value_near_the_size_limit_is_saved(open_editor, client):
    client.put("large", "v")
    editor = open_editor()
    editor.open("large").fill(("x" * 9999 + " ") * 104 + "x" * 8570)
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert len(client.get("large").value) == 1_048_570


@pytest.mark.soak
def test_a_key_that_expires_after_a_failed_save_can_get_its_ttl_again(open_editor, client):
    client.put("guest", "1", ttl_s=600)
    editor = open_editor()
    editor.page.route(WRITES, lambda route: route.fulfill(**NO_QUORUM), times=1)
    editor.open("guest").fill("2")
    editor.press("Save")
    editor.expect_result("failed", "no quorum")
    editor.press("Cancel")
    client.delete("guest")
    editor.page.get_by_role("button", name="Open again").click()
    editor.press("Save")
    editor.press("Create it with a TTL of 10 min")
    editor.expect_result("committed", "Saved")
    assert (client.get("guest").value, client.ttl("guest").ttl_s) == (b"2", 600)


@pytest.mark.soak
def test_a_save_keeps_the_ttl_before_the_gateway_knows_the_feature_level(open_editor, client):
    client.put("guest", "1", ttl_s=600)
    editor = open_editor()
    editor.pretend_feature_level(1)  # as a gateway says to which no node has answered yet
    editor.open("guest").fill("2")
    editor.press("Save")
    editor.expect_result("committed", "Saved")
    assert (client.get("guest").value, client.ttl("guest").ttl_s) == (b"2", 600)


@pytest.mark.soak
def test_a_proxy_that_refuses_its_password_is_named(open_editor, client):
    client.put("a", "1")
    editor = open_editor()
    editor.page.route(WRITES, lambda route: route.fulfill(status=401, body="<h1>401</h1>"))
    editor.open("a").fill("2")
    editor.press("Save")
    editor.expect_result("failed", "proxy in front of the gateway asks for its password")


@pytest.mark.soak
def test_the_second_click_of_a_double_click_presses_no_other_button(open_editor, client):
    client.put("a", "1")
    editor = open_editor()
    editor.open("a").fill("2")
    editor.page.keyboard.press("Escape")
    editor.press("Keep editing")
    editor.dialog.get_by_role("button", name="Save").hover()
    editor.page.mouse.down(click_count=2)
    editor.page.mouse.up(click_count=2)
    assert editor.dialog.locator("form").get_attribute("data-editor-state") == "editing"
