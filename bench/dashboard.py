"""What the dashboard's first view costs a gateway with 50,000 keys, beside one with 500.

    make browser-environment
    .venv/bin/python -m bench.dashboard [--rounds N] [--beside WHEEL]

In each round, a new gateway of each cluster serves one visit in Chromium. The exit code is 1 if the
ratio of the medians is above `LIMIT`. With `--beside`, the gateway of that wheel is
compared with this tree, with 500 keys, and the limit is `RELEASE_LIMIT`.
"""

import argparse
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import median

from playwright.sync_api import Browser, expect

from bench import processes
from bench.commands_beside_release import prepare_trees
from bench.systems.cluster import OWN_TREE
from raftpi.client import Client
from raftpi.command import Put
from raftpi.local_cluster.cluster import LocalCluster, spawn_gateways, wait_for_gateways
from raftpi.local_cluster.processes import gateway_command
from raftpi.web.live_data import ROW_COUNT
from tests.integration.browser.chromium import headless_chromium
from tests.integration.browser.editor import Editor
from tests.integration.browser.gateways import kill_gateway, start_gateways
from tests.integration.browser.visit import TIMEOUT_MS, Visit

FEW, MANY = 500, 50_000
BATCH_COUNT = 100
LIMIT, RELEASE_LIMIT = 1.5, 1.1


def fill(cluster: LocalCluster, key_count: int) -> None:
    """Write so many keys with values of 50 bytes."""
    with Client(cluster.endpoints(), 30) as client:
        for first in range(0, key_count, BATCH_COUNT):
            numbers = range(first, first + BATCH_COUNT)
            client.transaction([Put(key=b"sensors/%05d" % one, value=b"v" * 50) for one in numbers])


def first_view(browser: Browser, cluster: LocalCluster, tree: Path) -> dict[str, float]:
    """Return what a new gateway of a tree uses until the page shows keys, locks and health."""

    def command(config: str, listen: str) -> list[str]:
        return ["/usr/bin/env", "-C", str(tree), *gateway_command(config, listen)]

    kill_gateway(cluster, 1)
    problems = wait_for_gateways(
        cluster.directory, spawn_gateways(cluster.directory, None, command)
    )
    assert not problems, problems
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
    parser.add_argument("--beside", type=Path, metavar="WHEEL")
    arguments = parser.parse_args()
    expect.set_options(timeout=TIMEOUT_MS)
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        browser = stack.enter_context(headless_chromium())
        clusters = {}
        for key_count in (FEW,) if arguments.beside else (FEW, MANY):
            cluster = clusters[key_count] = LocalCluster.create(
                directory / str(key_count), 1, web=True
            )
            stack.callback(cluster.clean)
            cluster.start()
            start_gateways(cluster)
            fill(cluster, key_count)
        if arguments.beside:
            trees = prepare_trees(arguments.beside, directory / "trees")
            cases = {"the wheel": (clusters[FEW], trees[0]), "this tree": (clusters[FEW], trees[1])}
        else:
            cases = {f"{count:,} keys": (cluster, OWN_TREE) for count, cluster in clusters.items()}
        rounds = [
            [first_view(browser, *case) for case in cases.values()] for _ in range(arguments.rounds)
        ]
    print(f"| gateway | {' | '.join(cases)} | ratio |\n|---|---|---|---|")
    ratios = []
    for name in rounds[0][0]:
        first, second = (median(one[name] for one in views) for views in zip(*rounds, strict=True))
        ratios.append(second / first)
        print(f"| {name} | {first:.1f} | {second:.1f} | {second / first:.2f} |")
    return int(max(ratios) > (RELEASE_LIMIT if arguments.beside else LIMIT))


if __name__ == "__main__":
    sys.exit(main())
