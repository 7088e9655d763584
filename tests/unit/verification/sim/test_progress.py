"""Runs with narrow links and slow nodes.

tests/correctness/mutants/links.py has bugs that they must find.
"""

import os

import pytest

from raftpi.errors import UsageError
from raftpi.raft.configuration import PROFILES
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.network import NetworkConditions
from raftpi.verification.sim.plan import PlanOverrides, command_for
from raftpi.verification.sim.progress_run import needed_bytes_of
from raftpi.verification.sim.run import run_seed, run_seeds
from tests.support.soak import soak_size
from tests.unit.node.cluster import put

PROGRESS = PlanOverrides(progress=True)
LOCKS = PlanOverrides(progress=True, coordination=True)


@pytest.mark.parametrize("runs", [PROGRESS, LOCKS], ids=["catching up", "locks"])
@pytest.mark.parametrize(
    ("count", "jobs"),
    [
        (3, 1),
        pytest.param(soak_size(80, full=3_000), os.cpu_count(), marks=pytest.mark.soak),
    ],
    ids=["quick", "soak"],
)
@pytest.mark.slow
def test_no_seed_fails(count, jobs, runs):
    for report in run_seeds(range(count), runs, jobs=jobs):
        assert not report.failed, f"{command_for(report.seed, runs)}: {report.text}"


@pytest.mark.slow
def test_a_list_may_be_refused_if_the_history_is_short():
    report = run_seed(48, LOCKS)
    assert not report.failed, report.text


def test_a_seed_repeats_its_run():
    assert run_seed(1, PROGRESS) == run_seed(1, PROGRESS)
    assert command_for(1, PROGRESS) == "raftpi sim --seed 1 --progress"


@pytest.mark.parametrize("other", [{"boards": 2}, {"recovery": True}])
def test_options_that_do_not_fit_are_refused(other):
    with pytest.raises(UsageError, match="--progress"):
        run_seed(0, PlanOverrides(progress=True, **other))


def test_a_board_draws_a_timing_at_each_start():
    cluster = VirtualCluster(1, seed=1)
    cluster.elect()
    cluster.context.own_timings = (PROFILES["wifi"], PROFILES["slow"])
    seen = set()
    for _ in range(8):
        cluster.crash(1)
        cluster.start(1)
        seen.add(cluster.node(1).raft.state.timing)
    assert seen == set(cluster.context.own_timings)


def test_the_inputs_of_a_slow_board_wait_for_its_turn_also_through_a_suspension():
    cluster = VirtualCluster(1, seed=1)
    board = cluster.boards[cluster.elect()]
    board.turn_us = 100_000
    log = board.node.raft.state.log
    before = log.last_index
    board.submit("asked", put(1))
    board.suspend()
    cluster.run_for_us(board.turn_us)
    assert log.last_index == before
    board.resume()
    assert log.last_index == before + 1


def test_entries_that_a_follower_has_are_not_needed():
    cluster = VirtualCluster(3, seed=1)
    leader = cluster.elect()
    cluster.submit(leader, put(1))
    cluster.run_for_us(100_000)
    log = cluster.node(leader).raft.state.log
    sent = [message for *_, message in cluster.sent]
    needed_bytes = needed_bytes_of(sent, log.last_index - 1, needs_snapshot=False)
    assert needed_bytes == log.entry(log.last_index).size_bytes()


@pytest.mark.parametrize(("shared_bytes", "stays"), [(0, True), (5_000, False)])
def test_heartbeats_wait_behind_data_in_a_shared_queue(shared_bytes, stays):
    cluster = VirtualCluster(3, seed=1)
    leader = cluster.elect()
    cluster.network.conditions = NetworkConditions(bytes_per_ms=1, shared_queue_bytes=shared_bytes)
    for number in range(1, 50):
        cluster.submit(leader, put(number))
    cluster.run_for_us(1_000_000)
    assert (cluster.leader() == leader) is stays
