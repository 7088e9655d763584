"""The page replay.html runs the simulator: lessons, actions, time and links.

The tests share one page, because the start of Python takes seconds.
"""

import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from playground.python.simulation.lessons import LESSONS
from playground.python.simulation.run import MAX_LENGTH_US
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.chromium import OTHER_MACHINE
from tests.integration.playground.conftest import StaticServer, serving
from tests.integration.playground.examples import path_of
from tests.integration.playground.live_page import IS_ON_TOP, LivePage, in_cpython, link_to
from tests.integration.playground.visitor import STAGE, Visitor
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow

PHONE = {"width": 390, "height": 844}
FASTEST = "10\N{MULTIPLICATION SIGN}"
# pi1 leads five nodes, and its heartbeats are under way.
START_US = 200_000
LED_BY_PI1 = "nodes=5&seed=1&0=timeout.1"
START = link_to(START_US, LED_BY_PI1)
# Notes the highest number of requests that have waited for the worker at the same time.
COUNT_REQUESTS = """() => {
  let count = 0;
  window.mostRequests = 0;
  const { postMessage } = Worker.prototype;
  const answered = () => { count--; };
  Worker.prototype.postMessage = function (text) {
    this.addEventListener('message', answered);
    mostRequests = Math.max(mostRequests, ++count);
    postMessage.call(this, text);
  };
}"""
# Like a hidden tab, the page gets no frame for a second. Returns how far the run goes meanwhile.
MISS_FRAMES = """async () => {
  const timeUs = () => Number(document.querySelector('[type=range]').value);
  const beforeUs = timeUs();
  for (const end = performance.now() + 1000; performance.now() < end;);
  // The first change can be the answer to an earlier request.
  for (let count = 0; count < 2; count++) {
    for (const last = timeUs(); last === timeUs();) await new Promise(requestAnimationFrame);
  }
  return timeUs() - beforeUs;
}"""
# The first step is under way in the worker when the click comes, and the others wait.
STEP_AND_CLICK = """async (element) => {
  const press = { key: 'ArrowRight', bubbles: true };
  for (let i = 0; i < 3; i++) document.body.dispatchEvent(new KeyboardEvent('keydown', press));
  await null;
  element.click();
}"""

# Opens a run, but holds its request back until a dropped file has been refused.
DROP_WHILE_OPENING = """async (fragment) => {
  const { postMessage } = Worker.prototype;
  const send = await new Promise((resolve) => {
    Worker.prototype.postMessage = function (text) {
      if (!text.includes('"open"')) return postMessage.call(this, text);
      Worker.prototype.postMessage = postMessage;
      resolve(() => this.postMessage(text));
    };
    location.hash = fragment;
  });
  const dataTransfer = new DataTransfer();
  dataTransfer.items.add(new File(['hello'], 'hello.txt'));
  dispatchEvent(new DragEvent('drop', { dataTransfer }));
  while (!document.querySelector('.notice').textContent) await new Promise(requestAnimationFrame);
  send();
}"""
# Moves the slider, and again while the worker makes the link for the first time.
MOVE_WHILE_LINKING = """() => {
  const move = (value) => Object.assign(document.querySelector('[type=range]'), { value })
    .dispatchEvent(new Event('input'));
  const { postMessage } = Worker.prototype;
  Worker.prototype.postMessage = function (text) {
    Worker.prototype.postMessage = postMessage;
    this.postMessage(text);
    move(50000);
  };
  move(100000);
}"""


@pytest.fixture(scope="module")
def visitor(browser: Browser) -> Iterator[Visitor]:
    with serving() as server:
        visitor = Visitor(
            browser,
            f"{server.url}replay.html#{START}",
            permissions=["clipboard-read", "clipboard-write"],
        )
        LivePage(visitor.page).settle()
        yield visitor
        visitor.close()


@pytest.fixture
def live(visitor: Visitor) -> Iterator[LivePage]:
    """Yield the page, paused at START. There may be no errors at the end."""
    visitor.errors.clear()
    visitor.page.set_viewport_size(STAGE)  # type: ignore[arg-type]
    live = LivePage(visitor.page)
    live.open(START)
    yield live
    assert visitor.errors == []


# --- lessons ------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", soak_except(["write", "figure-8"], LESSONS))
def test_a_lesson_plays_to_its_end(live: LivePage, name: str) -> None:
    expected = in_cpython(f"lesson={name}")
    live.button("Lessons").click()
    live.page.get_by_role("navigation").locator(f'[href="#lesson={name}"]').click()
    expect(live.caption).to_have_text(expected["captions"][0][1])
    # The first screen of the first lesson hides the controls.
    live.page.locator("[aria-label=Speed]").select_option(FASTEST, force=True)
    for time_us, text in expected["captions"][1:]:
        live.button("Next").press("Enter")
        expect(live.caption).to_have_text(text)
        assert (live.time_us, live.button("Play").count()) == (time_us, 1)
    expect(live.hash).to_have_text(expected["hash"])
    live.page.keyboard.press("Enter")
    expect(live.caption).to_contain_text(LESSONS[name].task.result)
    live.settle()
    live.page.keyboard.press("PageDown")
    titles = [lesson.title for lesson in LESSONS.values()] + ["Your own run"]
    heading = live.page.get_by_role("region", name="Lesson").get_by_role("heading")
    expect(heading).to_contain_text(titles[list(LESSONS).index(name) + 1])


@pytest.mark.soak
def test_an_action_leaves_the_lesson_and_there_are_two_ways_back(live: LivePage) -> None:
    first, second, *_ = in_cpython("lesson=write")["captions"]
    live.open("lesson=write")
    live.page.get_by_role("combobox", name="Speed").select_option(FASTEST)
    live.button("Next").click()
    expect(live.caption).to_have_text(second[1])
    live.expect_in_address(f"at={second[0]}")
    live.choose(live.node(1), "Kill the process")
    live.expect_in_address("kill.1")
    expect(live.caption).to_contain_text("the lesson has ended")
    changed = live.hash.inner_text()
    live.page.go_back()
    expect(live.caption).to_have_text(second[1])
    live.button("Previous").click()
    expect(live.caption).to_have_text(first[1])
    live.page.go_forward()
    expect(live.hash).to_have_text(changed)
    live.page.get_by_role("link", name="Back to the lesson").click()
    expect(live.caption).to_have_text(second[1])


def open_at_last_caption(live: LivePage, name: str) -> None:
    live.open(f"lesson={name}&at={in_cpython(f'lesson={name}')['captions'][-1][0]}")


@pytest.mark.soak
def test_the_task_stays_after_a_step_back_an_action_and_a_reload(live: LivePage) -> None:
    live.open(in_cpython("lesson=write")["task"]["link"])
    live.button("◀ Back").click()
    live.settle()
    live.choose(live.node(2), "Kill the process")
    live.expect_in_address("kill.2")
    live.open(live.fragment)
    expect(live.caption).to_contain_text(LESSONS["write"].task.actions)


@pytest.mark.soak
def test_an_action_at_the_last_caption_does_not_begin_the_task(live: LivePage) -> None:
    open_at_last_caption(live, "write")
    live.choose(live.node(2), "Kill the process")
    expect(live.caption).to_contain_text("the lesson has ended")
    live.expect_in_address("kill.2")
    live.open(live.fragment)
    expect(live.caption).to_contain_text("the lesson has ended")


@pytest.mark.soak
def test_the_button_for_the_previous_caption_stays_in_its_place(live: LivePage) -> None:
    open_at_last_caption(live, "write")
    left = live.button("Previous").bounding_box()["x"]
    live.button("Previous").click()
    expect(live.button("Next")).to_be_visible()
    assert live.button("Previous").bounding_box()["x"] == left


@pytest.mark.soak
def test_a_double_click_does_not_hit_the_next_view(live: LivePage) -> None:
    live.open(in_cpython("lesson=snapshot")["task"]["link"])
    live.button("Your own run").click()
    expect(live.page.get_by_role("link", name="First lesson")).to_be_visible()
    live.page.mouse.down(click_count=2)
    live.page.mouse.up(click_count=2)
    assert "lesson" not in live.fragment


def test_a_presenter_goes_through_a_lesson_with_two_keys(live: LivePage) -> None:
    first, second, *_ = in_cpython("lesson=write")["captions"]
    live.open("lesson=write")
    live.page.keyboard.press("PageDown")
    expect(live.caption).to_have_text(second[1])
    live.page.keyboard.press("PageUp")
    expect(live.caption).to_have_text(first[1])


def test_the_picture_agrees_with_the_sentence(live: LivePage) -> None:
    live.open("lesson=figure-8")  # at the moment when pi1 receives the answer of pi2
    answer = live.page.get_by_role("button", name="AppendEntriesResponse from pi2")
    glowing = live.page.locator("[data-active]")
    expect(live.sentence).to_contain_text("pi2 has entry 3 on disk")
    expect(glowing).to_have_attribute("data-node", "2")
    expect(answer).to_have_count(0)
    live.page.keyboard.press("Home")  # the same moment, as a single step
    expect(live.sentence).to_have_text(re.compile("^pi1 "))
    expect(glowing).to_have_attribute("data-node", "1")
    expect(answer).to_have_count(1)


@pytest.mark.soak
def test_after_a_step_back_in_a_lesson_an_action_begins_at_the_picture(live: LivePage) -> None:
    time_us, _ = in_cpython("lesson=election")["captions"][1]
    live.open(f"lesson=election&at={time_us}")
    expect(live.page.locator("[name=seed]")).to_have_value("23")
    expect(live.page.get_by_role("status")).to_have_text(re.compile(r"^\s*pi1 loses .*log\s*$"))
    live.button("◀ Back").click()
    live.button("Write to pi1").click()
    live.expect_in_address(f"{time_us}=write.1.x.1")
    expect(live.node(1)).to_have_accessible_name(re.compile("leader"))
    expect(live.hash).to_have_text(in_cpython(live.fragment)["hash"])


# --- actions ------------------------------------------------------------------------------------


def test_each_action_of_a_node_and_a_link(live: LivePage) -> None:
    link = live.page.locator('[data-link="1-2"]')
    for thing, label, action, result in (
        (live.node(1), "Write x=1", "write.1.x.1", "leader"),
        (live.node(2), "Kill the process", "kill.2", "off"),
        (live.node(2), "Start", "start.2", "follower"),
        (live.node(3), "Cut the power", "power.3", "off"),
        (live.node(4), "Cut the power before its next sync", "power-before-sync.4", "armed"),
        (live.node(5), "Let its timer expire", "timeout.5", "pre-candidate"),
        (live.node(5), "Pull the cable", "unplug.5", "unplugged"),
        (live.node(5), "Plug the cable in", "plug.5", "^(?!.*unplugged)"),
        (link, "Cut the link", "cut.1.2", "cut"),
        (link, "Repair the link", "join.1.2", "pi2$"),
    ):
        live.choose(thing, label)
        live.expect_in_address(f"&{START_US}={action}&end")
        expect(thing).to_have_accessible_name(re.compile(result))
        expect(thing).to_be_focused()
    expect(live.hash).to_have_text(in_cpython(live.fragment)["hash"])
    live.node(3).click()
    possible = ["Start", "Pull the cable", "Remove from the cluster"]
    expect(live.menu.get_by_role("button")).to_have_text(possible)
    live.page.keyboard.press("Escape")
    expect(live.menu).to_have_count(0)


def test_a_message_shows_its_fields_and_can_be_dropped(live: LivePage) -> None:
    live.button("Write to pi1").click()
    live.settle()
    message = live.page.get_by_role("button", name=re.compile("^AppendEntries .*pi3"))
    number = message.get_attribute("data-message")
    message.press("Enter")
    expect(live.menu).to_contain_text("entry 3 of term 2 (x=1)")
    live.button("Drop").click()
    live.expect_in_address(f"drop.{number}&")
    expect(message).to_have_accessible_name(re.compile("lost"))


@pytest.mark.soak
def test_a_double_click_in_a_menu_selects_no_text(live: LivePage) -> None:
    live.node(2).click()
    live.button("Write x=1").dblclick()
    live.expect_in_address("write.2")
    assert live.page.evaluate("getSelection().type") != "Range"


@pytest.mark.soak
def test_members_come_and_go(live: LivePage) -> None:
    live.button("Add a member").click()
    live.play(FASTEST)
    expect(live.node(6)).to_have_accessible_name(re.compile("follower"))
    live.expect_in_address("add.6")
    live.pause()
    live.open(START)
    live.choose(live.node(5), "Remove from the cluster")
    live.open(link_to(1_000_000, f"{LED_BY_PI1}&{START_US}=remove.5"))
    expect(live.node(5)).to_have_accessible_name(re.compile("removed"))
    expect(live.page.get_by_role("rowheader", name="pi5")).to_contain_text("removed")
    live.choose(live.node(5), "Add to the cluster")
    live.expect_in_address("add.5")
    live.open(link_to(1_000_000, f"{LED_BY_PI1}&{START_US}=kill.5&{START_US}=remove.5"))
    expect(live.page.get_by_role("rowheader", name="pi5")).to_contain_text("off, removed")


@pytest.mark.soak
def test_a_second_addition_at_the_same_time_is_explained(live: LivePage) -> None:
    live.open(link_to(1_000_000, f"{LED_BY_PI1}&{START_US}=add.6&{START_US}=add.7"))
    expect(live.caption).to_contain_text("If pi7 keeps waiting, click it and add it again")
    live.choose(live.node(7), "Add to the cluster")
    live.play(FASTEST)
    expect(live.node(7)).to_have_accessible_name(re.compile("follower"))
    expect(live.caption).not_to_contain_text("pi7")


def test_without_pre_vote_a_timeout_begins_a_new_term(live: LivePage) -> None:
    switch = live.page.get_by_role("switch", name="Pre-vote")
    switch.click()
    expect(switch).not_to_be_checked()
    live.choose(live.node(2), "Let its timer expire")
    expect(live.node(2)).to_have_accessible_name(re.compile("pi2, term 3, .*, candidate"))
    live.slider.press("Home")
    expect(switch).to_be_checked()


def test_with_figure_2_a_teacher_chooses_the_leader(live: LivePage) -> None:
    switch = live.page.get_by_role("switch", name="Figure 2 elections")
    switch.click()
    expect(switch).to_be_checked()
    expect(live.page.get_by_role("switch", name="Pre-vote")).not_to_be_checked()
    live.choose(live.node(2), "Let its timer expire")
    live.play("1/4")
    expect(live.node(2)).to_have_accessible_name(re.compile("pi2, term 3, .*, leader"))
    live.pause()
    live.expect_in_address(f"{START_US}=figure-2.on")
    assert in_cpython(live.fragment)["notice"] is None
    live.slider.press("Home")
    expect(switch).not_to_be_checked()


def test_a_write_takes_any_text_or_is_refused_with_a_reason(live: LivePage) -> None:
    key = live.page.get_by_role("textbox", name="Key")
    key.fill("")
    key.press("Enter")
    expect(live.notice).to_have_text("The key is empty.")
    key.fill('<b> "&#')
    key.press("Enter")
    expect(live.page.get_by_role("region", name="Logs")).to_contain_text('<b> "&#=1')
    expect(live.notice).to_have_count(0)
    live.expect_in_address("write")
    expect(live.hash).to_have_text(in_cpython(live.fragment)["hash"])
    key.fill("x")


def test_a_new_run_has_the_chosen_nodes_and_seed(live: LivePage) -> None:
    live.page.get_by_role("combobox", name="Nodes").select_option("3")
    live.page.get_by_role("textbox", name="Seed").fill("7")
    live.button("New run").click()
    expect(live.page.locator("[data-node]")).to_have_count(3)
    live.expect_in_address("nodes=3&seed=7&end")
    live.pause()


@pytest.mark.soak
def test_nodes_and_seed_that_began_no_run_are_not_shown_for_the_next(live: LivePage) -> None:
    nodes = live.page.get_by_role("combobox", name="Nodes")
    seed = live.page.get_by_role("textbox", name="Seed")
    nodes.select_option("3")
    seed.fill("abc")
    live.button("New run").click()
    expect(seed).to_be_focused()
    live.open(START)
    assert (nodes.input_value(), seed.input_value()) == ("5", "1")


# --- time ---------------------------------------------------------------------------------------


@pytest.mark.soak
def test_after_a_rewind_the_same_action_gives_the_same_run(live: LivePage) -> None:
    before = live.sentence.inner_text()

    def act_go_on_and_rewind(label: str) -> str:
        live.choose(live.node(1), label)
        for _ in range(12):
            live.page.keyboard.press("ArrowRight")
        live.settle()
        assert live.time_us > START_US
        live.slider.fill(str(START_US))
        while live.sentence.inner_text() != before:
            live.slider.press("ArrowLeft")
        assert live.time_us == START_US
        return live.hash.inner_text()

    labels = ("Write x=1", "Kill the process", "Write x=1")
    first, other, again = map(act_go_on_and_rewind, labels)
    assert first == again != other


@pytest.mark.soak
def test_a_step_back_undoes_an_action_of_the_same_microsecond(live: LivePage) -> None:
    live.choose(live.node(2), "Pull the cable")
    before = live.sentence.inner_text()
    live.choose(live.node(3), "Let its timer expire")
    while live.sentence.inner_text() != before:
        live.button("◀ Back").click()
    live.choose(live.node(4), "Kill the process")
    live.expect_in_address("kill.4")
    assert "unplug.2" in live.fragment
    expect(live.node(3)).to_have_accessible_name(re.compile("follower"))
    expect(live.hash).to_have_text(in_cpython(live.fragment)["hash"])


@pytest.mark.soak
def test_the_browser_goes_back_to_actions_that_were_dropped(live: LivePage) -> None:
    live.choose(live.node(2), "Kill the process")
    live.choose(live.node(3), "Kill the process")
    live.expect_in_address("kill.3")
    before = live.hash.inner_text()
    live.slider.fill(str(START_US - 1000))
    live.choose(live.node(4), "Kill the process")
    live.choose(live.node(5), "Kill the process")  # drops nothing, so it needs no way back
    live.expect_in_address("kill.5")
    assert "kill.2" not in live.fragment
    live.page.go_back()
    expect(live.hash).to_have_text(before)


@pytest.mark.soak
def test_the_browser_goes_back_to_time_that_was_dropped(live: LivePage) -> None:
    live.open(link_to(2 * START_US, LED_BY_PI1))
    before = live.hash.inner_text()
    live.slider.fill(str(START_US))
    live.choose(live.node(4), "Kill the process")
    live.expect_in_address("kill.4")
    live.page.go_back()
    expect(live.hash).to_have_text(before)


@pytest.mark.soak
def test_the_address_follows_a_move_that_comes_while_it_is_written(live: LivePage) -> None:
    live.page.evaluate(MOVE_WHILE_LINKING)
    live.expect_in_address("&at=50000&")


def test_the_end_of_a_run_is_told(live: LivePage) -> None:
    live.open(link_to(MAX_LENGTH_US - 1000, "nodes=1&seed=1&0=kill.1"))
    expect(live.caption).to_contain_text("pause first")
    live.play(FASTEST)
    expect(live.caption).to_contain_text("The run ends here, after 60 s.")


@pytest.mark.soak
def test_time_stands_while_a_menu_is_open_and_the_action_lands_there(live: LivePage) -> None:
    live.play("1/4")
    expect(live.slider).not_to_have_value(str(START_US))
    live.node(1).click()
    live.settle()
    seen_us = live.time_us
    live.button("Kill the process").click()
    live.expect_in_address(f"&{seen_us}=kill.1&")
    expect(live.page.locator("[data-role=leader]")).to_be_visible()
    live.pause()


@pytest.mark.soak
@pytest.mark.parametrize(
    ("clicked", "action"), [("[data-node='2']", "kill.2"), (".write button", "write")]
)
def test_an_action_does_not_wait_for_steps_that_are_not_shown_yet(
    live: LivePage, clicked: str, action: str
) -> None:
    live.page.locator(clicked).evaluate(STEP_AND_CLICK)
    live.settle()
    if live.menu.is_visible():
        live.button("Kill the process").click()
    live.expect_in_address(f"={action}")
    assert f"&{START_US}={action}" in live.fragment
    expect(live.hash).to_have_text(in_cpython(live.fragment)["hash"])


def test_heartbeats_do_not_replace_the_sentence(live: LivePage) -> None:
    sentence = live.sentence.inner_text()
    live.play(FASTEST)
    live.page.wait_for_function("document.querySelector('[type=range]').value > 600_000")
    expect(live.page.get_by_role("status")).to_have_attribute("aria-live", "off")
    live.pause()
    live.button("Forward ▶").click()
    live.settle()
    assert re.fullmatch(rf"At 0\.\d{{3}} s: {re.escape(sentence)}", live.sentence.inner_text())
    live.page.get_by_role("checkbox", name="Skip heartbeats").uncheck()
    live.button("Forward ▶").click()
    expect(live.sentence).not_to_contain_text(sentence)
    expect(live.page.get_by_role("status")).to_have_attribute("aria-live", "polite")


@pytest.mark.soak
def test_a_page_without_frames_neither_jumps_nor_piles_up_requests(live: LivePage) -> None:
    live.page.evaluate(COUNT_REQUESTS)
    live.play("1/10")
    # The second that it has missed would be 100 ms.
    assert 0 < live.page.evaluate(MISS_FRAMES) < 50_000
    live.pause()
    # One for the time, and one for the address.
    assert 1 <= live.page.evaluate("mostRequests") <= 2


# --- links and files ----------------------------------------------------------------------------


def test_a_shared_link_gives_the_same_run(
    live: LivePage, visit: Callable[..., Visitor], server: StaticServer
) -> None:
    live.button("Write to pi1").click()
    live.choose(live.node(1), "Cut the power")
    live.play(FASTEST)
    expect(live.page.locator("[data-role=leader]")).to_be_visible()
    live.pause()
    live.slider.fill(str(START_US + 5000))
    live.button("Copy link").click()
    expect(live.notice).to_contain_text("The link is copied")
    link = live.page.evaluate("navigator.clipboard.readText()")
    assert link == live.page.evaluate("location.href")
    fragment = link.partition("#")[2]

    # Another browser, which has no clipboard because the site has no https.
    address = f"{server.url.replace('127.0.0.1', OTHER_MACHINE)}replay.html#{fragment}"
    other = LivePage(visit(address).page)
    other.settle()
    assert other.hash.inner_text() == live.hash.inner_text() == in_cpython(fragment)["hash"]
    assert (other.time_us, other.sentence.inner_text()) == (
        live.time_us,
        live.sentence.inner_text(),
    )
    offered: list[str] = []
    other.page.on("dialog", lambda one: (offered.append(one.default_value), one.dismiss()))
    with other.page.expect_event("dialog"):
        other.button("Copy link").click()
    assert offered == [address]


@pytest.mark.soak
def test_a_wrong_link_is_explained_and_the_run_stays(live: LivePage) -> None:
    before = live.hash.inner_text()
    live.open("nodes=9")
    expect(live.notice).to_contain_text("must be a number from 1 to 7")
    live.expect_in_address(before)
    live.open(START.replace("seed=1", "seed=2"))
    expect(live.notice).to_contain_text("This is not the shared run")
    live.button("Lessons").click(trial=True)  # it is not covered
    cluster = live.page.locator(".cluster")
    place = cluster.bounding_box()
    live.button("Play").click()
    expect(live.notice).to_have_count(0)
    assert cluster.bounding_box() == place
    live.pause()


def test_a_saved_run_opens_as_a_recording(live: LivePage, tmp_path: Path) -> None:
    live.choose(live.node(1), "Kill the process")
    with live.page.expect_download() as download:
        live.button("Save recording").click()
    download.value.save_as(tmp_path / "run.json")
    live.expect_in_address("kill.1")
    before = live.hash.inner_text()
    live.page.get_by_label("Open a recording").set_input_files(tmp_path / "run.json")
    expect(live.hash).to_have_count(0)
    live.slider.press("End")
    expect(live.node(1)).to_have_accessible_name(re.compile("off"))
    assert live.fragment == ""
    live.page.go_back()
    expect(live.hash).to_have_text(before)


@pytest.mark.soak
def test_the_address_and_the_page_agree_around_an_opened_file(live: LivePage) -> None:
    live.page.evaluate("history.pushState(null, '', '?recording=rogue.')")
    live.page.evaluate("dispatchEvent(new PopStateEvent('popstate'))")
    expect(live.page).to_have_title(re.compile("A node without pre-vote"))
    live.page.get_by_label("Open a recording").set_input_files(path_of("transfer"))
    expect(live.page).to_have_url(re.compile(r"replay\.html$"))
    live.page.go_back()
    expect(live.page).to_have_title(re.compile("A node without pre-vote"))
    live.page.go_forward()
    expect(live.hash).to_be_visible()
    live.settle()


@pytest.mark.soak
def test_a_wrong_file_is_explained_while_a_run_still_opens(live: LivePage) -> None:
    live.page.evaluate(DROP_WHILE_OPENING, "lesson=write")
    live.settle()
    expect(live.caption).to_have_text(in_cpython("lesson=write")["captions"][0][1])
    expect(live.notice).to_have_text("This file is not a recording of raftpi.")


@pytest.mark.soak
def test_a_failure_of_the_worker_is_told(
    visit: Callable[..., Visitor], server: StaticServer
) -> None:
    server.replacements["worker.js"] = b"throw Error('out of memory')"
    visitor = visit(f"{server.url}replay.html")
    notice = visitor.page.get_by_role("alert")
    expect(notice).to_contain_text(re.compile("The simulator has stopped .*out of memory"))


# --- displays -----------------------------------------------------------------------------------


@pytest.mark.parametrize(("size", "scheme"), [(STAGE, "dark"), (STAGE, "light"), (PHONE, "dark")])
@pytest.mark.soak
def test_a_lesson_fits_on_stages_and_phones(
    live: LivePage, size: dict[str, int], scheme: str
) -> None:
    page = live.page
    page.set_viewport_size(size)  # type: ignore[arg-type]
    page.emulate_media(color_scheme=scheme)  # type: ignore[arg-type]
    live.open("lesson=write")
    page.evaluate("scrollTo(0, 0)")
    for part in (".sentence", ".cluster", ".logs", ".caption", ".lesson .primary", ".controls"):
        expect(page.locator(part)).to_be_in_viewport(ratio=0.99)
    assert page.evaluate("document.documentElement.scrollWidth") == size["width"]
    if size == STAGE:
        assert page.evaluate("document.documentElement.scrollHeight") == size["height"]
    live.node(2).click()
    expect(live.menu).to_be_in_viewport(ratio=0.99)
    assert not accessibility_problems(page)


@pytest.mark.parametrize(("width", "height"), [(390, 664), (844, 390), (1024, 768), (1280, 720)])
@pytest.mark.soak
def test_nothing_covers_a_lesson_on_low_displays(live: LivePage, width: int, height: int) -> None:
    page = live.page
    page.set_viewport_size({"width": width, "height": height})
    live.open("lesson=figure-8")
    page.evaluate("scrollTo(0, 0)")
    label = page.locator("[data-log='2']").get_by_text("x=1")
    for part in (page.locator(".ring"), label, live.caption, live.button("Next")):
        expect(part).to_be_in_viewport(ratio=0.99)
        assert part.evaluate(IS_ON_TOP)
    assert label.evaluate("(it) => it.scrollWidth <= it.clientWidth")
    slider, jumps = live.slider.bounding_box(), page.locator(".jumps").bounding_box()
    assert slider
    assert jumps
    assert slider["y"] + slider["height"] <= jumps["y"]


@pytest.mark.parametrize("name", ["figure-8", "log-repair"])
@pytest.mark.soak
def test_a_lesson_can_be_read_from_a_projector(live: LivePage, name: str) -> None:
    page = live.page
    page.set_viewport_size({"width": 1280, "height": 720})
    open_at_last_caption(live, name)
    page.evaluate("scrollTo(0, 0)")

    def font_px(selector: str) -> float:
        size = "(it) => parseFloat(getComputedStyle(it).fontSize)"
        return float(page.locator(selector).first.evaluate(size))

    assert font_px("td .entry b") >= 20
    assert font_px("td .entry small") >= 16
    is_cut = "(all) => all.some((it) => it.scrollWidth > it.clientWidth)"
    assert not page.locator("td .entry small").evaluate_all(is_cut)
    assert font_px("h1") < font_px(".caption")
    expect(page.locator(".difference")).to_contain_text(LESSONS[name].difference)
    for part in (".logs", ".difference", ".tools", ".controls"):
        expect(page.locator(part)).to_be_in_viewport(ratio=0.99)
