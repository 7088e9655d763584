"""Each drill once, on three real daemons."""

import asyncio
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator

import pytest

from raftpi.chaos import CATALOGUE, DrillPlan, DrillState
from raftpi.chaos import runner as run_module
from raftpi.client import AsyncClient, Client
from raftpi.local_cluster.cluster import LocalCluster
from tests.integration.cluster.drills import health_check, run_drill
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

PLANS = {
    "rogue": DrillPlan(drill="rogue", duration_s=2),
    "slow-disk": DrillPlan(drill="slow-disk", duration_s=4),
    "kill": DrillPlan(drill="kill", duration_s=1, watchdog=False),
    "partition": DrillPlan(drill="partition", duration_s=3),
}


class Place:
    """A cluster and its drills."""

    def __init__(self, cluster: LocalCluster, is_well: Callable[[], bool]) -> None:
        self.cluster = cluster
        self.is_well = is_well

    def play(self, plan: DrillPlan) -> DrillState:
        """Run a drill to its end."""
        wait_until(self.is_well, "all boards are well")
        return asyncio.run(run_drill(lambda: AsyncClient(self.cluster.endpoints()), plan))

    def command(self, *words: str) -> "subprocess.Popen[str]":
        """Start `raftpi chaos` with these arguments."""
        where = ("--dir", str(self.cluster.directory))
        line = (sys.executable, "-m", "raftpi", "chaos", *words, *where)
        return subprocess.Popen(line, stdout=subprocess.PIPE, text=True)


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Place]:
    cluster = LocalCluster.create(tmp_path_factory.mktemp("drills") / "cluster", 3, chaos=True)
    try:
        cluster.start()
        with Client(cluster.endpoints()) as client, health_check(client) as is_well:
            yield Place(cluster, is_well)
    finally:
        cluster.stop_all()


def test_the_election_of_a_drill_is_no_failover(place: Place) -> None:
    def failover_counts() -> list[int]:
        with Client(place.cluster.endpoints()) as client:
            return [one.recent_failover_count for one in client.status() if one.recent_term_count]

    place.play(DrillPlan(drill="kill-leader", duration_s=1))
    wait_until(lambda: len(failover_counts()) >= 2, "both others have noted the election")
    assert set(failover_counts()) == {0}


@pytest.mark.parametrize("name", [kind.name for kind in CATALOGUE])
def test_the_cluster_passes(place: Place, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run_module, "BASELINE_US", 300_000)
    monkeypatch.setattr(run_module, "HEALTHY_US", 500_000)
    state = place.play(PLANS.get(name, DrillPlan(drill=name, duration_s=1.5)))
    verdict = state.verdict
    assert state.phase == "done", state
    assert verdict is not None
    assert verdict.passed, state
    assert verdict.lost_count == 0
    assert verdict.acknowledged_count > 20
    assert verdict.leaderless_ms <= verdict.longest_gap_ms
    with Client(place.cluster.endpoints()) as client:
        assert client.list("raftpi/drill/") == []
    if name == "partition":
        [refusal] = [text for text in state.said if "rejects writes" in text]
        assert refusal.endswith("no quorum (1/3)")
    if name in ("kill-leader", "full-disk", "slow-disk", "partition", "slow-network"):
        assert len(verdict.terms) > 1, state
        assert verdict.leaderless_ms > 0
    if name == "restart-all":
        assert verdict.leaderless_ms > 500
        assert sum(text.endswith("is back") for text in state.said) == 3
    if name == "rogue":
        assert verdict.rogue is not None
        assert verdict.rogue.pre_vote_count >= 3, state
        assert not verdict.rogue.leader_changed


@pytest.mark.soak
def test_the_faults_end_by_themselves_if_the_process_of_a_drill_is_killed(place: Place) -> None:
    wait_until(place.is_well, "all boards are well")
    with place.command("partition", "--for", "4") as drill:
        assert drill.stdout is not None
        assert "the network splits into" in drill.stdout.readline()
        drill.send_signal(signal.SIGKILL)
    wait_until(lambda: not place.is_well(), "the partition is seen", 3)
    wait_until(place.is_well, "the partition has ended")
    # The next drill removes what is left of it. Ctrl-C ends that one.
    with place.command("slow-network", "--for", "30") as drill:
        assert drill.stdout is not None
        assert "delayed by 500 ms" in drill.stdout.readline()
        threading.Event().wait(0.2)
        drill.send_signal(signal.SIGINT)
        assert drill.wait(60) == 130
    with Client(place.cluster.endpoints()) as client:
        assert client.list("raftpi/drill/") == []
    wait_until(place.is_well, "all boards are well again", 5)
