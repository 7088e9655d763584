"""A lease whose grant has taken most of its time to live, on virtual time."""

import pytest

from raftpi.client.core import lease_calls
from raftpi.client.core.lease_calls import RenewedLeases
from raftpi.coordination import COORDINATION_LEVEL
from raftpi.transport.client_protocol import RenewRequest
from raftpi.verification.sim import client_network
from raftpi.verification.sim.client_machine import ClientMachine, VirtualCaller
from raftpi.verification.sim.client_network import TrafficObserver
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.virtual_time import DriftingClock, SeededRandom

TTL_US = 2_000_000
TIMEOUT_US = 20_000_000
# The connection for renewals is opened when the first lease is granted.
CONNECT_US = 200_000


class Renewals(TrafficObserver):
    def __init__(self):
        self.count = 0
        self.on_renewal = lambda: None

    def sent(self, request):
        if isinstance(request, RenewRequest):
            self.count += 1
            self.on_renewal()


class Program:
    """A client of a cluster whose boards are still off. `renewals` are those of `grant` itself."""

    def __init__(self):
        self.cluster = VirtualCluster(3, 1, start=False, feature_level=COORDINATION_LEVEL)
        self.machine = ClientMachine(self.cluster, DriftingClock(), SeededRandom("late"), loss=0)
        self.machine.start()
        self.leases = RenewedLeases()
        self.renewals = Renewals()

    def start_boards(self):
        for node_id in self.cluster.boards:
            self.cluster.start(node_id)

    def be_cut_off(self, time_us):
        self.start_boards()
        self.cluster.elect()
        self.machine.link.is_cut_off = True
        self.cluster.scheduler.after(time_us, self.machine.link.repair)

    def grant(self, timeout_us=TIMEOUT_US):
        caller = VirtualCaller(self.machine, self.renewals)
        granted = []

        def ask():
            steps = lease_calls.grant(caller, self.leases, TTL_US, timeout_us)
            granted.append((yield from caller.call(steps)))

        caller.start(ask())
        assert self.cluster.run_until(lambda: bool(granted), 2 * TIMEOUT_US)
        return granted[0]

    def keeps(self, trust):
        """Renew in the background, and return whether the lease outlasts two times to live."""
        caller = VirtualCaller(self.machine)

        def maintain():
            yield from caller.sleep(CONNECT_US)
            for steps in lease_calls.background_calls(caller, self.leases):
                yield from caller.call(steps)

        caller.start(maintain())
        self.cluster.run_for_us(2 * TTL_US)
        return trust.is_trusted(self.machine.local_us())


def test_a_lease_is_kept_whenever_the_first_leader_appears():
    lost = []
    for boot_us in range(0, 2 * TTL_US, CONNECT_US // 2):
        program = Program()
        program.cluster.scheduler.after(boot_us, program.start_boards)
        if not program.keeps(program.grant()):
            lost.append(boot_us)
    assert lost == []


@pytest.mark.parametrize(("delay_us", "count"), [(0, 0), (600_000, 0), (700_000, 1)])
def test_a_grant_renews_only_if_a_renewal_is_due(delay_us, count):
    program = Program()
    program.be_cut_off(delay_us)
    assert program.keeps(program.grant())
    assert program.renewals.count == count


def test_another_lease_is_taken_if_the_renewal_has_no_answer():
    program = Program()
    program.be_cut_off(1_000_000)
    link = program.machine.link

    def lose_answers():
        link.is_deaf = True
        program.cluster.scheduler.after(1_000_000, link.repair)

    program.renewals.on_renewal = lose_answers
    assert program.keeps(program.grant())
    assert program.renewals.count >= 1


def test_a_renewal_without_an_answer_is_no_timeout_of_the_grant():
    program = Program()
    program.be_cut_off(1_000_000)
    program.renewals.on_renewal = lambda: setattr(program.machine.link, "is_deaf", True)
    began_us = program.machine.local_us()
    trust = program.grant(timeout_us=1_200_000)
    assert program.renewals.count >= 1
    assert program.machine.local_us() < began_us + 1_100_000
    assert trust.trusted_until_us == began_us + 1_800_000


def test_a_link_that_is_too_slow_for_renewals_still_gets_a_lease(monkeypatch):
    monkeypatch.setattr(client_network, "DELAY_US", (500_000, 500_001))
    program = Program()
    program.start_boards()
    trust = program.grant()
    assert program.renewals.count >= 1
    assert trust.is_trusted(program.machine.local_us())
