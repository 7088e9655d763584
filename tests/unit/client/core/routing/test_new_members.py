"""A client learns of new members while its calls succeed, in virtual time."""

from dataclasses import replace

from raftpi.client.core.routing.known_nodes import MEMBERS_PERIOD_US, REFRESH_PERIOD_US, KnownNodes
from raftpi.transport.client_protocol import CommandRequest, DiscoverRequest
from tests.unit.client.harness import MEMBERS, CallHarness, at, write


def knowing(member_count):
    """Return what a connection knows of a cluster of this size, which node 1 leads."""
    nodes = KnownNodes([at(1)])
    nodes.learn(at(1), replace(CallHarness.discovery(0, 1, 1), members=MEMBERS[:member_count]))
    nodes.leader = 1
    return nodes


def later_call(nodes):
    """Return a call that begins one period after the first."""
    assert CallHarness(write(), nodes=nodes).asked(DiscoverRequest) == []
    nodes.members_due_us -= MEMBERS_PERIOD_US
    return CallHarness(write(), nodes=nodes)


def test_a_sole_member_is_asked_for_others_and_these_are_asked_once():
    nodes = knowing(1)
    harness = later_call(nodes)
    assert [type(send.request) for send in harness.sent] == [DiscoverRequest, CommandRequest]
    assert [send.endpoint for send in harness.answer_who_leads(1, leader=1)] == [at(2), at(3)]
    assert later_call(nodes).asked(DiscoverRequest) == []


def test_a_sole_member_is_not_asked_in_every_call():
    nodes = knowing(1)
    assert later_call(nodes).asked(DiscoverRequest) == [at(1)]
    assert CallHarness(write(), nodes=nodes).asked(DiscoverRequest) == []


def test_several_members_are_not_asked_as_often():
    assert later_call(knowing(2)).asked(DiscoverRequest) == []


def test_the_node_in_use_is_asked_once_in_each_period():
    nodes = knowing(3)
    times_us = [1, REFRESH_PERIOD_US, REFRESH_PERIOD_US + 1, 2 * REFRESH_PERIOD_US]
    assert [nodes.take_due(now_us, at(2)) for now_us in times_us] == [[], [], [at(2)], []]


def test_a_new_connection_knows_the_members_that_another_has_learned():
    assert KnownNodes([at(1)], knowing(3).latest).endpoints() == [at(1), at(2), at(3)]


def test_a_caller_whose_answers_come_too_late_keeps_no_other_from_asking():
    writer = knowing(1)
    watch = KnownNodes([at(1)], writer.latest)
    for now_us, expected in ((1, []), (1 + MEMBERS_PERIOD_US, [at(1)])):
        assert watch.take_due(now_us) == writer.take_due(now_us) == expected


def test_a_moved_node_is_asked_where_it_answers_although_others_name_its_former_endpoint():
    nodes, members = knowing(3), (MEMBERS[0], (2, "pi2", at(9), ""), MEMBERS[2])
    for leader in (0, 2):
        nodes.learn(at(9), replace(CallHarness.discovery(0, 2, leader), members=members))
        nodes.learn(at(3), CallHarness.discovery(0, 3, 1))
        assert nodes.endpoint_of(2) == at(9)
