"""The outcome of a call: done, certainly not done, or unknown."""

from random import Random

import pytest

from raftpi.client.core.routing.known_nodes import KnownNodes
from raftpi.client.core.routing.leader_requests import TransferCall
from raftpi.errors import Refused, Timeout, Unavailable, UsageError
from raftpi.transport import client_protocol
from raftpi.transport.client_protocol import (
    CommandRequest,
    DiscoverRequest,
    QueryRequest,
    TransferRequest,
)
from tests.unit.client.harness import (
    TIMEOUT_US,
    CallHarness,
    at,
    done,
    read,
    redirect,
    unknown_outcome,
    write,
    write_without_session,
)

# --- outcomes ------------------------------------------------------------------------------


def test_a_write_without_any_answer_is_unavailable() -> None:
    harness = CallHarness(write())
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)
    assert all(at(i) in str(harness.failure()) for i in (1, 2, 3))
    assert harness.failure().missing == "connection"


def test_a_write_that_was_only_redirected_is_unavailable_with_the_reason() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, redirect(leader=0, reason="no quorum", alive=1))
    for node_id in (2, 3):
        harness.lose(node_id)
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)
    assert str(harness.failure()) == "no quorum (only 1/3 alive)"
    assert harness.failure().missing == "quorum"


def test_after_a_leader_with_a_full_disk_another_leader_is_sought() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, redirect(leader=0, reason="disk full on pi1"))
    harness.pass_us(TIMEOUT_US // 4)
    assert {at(2), at(3)} <= set(harness.asked(DiscoverRequest))
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)
    assert str(harness.failure()).startswith("disk full on pi1: free disk space")
    assert harness.failure().missing == ""


def test_a_write_reports_that_there_is_no_leader() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, redirect(leader=0, reason="election"))
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)
    assert str(harness.failure()) == "no leader (an election is running)"


def test_an_unreachable_leader_is_named() -> None:
    harness = CallHarness(write(), unreachable=(2,))
    for _ in range(60):
        harness.pass_us(20_000)
        for send in list(harness.open):
            if send.endpoint == at(2):
                harness.lose(2)
            elif isinstance(send.request, DiscoverRequest):
                harness.answer_who_leads(int(send.endpoint[-1]), leader=2)
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)
    assert "no connection to the leader (node 2)" in str(harness.failure())
    assert harness.failure().missing == "connection"
    assert at(2) in str(harness.failure())


@pytest.mark.parametrize("how", ["silent", "lost", "unknown_outcome"])
def test_a_write_that_may_be_in_a_log_has_an_unknown_outcome(how: str) -> None:
    harness = CallHarness(write(), leader=1)
    if how == "lost":
        harness.lose(1)
    elif how == "unknown_outcome":
        harness.reply(1, CommandRequest, unknown_outcome(leader=0))
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Timeout)
    assert "unknown" in str(harness.failure())


def test_an_unknown_outcome_stays_unknown_after_a_later_rejection() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(1, CommandRequest, unknown_outcome(leader=2))
    harness.reply(2, CommandRequest, redirect(leader=0, reason="election"))
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Timeout)


def test_a_write_that_was_never_sent_is_unavailable() -> None:
    harness = CallHarness(write(), unreachable=(2,))
    harness.answer_who_leads(1, leader=2)
    assert harness.asked(CommandRequest) == [at(2)]
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)


def test_a_lost_read_is_repeated_and_never_has_an_unknown_outcome() -> None:
    harness = CallHarness(read(), leader=1)
    harness.lose(1)
    harness.answer_who_leads(2, leader=2)
    harness.reply(2, QueryRequest, unknown_outcome(leader=0))
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)


def test_the_timeout_of_a_read_says_that_nothing_changed() -> None:
    harness = CallHarness(read(), leader=1)
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Timeout)
    assert "nothing changed" in str(harness.failure())


def test_a_rejection_ends_the_call() -> None:
    harness = CallHarness(write(), leader=1)
    harness.reply(
        1, CommandRequest, lambda i: client_protocol.RejectedReply(request_id=i, reason="too large")
    )
    assert isinstance(harness.failure(), Refused)
    assert str(harness.failure()) == "too large"


def test_an_endpoint_that_is_not_raftpi_is_named() -> None:
    harness = CallHarness(write(), given=(1, 2))
    harness.call.received_garbage(at(1), harness.now_us)
    harness.run()
    harness.lose(2)
    harness.pass_us(TIMEOUT_US)
    assert isinstance(harness.failure(), Unavailable)
    assert f"the program at {at(1)} is not raftpi" in str(harness.failure())
    assert f"no answer from {at(2)}" in str(harness.failure())


# --- transfer ------------------------------------------------------------------------------


def test_a_transfer_goes_to_the_leader_by_name_and_only_once() -> None:
    nodes = KnownNodes([at(1)])
    harness = CallHarness(TransferCall("pi3", nodes), nodes=nodes)
    harness.answer_who_leads(1, leader=1)
    transfer = harness.open[0].request
    assert isinstance(transfer, TransferRequest)
    assert transfer.target == 3
    harness.pass_us(TIMEOUT_US)
    assert harness.asked(TransferRequest) == [at(1)]
    assert isinstance(harness.failure(), Timeout)


def test_a_transfer_whose_connection_drops_is_not_repeated() -> None:
    nodes = KnownNodes([at(1)])
    nodes.learn(at(1), CallHarness.discovery(0, 1, 1))
    harness = CallHarness(TransferCall(3, nodes), leader=1)
    harness.lose(1)
    assert isinstance(harness.failure(), Timeout)


def test_a_transfer_to_an_unknown_node_is_not_sent() -> None:
    nodes = KnownNodes([at(1)])
    nodes.learn(at(1), CallHarness.discovery(0, 1, 1))
    harness = CallHarness(TransferCall("pi9", nodes), leader=1)
    assert isinstance(harness.failure(), UsageError)
    assert "pi9" in str(harness.failure())


# --- random events ---------------------------------------------------------------------------


@pytest.mark.parametrize("seed", range(300))
def test_every_call_ends_in_time_and_a_sent_write_is_never_called_unavailable(seed: int) -> None:
    chance = Random(seed)
    harness = CallHarness(write() if seed % 2 else write_without_session())
    began_us = harness.now_us
    entered = False
    turns = 0
    while not harness.call.is_over:
        turns += 1
        assert turns < 20_000
        harness.pass_us(chance.choice([0, 100, 5_000, 40_000]))
        if not harness.open or chance.random() < 0.3:
            continue
        send = chance.choice(harness.open)
        node_id = int(send.endpoint[-1])
        if chance.random() < 0.2:
            entered |= any(
                s.endpoint == send.endpoint and isinstance(s.request, CommandRequest)
                for s in harness.open
            )
            harness.lose(node_id)
        elif isinstance(send.request, DiscoverRequest):
            harness.answer_who_leads(node_id, leader=chance.choice([0, 1, 2, 3]))
        elif chance.random() < 0.3:
            entered = True
            harness.reply(
                node_id, CommandRequest, unknown_outcome(leader=chance.choice([0, 1, 2, 3]))
            )
        elif chance.random() < 0.7:
            harness.reply(node_id, CommandRequest, redirect(leader=chance.choice([0, 1, 2, 3])))
        elif chance.random() < 0.1:
            harness.reply(node_id, CommandRequest, done)
    assert harness.now_us <= began_us + TIMEOUT_US + 50_000
    entered |= any(isinstance(send.request, CommandRequest) for send in harness.open)
    if harness.call.answer is None:
        assert isinstance(harness.failure(), Timeout if entered else Unavailable)
