"""Clients that have known a cluster of one node."""

from unittest.mock import Mock

import pytest

from raftpi.client.core.locking.lease_calls import _renew
from raftpi.client.core.routing.connection_events import EndpointLost
from raftpi.client.core.routing.known_nodes import KnownNodes, LatestCluster


def learn(nodes, count):
    members = [(one, f"pi{one}", f"e{one}", "") for one in range(1, count + 1)]
    nodes.learn("e1", Mock(node_id=1, members=members))


@pytest.mark.parametrize("was_used", [False, True])
def test_a_writer_asks_the_new_members_although_a_watch_has_learned_of_them_first(was_used):
    latest = LatestCluster(loaded={1})
    writer, watch = KnownNodes(["e1"], latest), KnownNodes(["e1"], latest)
    if was_used:
        learn(writer, 1)
    for nodes in (watch, writer, writer):
        learn(nodes, 3)
    assert writer.newcomers == ["e2", "e3"]


def test_a_refusal_of_the_first_node_ends_a_lease_only_when_no_other_answers():
    caller = Mock(nodes=KnownNodes(["e1", "e2"]), now_us=lambda: 0, epoch=Mock(is_over=False))
    learn(caller.nodes, 1)
    lease = Mock(next_renewal_us=1, due_us=1, is_confirmed=False)
    steps = _renew(caller, Mock(is_interrupted=lambda: False, trusted=lambda _: [lease]))
    next(steps)
    steps.send([EndpointLost(endpoint="e1", has_no_rights=True)])
    lease.give_up.assert_not_called()
    steps.send([EndpointLost(endpoint="e2")])
    lease.give_up.assert_called_once_with("no node accepts this key any more")
