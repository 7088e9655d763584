"""The requests of the page: going on, rewinding, and links."""

import json
import re
from urllib.parse import quote

import pytest

from playground.python.simulation.lessons import LESSONS
from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.link import MAX_LINK_LENGTH, Link, read_link, write_link
from playground.python.simulation.run import MAX_ACTION_COUNT, Setup
from playground.python.simulation.session import Session

WRITE = 'write 2 "a b, c" ü.%41_&=#😀 '


class Page:
    """Collects the steps from a session's answers, as the page does."""

    def __init__(self, fragment):
        self.session = Session()
        self.steps = []
        self.opened = self.ask(open=fragment)

    def ask(self, **request):
        answer = json.loads(self.session.handle(json.dumps(request)))
        if "recording" in answer:
            self.steps = list(answer["recording"]["steps"])
        self.steps[answer.get("keep", len(self.steps)) :] = answer.get("steps", [])
        return answer


@pytest.fixture
def page():
    page = Page("nodes=3")
    page.ask(act=WRITE, at_us=300_000)
    page.ask(act="kill 2", at_us=350_000)
    page.ask(run=400_000)
    return page


def test_a_rewind_drops_later_actions_and_the_same_actions_give_the_same_run(page):
    steps, link = list(page.steps), page.ask(link=0)
    page.ask(act="unplug 1", at_us=320_000)
    assert [step["action"] for step in page.steps if "action" in step] == [WRITE, "unplug 1"]
    assert page.steps == Page(page.ask(link=0)["link"]).steps
    page = Page("nodes=3")
    page.ask(act="kill 1", at_us=310_000)
    page.ask(act=WRITE, at_us=300_000)
    page.ask(act="kill 2", at_us=350_000)
    page.ask(run=400_000)
    assert (page.steps, page.ask(link=0)) == (steps, link)


@pytest.mark.parametrize(
    ("name", "undone", "text"),
    [
        ("election", "power 1", "write 1 x 1"),
        ("split-vote", "power 5", "kill 5"),  # at time 0
        ("split-vote", "pre-vote off", "start 5"),  # after another one of the same time
    ],
)
def test_an_action_begins_before_an_action_of_a_lesson_at_the_same_time(name, undone, text):
    page = Page(f"lesson={name}")
    assert page.opened["seed"] == LESSONS[name].setup.seed
    position = [step.get("action") for step in page.steps].index(undone)
    shown, at_us = page.steps[:position], page.steps[position]["time_us"]
    answer = page.ask(act=text, at_us=at_us, action_count=sum("action" in one for one in shown))
    assert (answer["keep"], page.steps[position]["action"]) == (position, text)
    shared = page.ask(link=at_us)
    other = Page(shared["link"])
    assert (other.steps, other.opened["notice"]) == (page.steps, None)
    assert other.ask(link=at_us) == shared


def test_a_refused_action_in_the_past_keeps_the_run(page):
    link = page.ask(link=0)
    assert page.ask(act="start 2", at_us=100) == {"error": "pi2 runs already."}
    assert page.ask(link=0) == link


def test_single_steps_stop_at_each_time_that_has_a_step(page):
    while page.steps[-1]["time_us"] < 600_000:
        answer = page.ask(step=True)
        assert {step["time_us"] for step in answer["steps"]} == {answer["end_us"]}
    assert page.steps == Page(page.ask(link=0)["link"]).steps


def test_a_single_step_ends_if_all_nodes_are_off():
    page = Page("nodes=1")
    page.ask(act="power 1", at_us=0)
    answer = page.ask(step=True)
    assert (answer["steps"], answer["is_over"]) == ([], False)


def test_a_link_gives_the_same_run_also_after_mail_and_chat(page):
    shared = page.ask(link=360_000)
    link = shared["link"]
    assert re.fullmatch(r"[\w=&.-]+", link, re.ASCII)
    other = Page(link)
    assert other.steps == page.steps
    assert (other.opened["at_us"], other.opened["notice"]) == (360_000, None)
    assert other.ask(link=360_000) == shared
    for changed in (
        f"#{link}).",
        f"{link}?utm_source=x&utm_medium=mail",
        quote(link),
        quote(quote(link)),
        link.replace("&", "&amp;"),
        f"{link[:30]}\r\n {link[30:]}",
    ):
        assert read_link(changed) == read_link(link)


def test_a_link_that_is_cut_off_says_so():
    page = Page("nodes=1")
    page.ask(act="write 1 x ü", at_us=100)
    page.ask(act="kill 1", at_us=200)
    link = page.ask(link=100)["link"]
    for length in range(link.index("=write") + 1, len(link)):
        assert "link" in page.ask(open=link[:length])["notice"]


def test_a_changed_link_says_so(page):
    link = page.ask(link=0)["link"]
    assert "not the shared run" in page.ask(open=link.replace("kill.2", "kill.1"))["notice"]
    answer = page.ask(open=link.replace("kill.2", "start.2"))
    assert answer["notice"].endswith("pi2 runs already.")
    assert answer["end_us"] == 350_000


def test_a_bad_link_is_refused_and_keeps_the_run(page):
    link = page.ask(link=0)
    for fragment, reason in {
        "nodes=8": "from 1 to 7",
        "nodes=three": "from 1 to 7",
        "seed=-1": "from 0 to",
        "seed=" + "9" * 9999: "from 0 to",
        "end=9999999999": "from 0 to",
        "node=3": "damaged at 'node=3'",
        "lesson=": "damaged",
        "lesson=nothing": "no lesson 'nothing'",
        "20=kill.1&10=kill.2": "from 20 to",
        "1=kill.1&" * (MAX_ACTION_COUNT + 1): "more than",
        "x" * (MAX_LINK_LENGTH + 1): "too long",
    }.items():
        assert reason in page.ask(open=fragment)["error"]
    assert page.ask(link=0) == link


def test_the_longest_link_can_be_read():
    text = json.dumps("😀" * 40)
    link = Link(actions=((10**7, f"write 1 {text} {text}"),) * MAX_ACTION_COUNT)
    assert read_link(write_link(link)) == link


@pytest.mark.parametrize(("at_us", "captions"), [(1500, ["one"]), (5000, ["one", "two"])])
def test_a_link_continues_a_lesson_from_where_it_was_left(monkeypatch, at_us, captions):
    def script(run):
        run.run_to(1000)
        run.act("kill 1")
        yield "one"
        run.run_to(2000)
        run.act("kill 2")
        yield "two"

    task = Task(actions="Start pi1.", result="It runs.")
    lesson = Lesson("two", "Two", "Two kills.", Setup(3, 9), script, task)
    monkeypatch.setitem(LESSONS, "two", lesson)
    page = Page("lesson=two")
    assert (page.opened["at_us"], page.opened["end_us"]) == (1000, 2000)
    assert Page(page.ask(link=0)["link"]).steps == page.steps
    page.ask(act="start 1", at_us=at_us)
    page.ask(run=10_000)
    other = Page(page.ask(link=0)["link"])
    assert (other.steps, other.opened["notice"]) == (page.steps, None)
    assert [text for _, text in other.opened["captions"]] == captions
