"""What the dashboard's first view costs a gateway with 50,000 keys, beside one with 500.

    make browser-environment
    .venv/bin/python -m bench.dashboard [--rounds N]

In each round, a new gateway of each cluster serves one visit in Chromium. The exit code is 1 if the
ratio of the medians is above `LIMIT`.
"""

import argparse
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import median

from playwright.sync_api import Browser, expect

from bench import processes
from raftpi.client import Client
from raftpi.command import Put
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web.live_data import ROW_COUNT
from tests.integration.browser.chromium import headless_chromium
from tests.integration.browser.editor import Editor
from tests.integration.browser.gateways import kill_gateway, start_gateways
from tests.integration.browser.visit import TIMEOUT_MS, Visit

FEW, MANY = 500, 50_000
BATCH_COUNT = 100
LIMIT = 1.5


def fill(cluster: LocalCluster, key_count: int) -> None:
    """Write so many keys with values of 50 bytes."""
    with Client(cluster.endpoints(), 30) as client:
        for first in range(0, key_count, BATCH_COUNT):
            numbers = range(first, first + BATCH_COUNT)
            client.transaction([Put(key=b"sensors/%05d" % one, value=b"v" * 50) for one in numbers])


def first_view(browser: Browser, cluster: LocalCluster) -> dict[str, float]:
    """Return what a new gateway uses until the page shows the keys, the locks and the health."""
    kill_gateway(cluster, 1)
    start_gateways(cluster)
    cluster.is_running(1)  # updates the list of processes
    node = cluster.node(1)
    assert node.http and node.http_pid
    before_s = processes.processor_s(node.http_pid)
    before_mb = processes.resident_mb(node.http_pid)
    with closing(Visit(browser, node.http)) as visit:
        expect(Editor(visit.page).names).to_have_count(ROW_COUNT)
        expect(visit.page.get_by_text("Nobody holds a lock.")).to_be_visible()
        expect(visit.page.locator("[data-health]")).to_be_visible()
        return {
            "processor time, ms": 1000 * (processes.processor_s(node.http_pid) - before_s),
            "more memory, MB": processes.resident_mb(node.http_pid) - before_mb,
        }


def main() -> int:
    """Print the medians and their ratios."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    round_count = parser.parse_args().rounds
    expect.set_options(timeout=TIMEOUT_MS)
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        browser = stack.enter_context(headless_chromium())
        clusters = {}
        for key_count in (FEW, MANY):
            cluster = clusters[key_count] = LocalCluster.create(
                directory / str(key_count), 1, web=True
            )
            stack.callback(cluster.clean)
            cluster.start()
            start_gateways(cluster)
            fill(cluster, key_count)
        rounds = [
            {key_count: first_view(browser, cluster) for key_count, cluster in clusters.items()}
            for _ in range(round_count)
        ]
    print(f"| gateway | {FEW:,} keys | {MANY:,} keys | ratio |\n|---|---|---|---|")
    ratios = []
    for name in rounds[0][FEW]:
        few, many = (median(one[key_count][name] for one in rounds) for key_count in clusters)
        ratios.append(many / few)
        print(f"| {name} | {few:.1f} | {many:.1f} | {many / few:.2f} |")
    return int(max(ratios) > LIMIT)


if __name__ == "__main__":
    sys.exit(main())
