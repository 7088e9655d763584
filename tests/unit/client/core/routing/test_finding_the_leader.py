"""A call finds the leader, and the next one if that is lost, in virtual time."""

from raftpi.client.core.routing.retries import BACK_OFF_US, HEDGE_US, SUSPECT_LEADER_US
from raftpi.command import unpack_command
from raftpi.transport.client_protocol import CommandRequest, DiscoverRequest, QueryRequest
from tests.unit.client.harness import (
    CallHarness,
    at,
    done,
    read,
    redirect,
    unknown_outcome,
    write,
    write_without_session,
)

# --- finding the leader ------------------------------------------------------------------


def test_one_node_is_asked_for_the_leader_and_the_leader_gets_the_request() -> None:
    harness = CallHarness(write())
    assert harness.asked(DiscoverRequest) == [at(1)]
    harness.answer_who_leads(1, leader=2)
    assert harness.asked(CommandRequest) == [at(2)]
    harness.reply(2, CommandRequest, done)
    assert harness.call.answer is not None
    assert harness.call.answer.index == 48
    assert len(harness.sent) == 2


def test_a_known_leader_is_asked_at_once() -> None:
    harness = CallHarness(write(), leader=3)
    assert [type(send.request) for send in harness.sent] == [CommandRequest]


def test_the_next_node_is_asked_if_the_first_is_silent() -> None:
    harness = CallHarness(read())
    assert [send.endpoint for send in harness.pass_us(HEDGE_US)] == [at(2)]
    harness.answer_who_leads(2, leader=3)
    assert harness.asked(QueryRequest) == [at(3)]


def test_the_next_node_is_asked_at_once_if_a_connection_is_refused() -> None:
    harness = CallHarness(read())
    assert [send.endpoint for send in harness.lose(1)] == [at(2)]


def test_members_are_learned_from_the_given_node() -> None:
    harness = CallHarness(read(), given=(1,))
    harness.answer_who_leads(1, leader=3)
    assert harness.asked(QueryRequest) == [at(3)]


def test_a_redirection_is_followed_at_once() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, redirect(leader=2))
    assert harness.asked(CommandRequest) == [at(2)]


def test_redirections_in_a_circle_are_not_followed_forever() -> None:
    harness = CallHarness(write(), leader=1)
    for _ in range(20):
        for send in [s for s in harness.open if isinstance(s.request, CommandRequest)]:
            node_id = int(send.endpoint[-1])
            harness.reply(node_id, CommandRequest, redirect(leader=2 if node_id == 1 else 1))
    assert len(harness.sent) < 15


def test_without_a_leader_all_nodes_are_asked_again_after_short_pauses() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, redirect(leader=0, reason="election"))
    assert harness.open == []
    sends = harness.pass_us(BACK_OFF_US[1])
    assert {send.endpoint for send in sends} == {at(1), at(2), at(3)}
    assert all(isinstance(send.request, DiscoverRequest) for send in sends)
    for node_id in (1, 2, 3):
        harness.answer_who_leads(node_id, leader=0)
    again = harness.pass_us(BACK_OFF_US[1])
    assert {send.endpoint for send in again} == {at(1), at(2), at(3)}
    harness.answer_who_leads(3, leader=3)
    assert harness.asked(CommandRequest) == [at(3)]


def test_a_hung_node_does_not_slow_the_search_down() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, redirect(leader=0, reason="election"))
    harness.pass_us(BACK_OFF_US[1])
    for _ in range(5):  # node 1 never answers
        harness.answer_who_leads(2, leader=0)
        harness.pass_us(BACK_OFF_US[1])
    harness.answer_who_leads(2, leader=3)
    assert harness.asked(CommandRequest) == [at(3)]


# --- losing the leader -------------------------------------------------------------------


def test_after_a_dropped_connection_the_next_leader_gets_the_same_stamp() -> None:
    harness = CallHarness(write(), leader=1)
    first = harness.sent[0].request
    sends = harness.lose(1)
    assert {send.endpoint for send in sends} == {at(2), at(3)}
    # Node 2 has not noticed yet that the leader is lost; node 1 is not asked again at once.
    harness.answer_who_leads(2, leader=1)
    assert harness.asked(CommandRequest) == []
    harness.answer_who_leads(3, leader=3)
    second = harness.take(3, CommandRequest).request
    assert isinstance(first, CommandRequest)
    assert isinstance(second, CommandRequest)
    assert first.command == second.command
    assert first.request_id != second.request_id


def test_a_new_leader_is_found_while_the_old_one_hangs() -> None:
    harness = CallHarness(write(), leader=1)
    assert harness.pass_us(SUSPECT_LEADER_US - 1000) == []
    assert {send.endpoint for send in harness.pass_us(2000)} == {at(1), at(2), at(3)}
    harness.answer_who_leads(2, leader=1)  # node 2 has not noticed yet
    harness.answer_who_leads(3, leader=1)
    assert harness.asked(CommandRequest) == [at(1)]
    harness.pass_us(SUSPECT_LEADER_US)
    harness.answer_who_leads(3, leader=3)
    assert harness.asked(CommandRequest) == [at(1), at(3)]
    harness.reply(3, CommandRequest, done)
    assert harness.call.answer is not None


def test_a_slow_leader_is_waited_for_if_it_is_still_the_leader() -> None:
    harness = CallHarness(write(), leader=1)
    for _ in range(3):
        harness.pass_us(SUSPECT_LEADER_US)
        for node_id in (2, 3):
            if at(node_id) in harness.asked(DiscoverRequest):
                harness.answer_who_leads(node_id, leader=1)
    assert harness.asked(CommandRequest) == [at(1)]
    harness.reply(1, CommandRequest, done)
    assert harness.call.answer is not None


def test_a_late_answer_to_an_earlier_attempt_counts() -> None:
    harness = CallHarness(write(), leader=1)
    first = harness.take(1, CommandRequest)
    harness.pass_us(SUSPECT_LEADER_US)
    harness.answer_who_leads(2, leader=2)
    harness.call.received(at(1), done(first.request.request_id), harness.now_us)
    assert harness.call.answer is not None


def test_after_an_unknown_outcome_the_next_leader_gets_the_same_stamp() -> None:
    harness = CallHarness(write(), leader=1)
    first = harness.sent[0].request
    harness.reply(1, CommandRequest, unknown_outcome(leader=2))
    second = harness.take(2, CommandRequest).request
    assert isinstance(first, CommandRequest)
    assert isinstance(second, CommandRequest)
    assert first.command == second.command


# --- sessions ------------------------------------------------------------------------------


def test_a_new_session_begins_at_the_commit_index_of_any_node() -> None:
    harness = CallHarness(write_without_session())
    harness.answer_who_leads(1, leader=2, commit_index=77)
    submit = harness.take(2, CommandRequest).request
    assert isinstance(submit, CommandRequest)
    stamp, _ = unpack_command(submit.command)
    assert (stamp.session_id, stamp.sequence, stamp.began_index) == (99, 1, 77)


def test_no_session_begins_at_commit_index_zero() -> None:
    harness = CallHarness(write_without_session())
    harness.answer_who_leads(1, leader=2, commit_index=0)
    assert harness.asked(DiscoverRequest) == [at(2)]


def test_a_session_may_begin_at_the_commit_index_of_the_leader() -> None:
    harness = CallHarness(write_without_session())
    harness.answer_who_leads(1, leader=1)
    assert harness.asked(CommandRequest) == [at(1)]
