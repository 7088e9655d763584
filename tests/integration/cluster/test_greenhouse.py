"""The example of a greenhouse, while leaders, controllers and whole boards are killed in turn."""

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from itertools import cycle
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.system import clock
from tests import ROOT
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.growing_file import complete_lines
from tests.support.ports import free_port
from tests.support.soak import soak_size
from tests.support.waiting import wait_until

TTL_S = 3.0
FAULT_EVERY_S = 10.0
# Twice the longest election timeout with `wired` timing, for the first votes may be split.
ELECTION_S = 0.6
# How long the soak test takes.
SOAK_S = float(os.environ.get("GREENHOUSE_S", soak_size(60, full=300)))


def latest_end_s(leader_changes: int) -> float:
    """Return how long after the death of its owner a lease may end, see docs/LIMITS.md."""
    return (leader_changes + 1) * TTL_S / 0.95 + leader_changes * ELECTION_S + 0.15


class Greenhouse:
    """heater.py, and greenhouse.py on each board. What they print is in files."""

    def __init__(self, cluster: LocalCluster, directory: Path) -> None:
        self._cluster = cluster
        self._directory = directory
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        self._heater = f"127.0.0.1:{free_port()}"
        self._run("heater", "heater.py", self._heater)
        for node in cluster.nodes:
            self.start(node.name)

    def start(self, board: str) -> None:
        self._run(board, "greenhouse.py", self._heater, "--board", board, "--ttl", str(TTL_S))

    def _run(self, name: str, program: str, *words: str) -> None:
        environment = {
            **os.environ,
            "PYTHONPATH": str(ROOT),
            "RAFTPI_ENDPOINTS": ",".join(self._cluster.endpoints()),
        }
        with (self._directory / name).open("ab") as output:
            self._processes[name] = subprocess.Popen(
                [sys.executable, str(ROOT / "examples/greenhouse" / program), *words],
                stdout=output,
                stderr=subprocess.STDOUT,
                env=environment,
            )

    def kill(self, name: str) -> None:
        process = self._processes.pop(name)
        process.send_signal(signal.SIGKILL)
        process.wait()

    def close(self) -> None:
        for name in list(self._processes):
            self.kill(name)

    def lines(self, name: str) -> list[str]:
        return complete_lines(self._directory / name)

    def controllers(self) -> list[str]:
        """Return the boards that have held the lock, as the heater knows them, in their order."""
        commands = [line.split() for line in self.lines("heater")]
        assert "refused" not in {state for state, _, _ in commands}
        return list({token: board for _, token, board in commands if board != "nobody"}.values())

    def alarms(self) -> list[str]:
        """Return the silent sensors that the boards have reported."""
        lines = [line for node in self._cluster.nodes for line in self.lines(node.name)]
        return sorted(line for line in lines if line.startswith("alarm"))

    def wait_for(self, *, controllers: int = 0, alarms: int = 0) -> None:
        """Wait until there were so many."""
        wait_until(
            lambda: len(self.controllers()) >= controllers and len(self.alarms()) >= alarms,
            "another board heats, or reports a silent sensor",
        )


@pytest.fixture
def greenhouse(three: LocalCluster, tmp_path: Path) -> Iterator[Greenhouse]:
    directory = tmp_path / "greenhouse"
    directory.mkdir()
    made = Greenhouse(three, directory)
    yield made
    made.close()


def seconds_since(begin_us: int) -> float:
    return (clock.now_us() - begin_us) / 1_000_000


def term_of(cluster: LocalCluster) -> int:
    return max(status.term for status in cluster.statuses())


@pytest.mark.alone
@pytest.mark.limit_s(0)
@pytest.mark.soak
@pytest.mark.parametrize("seconds", [SOAK_S])
def test_one_board_heats_and_the_next_one_continues_in_time(
    three: LocalCluster,
    greenhouse: Greenhouse,
    seconds: float,
    capsys: pytest.CaptureFixture[str],
) -> None:
    with Client(three.endpoints()) as client:
        client.put("greenhouse/target", "21.5")
        wait_until(lambda: len(client.list("greenhouse/sensors/")) == 3, "all boards measure")
    greenhouse.wait_for(controllers=1)
    waits_s: list[float] = []
    faults = cycle(("leader", "controller", "board"))
    end_us = clock.now_us() + int(seconds * 1_000_000)
    while clock.now_us() < end_us:
        fault = next(faults)
        leader, term = wait_until_whole(three), term_of(three)
        controllers, alarms = greenhouse.controllers(), greenhouse.alarms()
        began_us = clock.now_us()
        if fault == "leader":
            three.kill(leader)
        else:
            heating = controllers[-1]
            greenhouse.kill(heating)
            if fault == "board":
                three.kill(next(node.id for node in three.nodes if node.name == heating))
            greenhouse.wait_for(controllers=len(controllers) + 1)
            waits_s.append(seconds_since(began_us))
            controllers.append(greenhouse.controllers()[-1])
            alarms = sorted([*alarms, *2 * [f"alarm: {heating} is silent"]])
            greenhouse.wait_for(alarms=len(alarms))
            assert seconds_since(began_us) < latest_end_s(term_of(three) - term)
            greenhouse.start(heating)
        for node in three.nodes:
            three.start_node(node.id)
        threading.Event().wait(FAULT_EVERY_S - seconds_since(began_us))
        # Nobody else has taken over, and no other sensor was reported.
        assert greenhouse.controllers() == controllers
        assert greenhouse.alarms() == alarms
    with capsys.disabled():
        print(f"\nthe next board heats after {min(waits_s):.2f} to {max(waits_s):.2f} s")
