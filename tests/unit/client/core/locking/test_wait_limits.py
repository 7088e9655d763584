"""`timeout` and `wait_s` limit a call for a lock, whatever the cluster does. On virtual time."""

from contextlib import nullcontext

import pytest

from raftpi.client import lease_reads
from raftpi.client.core.locking import lease_calls
from raftpi.client.core.locking.lease_calls import RenewedLeases
from raftpi.client.core.locking.lock_holder import LockHolder
from raftpi.client.core.watching import watch_calls
from raftpi.coordination import COORDINATION_LEVEL
from raftpi.errors import LockTaken, RaftpiError, Timeout, Unavailable
from raftpi.verification.sim import client_network
from raftpi.verification.sim.client_machine import ClientMachine, VirtualCaller
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.virtual_time import DriftingClock, SeededRandom

SECOND_US = 1_000_000
TIMEOUT_US = 30 * SECOND_US
# The overtime, and the timers of the simulator.
MORE_US = 1_010_000
NO_ANSWER = (Timeout, Unavailable)


class Task:
    """A thread that makes one call. `outcome` is its result, or the class of its exception."""

    def __init__(self, program, begin):
        self.outcome = self.took_us = None
        self._cluster = program.cluster
        self.caller = VirtualCaller(program.machine, is_closing=lambda: program.leases.is_closed)
        self.caller.start(self._run(begin))

    def _run(self, begin):
        began_us = self.caller.now_us()
        try:
            self.outcome = yield from self.caller.call(begin(self.caller))
        except RaftpiError as error:
            self.outcome = type(error)
        self.took_us = self.caller.now_us() - began_us

    def result(self):
        assert self._cluster.run_until(lambda: self.took_us is not None, 3 * TIMEOUT_US)
        return self.outcome


class Program:
    """A client on a machine of its own."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.machine = ClientMachine(cluster, DriftingClock(), SeededRandom(name), loss=0)
        self.machine.start()
        self.leases = RenewedLeases()
        self._workers = []
        background = VirtualCaller(self.machine, is_closing=self.leases.is_interrupted)
        background.start(self._renew(background))

    def _renew(self, caller):
        for steps in lease_calls.connected_background_calls(caller, self.leases):
            yield from caller.call(steps)

    def lock(self, ttl_us=10 * SECOND_US, wait_us=None):
        return LockHolder(b"x", b"", ttl_us, wait_us, None, nullcontext)

    def acquire(self, lock, limit_us=None):
        workers = (Worker(),)
        return Task(
            self,
            lambda caller: lock.acquire(
                caller, self.leases, workers, TIMEOUT_US, limit_us=limit_us
            ),
        )

    def release(self, lock):
        Task(self, lambda caller: lock.release(caller, self.leases, (), TIMEOUT_US)).result()

    def requests(self):
        """Return how many hold the lock or wait for it."""
        locks = Task(self, lambda caller: watch_calls.read_locks(caller, b"", TIMEOUT_US)).result()
        return sum(bool(lock.token) + lock.waiting_count for lock in locks)


class Worker:
    """A task that has not ended."""

    def done(self):
        return False


@pytest.fixture
def boards():
    made = VirtualCluster(3, 1, feature_level=COORDINATION_LEVEL)
    made.elect()
    return made


@pytest.fixture
def program(boards):
    return Program(boards, "program")


@pytest.fixture
def other(boards):
    """Another program, which holds the lock `held` through any outage of these tests."""
    made = Program(boards, "other")
    made.held = made.lock(600 * SECOND_US)
    assert made.acquire(made.held).result() is True
    return made


def lose_quorum(boards, _):
    for node_id in (1, 2):
        boards.crash(node_id)


def lose_network(_, program):
    program.machine.link.is_cut_off = True


OUTAGES = pytest.mark.parametrize("begin_outage", [lose_quorum, lose_network])


@OUTAGES
@pytest.mark.parametrize("is_wait_s", [False, True], ids=["timeout", "wait_s"])
def test_an_outage_before_the_call(boards, program, begin_outage, is_wait_s):
    begin_outage(boards, program)
    if is_wait_s:
        lock = program.lock(wait_us=2 * SECOND_US)
        lock.stand()
        task = program.acquire(lock)
    else:
        task = program.acquire(program.lock(), 2 * SECOND_US)
    assert task.result() in NO_ANSWER
    assert 2 * SECOND_US <= task.took_us < 2 * SECOND_US + MORE_US


@OUTAGES
@pytest.mark.parametrize("ttl_us", [2 * SECOND_US, 60 * SECOND_US], ids=["lost", "kept"])
@pytest.mark.parametrize("outage_us", [1_000, 3_000, SECOND_US, 3_990_000])
def test_an_outage_during_the_wait(boards, program, other, begin_outage, ttl_us, outage_us):
    task = program.acquire(program.lock(ttl_us), 4 * SECOND_US)
    boards.run_for_us(outage_us)
    begin_outage(boards, program)
    assert task.result() in NO_ANSWER
    assert 4 * SECOND_US <= task.took_us < 4 * SECOND_US + MORE_US


def test_another_holder_gives_false_or_lock_taken(program, other):
    task = program.acquire(program.lock(), 2 * SECOND_US)
    assert task.result() is False
    assert 2 * SECOND_US <= task.took_us < 2_100_000
    assert program.acquire(program.lock(wait_us=2 * SECOND_US)).result() is LockTaken
    assert program.requests() == 1


def test_the_request_leaves_the_queue_after_an_outage_that_outlasts_its_lease(
    boards, program, other
):
    task = program.acquire(program.lock(), 2 * SECOND_US)
    boards.run_for_us(SECOND_US)
    lose_quorum(boards, program)
    assert task.result() in NO_ANSWER
    boards.run_for_us(12 * SECOND_US)
    boards.start(1)
    boards.elect()
    boards.run_for_us(lease_calls.END_PAUSE_US + SECOND_US)
    assert other.requests() == 1
    assert not program.leases.ending


def test_a_late_grant_is_released(boards, program, other):
    lock = program.lock(60 * SECOND_US)
    task = program.acquire(lock, 2 * SECOND_US)
    boards.run_for_us(SECOND_US)
    lose_network(boards, program)
    assert task.result() in NO_ANSWER
    other.release(other.held)
    assert other.requests() == 1
    program.machine.link.repair()
    boards.run_for_us(5 * SECOND_US)
    assert other.requests() == 0
    assert lock.is_released


def test_an_own_request_that_was_given_up_is_no_other_holder(boards, program, other):
    task = program.acquire(program.lock(60 * SECOND_US), 2 * SECOND_US)
    boards.run_for_us(SECOND_US)
    program.leases.next_end_us = program.machine.local_us() + TIMEOUT_US
    lose_network(boards, program)
    assert task.result() in NO_ANSWER
    other.release(other.held)
    program.machine.link.repair()
    assert program.acquire(program.lock(), 0).result() is True


@pytest.mark.parametrize("end", ["cancel", "close"])
def test_a_call_that_is_ended_after_its_wait_leaves_the_queue(boards, program, other, end):
    task = program.acquire(program.lock(60 * SECOND_US), 2 * SECOND_US)
    boards.run_for_us(1_900_000)
    lose_network(boards, program)
    boards.run_for_us(200_000)
    program.machine.link.repair()
    if end == "cancel":
        task.caller.end()
    else:
        program.leases.close()
        task.caller.wake()
        assert task.result() in NO_ANSWER
        assert task.took_us < 2_200_000
    boards.run_for_us(5 * SECOND_US)
    assert other.requests() == 1


def test_a_thread_behind_one_that_gets_no_answer_is_not_told_of_a_holder(boards, program):
    lose_quorum(boards, program)
    lock = program.lock()
    program.acquire(lock)
    task = program.acquire(lock, 2 * SECOND_US)
    assert task.result() in NO_ANSWER
    assert task.took_us < 2 * SECOND_US + MORE_US


def test_a_thread_behind_one_that_waits_for_a_holder_gets_false(program, other):
    lock = program.lock()
    program.acquire(lock)
    assert program.acquire(lock, 2 * SECOND_US).result() is False


def test_the_wait_for_another_thread_counts(boards, program):
    """What is left of the wait is below a second, and still does not get the client's timeout."""
    lose_quorum(boards, program)
    lock = program.lock()
    program.acquire(lock, SECOND_US)
    task = program.acquire(lock, 2_500_000)
    assert task.result() in NO_ANSWER
    assert 2_500_000 <= task.took_us < 2_500_000 + MORE_US


@pytest.mark.parametrize("limit_us", [0, 900_000])
def test_a_short_wait_keeps_the_timeout_of_the_client(boards, program, limit_us):
    lose_quorum(boards, program)
    task = program.acquire(program.lock(60 * SECOND_US), limit_us)
    boards.run_for_us(10 * SECOND_US)
    boards.start(1)
    assert task.result() is True


@pytest.mark.parametrize("limit_us", [0, 900_000])
def test_a_short_wait_gets_its_answer_on_a_slow_link(program, other, monkeypatch, limit_us):
    monkeypatch.setattr(client_network, "DELAY_US", (400_000, 400_001))
    lock = program.lock(60 * SECOND_US)
    assert program.acquire(lock, limit_us).result() is False
    other.release(other.held)
    assert program.acquire(lock, limit_us).result() is True


def test_a_holder_that_is_seen_after_the_wait_gives_false(program, other, monkeypatch):
    """The time is too short to leave the queue."""
    lock = program.lock(60 * SECOND_US)
    assert program.acquire(lock, SECOND_US).result() is False
    monkeypatch.setattr(client_network, "DELAY_US", (250_000, 250_001))
    task = program.acquire(lock, SECOND_US)
    assert task.result() is False
    assert task.took_us < SECOND_US + MORE_US


def test_a_free_lock_that_is_lost_on_its_way_is_not_taken(program, monkeypatch):
    monkeypatch.setattr(client_network, "DELAY_US", (600_000, 600_001))
    assert program.acquire(program.lock(2 * SECOND_US), 0).result() in NO_ANSWER


@pytest.mark.parametrize("call", ["timeout", "wait_s", "stand"])
def test_both_clients_pass_the_limit_on(cluster, make_client, monkeypatch, call):
    monkeypatch.setattr(lease_calls, "OVERTIME_US", 10_000)
    cluster.leader = 0
    with make_client(cluster.endpoints, timeout_s=3600) as client:
        calls = {
            "timeout": lambda: client.lock("x").acquire(timeout=0.01),
            "wait_s": lambda: client.lock("x", wait_s=0.01).acquire(),
            "stand": lambda: client.election("x").stand("pi1", 0.01),
        }
        with pytest.raises(Unavailable) as raised:
            calls[call]()
    assert raised.type is Unavailable


@pytest.mark.parametrize("limit_us", [0, 2 * SECOND_US])
@pytest.mark.parametrize("is_released", [False, True])
def test_its_own_lost_lock_is_no_other_holder(boards, program, limit_us, is_released):
    lock = program.lock()
    assert program.acquire(lock).result() is True
    lose_quorum(boards, program)
    boards.run_for_us(12 * SECOND_US)
    boards.start(1)
    boards.elect()
    boards.run_for_us(500_000)
    if is_released:
        program.release(lock)
    assert program.acquire(program.lock(), limit_us).result() is True


@pytest.mark.parametrize("ttl_us", [10 * SECOND_US, 60 * SECOND_US])
def test_a_program_that_asks_again_at_once_waits_only_for_the_time_to_live(boards, program, ttl_us):
    lock = program.lock(ttl_us)
    assert program.acquire(lock).result() is True
    lose_quorum(boards, program)
    assert boards.run_until(lambda: bool(lock.claim.lease.loss), ttl_us)
    task = program.acquire(program.lock(ttl_us), 8 * SECOND_US)
    boards.run_for_us(2 * SECOND_US)
    boards.start(1)
    assert task.result() is True


def test_a_lost_lock_stays_taken_for_its_whole_time_to_live(boards, program):
    lock = program.lock(60 * SECOND_US)
    assert program.acquire(lock).result() is True
    waiting = Program(boards, "next")
    task = waiting.acquire(waiting.lock())
    lease = lock.claim.lease
    Task(waiting, lambda caller: lease_reads.expire_lease(caller, lease.lease, TIMEOUT_US)).result()
    assert boards.run_until(lambda: bool(lease.loss), TIMEOUT_US)
    program.release(lock)
    assert task.result() is True
    assert 59 * SECOND_US < task.took_us < 61 * SECOND_US


def test_a_grant_that_the_watched_node_has_missed_is_found(boards, program, other):
    task = program.acquire(program.lock(), 2 * SECOND_US)
    boards.run_for_us(100_000)
    boards.suspend(boards.leader())
    boards.run_for_us(600_000)
    other.release(other.held)
    assert task.result() is True
