"""The playground as a visitor sees it: a real cluster in the browser, in one or several windows."""

import json
import os
import re
import signal
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import expect

from playground.build import SIMULATOR
from raftpi.verification.sim.plan import PlanOverrides
from raftpi.verification.sim.run import run_seed
from tests.integration.browser.accessibility import accessibility_problems
from tests.integration.browser.chromium import OTHER_MACHINE
from tests.integration.browser.editor import Editor
from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.visitor import (
    STAGE,
    Visitor,
    expect_healthy,
    expect_leader,
    headline,
    kill_leader,
)
from tests.support.soak import soak_except, soak_size

# A busy machine elects leaders again and again, for the timeouts are those of a wired network.
pytestmark = [pytest.mark.slow, pytest.mark.alone]

Visit = Callable[..., Visitor]

PHONE = {"width": 390, "height": 844}
DISPLAYS = {
    "dark": {"viewport": STAGE, "color_scheme": "dark"},
    "light": {"viewport": STAGE, "color_scheme": "light"},
    "phone": {"viewport": PHONE, "color_scheme": "dark", "has_touch": True, "is_mobile": True},
}
SIMULATOR_SOURCES = {path.name: path.read_text() for path in SIMULATOR.glob("*.py")}
SIMULATE = """
import json, pathlib
import raftpi.verification.sim
# The site has only the modules of the simulator that its pages need.
pathlib.Path("/tmp/sim").mkdir()
for name, source in {sources!r}.items():
    pathlib.Path("/tmp/sim", name).write_text(source)
raftpi.verification.sim.__path__.append("/tmp/sim")
from raftpi.verification.sim.run import run_seed
from raftpi.verification.sim.plan import PlanOverrides
json.dumps([run_seed(seed, PlanOverrides(coordination=0 < seed % 4 < 3)).digest
            for seed in {seeds}])
"""
# Runs each of the Python programs in a worker of its own.
START_SIMULATIONS = """async (programs) => {
  const module = new URL('../python.js', document.querySelector('script').src);
  const { loadPython } = await import(module);
  const python = await loadPython();
  const source = `import { startPython } from '${module}';
    onmessage = ({ data: [python, program] }) => startPython(python)
      .then(({ runPython }) => runPython(program))
      .catch(String).then((text) => postMessage(text));`;
  const url = URL.createObjectURL(new Blob([source], { type: 'text/javascript' }));
  window.simulations = Promise.all(programs.map((program) => new Promise((resolve, reject) => {
    const worker = new Worker(url, { type: 'module' });
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = reject;
    worker.postMessage([python, program]);
  })));
}"""
# A node gets no processor for longer than the quick timing allows, but not than that of Wi-Fi.
STALL = """() => {
  const stall = () => {
    for (const end = performance.now() + 400; performance.now() < end;);
    setTimeout(stall, 400 * Math.random());
  };
  setTimeout(stall);
}"""
SET_MANY = """
const done = await Promise.all(argument.map((key) => put(key, 'x')));
return argument.filter((_, i) => done[i]);
"""
# Returns for each message how many pixels it is away from the line between the leader and the
# nearest other node. The symbol is at the upper left corner of its element.
MESSAGE_DISTANCES = """() => {
  const nodes = [...document.querySelectorAll('.node')].map((node) => {
    const { x, y, width, height } = node.getBoundingClientRect();
    return { x: x + width / 2, y: y + height / 2, leads: node.textContent.includes('leader') };
  });
  const leader = nodes.find((node) => node.leads);
  const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);
  return [...document.querySelectorAll('[data-message]')].map((message) => {
    const at = message.getBoundingClientRect();
    const detours = nodes.filter((node) => node !== leader).map((node) => (
      distance(leader, at) + distance(at, node) - distance(leader, node)));
    return Math.min(...detours);
  });
}"""


def test_what_was_confirmed_survives_the_leader_and_a_reload(visit: Visit) -> None:
    visitor = visit()
    page = visitor.page
    expect_healthy(page)
    expect(page.locator("raft-health")).to_contain_text("The cluster is healthy")
    before = [f"before/{number}" for number in range(100)]
    assert visitor.run(SET_MANY, before) == before
    leader = expect_leader(page)
    visitor.run("kill(argument, 60000)", int(leader.removeprefix("pi")))
    after = [f"after/{number}" for number in range(10)]
    assert visitor.run(SET_MANY, after) == after
    expect_leader(page, but_not=leader)
    page.reload()
    expect_healthy(page)
    keys = visitor.run("return [...await keysWith('before/'), ...await keysWith('after/')]")
    assert set(keys) == {*before, *after}


def change_a_key_and_put_it_back(page) -> None:
    editor = Editor(page)
    page.get_by_role("button", name="SET mode eco").click()
    editor.open("mode").fill("boost")
    editor.press("Save")
    expect(editor.button("mode")).to_have_text("boost")
    editor.open("mode")
    expect(editor.author).to_have_text(re.compile(r"Changed by you today at \d\d:\d\d\.$"))
    editor.earlier.get_by_role("button", name="eco").click()
    editor.press("Save")
    expect(editor.button("mode")).to_have_text("eco")
    editor.open("mode")
    expect(editor.earlier).to_contain_text("boost")
    editor.press("Delete")
    editor.press("Yes, delete")
    editor.expect_result("committed", "Deleted")
    editor.keys.get_by_text("Recent changes").click()
    editor.changes.get_by_role("button", name="Put back").click()
    editor.expect_result("committed", "Saved")


@pytest.mark.parametrize("display", soak_except(["phone"], DISPLAYS))
def test_a_visitor_kills_the_leader_and_reads_what_happens(
    visit: Visit, display: str, tmp_path: Path
) -> None:
    page = visit(**DISPLAYS[display]).page
    story = page.get_by_role("region", name="Try it")
    expect_healthy(page)
    page.screenshot(path=tmp_path / f"{display}-start.png")
    expect(page.get_by_role("navigation").get_by_text("raftpi")).to_be_in_viewport()
    assert page.get_by_text("On a tablet or phone").is_visible() == (display == "phone")
    if display == "light":
        page.get_by_role("button", name="DEL mode").click()
        answer = page.get_by_role("list", name="Answers")
        expect(answer).to_contain_text("Not changed")
        expect(answer).to_be_in_viewport(ratio=1)
        assert page.evaluate("scrollY") == 0
    leader = kill_leader(page)
    expect(story).to_contain_text(re.compile(r"\d\.\d seconds later, a majority had elected pi\d"))
    page.screenshot(path=tmp_path / f"{display}-killed.png")
    expect_leader(page, but_not=leader)
    expect(story).to_contain_text(re.compile(f"{leader} is back.*none is lost", re.S))
    expect(page.get_by_role("region", name="Keys")).to_contain_text("There are no keys yet")
    page.screenshot(path=tmp_path / f"{display}-back.png")
    if display == "phone":
        change_a_key_and_put_it_back(page)
    if display == "dark":
        # The sentence follows faults that come by other ways.
        page.get_by_text("Cut the network in two").click()
        page.get_by_role("spinbutton", name="seconds").fill("60")
        page.get_by_role("button", name="Inject fault").click()
        expect(story).to_contain_text(re.compile(r"in two\. pi\d does not take part.*majority, so"))
        page.get_by_role("button", name="End it now").click()
        expect(story).to_contain_text("Three nodes keep the same data")
        page.get_by_role("checkbox", name="pi3").uncheck()
        expect(story).to_contain_text("pi3 does not take part")
    assert page.evaluate("document.documentElement.scrollWidth") == page.viewport_size["width"]  # type: ignore[index]
    page.get_by_role("button", name="Explain").click()
    assert not accessibility_problems(page)


@pytest.mark.soak
def test_a_computer_that_is_too_busy_is_offered_the_slower_timing(visit: Visit) -> None:
    visitor = visit()
    page = visitor.page
    notice = page.get_by_role("alert").filter(has_text="too busy")
    expect_healthy(page)
    visitor.run("await put('kept', 'yes')")
    leader = kill_leader(page)
    expect(page.get_by_role("region", name="Try it")).to_contain_text(f"{leader} is back")
    assert not notice.is_visible()

    def stall_the_nodes() -> None:
        for worker in page.workers:
            if worker.url.endswith("node-worker.js"):
                worker.evaluate(STALL)

    stall_the_nodes()
    expect(notice.get_by_role("link", name="The lessons")).to_be_visible()
    assert not accessibility_problems(page)
    with page.expect_navigation():
        notice.get_by_role("button", name="Use the slower timing of Wi-Fi").click()
    expect_healthy(page)
    stall_the_nodes()
    term = page.locator(".term-dial b").inner_text()
    assert visitor.run("for (let i = 0; i < 5; i++) await put('a', 'b'); return keysWith('kept')")
    expect(page.locator(".term-dial b")).to_have_text(term)
    with page.expect_navigation():
        page.get_by_role("button", name="Use the quick timing").click()
    expect_healthy(page)
    expect(page.get_by_role("button", name="Use the quick timing")).to_have_count(0)


@pytest.mark.soak
def test_without_a_majority_nobody_leads(visit: Visit) -> None:
    page = visit().page
    expect_healthy(page)
    expect_leader(page, but_not=kill_leader(page))
    page.get_by_role("button", name="Kill the leader", exact=True).click()
    expect(headline(page)).to_have_text("No quorum")
    expect(page.get_by_role("region", name="Try it")).to_contain_text("no majority of three")
    # A click can come before the button is disabled. It kills nobody.
    late_click = "(story) => { story.kill(); return story.victims.size; }"
    assert page.get_by_role("region", name="Try it").evaluate(late_click) == 2
    # The visitor has caused this, so the page does not blame the computer, however long it lasts.
    many_checks = "(busy) => { for (let i = 0; i < 20; i++) busy.check(); return busy.isBusy; }"
    assert not page.locator("raft-busy").evaluate(many_checks)
    expect_healthy(page)


@pytest.mark.soak
def test_a_second_window_takes_over_a_node_and_is_closed(visit: Visit) -> None:
    visitor = visit()
    first = visitor.page
    expect_healthy(first)
    visitor.run("await put('shared', 'yes')")
    second = visitor.open_window("?node=2")
    expect(second.get_by_role("checkbox", name="pi2")).to_be_checked()
    expect(second.get_by_role("checkbox", name="pi1")).not_to_be_checked()
    expect(first.get_by_role("checkbox", name="pi2")).not_to_be_checked()
    expect_healthy(first)
    expect_healthy(second)
    second.close()
    expect(first.get_by_role("article", name="pi2")).to_contain_text("offline")
    expect_leader(first, but_not="pi2")
    first.get_by_role("checkbox", name="pi2").check()
    expect_healthy(first)
    assert visitor.run("return await keysWith('shared')") == ["shared"]


@pytest.mark.parametrize("secure", [True, False], ids=["localhost", "plain-http"])
@pytest.mark.soak
def test_a_second_window_finds_a_leader_while_the_first_is_frozen(
    visit: Visit, server: StaticServer, secure: bool
) -> None:
    url = server.url if secure else server.url.replace("127.0.0.1", OTHER_MACHINE)
    # A service worker can run in the process of the first window. A browser that freezes a window
    # leaves it running, but here the whole process is stopped.
    visitor = visit(url, service_workers="block")
    first = visitor.page
    assert first.evaluate("isSecureContext") == secure
    expect_healthy(first)
    visitor.run("await put('shared', 'yes')")
    process = visitor.busiest_process()
    os.kill(process, signal.SIGSTOP)
    try:
        second = visitor.open_window()
        expect_healthy(second)
        assert visitor.run("return await keysWith('shared')", page=second) == ["shared"]
    finally:
        os.kill(process, signal.SIGCONT)
    expect(first.get_by_role("checkbox", name="pi1")).not_to_be_checked()
    expect_healthy(first)
    expect_healthy(second)


@pytest.mark.soak
def test_it_works_without_a_network_once_loaded(visit: Visit, server: StaticServer) -> None:
    visitor = visit()
    expect_healthy(visitor.page)
    visitor.page.evaluate("async () => { await navigator.serviceWorker.ready; }")
    server.shutdown()
    server.server_close()
    visitor.page.reload()
    expect_healthy(visitor.page)


@pytest.mark.soak
def test_the_number_of_nodes_can_be_changed_and_all_data_deleted(visit: Visit) -> None:
    visitor = visit()
    page = visitor.page
    expect_healthy(page)
    visitor.run("await put('old', 'x')")
    page.get_by_role("combobox", name="Nodes").select_option("7")
    expect_healthy(page, 7)
    distances = page.evaluate(MESSAGE_DISTANCES)
    assert len(distances) >= 6
    assert max(distances) < 10
    page.get_by_role("combobox", name="Nodes").select_option("3")
    expect_healthy(page)
    assert visitor.run("return await keysWith('old')") == ["old"]
    page.get_by_role("button", name="Start again from nothing").dblclick()
    expect(page.get_by_role("group", name="Delete all keys?")).to_be_focused()
    assert visitor.run("return await keysWith('old')") == ["old"]
    page.get_by_role("button", name="Yes, delete all").click()
    expect(page.get_by_role("region", name="Try it").get_by_role("progressbar")).to_be_visible()
    expect_healthy(page)
    assert visitor.run("return await keysWith('old')") == []
    names = page.evaluate("async () => (await indexedDB.databases()).map(({ name }) => name)")
    assert not [name for name in names if name.split("/")[1].endswith("-1")]


@pytest.mark.soak
def test_it_starts_without_the_snapshot(visit: Visit, server: StaticServer) -> None:
    # A snapshot of another version of Pyodide looks like this to the page.
    server.replacements["snapshot.bin"] = b""
    expect_leader(visit().page, timeout_ms=60_000)  # it has to compile all modules


@pytest.mark.parametrize("seed_count", soak_except([2], [2, soak_size(8, full=20)]))
def test_simulated_runs_are_the_same_as_with_cpython(
    visit: Visit, server: StaticServer, seed_count: int
) -> None:
    # This page starts no cluster, which would need the processors too.
    page = visit(server.url + "replay.html?recording=rogue").page
    seeds = range(seed_count)
    # The workers go on while this process simulates the same runs.
    page.evaluate(
        START_SIMULATIONS,
        [SIMULATE.format(sources=SIMULATOR_SOURCES, seeds=seeds[i::2]) for i in range(2)],
    )
    expected = [
        run_seed(seed, PlanOverrides(coordination=0 < seed % 4 < 3)).digest for seed in seeds
    ]
    in_page = page.evaluate("simulations")
    assert [json.loads(digests) for digests in in_page] == [expected[::2], expected[1::2]]
