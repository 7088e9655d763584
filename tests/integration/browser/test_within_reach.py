"""The page offers what its user may do, keeps it in reach, and stays readable."""

import json

import pytest
from playwright.sync_api import expect

from raftpi.command import Put
from raftpi.web.live_data import ROW_COUNT
from raftpi.web.tokens import add_token
from tests.integration.browser.dashboard import Dashboard
from tests.integration.browser.editor import PHONE, Editor
from tests.integration.browser.gateways import kill_gateway, start_gateways
from tests.integration.browser.token_gateway import log_in
from tests.integration.browser.visit import Visit

pytestmark = pytest.mark.slow


def test_a_users_own_keys_and_the_logout_stay_at_the_top(chromium, site):
    def write_many(value):
        names = [b"bulk/%03d" % number for number in range(ROW_COUNT + 20)]
        site.client.transaction([Put(key=name, value=value) for name in names])

    site.client.put("home/heating", "21")
    write_many(b"old")
    visit = Visit(chromium, site.url, **PHONE)
    editor = Editor(visit.page)
    log_in(visit, add_token(site.tokens, "anna", "limited", read=["*"], write=["home/"]))
    expect(editor.button("home/heating")).to_be_in_viewport()
    write_many(b"new")
    expect(editor.button("bulk/219")).to_have_text("new")
    expect(editor.button("home/heating")).to_be_in_viewport()
    expect(visit.page.get_by_role("button", name="Log out")).to_be_in_viewport()
    visit.close()


@pytest.mark.soak
def test_a_reader_gets_no_buttons_for_a_drill(chromium, site):
    reader, admin = (Dashboard(Visit(chromium, site.url)) for _ in range(2))
    log_in(reader.visit, add_token(site.tokens, "class", "read"))
    log_in(admin.visit, add_token(site.tokens, "teacher", "admin"))
    reader.expect_healthy()
    admin.choose("partition", seconds=60)
    admin.start_drill()
    expect(reader.drill).to_contain_text("the network splits")
    expect(reader.drill.get_by_role("button")).to_have_count(0)
    admin.end_drill()
    expect(reader.verdict).to_be_visible()
    expect(reader.drill).to_contain_text("the network splits")
    expect(reader.drill.get_by_role("button")).to_have_count(0)
    admin.expect_healthy()
    admin.page.goto(admin.drill.locator("img").get_attribute("src"))
    gap, writes = (
        admin.page.get_by_text(text, exact=True).bounding_box()
        for text in ("longest gap between writes", "confirmed writes")
    )
    assert gap["x"] + gap["width"] < writes["x"], "the captions of the diagram overlap"
    reader.visit.close()
    admin.visit.close()


@pytest.mark.soak
def test_a_practice_cluster_has_a_backup_whose_error_ends_with_the_outage(
    open_editor, client, cluster
):
    client.put("pin", "1234")
    editor = open_editor()
    page, download = editor.page, editor.keys.get_by_role("button", name="Download a backup")
    expect(download).to_be_visible()
    editor.filter.press("Shift+Tab")
    expect(download).to_be_focused()
    with page.expect_download() as backup:
        page.keyboard.press("Enter")
    assert '"pin"' in backup.value.path().read_text()

    problem = json.dumps({"detail": "no quorum"})
    page.route("**/v1/backup", lambda route: route.fulfill(status=503, body=problem))
    download.click()
    expect(editor.keys).to_contain_text("No backup: no quorum")
    kill_gateway(cluster, 1)
    try:
        expect(editor.keys).to_contain_text("no connection")
    finally:
        start_gateways(cluster)
    expect(editor.keys).not_to_contain_text("No backup")


@pytest.mark.soak
def test_a_long_value_ends_with_an_ellipsis_on_a_phone(open_editor, client):
    client.put("long", "word " * 19 + "end")
    text = open_editor(**PHONE).button("long").locator("span")
    expect(text).to_have_css("-webkit-line-clamp", "3")
    assert text.evaluate("it => it.scrollHeight > it.clientHeight")
