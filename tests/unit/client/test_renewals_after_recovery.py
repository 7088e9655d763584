"""Renewals leave a replaced cluster that still has a leader, as the calls of their client do."""

from contextlib import suppress
from dataclasses import replace

import pytest

from raftpi.client.core.connection_events import ReplyReceived
from raftpi.client.core.lease_calls import RenewedLeases, maintain
from raftpi.client.core.lease_rules import LeaseTrust
from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.transport.client_protocol import DiscoverRequest, RejectedReply, SuccessReply
from tests.unit.client.test_changed_address import Network
from tests.unit.client.test_known_nodes import discovery

EARLIER = "tcp://10.0.0.1:7201"
RECOVERED = "tcp://10.0.0.2:7201"
LEASE_AT = {EARLIER: 7, RECOVERED: RECOVERED_INDEX_STEP + 7}


def discovery_at(endpoint):
    node_id = 1 if endpoint == EARLIER else 2
    return replace(discovery(node_id), leader=node_id, commit_index=LEASE_AT[endpoint])


class TwoClusters(Network):
    """Each leader knows one lease. A rejection has no index that would tell its cluster."""

    def __init__(self):
        super().__init__(named_leader=0, reports_loss=False)
        self.leases = RenewedLeases()
        self._running = {EARLIER}

    def recover(self):
        """Start the new cluster, and let a call of the client find it."""
        self._running.add(RECOVERED)
        self.nodes.latest.is_earlier(discovery_at(RECOVERED))
        self.nodes.learn(RECOVERED, discovery_at(RECOVERED))

    def grant(self, endpoint):
        lease = LeaseTrust(LEASE_AT[endpoint], 5_000_000, self.time_us)
        self.leases.add(lease)
        return lease

    def renew(self, lease):
        self.time_us = lease.due_us
        steps = maintain(self, self.leases)
        with suppress(StopIteration):
            due_us = next(steps)
            while True:
                events = self.events
                self.events = []
                if not events:
                    self.time_us = due_us
                due_us = steps.send(events)

    def send(self, endpoint, request, _):
        if endpoint not in self._running:
            return
        number = request.request_id
        if isinstance(request, DiscoverRequest):
            reply = replace(discovery_at(endpoint), request_id=number)
        elif request.lease == LEASE_AT[endpoint]:
            index = request.lease
            reply = SuccessReply(request_id=number, body=b"", index=index, acks=0, voter_count=0)
        else:
            reply = RejectedReply(request_id=number, reason="no such lease")
        self.events.append(ReplyReceived(endpoint=endpoint, reply=reply))


def test_a_lease_of_the_earlier_cluster_is_lost():
    network = TwoClusters()
    lease = network.grant(EARLIER)
    network.renew(lease)
    assert not lease.loss
    network.recover()
    network.renew(lease)
    assert lease.loss == "no such lease"


@pytest.mark.parametrize("has_renewed_before", [False, True])
def test_the_earlier_leader_cannot_end_a_new_lease(has_renewed_before):
    network = TwoClusters()
    if has_renewed_before:
        old = network.grant(EARLIER)
        network.renew(old)
        network.leases.stop_renewing(old)
    network.recover()
    lease = network.grant(RECOVERED)
    network.renew(lease)
    assert (lease.loss, network.leases.leader) == ("", RECOVERED)
