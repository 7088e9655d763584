"""The page replay.html shows recordings step by step, and says what is wrong with other files."""

import json
from collections.abc import Callable, Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect

from raftpi.verification.recording import Document, to_json
from raftpi.verification.sim.run import run_seed
from tests import ROOT
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.playground.examples import path_of

pytestmark = pytest.mark.slow

STAGE = {"width": 1400, "height": 900}
PHONE = {"width": 390, "height": 844}
DISPLAYS = {
    "stage-dark": {"viewport": STAGE, "color_scheme": "dark"},
    "stage-light": {"viewport": STAGE, "color_scheme": "light"},
    "phone": {"viewport": PHONE, "color_scheme": "dark", "has_touch": True, "is_mobile": True},
}
DROP = """([name, text]) => {
  const dataTransfer = new DataTransfer();
  dataTransfer.items.add(new File([text], name));
  document.body.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true }));
}"""
WHOLE_PAGE = "document.body.innerText"


class Site(SimpleHTTPRequestHandler):
    """Serves the sources as the built site has them, but no Python: recordings need none."""

    def translate_path(self, path: str) -> str:
        """Return the file for this path."""
        path = path.partition("?")[0].removeprefix("/").removeprefix("files/")
        if path.startswith("static/"):
            return str(ROOT / "raftpi" / "web" / path)
        return str(ROOT / "playground" / "site" / path)

    def log_message(self, format: str, *args: object) -> None:
        """Write no log."""


@pytest.fixture(scope="module")
def site() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Site)) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture
def open_page(browser: Browser, site: str) -> Iterator[Callable[..., Page]]:
    """Yield a function that opens the page. At the end, there may have been no errors."""
    pages: list[Page] = []
    errors: list[str] = []

    def open_at(query: str = "", **options: Any) -> Page:
        page = browser.new_page(**{"viewport": STAGE, **options})
        page.on("pageerror", lambda error: errors.append(str(error)))
        pages.append(page)
        page.goto(f"{site}/replay.html{query}")
        return page

    yield open_at
    for page in pages:
        page.close()
    assert errors == []


def drop(page: Page, text: str) -> None:
    page.evaluate(DROP, ["run.json", text])


def headline(page: Page) -> str:
    return page.get_by_role("heading", level=1).inner_text()


def test_the_example_can_be_followed_with_the_keyboard(open_page: Callable[..., Page]) -> None:
    page = open_page()
    page.get_by_role("button", name="Recordings").click()
    page.get_by_role("link", name="A node without pre-vote").click()
    title = page.get_by_role("heading", level=1)
    expect(title).to_have_text("The start")
    page.keyboard.press("ArrowRight")
    expect(title).to_have_text("pi3 is cut off")
    away = page.locator('[data-node="3"]')
    for term in (3, 4, 5, 6):
        page.get_by_role("button", name="Next election").click()
        expect(away).to_contain_text(f"term {term}")
        expect(page.locator('[data-node="2"]')).to_contain_text("term 2")
    page.keyboard.press("End")
    expect(page.get_by_role("button", name="Forward")).to_be_disabled()
    expect(away).to_contain_text("leader")
    expect(page.locator('[data-node="2"]')).to_contain_text("term 8")
    page.keyboard.press("Home")
    expect(title).to_have_text("The start")


@pytest.mark.soak
def test_each_step_looks_the_same_on_the_way_back(open_page: Callable[..., Page]) -> None:
    page = open_page("?recording=transfer")
    expect(page.get_by_role("heading", level=1)).to_have_text("The start")
    pictures = [page.evaluate(WHOLE_PAGE)]
    while page.get_by_role("button", name="Forward").is_enabled():
        page.keyboard.press("ArrowRight")
        pictures.append(page.evaluate(WHOLE_PAGE))
    assert "Violation: pi2 leads term 3 without entry 5" in pictures[-1]
    assert all("This bug was mended." in pictures[step] for step in (0, -1))
    assert len(set(pictures)) == len(pictures) == 9
    for picture in pictures[-2::-1]:
        page.keyboard.press("ArrowLeft")
        assert page.evaluate(WHOLE_PAGE) == picture


def test_a_run_of_the_simulator_can_be_dropped_and_played(open_page: Callable[..., Page]) -> None:
    documents: list[Document] = []
    run_seed(3, on_recording=documents.append)
    page = open_page()
    drop(page, to_json(documents[0]))
    expect(page.get_by_role("heading", level=1)).to_have_text("The start")
    page.get_by_role("button", name="Next fault").click()
    fault = next(step["fault"] for step in documents[0]["steps"] if "fault" in step)
    assert fault in headline(page)
    page.get_by_role("combobox", name="Speed").select_option("fast")
    before = page.get_by_role("slider").input_value()
    page.get_by_role("heading", level=1).click()
    page.keyboard.press("Space")
    expect(page.get_by_role("button", name="Pause")).to_be_visible()
    expect(page.get_by_role("slider")).not_to_have_value(before)
    page.keyboard.press("Space")
    expect(page.get_by_role("button", name="Play")).to_be_visible()


@pytest.mark.soak
def test_a_hundred_thousand_steps(open_page: Callable[..., Page]) -> None:
    document = json.loads(path_of("rogue").read_text())
    start, count = document["steps"][0], 100_000
    states = ({"id": 1 + i % 3, "term": 10 + i // 3} for i in range(count))
    document["steps"] = [
        start,
        *({"node": one["id"], "event": f"event {one['term']}", "nodes": [one]} for one in states),
    ]
    page = open_page()
    drop(page, to_json(document))
    expect(page.get_by_role("heading", level=1)).to_have_text("The start")
    page.keyboard.press("End")
    for step in range(count, count - 20, -1):
        assert page.get_by_role("slider").input_value() == str(step)
        assert headline(page).endswith(f"event {10 + (step - 1) // 3}")
        page.keyboard.press("ArrowLeft")


def changed(**fields: object) -> str:
    return json.dumps(json.loads(path_of("rogue").read_text()) | fields)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "This file is empty."),
        ("\x89PNG", "This file is not a recording of raftpi."),
        ("null", "This file is not a recording of raftpi."),
        ('{"nodes": []}', "This file is not a recording of raftpi."),
        (path_of("rogue").read_text()[:5000], "This recording is incomplete or damaged."),
        (changed(version=3), "This recording has version 3"),
        (changed(version=1), "Record it again."),
        (changed(steps=[]), "This recording has no nodes or no steps."),
        (changed(steps=[{"event": "start"}]), "Step 0 of this recording is damaged"),
        (changed(nodes=[{"id": 1, "name": "pi1"}]), "Step 0 of this recording is damaged"),
    ],
)
def test_a_wrong_file_is_explained(open_page: Callable[..., Page], text: str, message: str) -> None:
    page = open_page("?recording=transfer")
    expect(page.get_by_role("heading", level=1)).to_have_text("The start")
    drop(page, text)
    expect(page.get_by_role("alert")).to_contain_text(message)
    # The recording that was open before is still there.
    page.keyboard.press("ArrowRight")
    assert headline(page) == "pi1: is asked to transfer its leadership to pi2"


def test_links_open_only_recordings_of_this_site(open_page: Callable[..., Page], site: str) -> None:
    page = open_page("?recording=files/examples/rogue.json")
    expect(page.get_by_role("heading", level=1)).to_have_text("The start")
    page = open_page("?recording=missing.json")
    expect(page.get_by_role("alert")).to_have_text("There is no recording at /missing.json.")
    # The same server, but another site for the browser.
    other = site.replace("127.0.0.1", "localhost")
    page = open_page(f"?recording={other}/files/examples/rogue.json")
    expect(page.get_by_role("alert")).to_contain_text("only open recordings of this site")


def test_a_recording_cannot_be_changed(open_page: Callable[..., Page]) -> None:
    page = open_page("?recording=transfer")
    page.locator('[data-node="1"]').click()
    expect(page.get_by_role("dialog")).to_have_count(0)
    page.locator('[data-message="1"]').click()
    expect(page.get_by_role("dialog")).to_contain_text("4/2 configuration")
    expect(page.get_by_role("dialog").get_by_role("button")).to_have_count(0)
    expect(page.get_by_role("region", name="Actions")).to_have_count(0)


def test_texts_of_users_stay_texts(open_page: Callable[..., Page]) -> None:
    markup = "<img src=x onerror=document.body.remove()>"
    text = (
        path_of("rogue")
        .read_text()
        .replace("pi3 is cut off", markup)
        .replace('"pi3"', f'"{markup}"')
    )
    page = open_page()
    drop(page, text)
    expect(page.get_by_role("heading", level=1)).to_have_text("The start")
    page.keyboard.press("ArrowRight")
    expect(page.get_by_role("heading", level=1)).to_have_text(markup)
    expect(page.locator('[data-node="3"] b')).to_have_text(markup)
    assert page.locator("img").count() == 0


@pytest.mark.parametrize("display", DISPLAYS)
@pytest.mark.soak
def test_it_fits_on_stages_and_phones(
    open_page: Callable[..., Page], tmp_path: Path, display: str
) -> None:
    page = open_page("?recording=rogue", **DISPLAYS[display])
    page.get_by_role("button", name="Recordings").click()
    expect(page.get_by_role("listitem").filter(has_text="is lost")).to_contain_text("was mended")
    width = DISPLAYS[display]["viewport"]["width"]
    for name, step in {"opening": None, "transfer": 8, "rogue": 111}.items():
        if step is not None:
            page.goto(f"{page.url.partition('?')[0]}?recording={name}")
            page.get_by_role("slider").fill(str(step))
        assert page.evaluate("document.documentElement.scrollWidth") == width
        assert not accessibility_problems(page)
        page.screenshot(path=tmp_path / f"{display}-{name}.png", animations="disabled")
