"""Power cuts after every effect on any board's disk, in a scenario with all kinds of writes.

The scenario is always the same: three boards bootstrap a cluster, clients write and read, snapshots
are made and old segments deleted, leadership is transferred, and a board is restarted. Each effect
of each disk (a write, a sync, a change of a name) is once the last one before the board loses its
power; the power soon returns. No acknowledged write may be lost, and all nodes must catch up.
"""

import pytest

from raftpi.verification.linearizability import Operation, SearchResult, check
from raftpi.verification.sim.client import VirtualClient, Workload
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.virtual_time import SeededRandom
from tests.support.soak import soak_size

DURATION_US = 1_500_000
BOARDS = (1, 2, 3)
# One effect in this many is tried, beginning with another one on each board.
STRIDE = 101
SOAK_STRIDE = soak_size(5, full=1)


class Scenario:
    """One run of the scenario, which is always the same except for the power cut."""

    def __init__(self, node_id: int, last_effect: int | None) -> None:
        self.history: list[Operation] = []
        self.cluster = VirtualCluster(
            3, seed=11, start=False, segment_bytes=4096, snapshot_entry_count=12
        )
        self.node_id = node_id
        self.last_effect = last_effect
        self.plan_power_cut()
        for one in BOARDS:
            self.cluster.start(one)
        workload = Workload(clients=2, keys=3, think_us=20_000, value_bytes=300)
        self.clients = [
            VirtualClient(
                self.cluster, number, workload, self.history, SeededRandom(f"client {number}")
            )
            for number in (1, 2)
        ]

    def plan_power_cut(self) -> None:
        """Plan the power cut; the end of the process cancels it."""
        disk = self.cluster.boards[self.node_id].device.disk
        if self.last_effect is not None and disk.effect_count <= self.last_effect:
            disk.cut_after(self.last_effect - disk.effect_count)

    def run(self) -> None:
        cluster = self.cluster
        cluster.run_for_us(DURATION_US // 3)
        leader = cluster.leader()
        if leader:
            cluster.boards[leader].transfer(None, leader % 3 + 1)
        cluster.run_for_us(DURATION_US // 3)
        if cluster.boards[2].node is not None:
            cluster.crash(2, hint=True)
            if self.node_id == 2:
                self.plan_power_cut()
            cluster.start(2)
        cluster.run_for_us(DURATION_US // 3)
        for client in self.clients:
            client.busy = False
        assert cluster.run_until(self.have_all_caught_up, 5_000_000), (
            "not all came back to the same log"
        )
        cluster.check_everything()
        for client in self.clients:
            client.give_up()
        assert check(self.history).verdict is SearchResult.LINEARIZABLE

    def have_all_caught_up(self) -> bool:
        nodes = self.cluster.live()
        applied = {node.applied_index for node in nodes}
        return len(nodes) == len(BOARDS) and len(applied) == 1 and min(applied) > 0

    def effect_count(self, node_id: int) -> int:
        return self.cluster.boards[node_id].device.disk.effect_count

    def acknowledged_count(self) -> int:
        return sum(client.answered_count for client in self.clients)


@pytest.fixture(scope="module")
def uninterrupted() -> Scenario:
    scenario = Scenario(1, None)
    scenario.run()
    return scenario


def test_the_scenario_contains_everything_that_is_to_be_interrupted(
    uninterrupted: Scenario,
) -> None:
    assert uninterrupted.acknowledged_count() > 40
    for board in uninterrupted.cluster.boards.values():
        assert "has a snapshot up to index" in "\n".join(board.journal)
        # Old segments were deleted, among them the first one.
        assert "0000000000000001.wal" not in board.device.disk.list("/var/lib/raftpi/log")
    terms = [node.raft.current_term for node in uninterrupted.cluster.live()]
    assert min(terms) > 1, "leadership was transferred"


def try_power_cuts(node_id: int, effects: range) -> None:
    for effect in effects:
        scenario = Scenario(node_id, effect)
        try:
            scenario.run()
        except AssertionError as error:
            raise AssertionError(f"pi{node_id}, after {effect} effects: {error}") from error
        journal = "\n".join(scenario.cluster.boards[node_id].journal)
        assert "loses its power between two effects" in journal, effect


@pytest.mark.parametrize("node_id", BOARDS)
@pytest.mark.slow
def test_a_power_cut_after_any_effect_of_a_board_loses_nothing(
    node_id: int, uninterrupted: Scenario
) -> None:
    try_power_cuts(node_id, range(node_id, uninterrupted.effect_count(node_id), STRIDE))


@pytest.mark.soak
@pytest.mark.parametrize("node_id", BOARDS)
def test_a_power_cut_after_many_more_effects(node_id: int, uninterrupted: Scenario) -> None:
    try_power_cuts(
        node_id, range(node_id % SOAK_STRIDE, uninterrupted.effect_count(node_id), SOAK_STRIDE)
    )
