"""What a student sees of the lessons, and that she can do their tasks on a phone."""

import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, expect

from playground.python.simulation.lessons import LESSONS
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.playground.conftest import serving
from tests.integration.playground.live_page import IS_ON_TOP, LivePage, in_cpython
from tests.integration.playground.simulation.captions import played
from tests.integration.playground.visitor import Visitor
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow

PHONE = {"width": 375, "height": 667}
PROJECTOR = {"width": 1280, "height": 720}
LATER_WORDS = (
    "term|vote|heartbeat|timer|log|entr|index|commit|majority|candidate|no-op|config|snapshot"
    "|figure|seed|trace|journal|match|member"
)
# Returns the labels of entries that are not shown whole.
CUT_LABELS = """() => [...document.querySelectorAll('td .entry small')]
  .filter((it) => !it.clientWidth || it.scrollWidth > it.clientWidth).map((it) => it.textContent)"""
# For each task its taps, and then the entry or the role that shows the result. A pair is a node or
# link and an item of its menu. simulation/test_tasks.py checks the whole result.
TASKS = {
    "figure-2": ([("2", "Let its timer expire"), "Play"], "[data-node='2'][data-role=leader]"),
    "election": ([("1", "Start"), "Play"], "[data-log='1'] [data-term-color='3']"),
    "write": (
        [("2", "Kill the process"), ("3", "Kill the process"), ("1", "Write x=2"), "Play"],
        "[data-log='1'] [data-place=committed] [data-label='x=2']",
    ),
    "split-vote": ([("4", "Let its timer expire"), "Play"], "[data-node='4'][data-role=leader]"),
    "minority": (
        [("1-4", "Repair the link"), "Play"],
        "[data-log='1'] [data-place=committed] [data-label='x=1']",
    ),
    "log-repair": (
        [("3", "Pull the cable"), ("3", "Write x=6"), "Play"],
        "[data-role=leader]:not([data-node='3'])",
    ),
    "figure-8": (
        [("1", "Cut the power"), ("5", "Start"), "Play"],
        "[data-log='5'] [data-place=committed] [data-label='x=1']",
    ),
    "pre-vote": (
        ["Pre-vote", ("follower", "Let its timer expire"), "Play"],
        "[data-node][data-role=follower][data-color=green] >> nth=1",
    ),
    "snapshot": ([("3", "Start"), "Play"], "[data-log='3'] [data-label='x=3']"),
}


@pytest.fixture(scope="module")
def live(browser: Browser) -> Iterator[LivePage]:
    with serving() as server:
        visitor = Visitor(browser, f"{server.url}replay.html#lesson=write", has_touch=True)
        live = LivePage(visitor.page)
        live.settle()
        yield live
        visitor.close()
        assert visitor.errors == []


def open_at(live, name, step, size=PHONE):
    live.page.set_viewport_size(size)
    live.open(f"lesson={name}&at={in_cpython(f'lesson={name}')['captions'][step][0]}")


@pytest.mark.parametrize("size", [PHONE, PROJECTOR])
def test_the_first_screen_has_no_word_that_is_explained_later(live, size):
    open_at(live, "figure-2", 0, size)
    assert re.findall(LATER_WORDS, live.page.inner_text("body").lower()) == []
    assert not accessibility_problems(live.page)
    live.button("Next").click()
    expect(live.node(1).get_by_text("term 2")).to_be_visible()
    assert not re.search("log|entr|commit|majority", live.page.inner_text("body").lower())
    live.button("Next").click()
    expect(live.page.get_by_role("region", name="Logs")).to_be_visible()
    unexplained = "memory|disk|candidate|write|add a|next election|skip|link|save|journal"
    assert re.findall(unexplained, live.page.inner_text("body").lower()) == []
    live.button("Next").click()
    expect(live.page.locator(".logs .legend")).to_be_visible()
    expect(live.page.locator(".cluster .legend").first).to_be_hidden()
    live.button("Next").click()
    expect(live.page.locator(".cluster .legend").first).to_be_visible()
    expect(live.sentence).to_contain_text("pi3")


@pytest.mark.parametrize("size", [PHONE, PROJECTOR])
def test_a_paused_message_and_its_link_can_both_be_clicked(live, size):
    open_at(live, "figure-2", 5, size)
    messages = live.page.locator("[data-message]").all()
    assert len(messages) == 4
    for part in (*messages, *(live.page.locator(f"[data-link='{to}']") for to in ("2-3", "3-4"))):
        assert part.evaluate(IS_ON_TOP)


@pytest.mark.parametrize("name", soak_except(["figure-2", "election", "write"], LESSONS))
def test_the_page_shows_no_word_before_a_caption_has_had_it(live, name):
    words = "figure 2|match|next index|pre-vote|pre-candidate|snapshot|seed|trace|sync|quorum"
    words += "|cluster|member|voter|board"
    earlier = list(LESSONS)[: list(LESSONS).index(name)]
    told = " ".join(text for one in earlier for _, text in played(one)[1])
    live.page.set_viewport_size(PROJECTOR)
    for time_us, text in played(name)[1]:
        live.open(f"lesson={name}&at={time_us}")
        told += f" {text}"
        shown = re.findall(words, live.page.inner_text("body").lower())
        assert set(shown) <= set(re.findall(words, told.lower())), text


@pytest.mark.parametrize("name", soak_except(["write", "figure-8"], LESSONS))
def test_the_controls_cover_no_log_in_a_task(live, name):
    live.page.set_viewport_size({"width": 390, "height": 720})
    live.open(in_cpython(f"lesson={name}")["task"]["link"])
    last_log = live.page.locator("[data-log]").last.bounding_box()
    controls = live.page.get_by_role("region", name="Time").bounding_box()
    assert last_log["y"] + last_log["height"] <= controls["y"]


def test_the_glossary_is_linked(live):
    with live.page.expect_popup() as popup:
        live.page.get_by_role("link", name="Glossary").click()
    for word in ("cluster", "board", "leader", "no-op", "quorum"):
        expect(popup.value.get_by_role("cell", name=word, exact=True)).to_be_attached()
    popup.value.close()


def test_the_sources_are_named_and_linked(live):
    open_at(live, "pre-vote", -1)
    thesis = live.caption.get_by_role("link", name="Raft thesis")
    expect(thesis).to_have_attribute("href", "https://github.com/ongardie/dissertation")
    paper = live.page.locator(".difference").get_by_role("link", name="Raft paper").last
    expect(paper).to_have_attribute("href", "https://raft.github.io/raft.pdf")
    live.button("Lessons").click()
    expect(live.menu).to_contain_text("The Raft paper: Ongaro and Ousterhout")
    live.page.keyboard.press("Escape")


@pytest.mark.parametrize("name", soak_except(["log-repair"], LESSONS))
def test_the_grid_shows_what_each_entry_contains(live, name):
    open_at(live, name, -1)
    for _ in in_cpython(f"lesson={name}")["captions"]:
        for size in (PROJECTOR, PHONE):
            live.page.set_viewport_size(size)
            assert live.page.evaluate(CUT_LABELS) == []
        live.page.keyboard.press("PageUp")
        live.settle()


@pytest.mark.parametrize("name", soak_except(["minority"], LESSONS))
def test_a_task_can_be_done_on_a_phone(live, name):
    page, task = live.page, LESSONS[name].task
    taps, result = TASKS[name]
    open_at(live, name, -1)
    last_caption = live.caption.inner_text()
    live.button("Your task").tap()
    expect(live.caption).to_have_text(f"{task.actions} What should happen: {task.result}")
    live.settle()
    start = live.hash.inner_text()
    for tap in taps:
        if isinstance(tap, str):
            page.get_by_role("main").get_by_text(tap, exact=True).tap()
        else:
            thing = ", ".join(f"[data-{kind}='{tap[0]}']" for kind in ("node", "link", "role"))
            page.locator(thing).first.tap()
            live.button(tap[1]).tap()
        page.evaluate("scrollTo(0, 0)")
        for part in (live.caption.locator("span"), page.locator(".ring"), live.slider):
            expect(part).to_be_in_viewport(ratio=0.99)
            assert part.evaluate(IS_ON_TOP)
    page.get_by_role("combobox", name="Speed").select_option("1/4")
    expect(page.locator(result)).to_be_visible()
    live.pause()
    assert not accessibility_problems(page)

    live.open(live.fragment)  # as after a reload
    page.get_by_role("link", name="Start again").tap()
    expect(live.hash).to_have_text(start)
    expect(live.notice).to_have_count(0)
    live.button("Back to the lesson").tap()
    expect(live.caption).to_have_text(last_caption)
