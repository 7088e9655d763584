"""A leadership transfer while a node with a new disk replaces its former member.

A committed entry is lost if the leader ends the membership change during the transfer, and then
votes for its successor without comparing the logs.
"""

import pytest

from raftpi.raft.ready import Role
from tests.correctness.scenarios.lab import SECOND_US, Lab


@pytest.mark.parametrize("sync_us", [1_000, 5_000, 20_000])
@pytest.mark.parametrize("seed", [1, 3, 4])
def test_the_successor_holds_all_that_was_committed(seed: int, sync_us: int) -> None:
    lab = Lab(3, seed)
    cluster = lab.cluster
    leader = lab.check_one_leader()
    successor, replaced = (server for server in lab.servers if server != leader)
    lab.crash(replaced)
    cluster.replace_disk(replaced)
    lab.start(replaced)
    cluster.boards[successor].device.sync_us = sync_us
    lab.sleep(SECOND_US)
    cluster.boards[leader].change_members("admin", "replace", replaced)
    state = cluster.node(leader).raft.state
    assert cluster.run_until(lambda: state.cluster.is_joint)
    cluster.boards[leader].transfer("admin", successor)
    # The invariants are checked after every step, so a leader without a committed entry is found.
    state = cluster.node(successor).raft.state
    assert cluster.run_until(lambda: state.role is Role.LEADER and not state.cluster.is_joint)
    lab.one(3)
    cluster.check_everything()
