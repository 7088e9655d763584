"""What purges cost, and what the status says of one that cannot end. Time is virtual."""

from itertools import count

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.coordination import FEATURE_LEVEL, Forget, pack_extended
from raftpi.health.board_problems import board_problems
from raftpi.node.status import status_of
from raftpi.raft.configuration import PROFILES, Timing
from raftpi.status import pack_status, unpack_status
from raftpi.storage.store import SEGMENT_BYTES
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers, put

MINUTE_US = 60_000_000
# Heartbeats write nothing, and would take most of the test's time.
TIMING = Timing(
    heartbeat_us=MINUTE_US, election_min_us=2 * MINUTE_US, election_max_us=3 * MINUTE_US
)


class Board:
    """A cluster of one node, with the sizes of files that the daemon uses."""

    def __init__(self):
        self.cluster = VirtualCluster(
            1,
            seed=1,
            keep_sent=False,
            timing=TIMING,
            segment_bytes=SEGMENT_BYTES,
            reserve_bytes=1024 * 1024,
            feature_level=FEATURE_LEVEL,
        )
        self.disk = self.cluster.boards[1].device.disk
        self._sequences = count(1)
        assert self.cluster.run_until(
            lambda: self.cluster.node(1).machine.level == FEATURE_LEVEL, 10 * MINUTE_US
        )

    def run(self, command):
        number, node = next(self._sequences), self.cluster.node(1)
        stamp = Stamp(session_id=5, sequence=number, first_pending=number, began_index=0)
        pack = pack_command if isinstance(command, Put) else pack_extended
        index = node.applied_index
        self.cluster.submit(1, pack(stamp, command), None)
        assert self.cluster.run_until(lambda: node.applied_index > index)

    def has(self, value):
        return any(value in self.disk.content(path) for path in self.disk.files())

    def problems(self):
        board = self.cluster.boards[1]
        status = status_of(board.node, name="pi1", now_us=board.local_us())
        return {
            one.id: one.remedy for one in board_problems(unpack_status(pack_status(status)), None)
        }


def written_in_a_day(*, forgets):
    board = Board()
    for number in range(50):
        board.run(Put(b"file/%d" % number, b"x" * 100_000))
    before_bytes = board.disk.written_bytes
    for minute in range(24 * 60):
        board.run(Put(b"token", b"<token %d>" % minute))
        if forgets:
            board.run(Forget(name=b"token"))
        board.cluster.run_for_us(MINUTE_US)
    assert not board.problems()
    assert board.has(b"<token %d>" % (minute - 62)) != forgets
    return board.disk.written_bytes - before_bytes


@pytest.mark.soak
def test_a_day_of_one_forget_a_minute_writes_at_most_half_a_gigabyte_more_for_5_mb_of_data():
    """`pytest -s` shows the figures."""
    without_bytes, with_bytes = written_in_a_day(forgets=False), written_in_a_day(forgets=True)
    print(f"\n{without_bytes / 1e6:.1f} MB without forget, {with_bytes / 1e6:.1f} MB with it")
    assert 24 * 5_000_000 < with_bytes - without_bytes < 500_000_000


def test_a_purge_that_is_ten_minutes_overdue_is_a_problem_until_it_ends():
    board = Board()
    board.run(Put(b"password", b"hunter2"))
    board.run(Put(b"password", b"staple"))
    board.disk.capacity_bytes = board.disk.used_bytes + 1_000  # too little for a new segment
    board.run(Forget(name=b"password"))
    board.cluster.run_for_us(10 * MINUTE_US)
    assert not board.problems()
    board.cluster.run_for_us(MINUTE_US // 10)
    assert board.problems() == {
        "manual_action:pi1": "values that `raftpi forget` has deleted are still on this node's "
        "disk, although their removal was due over ten minutes ago. Run `raftpi doctor` on this "
        "board to check the disk, and then restart the daemon"
    }
    assert board.has(b"hunter2")
    board.disk.capacity_bytes = None
    board.cluster.run_for_us(MINUTE_US)
    assert (board.problems(), board.has(b"hunter2")) == ({}, False)


def test_a_full_disk_stays_the_reason_of_an_overdue_purge():
    board = Board()
    board.run(Put(b"password", b"hunter2"))
    board.run(Forget(name=b"password"))
    board.disk.capacity_bytes = 0
    board.cluster.submit(1, put(1, session_id=6, value=bytes(500_000)), None)
    board.cluster.run_for_us(20 * MINUTE_US)
    remedy = board.problems()["manual_action:pi1"]
    assert remedy.startswith("disk full: ")
    assert remedy.endswith("`raftpi forget` has deleted are still on this node's disk")


def test_a_purge_that_waits_for_a_quorum_advises_no_restart():
    cluster = VirtualCluster(3, seed=1, keep_sent=False, timing=PROFILES["slow"])
    leader = cluster.elect()
    cluster.run_for_us(500_000)
    cluster.submit(leader, put(1, session_id=6, value=b"hunter2"), None)
    stamp = Stamp(session_id=5, sequence=1, first_pending=1, began_index=0)
    cluster.submit(leader, pack_extended(stamp, Forget(name=b"k1")), None)
    cluster.run_for_us(500_000)
    for node_id in followers(cluster, leader):
        cluster.crash(node_id)
    cluster.submit(leader, put(2, session_id=6), None)
    cluster.run_for_us(11 * MINUTE_US)
    board = cluster.boards[leader]
    advice = status_of(board.node, name="", now_us=board.local_us()).needs_person
    assert advice.endswith("because their removal needs a quorum: start the other nodes")
