"""The durable log, read batch by batch during a run, equals the log that recovery finds."""

import pytest

from raftpi.storage.directory import DataDirectory
from raftpi.storage.recovery import read_owner, recover_log
from raftpi.verification.sim.disk import VirtualDisk
from raftpi.verification.sim.durable_log import DurableLog
from raftpi.verification.sim.node_driver import DIRECTORY, SimulatedNode
from raftpi.verification.sim.plan import draw
from raftpi.verification.sim.run import SimulationRun
from raftpi.verification.sim.trace import Trace
from tests.support.soak import soak_except
from tests.unit.storage.script import batch, bootstrap_entry, command, open_store


def check_against_recovery(board: SimulatedNode) -> int:
    """Compare with what recovery reads from the same disk; return the number of entries."""
    disk = board.device.disk
    directory = DataDirectory(disk, DIRECTORY)
    owner = read_owner(disk, directory)
    if owner is None or not directory.generations():
        assert board.log.last_index == 0
        return 0
    found = recover_log(disk, directory, owner.identity)
    assert board.log.hard_state == found.hard_state
    assert board.log.last_index == found.end.last_index
    for entry in found.entries:
        assert board.log.holds(entry.index, entry.term)
        assert not board.log.holds(entry.index, entry.term + 1) or (
            entry.index <= found.end.span.snapshot_index
        )
    return len(found.entries)


@pytest.mark.parametrize("seed", soak_except([2, 3, 6], [2, 3, 6, 11, 20]))
@pytest.mark.slow
def test_it_equals_the_log_that_recovery_finds(seed: int) -> None:
    run = SimulationRun(draw(seed).without(("rot",)), trace=Trace())
    run.run()
    cluster = run.cluster
    # There are no more requests, so nothing is being written.
    cluster.run_for_us(5_000_000)
    assert sum(check_against_recovery(board) for board in cluster.boards.values()) > 50


def test_an_empty_disk_holds_nothing() -> None:
    run = SimulationRun(draw(2), trace=Trace())
    log = run.cluster.boards[1].log
    assert log.last_index == 0
    assert log.holds(0, 0)
    assert not log.holds(1, 1)


def test_a_start_repeats_a_batch_that_had_shortened_the_log() -> None:
    disk = VirtualDisk()
    disk.make_directory("/data")
    log = DurableLog(disk, "/data/node")
    store = open_store(disk)
    store.append((batch(bootstrap_entry(), *(command(index, 1) for index in range(2, 10))),))
    log.written()
    store.append((batch(command(3, 2)),))
    log.written()
    for _ in range(2):
        disk.kill()
        assert open_store(disk).recovered.entries[-1] == command(3, 2)
        log.started()
        assert (log.last_index, log.term_at(2), log.term_at(3)) == (3, 1, 2)
