"""The screen of the demo at several sizes, controlled by Textual's pilot and read as text."""

import asyncio
import time
from collections.abc import Awaitable, Callable

import pytest
from rich.text import Text
from textual.events import Key, Paste
from textual.pilot import Pilot

from raftpi.chaos.plan import CATALOGUE
from raftpi.client.tools.text_commands import ALIASES
from raftpi.command import Delete, Get, Put
from raftpi.demo.screen import AutoHeightText, DemoScreen, NodePanel, Prompt
from raftpi.demo.text import USAGE
from raftpi.errors import Unavailable
from raftpi.local_cluster.processes import DaemonDied
from raftpi.one_board.report.lock_reads import Holders, Holding
from tests.support.fake_feeds import FakeSession, make_status
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow

Act = Callable[[Pilot[None], FakeSession], Awaitable[None]]


def now_us() -> int:
    return time.monotonic_ns() // 1000


def run_screen(act: Act, demo: FakeSession, size: tuple[int, int] = (80, 24)) -> DemoScreen:
    """Run the screen with this session while `act` uses it."""

    demo.session.start()

    async def drive() -> DemoScreen:
        app = DemoScreen(demo.session, now_us)
        async with app.run_test(size=size) as pilot:
            await pilot.pause(0.12)
            await act(pilot, demo)
        return app

    try:
        return asyncio.run(drive())
    finally:
        demo.store.go.set()
        demo.session.close()


def text_of(pilot: Pilot[None]) -> str:
    """Return the characters on the screen."""
    screen = pilot.app.screen
    lines = screen._compositor.render_strips()
    return "\n".join("".join(segment.text for segment in strip).rstrip() for strip in lines)


async def wait_for(condition):
    async with asyncio.timeout(20):
        while not condition():
            await asyncio.sleep(0.01)


def type_at_once(pilot, text):
    """Send these keys without a pause. `pilot.press` waits for up to two seconds after each."""
    names = {"/": "slash", " ": "space", "\r": "enter", "\x1b": "escape"}
    for character in text:
        pilot.app.post_message(Key(names.get(character, character), character))


async def until(pilot: Pilot[None], wanted: str) -> str:
    """Wait until the screen contains `wanted`, and return its text."""
    for _ in range(400):
        text = text_of(pilot)
        if wanted in text:
            return text
        await pilot.pause(0.05)
    raise AssertionError(f"{wanted!r} is not on the screen:\n{text_of(pilot)}")


def test_three_panels_are_side_by_side_on_80_columns() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        text = await until(pilot, "pi1 leads term 4")
        row = next(line for line in text.splitlines() if "1 pi1" in line)
        assert "2 pi2" in row
        assert "3 pi3" in row
        for wanted in ("leader", "follower", "term 4", "log 10/10", "commit 10", "seen 2", "blue"):
            assert wanted in text, text
        assert "k kill" in text
        assert "q quit" in text
        assert len(text.splitlines()) == 24

    run_screen(act, FakeSession())


@pytest.mark.parametrize("size", [(80, 24), (60, 16)])
def test_the_panels_have_the_names_of_boards_and_services(size):
    async def act(pilot, demo):
        holdings = {"[red]heater": Holding("pi2", 5, None)}
        demo.services.answer(Holders(holdings, frozenset(["backup"]), now_us()))
        await until(pilot, "Stopped by the owner: backup.")
        panels = (await until(pilot, "runs here:")).split("\n", 1)[1].partition("Stopped")[0]
        for wanted in ("pi1", "pi2", "pi3", "[red]heater"):
            assert wanted in panels

    run_screen(act, FakeSession(), size)


@pytest.mark.parametrize("size", [(40, 24), (45, 30), (40, 14), (120, 40), (60, 20)])
@pytest.mark.parametrize("count", soak_except([3, 7], [1, 3, 5, 7]))
def test_every_size_shows_all_nodes_and_keys(size: tuple[int, int], count: int) -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        text = await until(pilot, "leads term 4")
        assert text.count("follower") >= count - 1, text
        assert "q quit" in text
        assert f"log 10/{10}" in text or "10/10" in text
        for line in text.splitlines():
            assert len(line) <= size[0]

    if size == (40, 14) and count > 3:
        return  # seven nodes and a prompt do not fit into 14 lines
    run_screen(act, FakeSession({i: f"pi{i}" for i in range(1, count + 1)}), size)


def test_the_screen_shows_the_colour_of_the_pins() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await until(pilot, "pi1 leads term 4")
        panel = pilot.app.query_one("#node-1", NodePanel)
        driver = demo.monitor._nodes[1].driver
        assert driver.shown() == demo.monitor.rgb(1) == (0.0, 0.0, 1.0)
        colors = {
            str(segment.style.bgcolor.get_truecolor().hex)
            for strip in panel.render_lines(panel.region.reset_offset)
            for segment in strip
            if segment.style and segment.style.bgcolor
        }
        assert "#2d5fff" in colors

    run_screen(act, FakeSession())


def test_a_disconnected_node_is_red_and_offline() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        demo.feeds.cut.add(2)
        text = await until(pilot, "pi2 is offline")
        assert "offline" in text
        assert demo.monitor.rgb(2) == (1.0, 0.0, 0.0)

    run_screen(act, FakeSession())


@pytest.mark.soak
def test_keys_refer_to_the_selected_node(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftpi.demo.screen.SECOND_LETTER_S", 0.01)

    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("2", "k")
        await until(pilot, "pi2 killed")
        await pilot.press("r")
        await until(pilot, "pi2 is running again")
        await pilot.press("3", "p")
        await until(pilot, "pi3 cut off; try: heal pi3")
        await pilot.press("h")
        await until(pilot, "healed: pi3")
        await pilot.press("1", "s")
        await until(pilot, "slowed by 500 ms")
        await pilot.press("right", "right", "k")
        await until(pilot, "pi3 killed")
        assert demo.cluster.calls == ["kill 2", "start 2", "kill 3"]
        assert [(node, faults.cut_from, faults.delay_ms) for node, faults in demo.injected] == [
            (3, (1, 2), 0),
            (3, (), 0),
            (1, (), 500),
        ]

    run_screen(act, FakeSession(), (120, 40))


@pytest.mark.soak
def test_d_opens_the_prompt_for_a_drill() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("d", *"kill", "enter")
        await until(pilot, "drill: Kill a board")
        assert [plan.drill for plan in demo.drills.plans] == ["kill"]

    run_screen(act, FakeSession(), (120, 40))


def test_a_digit_without_a_node_selects_nothing() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("9", "k")
        await until(pilot, "pi1 killed")

    run_screen(act, FakeSession())


def test_restart_all_kills_and_starts_every_node() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("a")
        await until(pilot, "all nodes are running again")
        assert demo.cluster.calls == [f"{w} {i}" for w in ("kill", "start") for i in (1, 2, 3)]

    run_screen(act, FakeSession())


@pytest.mark.soak
def test_keys_go_to_the_prompt_only_while_it_is_open() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("slash")
        assert "Esc keys" in await until(pilot, "SET k v")
        type_at_once(pilot, "SET kraq 1\r")
        await until(pilot, "✓ Committed (2/3 acks) @ index 48")
        assert demo.store.commands == [Put(key=b"kraq", value=b"1")]
        assert demo.cluster.calls == []
        await pilot.press("escape")
        await until(pilot, "k kill")
        await pilot.press("k")
        await until(pilot, "pi1 killed")

    run_screen(act, FakeSession())


def test_a_pasted_line_goes_into_the_prompt() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        type_at_once(pilot, "/SETkraspg 1\r")
        await until(pilot, "✗ unknown command 'SETkraspg'")
        assert demo.cluster.calls == []
        assert demo.injected == []

    run_screen(act, FakeSession())


def test_a_command_needs_no_key_that_opens_the_prompt() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        # s, g and d are also the keys of actions.
        for line in ("SET mode eco", "set mode eco", "get mode", "del mode"):
            type_at_once(pilot, f"{line}\r\x1b")
            await until(pilot, f"> {line}")
        pilot.app.post_message(Paste("GET pasted"))
        await until(pilot, "GET pasted")
        await pilot.press("enter")
        await until(pilot, "> GET pasted")
        await wait_for(lambda: len(demo.store.commands) >= 5)
        put = Put(key=b"mode", value=b"eco")
        reads = Get(key=b"mode"), Get(key=b"pasted")
        assert demo.store.commands == [put, put, reads[0], Delete(key=b"mode"), reads[1]]
        assert (demo.injected, demo.drills.plans) == ([], [])

    run_screen(act, FakeSession(), (120, 40))


def test_what_is_typed_outside_the_prompt_replaces_its_text(monkeypatch) -> None:
    monkeypatch.setattr("raftpi.demo.screen.SECOND_LETTER_S", 60)
    verbs = [verb.lower() for verb in (*USAGE, *ALIASES) if verb != "QUIT"]  # q is a key
    cases = [(verb, "", verb) for verb in verbs]
    cases += [(f"d{one.name}", "", f"drill {one.name}") for one in CATALOGUE]
    cases += [("", "SET b 1", "SET b 1"), ("d", "rogue", "drill rogue")]

    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        prompt = pilot.app.query_one(Prompt)
        for typed, pasted, wanted in cases:
            type_at_once(pilot, typed)
            if pasted:
                pilot.app.post_message(Paste(pasted))
            async with asyncio.timeout(10):
                while prompt.value != wanted:
                    await asyncio.sleep(0.001)
            pilot.app.set_focus(None)
        assert (demo.cluster.calls, demo.injected, demo.drills.plans) == ([], [], [])

    run_screen(act, FakeSession())


def test_pasted_lines_run_one_after_the_other() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        demo.store.go.clear()
        type_at_once(pilot, "/GET a\rGET b\r")
        await wait_for(lambda: demo.store.commands)
        await until(pilot, "> GET b")
        assert demo.store.commands == [Get(key=b"a")]
        demo.store.go.set()
        await wait_for(lambda: text_of(pilot).count("✓") == 2)
        assert demo.store.commands == [Get(key=b"a"), Get(key=b"b")]

    run_screen(act, FakeSession())


@pytest.mark.parametrize("selector", ["#answers > Static", "#keys"])
def test_a_layout_between_two_updates_hides_no_line(selector):
    async def act(pilot, demo):
        widget = pilot.app.query_one(selector, AutoHeightText)
        widget.show(Text("first line"))
        widget.parent._clear_arrangement_cache()
        pilot.app.screen._refresh_layout()
        widget.show(Text("first line\nsecond line"))
        await until(pilot, "second line")

    run_screen(act, FakeSession())


def test_enter_opens_the_prompt_and_an_empty_line_leaves_it() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("enter")
        await until(pilot, "Esc keys")
        await pilot.press("enter")
        await until(pilot, "k kill")

    run_screen(act, FakeSession())


def test_up_recalls_the_previous_line() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        type_at_once(pilot, "/GET a\r")
        await until(pilot, "✓")
        await pilot.press("up")
        await wait_for(lambda: pilot.app.query_one(Prompt).value == "GET a")
        await pilot.press("enter")
        await wait_for(lambda: demo.store.commands == [Get(key=b"a")] * 2)

    run_screen(act, FakeSession())


def test_an_invalid_line_gets_the_usage_and_is_not_run() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        type_at_once(pilot, "/SET alone\r")
        await until(pilot, "✗ usage: SET key value")
        assert demo.store.commands == []

    run_screen(act, FakeSession())


def test_a_waiting_command_shows_the_reason_and_then_the_answer() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        demo.store.go.clear()
        demo.feeds.waiting = {1: make_status(1, role="follower", leader=0, lease_us=0)}
        type_at_once(pilot, "/SET a 1\r")
        await until(pilot, "⏳ Pending… (election in progress)")
        for node_id in (2, 3):
            demo.feeds.cut.add(node_id)
        demo.store.outcome = Unavailable("no quorum (only 1/3 alive)", missing="quorum")
        await until(pilot, "⏳ Pending… (no quorum (only 1/3 alive))")
        demo.store.go.set()
        await until(pilot, "✗ Failed: no quorum (only 1/3 alive)")

    run_screen(act, FakeSession(), (100, 30))


@pytest.mark.parametrize("key", ["q", "ctrl+c", "ctrl+q"])
def test_q_and_control_c_end_the_demo(key: str) -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press(key)
        await wait_for(lambda: pilot.app._exit)

    run_screen(act, FakeSession())


def test_control_c_ends_the_demo_in_the_prompt() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        await pilot.press("slash", "ctrl+c")
        await wait_for(lambda: pilot.app._exit)

    run_screen(act, FakeSession())


def test_a_signal_ends_the_screen() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        demo.ending.set()
        await wait_for(lambda: pilot.app._exit)

    run_screen(act, FakeSession())


def test_the_screen_ends_if_most_nodes_die_at_the_start() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        demo.cluster.dead = [DaemonDied("pi1", 10, ["bad"]), DaemonDied("pi2", 10, ["bad"])]
        demo.clock.now_us += 2_000_000
        await wait_for(lambda: pilot.app._exit)
        assert isinstance(demo.session.failure, DaemonDied)

    run_screen(act, FakeSession(silent=True))


def test_the_layout_follows_the_size_of_the_terminal() -> None:
    async def act(pilot: Pilot[None], demo: FakeSession) -> None:
        for number in range(60):
            demo.monitor.log(
                f"event number {number} with a text that is broken on narrow terminals"
            )
        await until(pilot, "event number 59")
        await pilot.resize_terminal(45, 30)
        text = await until(pilot, "event number 59")
        assert "2  ●  pi2 follower t4 10/10 c10" in text
        assert "q quit" in text
        await pilot.resize_terminal(120, 40)
        text = await until(pilot, "event number 59")
        assert "seen 1:12ms 3:12ms ago" in text
        assert len([line for line in text.splitlines() if "q quit" in line]) == 1

    run_screen(act, FakeSession(), (120, 40))
