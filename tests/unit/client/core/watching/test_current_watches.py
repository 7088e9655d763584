"""What a watch gives as current is current, with production nodes on virtual time."""

import pytest

from raftpi.client.core.watching import watch_calls
from raftpi.client.core.watching.watch_calls import ELECTION_US
from raftpi.client.core.watching.watch_state import WatchEvent, WatchState
from raftpi.command import Put
from raftpi.kv import state_machine, watch_buffer
from raftpi.verification.sim.client_machine import ClientMachine, VirtualCaller
from raftpi.verification.sim.client_network import TrafficObserver
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.virtual_time import DriftingClock, SeededRandom
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import Session

SECOND_US = 1_000_000


class Program:
    """Reads one watch again and again. `events` has None for each call without an event."""

    def __init__(self, cluster, *, after=0, timeout_us=None, stale=False):
        self.events = []
        self.machine = ClientMachine(cluster, DriftingClock(), SeededRandom("client"), loss=0)
        self.machine.start()
        self._cluster = cluster
        self.caller = VirtualCaller(self.machine, TrafficObserver())
        state = WatchState(locks=False, prefix=b"", exact=False, after=after)
        if stale:
            state.wants_last_known = True
        state.least_us = 5 * SECOND_US  # the default timeout of a client
        self.caller.start(self._read(state, timeout_us))

    def _read(self, state, timeout_us):
        while True:
            call = watch_calls.next_event(self.caller, state, timeout_us)
            self.events.append((yield from self.caller.call(call)))

    def take(self):
        assert self._cluster.run_until(lambda: bool(self.events), 20 * SECOND_US)
        return self.events.pop(0)


@pytest.fixture
def cluster():
    """A cluster whose snapshots have the valve open. It is closed."""
    cluster = VirtualCluster(3, seed=3, snapshot_entry_count=50)
    cluster.elect()
    cluster.run_for_us(200_000)
    session = Session(cluster)
    for _ in range(70):
        session.ask(Put(key=b"valve", value=b"open"))
    session.ask(Put(key=b"valve", value=b"closed"))
    cluster.run_for_us(200_000)
    return cluster


def summary(event):
    return event.is_reset, event.is_stale, [change.text for change in event.changes]


def split(cluster):
    for node_id in cluster.boards:
        cluster.isolate(node_id)
    cluster.run_for_us(SECOND_US)


@pytest.mark.parametrize("timeout_us", [None, 5 * SECOND_US, SECOND_US // 5])
def test_a_new_watch_waits_through_an_election(cluster, timeout_us):
    split(cluster)
    program = Program(cluster, timeout_us=timeout_us)
    cluster.run_for_us(3 * SECOND_US)
    cluster.heal()
    while (event := program.take()) is None:
        pass
    assert summary(event) == (True, False, ["closed"])


@pytest.mark.parametrize("timeout_us", [None, 5 * SECOND_US, 2 * SECOND_US])
@pytest.mark.parametrize(
    ("stale", "first"), [(False, (False, True, [])), (True, (True, True, ["closed"]))]
)
def test_the_last_known_keys_come_only_on_request_and_once(cluster, timeout_us, stale, first):
    split(cluster)
    began_us = cluster.now_us
    program = Program(cluster, timeout_us=timeout_us, stale=stale)
    assert summary(program.take()) == first
    assert cluster.now_us - began_us < (timeout_us or ELECTION_US + SECOND_US)
    cluster.run_for_us(10 * SECOND_US)
    assert not any(program.events)
    cluster.heal()
    while (event := program.take()) is None:
        pass
    assert summary(event) == (True, False, ["closed"])


@pytest.mark.parametrize("has_late_election", [False, True])
def test_a_wait_of_five_seconds_gets_a_state_of_many_pages(cluster, monkeypatch, has_late_election):
    monkeypatch.setattr(state_machine, "ANSWER_ITEMS", 1)
    session = Session(cluster, 6)
    for number in range(60):
        session.ask(Put(key=b"%d" % number, value=b"1"))
    cluster.run_for_us(200_000)
    split(cluster)
    program = Program(cluster, timeout_us=5 * SECOND_US, stale=True)
    program.machine.link.late_us = 50_000
    cluster.run_for_us(3 * SECOND_US + 500_000)
    if has_late_election:
        cluster.heal()
    event = program.take()
    assert (event.is_reset, event.is_stale, len(event.changes)) == (True, not has_late_election, 61)


@pytest.mark.parametrize("after", [0, 5], ids=["a new watch", "older than the history"])
def test_a_node_that_has_started_alone_gives_no_keys(cluster, after):
    for node_id in cluster.boards:
        cluster.crash(node_id)
    cluster.start(1)
    program = Program(cluster, after=after, timeout_us=5 * SECOND_US, stale=True)
    assert program.take() == WatchEvent(revision=after, is_stale=True)
    cluster.start(2)
    assert summary(program.take()) == (True, False, ["closed"])


def miss(cluster, values):
    """Return a program that was told of an outage, has missed these values, and is connected."""
    program = Program(cluster)
    program.take()
    program.machine.link.is_cut_off = True
    assert summary(program.take()) == (False, True, [])
    session = Session(cluster, 6)
    for value in values:
        session.ask(Put(key=b"valve", value=value.encode()))
    program.machine.link.repair()
    return program


@pytest.mark.parametrize("missed", [[], ["1", "2"]])
def test_a_stale_time_ends_after_the_missed_changes(cluster, missed):
    program = miss(cluster, missed)
    for value in missed:
        assert summary(program.take()) == (False, False, [value])
    assert summary(program.take()) == (False, False, [])


def test_a_stale_time_lasts_while_the_missed_changes_come_in_several_answers(cluster, monkeypatch):
    monkeypatch.setattr(watch_buffer, "ANSWER_ITEMS", 1)
    program = miss(cluster, ["1", "2", "3"])
    for values in (["1"], ["2"], ["3"], []):
        assert summary(program.take()) == (False, False, values)


def test_a_second_outage_between_the_missed_changes_is_told(cluster, monkeypatch):
    monkeypatch.setattr(watch_buffer, "ANSWER_ITEMS", 1)
    program = miss(cluster, ["1", "2"])
    first = program.take()
    assert summary(first) == (False, False, ["1"])
    program.machine.link.is_cut_off = True
    assert program.take() == WatchEvent(revision=first.revision, is_stale=True)
    program.machine.link.repair()
    for values in (["2"], []):
        assert summary(program.take()) == (False, False, values)


def test_a_follower_that_has_just_been_cut_off_gives_no_old_state(cluster):
    for seed, node_id in enumerate(followers(cluster, cluster.leader())):
        cluster.heal()
        cluster.run_for_us(SECOND_US)
        cluster.isolate(node_id)
        Session(cluster, 10 + seed).ask(Put(key=b"valve", value=b"%d" % seed))
        for program in [Program(cluster) for _ in range(3)]:
            assert summary(program.take()) == (True, False, [str(seed)])
