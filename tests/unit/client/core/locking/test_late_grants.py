"""Leases and locks whose request has taken most of their time to live, on virtual time."""

import pytest

from raftpi.client.core import key_value_calls
from raftpi.client.core.locking import lease_calls
from raftpi.client.core.locking.lease_calls import RenewedLeases
from raftpi.coordination import COORDINATION_LEVEL
from raftpi.errors import Unavailable
from raftpi.verification.sim import client_network
from raftpi.verification.sim.client_machine import ClientMachine, VirtualCaller
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.virtual_time import DriftingClock, SeededRandom

TTL_US = 2_000_000
TIMEOUT_US = 20_000_000
# The connection for renewals is opened when the first lease is granted.
CONNECT_US = 200_000


class Program:
    """A client of a cluster whose boards are still off."""

    def __init__(self):
        self.cluster = VirtualCluster(3, 1, start=False, feature_level=COORDINATION_LEVEL)
        self.machine = ClientMachine(self.cluster, DriftingClock(), SeededRandom("late"), loss=0)
        self.machine.start()
        self.leases = RenewedLeases()
        self.caller = VirtualCaller(self.machine)
        self._due = []
        self._results = []
        self.caller.start(self._make_calls())
        background = VirtualCaller(self.machine)
        background.start(self._renew(background))

    def _make_calls(self):
        while True:
            if self._due:
                self._results.append((yield from self.caller.call(self._due.pop())))
            yield from self.caller.sleep(1000)

    def _renew(self, caller):
        while not self.leases.renewed:
            yield from caller.sleep(1000)
        yield from caller.sleep(CONNECT_US)
        for steps in lease_calls.connected_background_calls(caller, self.leases):
            yield from caller.call(steps)

    def begin(self, steps):
        self._due.append(steps)

    def call(self, steps):
        self.begin(steps)
        assert self.cluster.run_until(lambda: bool(self._results), 2 * TIMEOUT_US)
        return self._results.pop()

    def start_boards(self):
        for node_id in self.cluster.boards:
            self.cluster.start(node_id)

    def be_cut_off(self, time_us):
        self.start_boards()
        self.cluster.elect()
        self.machine.link.is_cut_off = True
        self.cluster.scheduler.after(time_us, self.machine.link.repair)

    def lease(self, timeout_us=TIMEOUT_US):
        return self.call(lease_calls.new_lease(self.caller, self.leases, TTL_US, timeout_us))

    def claim(self, timeout_us=TIMEOUT_US, wait_us=None):
        return self.call(
            lease_calls.acquire(self.caller, self.leases, b"x", b"", TTL_US, wait_us, timeout_us)
        )

    def lock(self, timeout_us=TIMEOUT_US):
        return self.claim(timeout_us).lease

    def left_us(self, trust):
        return trust.left_us(self.machine.local_us())

    def keeps(self, trust):
        self.cluster.run_for_us(TTL_US)
        return self.left_us(trust) > 0


@pytest.mark.parametrize("take", [Program.lease, Program.lock])
@pytest.mark.slow
def test_it_is_kept_whenever_the_first_leader_appears(take):
    lost = []
    for boot_us in range(TTL_US // 2, TTL_US, CONNECT_US // 4):
        program = Program()
        program.cluster.scheduler.after(boot_us, program.start_boards)
        if not program.keeps(take(program)):
            lost.append(boot_us)
    assert lost == []


@pytest.mark.slow
def test_a_lock_with_the_lease_of_the_last_one_is_kept_whenever_the_leader_returns():
    lost = []
    for boot_us in range(1_200_000, 1_800_000, 40_000):
        program = Program()
        program.start_boards()
        claim = program.claim()
        program.cluster.run_for_us(TTL_US // 3 + 10_000)  # it has just been renewed
        program.call(lease_calls.release(program.caller, program.leases, claim, TTL_US, TIMEOUT_US))
        for node_id in program.cluster.boards:
            program.cluster.crash(node_id)
        program.cluster.scheduler.after(boot_us, program.start_boards)
        trust = program.lock()
        if not program.keeps(trust):
            lost.append(boot_us)
        if boot_us < 1_300_000:  # the leader is back in time, so no other lease is needed
            assert trust is claim.lease
    assert lost == []


@pytest.mark.parametrize("take", [Program.lease, Program.lock])
def test_with_enough_trust_the_call_does_not_wait(take):
    program = Program()
    program.be_cut_off(1_000_000)
    assert 750_000 < program.left_us(take(program)) < 800_000


@pytest.mark.parametrize("timeout_us", [1_700_000, 3_790_000])
def test_without_time_to_ask_again_the_call_does_not_wait(timeout_us):
    program = Program()
    program.be_cut_off(1_600_000)
    assert 190_000 < program.left_us(program.lease(timeout_us)) < 200_000


def test_closing_the_client_ends_the_wait_at_once():
    program = Program()
    program.be_cut_off(1_300_000)
    program.begin(lease_calls.new_lease(program.caller, program.leases, TTL_US, TIMEOUT_US))
    program.cluster.run_for_us(1_400_000)
    program.caller.is_closing = lambda: True
    with pytest.raises(Unavailable, match="the client was closed"):
        program.cluster.run_for_us(20_000)
    assert not program.leases.renewed


def test_a_lock_that_must_not_wait_does_not_wait_for_a_renewal():
    program = Program()
    program.be_cut_off(2_200_000)
    claim = program.claim(timeout_us=4_000_000, wait_us=0)
    assert claim.token
    assert program.left_us(claim.lease) < TTL_US // 3


def test_a_lease_is_not_renewed_if_the_call_is_cancelled_while_it_waits():
    program = Program()
    program.be_cut_off(1_300_000)
    program.begin(lease_calls.new_lease(program.caller, program.leases, TTL_US, TIMEOUT_US))
    program.cluster.run_for_us(1_400_000)
    [trust] = program.leases.renewed.values()
    program.caller.end()
    assert not program.leases.renewed
    assert program.leases.ending == {trust.lease: trust}


@pytest.mark.parametrize(
    ("take", "round_trip_us", "timeout_us"),
    [(Program.lock, 750_000, 1_600_000), (Program.lease, 800_000, 2_000_000)],
)
def test_a_slow_link_needs_no_longer_timeout(take, round_trip_us, timeout_us, monkeypatch):
    program = Program()
    program.start_boards()
    program.lease()
    monkeypatch.setattr(client_network, "DELAY_US", (round_trip_us // 2, round_trip_us // 2 + 1))
    program.cluster.run_for_us(3_000_000)
    assert program.keeps(take(program, timeout_us))


@pytest.mark.parametrize("timeout_us", [3_000_000, 3_700_000, 5_000_000, 10_000_000])
@pytest.mark.parametrize("round_trip_us", [1_200_000, 1_500_000, 1_700_000])
def test_a_link_that_is_too_slow_for_renewals_still_gets_a_lease(
    round_trip_us, timeout_us, monkeypatch
):
    program = on_a_slow_link(round_trip_us, monkeypatch)
    began_us = program.machine.local_us()
    left_us = TTL_US * 9 // 10 - round_trip_us
    assert program.left_us(program.lease(timeout_us)) == pytest.approx(left_us, abs=10_000)
    assert program.machine.local_us() - began_us < 2 * TTL_US


@pytest.mark.parametrize("wait_us", [3_000_000, 3_700_000, 5_000_000, None])
@pytest.mark.parametrize("round_trip_us", [800_000, 850_000])
def test_a_link_that_is_too_slow_for_renewals_still_gets_a_lock(
    round_trip_us, wait_us, monkeypatch
):
    program = on_a_slow_link(round_trip_us, monkeypatch)
    began_us = program.machine.local_us()
    claim = program.claim(5_000_000, wait_us)
    assert claim.token
    assert program.left_us(claim.lease) > TTL_US * 9 // 10 - 2 * round_trip_us - 10_000
    assert program.machine.local_us() - began_us < 2 * TTL_US


def on_a_slow_link(round_trip_us, monkeypatch):
    program = Program()
    program.start_boards()
    program.call(key_value_calls.put(program.caller, b"k", b"v", None, TIMEOUT_US))
    monkeypatch.setattr(client_network, "DELAY_US", (round_trip_us // 2, round_trip_us // 2 + 1))
    return program
