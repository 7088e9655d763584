"""Keys with a long time to live end despite elections and restarts, and never early.

The timing is very slow, so that hours of virtual time need few events. `CoordinationChecks`
compares each expiry with the true time of the grant and of all confirmed renewals.
"""

import pytest

from raftpi.command import Put
from raftpi.coordination import Lock, Transaction, pack_extended
from raftpi.kv.snapshot import StateRestorer
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.node import OutcomeUnknown, QueryAnswered
from raftpi.raft.configuration import Timing
from raftpi.raft.state import Limits
from raftpi.storage.store import NodeStorage
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.coordination_checks import CoordinationChecks
from raftpi.verification.sim.node_driver import DIRECTORY, CodeUnderTest
from raftpi.verification.sim.virtual_time import DriftingClock, SeededRandom
from tests.support.soak import soak_size
from tests.unit.node.coordination.cluster import Session, call, renew

MINUTE_US = 60_000_000
TIMING = Timing(heartbeat_us=20_000_000, election_min_us=MINUTE_US, election_max_us=2 * MINUTE_US)
FILE = f"{DIRECTORY}/lease-ages"


class EarlierMachine(KeyValueMachine):
    """Makes a node act as up to 0.3.0: no lease is long, so it logs no renewal."""

    newest_long_lease = 0

    def is_long_lease(self, lease):
        return False

    def restorer(self):
        return StateRestorer(EarlierMachine)


class EarlierStorage(NodeStorage):
    def lease_ages(self):
        return None


class Run:
    """Three boards and a client. Times are in minutes."""

    def __init__(self, seed=1, drift_ppm=0):
        self.rng = SeededRandom(f"long {seed}")
        self.cluster = cluster = VirtualCluster(
            3,
            seed,
            start=False,
            keep_sent=False,
            timing=TIMING,
            snapshot_entry_count=20,
            limits=Limits(commit_count=self.rng.pick((1, 100)), trailing_count=2),
        )
        self.checks = CoordinationChecks(
            lambda: cluster.now_us, shortest_ttl_ms=600_000, drift_ppm=drift_ppm, late_us=0
        )
        cluster.context.commit_history.on_commit = self.checks.committed
        self.leases = self.checks.reference.leases
        self.session = Session(cluster)
        self.drift_ppm = drift_ppm
        self.start(1, 2, 3)
        cluster.node(cluster.leader()).raise_level(
            None, cluster.boards[cluster.leader()].local_us()
        )
        assert cluster.run_until(lambda: self.checks.reference.level > 1, 30 * MINUTE_US)
        self.wait(1)

    def start(self, *node_ids, is_earlier=False):
        earlier = CodeUnderTest(machine=EarlierMachine, store=EarlierStorage)
        self.cluster.context.code = earlier if is_earlier else CodeUnderTest()
        for node_id in node_ids:
            self.cluster.boards[node_id].clock = DriftingClock(
                drift_ppm=self.rng.pick((-self.drift_ppm, self.drift_ppm)),
                offset_us=self.rng.below(1_000 * MINUTE_US),
            )
            self.cluster.start(node_id)
        self.leader()

    def restart(self, *node_ids, is_earlier=False):
        for node_id in node_ids:
            self.cluster.crash(node_id)
        self.start(*node_ids, is_earlier=is_earlier)

    def leader(self):
        assert self.cluster.run_until(self.cluster.leader, 30 * MINUTE_US)
        self.wait(0.5)
        return self.cluster.leader()

    def follower(self):
        return self.leader() % 3 + 1

    def lead(self, node_id):
        self.cluster.boards[self.leader()].transfer(None, node_id)
        self.wait(1)

    def wait(self, minutes):
        self.cluster.run_for_us(int(minutes * MINUTE_US))

    def put(self, minutes):
        put = Put(key=b"code %d" % self.session.sequence, value=b"1234")
        return self.session.run(Transaction(operations=(put,), ttl_ms=minutes * 60_000)).revision

    def renew(self, lease):
        sent_us = self.cluster.now_us
        is_confirmed = isinstance(renew(self.cluster, lease), QueryAnswered)
        if is_confirmed:
            self.checks.renewal_counted(lease, sent_us)
        return is_confirmed

    def compact(self):
        for _ in range(45):
            self.session.ask(Put(key=b"other", value=b""))

    def left(self, lease):
        board = self.cluster.boards[self.leader()]
        return board.node._leases.left_us(lease, board.local_us()) / MINUTE_US

    def expect_end(self, minutes):
        assert self.cluster.run_until(lambda: not self.leases, minutes * MINUTE_US)


def test_a_key_ends_although_all_boards_restart_within_its_time_to_live():
    run = Run()
    run.put(130)
    for _ in range(2):
        run.wait(61)
        run.restart(1, 2, 3)
    run.expect_end(10)


def test_ages_and_renewals_outlast_a_snapshot_and_a_restart():
    run = Run()
    silent, renewed = run.put(20), run.put(20)
    run.wait(10)
    assert run.renew(renewed)
    run.compact()
    run.wait(0.1)
    run.restart(1, 2, 3)
    assert 0 < run.left(silent) < 10
    run.expect_end(20)


def test_only_the_time_of_a_long_key_without_a_lock_goes_on():
    run = Run()
    long, short, locking = run.put(11), run.put(10), run.put(11)
    plain = run.session.grant(11 * MINUTE_US)
    run.session.run(Lock(name=b"lock", lease=locking))
    run.session.run(Transaction(operations=(Put(key=b"a", value=b""),), lease=plain))
    run.wait(7)
    run.session.run(Transaction(operations=(Put(key=b"b", value=b""),), lease=long))
    run.lead(run.follower())
    run.wait(3)
    assert set(run.leases) == {short, locking, plain}


def test_renewals_write_once_in_a_term_and_count_from_its_end():
    run = Run()
    lease = run.put(11)
    run.wait(1)
    index = run.checks.reference.index
    for _ in range(3):
        run.wait(4)
        assert run.renew(lease)
    assert run.checks.reference.index == index + 1
    for _ in range(2):
        run.lead(run.follower())
        run.wait(3)
    run.expect_end(3)


def test_a_renewal_is_not_confirmed_if_its_notice_cannot_be_appended():
    run = Run()
    lease, away = run.put(11), run.follower()
    run.cluster.isolate(away)

    def ask(board):
        board.renew("renewal", lease)
        board.transfer(None, away)

    assert isinstance(call(run.cluster, run.cluster.leader(), ask), OutcomeUnknown)


def test_a_lock_that_is_not_applied_when_the_time_is_over_ends_no_earlier_than_its_trust():
    run = Run()
    lease = run.put(11)
    run.wait(5)
    run.lead(run.follower())
    run.cluster.run_for_us(int(run.left(lease) * MINUTE_US) - 50)
    lock = Lock(name=b"lock", lease=lease)
    run.cluster.submit(run.cluster.leader(), pack_extended(run.session.stamp(), lock), None)
    assert run.cluster.run_until(lambda: not run.leases)
    assert run.cluster.node(run.leader()).machine.longest_ttl_ms == 660_000  # it got the lock


def test_a_renewal_by_an_earlier_release_holds():
    run = Run()
    lease, earlier = run.put(15), run.follower()
    run.restart(earlier, is_earlier=True)
    run.lead(earlier)
    assert run.leader() == earlier and run.renew(lease)
    run.lead(run.follower())
    run.expect_end(15)


@pytest.mark.parametrize("absence", ["off", "downgraded"])
def test_a_renewal_holds_whose_notice_a_node_has_missed(absence):
    run = Run()
    missed, seen, away = run.put(20), run.put(20), run.follower()
    run.wait(5)
    run.compact()
    run.wait(0.1)
    run.cluster.crash(away)
    if absence == "downgraded":
        run.start(away, is_earlier=True)
    run.wait(3)  # the leader keeps its log for a follower that was heard lately
    assert run.renew(missed)
    run.compact()
    run.restart(away)
    run.wait(2)
    assert run.renew(seen)
    run.wait(2)
    assert run.renew(missed)
    run.lead(away)
    assert run.leader() == away
    run.expect_end(20)


def test_a_leader_uses_no_age_before_it_has_applied_all_notices():
    run = Run()
    lease = run.put(11)
    run.wait(10.5)
    run.compact()
    run.wait(0.1)
    assert run.renew(lease)
    run.restart(1, 2, 3)
    run.expect_end(11)


def test_a_full_disk_keeps_the_stored_ages():
    run = Run()
    lease, full = run.put(70), run.follower()
    run.wait(5)
    run.compact()
    run.wait(0.1)
    node, disk = run.cluster.node(full), run.cluster.boards[full].device.disk
    disk.capacity_bytes = 0
    run.wait(60)
    assert disk.exists(f"{FILE}.new") and run.cluster.node(full) is node
    disk.capacity_bytes = None
    run.restart(full)
    run.lead(full)
    assert 60 < run.left(lease) < 65


def test_an_idle_node_writes_hourly_and_only_while_a_long_key_exists():
    run = Run()
    disk = run.cluster.boards[1].device.disk
    run.put(62)
    run.wait(59)
    assert not disk.exists(FILE)
    run.wait(2)
    stored = disk.read(FILE)
    run.wait(61)
    assert disk.read(FILE) == stored


@pytest.mark.parametrize(
    "seed",
    [1, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(2, soak_size(16, full=41)))],
)
@pytest.mark.slow
def test_no_key_expires_early_under_random_faults(seed):
    run = Run(seed, drift_ppm=50_000)
    rng, cluster = run.rng, run.cluster
    for _ in range(20):
        node_id = rng.pick((1, 2, 3))
        is_away = rng.happens(0.3)
        if is_away:
            cluster.crash(node_id)
        run.leader()
        run.put(rng.pick((11, 20, 70)))
        run.wait(rng.below(6))
        run.renew(rng.pick(list(run.leases)))
        if rng.happens(0.2):
            run.compact()
        if rng.happens(0.2):
            lock = Lock(name=b"lock", lease=rng.pick(list(run.leases)))
            cluster.submit(cluster.leader(), pack_extended(run.session.stamp(), lock), None)
        cluster.run_for_us(rng.below(10_000))
        if is_away or rng.happens(0.3):
            run.restart(node_id, is_earlier=rng.happens(0.3))
        elif rng.happens(0.3):
            run.restart(1, 2, 3)
        run.lead(rng.pick((node_id, run.leader())))
    run.expect_end(75)
