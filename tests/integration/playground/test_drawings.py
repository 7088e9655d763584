"""The drawings of replay.html show what a recording says: nodes, links, messages and logs."""

import json
import math
from itertools import combinations

import pytest

from playground.python.simulation.run import LiveRun, Setup
from raftpi.raft.state import Limits
from raftpi.verification.recording import to_json
from tests import ROOT
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.playground.examples import path_of

pytestmark = pytest.mark.slow

PAGE = """<!doctype html><html lang="en"><meta charset="utf-8"><title>Drawings</title>
<link rel="stylesheet" href="static/page.css"><link rel="stylesheet" href="replay/drawing.css">
<style>#cluster { height: min(87vw, 560px) } #logs { height: min(60vw, 400px) }</style>
<main style="display: block; padding: 0; max-width: 640px"><h1>Drawings</h1>
<div id="cluster"></div><div id="logs"></div><div id="message"></div></main>
<script type="module">
import { clusterView } from './replay/cluster-view.js';
import { logGridView } from './replay/log-grid.js';
import { messageView } from './replay/message.js';
import { Recording } from './replay/recording.js';
import { render } from './static/vendor/lit-html.js';
window.show = ([text, step, timeUs]) => {
  const moment = { recording: new Recording(text), step, timeUs: timeUs ?? undefined };
  const onSelect = (selection) => {
    window.selection = selection;
    render(messageView(moment, selection.message), document.querySelector('#message'));
  };
  render(clusterView(moment, { onSelect }), document.querySelector('#cluster'));
  render(logGridView(moment), document.querySelector('#logs'));
};
</script>"""

# Returns the messages that lie on the role label of their sender or receiver.
COVERED_LABELS = """() => [...document.querySelectorAll('[data-message]')].filter((message) => {
  const a = message.querySelector('.symbol').getBoundingClientRect();
  return message.ariaLabel.match(/(?<=pi)\\d/g).some((node) => {
    const b = document.querySelector(`[data-node="${node}"] .role`).getBoundingClientRect();
    return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
  });
}).map((message) => message.ariaLabel)"""


def serve(route):
    path = route.request.url.removeprefix("http://127.0.0.1/")
    folder = "raftpi/web" if path.startswith("static/") else "playground/site"
    if path:
        route.fulfill(path=ROOT / folder / path)
    else:
        route.fulfill(body=PAGE, content_type="text/html")


@pytest.fixture(scope="module")
def page(browser):
    errors = []
    page = browser.new_page()
    page.on("pageerror", lambda error: errors.append(str(error)))
    page.route("**", serve)
    page.goto("http://127.0.0.1/")
    yield page
    page.close()
    assert errors == []


def advance(run, time_ms):
    run.run_to(run.now_us + time_ms * 1000)


def led_by_pi1(node_count=3, **setup):
    """Return a run in which pi1 leads term 2, all have committed entry 2, and nothing travels."""
    run = LiveRun(Setup(node_count=node_count, **setup))
    run.act("timeout 1")
    advance(run, 200)
    assert run.run_until(lambda: not run.in_flight())
    advance(run, 1)
    return run


def write(run, count, pause_ms=50):
    for value in range(count):
        run.act(f"write 1 x {value}")
        advance(run, pause_ms)


def show(page, run):
    page.evaluate("show", [to_json(run.document()), len(run.steps) - 1, run.now_us])


def names(page, selector):
    return page.locator(selector).evaluate_all("(all) => all.map((one) => one.ariaLabel)")


def centre(page, selector):
    box = page.locator(selector).bounding_box()
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


def log_of(page, node):
    """Return the texts of a node's row by the heading of their column, without empty ones."""
    heads, cells = (
        [" ".join(text.split()) for text in page.locator(selector).all_text_contents()]
        for selector in ("thead th", f'[data-log="{node}"] > *')
    )
    return {head: text for head, text in zip(heads, cells, strict=False) if text}


def test_nodes_and_links_tell_their_state(page):
    run = led_by_pi1(5)
    run.act("remove 5")
    advance(run, 400)
    for action in ("kill 2", "unplug 3", "power-before-sync 4", "cut 1 4"):
        run.act(action)
    show(page, run)
    assert names(page, "[data-node]") == [
        "pi1, term 2, vote: pi1, leader",
        "pi2, term 2, vote: pi1, off",
        "pi3, term 2, vote: pi1, follower, unplugged",
        "pi4, term 2, vote: pi1, follower, power cut armed",
        "pi5, term 2, vote: pi1, removed",
    ]
    assert names(page, "[data-link^='1-']") == [
        "Link between pi1 and pi2",
        "Link between pi1 and pi3, unplugged",
        "Link between pi1 and pi4, cut",
        "Link between pi1 and pi5",
    ]
    page.locator("[data-link='1-4']").click()
    assert page.evaluate("selection") == {"link": [1, 4]}
    page.locator("[data-node='2']").press("Enter")
    assert page.evaluate("selection") == {"node": 2}


@pytest.mark.parametrize("node_count", [3, 5, 7])
def test_a_message_covers_no_role_label_at_either_end_of_its_way(page, node_count):
    run = LiveRun(Setup(node_count=node_count))
    for node in range(1, node_count + 1):
        run.act(f"timeout {node}")  # "pre-candidate" is the longest label
    for _ in range(2):
        show(page, run)
        assert run.in_flight()
        assert page.evaluate(COVERED_LABELS) == []
        run.run_to(min(message["arrives_us"] for message in run.in_flight()) - 1)


def test_a_timer_runs_down_and_a_candidate_counts_the_votes_that_arrived(page):
    run = LiveRun(Setup(node_count=5))
    parts = []
    for _ in range(2):
        show(page, run)
        dashes = page.locator("[data-node='2'] [pathLength]").get_attribute("stroke-dasharray")
        parts.append(float(dashes.split()[0]))
        advance(run, 30)
    assert parts[0] - parts[1] == pytest.approx(30 / 300, abs=0.002)
    run.act("timeout 1")

    def answers():
        return [one for one in run.in_flight() if one["kind"] == "RequestVoteResponse"]

    for count, votes in ((4, "1 vote"), (3, "2 votes")):
        assert run.run_until(lambda count=count: len(answers()) == count)
        show(page, run)
        assert names(page, "[data-node='1']") == [f"pi1, term 2, {votes}, candidate"]


def test_the_legend_has_the_colours_of_the_nodes(page):
    run = led_by_pi1(5)
    for action in ("figure-2 on", "power 5", "cut 1 4", "cut 2 4", "timeout 4"):
        run.act(action)
    advance(run, 23)
    show(page, run)
    colors = "(all) => all.map((one) => getComputedStyle(one).backgroundColor)"
    of_nodes = page.locator("[data-node] .disc").evaluate_all(colors)
    assert len(set(of_nodes)) == 5
    assert page.locator(".legend .disc").evaluate_all(colors) == of_nodes
    assert page.locator("tbody [data-color]").evaluate_all(colors)[:4] == of_nodes[:4]
    texts = [text.strip() for text in page.locator("[data-sample]").all_inner_texts()]
    assert texts == ["leader", "follower", "follower without a leader", "candidate", "off"]


def test_a_message_travels_and_keeps_the_focus_while_others_end(page):
    run = led_by_pi1()
    run.act("write 1 x 1")
    assert run.run_until(lambda: [one["kind"] for one in run.in_flight()] == ["AppendEntries"] * 2)
    first, second = run.in_flight()
    button, receiver = f"[data-message='{second['id']}']", f"[data-node='{second['to']}']"
    show(page, run)
    page.locator(button).focus()
    distance = math.dist(centre(page, button), centre(page, receiver))
    advance(run, 6)
    run.act(f"drop {first['id']}")
    show(page, run)
    assert 0.3 < math.dist(centre(page, button), centre(page, receiver)) / distance < 0.7
    assert f"AppendEntries from pi1 to pi{first['to']}, lost" in names(page, "[data-message]")
    # The same message, in a recording in which the one before it does not exist.
    steps = json.loads(json.dumps([step for step in run.steps if "lost" not in step]))
    for step in steps:
        step["sent"] = [one for one in step.get("sent", ()) if one["id"] != first["id"]]
    page.evaluate("show", [to_json(run.document() | {"steps": steps}), len(steps) - 1, run.now_us])
    page.keyboard.press("Enter")
    assert page.evaluate("selection") == {"message": second["id"]}
    fields = " ".join(page.locator("#message").inner_text().split())
    assert f"AppendEntries from pi1 to pi{second['to']} term 2 prev_log_index 2" in fields


def test_a_recording_without_times_shows_the_message_of_each_step(page):
    document = json.loads(path_of("transfer").read_text())
    document["steps"][0]["cut"] = [[2, 1]]
    page.evaluate("show", [to_json(document), 3, None])
    assert sorted(names(page, "[data-message]")) == [
        "AppendEntries from pi1 to pi2",
        *2 * ["AppendEntries from pi1 to pi3"],
        *2 * ["AppendEntries from pi1 to pi4"],
        "AppendEntriesResponse from pi2 to pi1, success",
        "TimeoutNow from pi1 to pi2",
    ]
    assert page.locator("[data-active]").get_attribute("data-node") == "1"
    assert names(page, "[data-link='1-2']") == ["Link between pi1 and pi2, cut from pi2 to pi1"]


def test_an_entry_goes_from_memory_to_disk_and_is_committed(page):
    run = led_by_pi1()
    run.act("write 1 x <b>")
    seen = []
    for _ in range(25):
        advance(run, 4)
        show(page, run)
        seen.append(log_of(page, 2))
    assert list(dict.fromkeys((row.get("3"), row["match"]) for row in seen)) == [
        (None, "2"),
        ("term 2 x=<b> in memory", "2"),
        ("term 2 x=<b> on disk", "2"),
        ("term 2 x=<b> on disk", "3"),
        ("term 2 x=<b> committed", "3"),
    ]
    for mark, index in (("match", 3), ("next", 4)):
        cell = page.locator(f"[data-log='2'] td:has([data-{mark}])")
        assert cell.evaluate("(cell) => cell.cellIndex") == index


def test_long_logs_show_their_ends_and_where_they_begin_to_differ(page):
    run = led_by_pi1()
    write(run, 10)
    run.act("unplug 1")
    write(run, 15, pause_ms=5)
    advance(run, 1000)
    show(page, run)
    old, new = log_of(page, 1), log_of(page, 2)
    assert old["12"] == new["12"] == "term 2 x=9 committed"
    assert (old["13"], new["13"]) == ("term 2 x=0 on disk", "term 3 no-op committed")
    assert old["27"].startswith("term 2 x=14")
    assert "27" not in new


def test_a_snapshot_replaces_entries(page):
    run = led_by_pi1(limits=Limits(trailing_count=0), snapshot_entry_count=6)
    write(run, 4)
    advance(run, 200)
    write(run, 1)
    show(page, run)
    row = log_of(page, 1)
    assert [row[str(index)] for index in range(1, 8)] == ["snapshot"] * 6 + ["term 2 x=0 committed"]


@pytest.mark.parametrize(("width", "scheme"), [(640, "light"), (370, "dark")])
def test_seven_nodes_fit_and_can_be_read(page, width, scheme):
    run = led_by_pi1(7)
    run.act("write 1 x 1")
    advance(run, 15)
    page.set_viewport_size({"width": width, "height": 1000})
    page.emulate_media(color_scheme=scheme)
    show(page, run)
    assert page.evaluate("document.documentElement.scrollWidth") == width
    assert page.locator("table").evaluate("(it) => it.offsetHeight <= it.parentNode.offsetHeight")
    diameter = page.locator("[data-node='1']").bounding_box()["width"]
    centres = [centre(page, f"[data-node='{node}']") for node in range(1, 8)]
    assert 44 < diameter < min(math.dist(*pair) for pair in combinations(centres, 2))
    assert not accessibility_problems(page)
