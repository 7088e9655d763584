"""Measure how soon the playground starts in Chromium, and how smoothly it runs.

    make playground browser-environment
    .venv/bin/python -m bench.playground [OTHER_SITE]

OTHER_SITE is dist/playground of another tree. The sites are then visited in turn, and the table has
the ratios of their medians. The computer must have no other work.
"""

import argparse
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import median
from time import perf_counter

from playwright.sync_api import Browser, expect

from tests.integration.browser.chromium import headless_chromium
from tests.integration.browser.visit import TIMEOUT_MS
from tests.integration.playground.conftest import SITE, serving
from tests.integration.playground.live_page import LivePage
from tests.integration.playground.visitor import Visitor, expect_healthy, expect_leader

Figures = dict[str, float]

MEDIAN_PUT_MS = """
const times = [];
for (let number = 0; number < 100; number++) {
  const begin = performance.now();
  await put(`speed/${number}`, 'x');
  times.push(performance.now() - begin);
}
return times.sort((a, b) => a - b)[50];
"""
# Counts the frames of three seconds in which the time has moved on.
FRAMES_PER_S = """async () => {
  const times = new Set();
  for (const end = performance.now() + 3000; performance.now() < end;) {
    await new Promise(requestAnimationFrame);
    times.add(document.querySelector('[type=range]').value);
  }
  return times.size / 3;
}"""


def real_time(browser: Browser, url: str) -> Figures:
    """Return the figures of a first visit of the page with three nodes."""
    begin_s = perf_counter()
    with closing(Visitor(browser, url)) as visitor:
        expect_leader(visitor.page)
        first_s = perf_counter() - begin_s
        expect_healthy(visitor.page)
        put_ms = visitor.run(MEDIAN_PUT_MS)
        begin_s = perf_counter()
        visitor.page.reload()
        expect_leader(visitor.page)
        reload_s = perf_counter() - begin_s
    return {
        "real time: first visit, s": first_s,
        "real time: reload, s": reload_s,
        "real time: one write, ms": put_ms,
    }


def slow_motion(browser: Browser, url: str) -> Figures:
    """Return the figures of a first visit of a live run with seven nodes."""
    begin_s = perf_counter()
    with closing(Visitor(browser, f"{url}replay.html#nodes=7")) as visitor:
        live = LivePage(visitor.page)
        live.settle()
        first_s = perf_counter() - begin_s
        memory_bytes = visitor.memory_bytes()
        leader = live.page.locator("[data-role=leader] b").inner_text()
        live.button(f"Write to {leader}").click()
        frames_per_s = live.page.evaluate(FRAMES_PER_S)
    return {
        "slow motion: first frame, s": first_s,
        "slow motion: between frames, ms": 1000 / frames_per_s,
        "slow motion: memory, MB": memory_bytes / 1e6,
    }


def measure(sites: list[Path], visit_count: int) -> list[Figures]:
    """Return the medians for each site."""
    expect.set_options(timeout=TIMEOUT_MS)
    visits: list[list[Figures]] = [[] for _ in sites]
    with headless_chromium() as browser, ExitStack() as stack:
        urls = [stack.enter_context(serving(site)).url for site in sites]
        for _ in range(visit_count):
            for url, results in zip(urls, visits, strict=True):
                results.append(real_time(browser, url) | slow_motion(browser, url))
    return [
        {name: median(figures[name] for figures in results) for name in results[0]}
        for results in visits
    ]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description="Measure the playground in Chromium.")
    parser.add_argument("other_site", nargs="?", type=Path)
    parser.add_argument("--visits", type=int, default=5)
    arguments = parser.parse_args()
    sites = [SITE]
    if arguments.other_site:
        sites.append(arguments.other_site)
    own, *others = measure(sites, arguments.visits)
    for name, value in own.items():
        line = f"{name:<34}{value:8.1f}"
        for other in others:
            line += f"   other site {other[name]:8.1f}   ratio {value / other[name]:.2f}"
        print(line)


if __name__ == "__main__":
    main()
