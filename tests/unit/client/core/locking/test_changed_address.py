"""A lease is renewed at a leader whose address has changed since the client last asked it."""

from dataclasses import replace
from itertools import count

import pytest

from raftpi.client.core.locking.lease_calls import RenewedLeases, maintain
from raftpi.client.core.locking.lease_rules import LeaseTrust
from raftpi.client.core.routing.caller import Caller
from raftpi.client.core.routing.connection_events import EndpointLost, ReplyReceived
from raftpi.client.core.routing.known_nodes import KnownNodes, LatestCluster
from raftpi.transport.client_protocol import DiscoverRequest, SuccessReply
from tests.unit.client.core.routing.test_known_nodes import discovery

FOLLOWER = "tcp://10.0.0.1:7201"
OLD = "tcp://10.0.0.2:7201"
NEW = "tcp://10.0.0.102:7201"
MEMBERS = ((1, "pi1", FOLLOWER, ""), (2, "pi2", NEW, ""))


class Network(Caller):
    """`events` has the answers to what was sent."""

    def __init__(self, named_leader, reports_loss):
        super().__init__([FOLLOWER], lambda: False)
        self.time_us = 2_000_000
        self.events = []
        self._named_leader = named_leader
        self._reports_loss = reports_loss
        self._ids = count(1)

    def now_us(self):
        return self.time_us

    def wake(self):
        pass

    def next_id(self):
        return next(self._ids)

    def send_frame(self, *_):
        raise AssertionError("`send` takes all requests")

    def send(self, endpoint, request, _):
        number = request.request_id
        if endpoint == OLD:
            if self._reports_loss:
                self.events.append(EndpointLost(endpoint=OLD))
        elif isinstance(request, DiscoverRequest):
            reply = discovery(2 if endpoint == NEW else 1)
            reply = replace(reply, request_id=number, leader=self._named_leader, members=MEMBERS)
            self.events.append(ReplyReceived(endpoint=endpoint, reply=reply))
        elif endpoint == NEW:
            reply = SuccessReply(request_id=number, body=b"", index=1, acks=2, voter_count=2)
            self.events.append(ReplyReceived(endpoint=NEW, reply=reply))


@pytest.mark.parametrize(("named_leader", "reports_loss"), [(2, False), (0, True)])
def test_a_renewal_finds_the_new_address(named_leader, reports_loss):
    network = Network(named_leader, reports_loss)
    network.nodes.learn(OLD, replace(discovery(2), leader=1))
    leases = RenewedLeases()
    lease = LeaseTrust(7, 5_000_000, 0)
    leases.add(lease)
    steps = maintain(network, leases)

    def run():
        due_us = next(steps)
        while True:
            events = network.events
            network.events = []
            if not events:
                network.time_us = due_us
            due_us = steps.send(events)

    with pytest.raises(StopIteration):
        run()
    assert (lease.loss, leases.leader) == ("", NEW)


def test_a_connection_takes_the_address_that_another_one_has_learned():
    of_renewals = KnownNodes([OLD])
    of_renewals.learn(OLD, discovery(2))
    of_calls = KnownNodes([OLD], of_renewals.latest)
    of_calls.learn(FOLLOWER, replace(discovery(1), members=MEMBERS))
    of_renewals.mark_silent(OLD)
    assert of_renewals.endpoints() == [FOLLOWER, NEW, OLD]


def test_a_new_address_in_trusted_toml_is_asked_before_the_silent_one():
    nodes = KnownNodes([OLD], LatestCluster(lambda: {2: NEW}))
    nodes.learn(OLD, discovery(2))
    nodes.mark_silent(OLD)
    assert nodes.endpoints() == [FOLLOWER, NEW, OLD]
