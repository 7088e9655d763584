"""Which earlier attempts of a write keep a client from going on with a new session."""

import pytest

from raftpi.client.core.routing.retries import SUSPECT_LEADER_US
from raftpi.transport.client_protocol import CommandRequest
from tests.unit.client.harness import CallHarness, done, redirect, unknown_outcome, write


def test_a_write_that_no_node_has_accepted_gets_a_new_session(cluster, client):
    client.put("k", "old")
    cluster.machine._sessions._evict_down_to(0)
    cluster.leader = 2
    assert client.cas("k", "old", "new")
    assert cluster.nodes[2].asked(CommandRequest) == 2


@pytest.mark.parametrize("first", ["not accepted", "not sent", "pending", "lost", "unknown"])
def test_each_attempt_that_was_sent_needs_its_own_rejection(first):
    harness = CallHarness(write(), leader=1, unreachable=(1,) if first == "not sent" else ())
    harness.pass_us(SUSPECT_LEADER_US)
    harness.answer_who_leads(2, leader=2)
    harness.reply(2, CommandRequest, redirect(3))
    if first == "lost":
        harness.lose(1)
    elif first in ("not accepted", "unknown"):
        harness.reply(1, CommandRequest, unknown_outcome(3) if first == "unknown" else redirect(3))
    harness.reply(3, CommandRequest, done)
    assert harness.call.has_uncertain_attempt == (first in ("pending", "lost", "unknown"))
