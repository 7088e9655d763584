"""How much memory a live run of seven nodes needs, how soon it appears, and how smooth it is."""

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from time import perf_counter

import pytest
from playwright.sync_api import expect

from tests.integration.playground.conftest import StaticServer
from tests.integration.playground.live_page import LivePage
from tests.integration.playground.speed import Times, check_speed
from tests.integration.playground.visitor import Visitor

pytestmark = [pytest.mark.slow, pytest.mark.alone]

MEMORY_BYTES = 300_000_000
LIMITS = {"first_picture_s": 4, "between_pictures_ms": 1000 / 45}
# Counts the frames of three seconds in which the time has moved on.
COUNT_PICTURES = """async () => {
  const times = new Set();
  for (const end = performance.now() + 3000; performance.now() < end;) {
    await new Promise(requestAnimationFrame);
    times.add(document.querySelector('[type=range]').value);
  }
  return times.size / 3;
}"""


def memory_bytes(visitor: Visitor) -> int:
    """Return the memory of the process with the page and its worker.

    This is Linux's proportional set size without mapped files. Those are the browser's program,
    whose share depends on how many other tabs and browsers are open.
    """
    summary = Path(f"/proc/{visitor.busiest_process()}/smaps_rollup").read_text()
    return 1024 * sum(map(int, re.findall(r"^Pss_(?:Anon|Shmem): +(\d+) kB", summary, re.M)))


def test_seven_nodes_stay_within_their_memory(
    visit: Callable[..., Visitor], server: StaticServer
) -> None:
    visitor = visit(f"{server.url}replay.html#nodes=7")
    live = LivePage(visitor.page)
    live.settle()
    assert 0 < memory_bytes(visitor) < MEMORY_BYTES
    live.page.get_by_role("combobox", name="Speed").select_option("1/4")
    expect(live.page.locator("[data-role=leader]")).to_be_visible()
    assert memory_bytes(visitor) < MEMORY_BYTES


def measure(visit: Callable[..., Visitor], url: str) -> Times:
    begin_s = perf_counter()
    visitor = visit(f"{url}replay.html#nodes=7")
    live = LivePage(visitor.page)
    live.settle()
    first_s = perf_counter() - begin_s
    first_bytes = memory_bytes(visitor)
    expect(live.page.locator("[data-role=leader]")).to_be_visible()
    live.button(f"Write to {live.page.locator('[data-role=leader] b').inner_text()}").click()
    pictures_per_s = live.page.evaluate(COUNT_PICTURES)
    print(f"\nmemory: {first_bytes / 1e6:.0f} MB, then {memory_bytes(visitor) / 1e6:.0f} MB")
    visitor.close()  # or this run would slow down the next visit
    return {"first_picture_s": first_s, "between_pictures_ms": 1000 / pictures_per_s}


@pytest.mark.soak
def test_seven_nodes_appear_soon_and_move_smoothly(
    visit: Callable[..., Visitor], server: StaticServer, capsys: pytest.CaptureFixture[str]
) -> None:
    with capsys.disabled():
        check_speed(partial(measure, visit), server.url, LIMITS)
