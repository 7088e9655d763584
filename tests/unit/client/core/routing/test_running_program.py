"""A client that stays open, and talks only to the leader, while the other boards are replaced."""

from contextlib import closing, suppress
from dataclasses import replace

import pytest

from raftpi.client.core.routing import known_nodes
from raftpi.client.core.routing.known_nodes import REFRESH_PERIOD_US, KnownNodes
from raftpi.client.io import connection
from raftpi.client.io.connection import TRUST_REQUEST_PERIOD_US
from raftpi.errors import Timeout, Unavailable
from raftpi.transport.client_protocol import (
    CommandRequest,
    DiscoverRequest,
    QueryRequest,
    RenewRequest,
    TrustRequest,
)
from raftpi.transport.keys import format_trust, make_key_pair, write_trust
from tests.support.clocks import suspend
from tests.support.fake_node import SILENCE
from tests.support.waiting import wait_until
from tests.unit.client.core.routing.test_old_board import tell
from tests.unit.client.core.routing.test_replaced_boards import Boards


@pytest.fixture
def boards(tmp_path):
    """Three boards, which pi1 leads. The client's file has former keys of pi2 and pi3."""
    with closing(Boards(tmp_path)) as made:
        made.leader = 1
        one, *others = made.trust.nodes
        former = (replace(node, public=make_key_pair().public) for node in others)
        made.old_trust = replace(made.trust, nodes=(one, *former))
        write_trust(made.trust_file, made.old_trust)
        yield made
        made.saved_trust()


def fail_leader(boards):
    boards.nodes[1].stop()
    boards.leader = 2


def kinds(node):
    return [type(request) for request in node.requests]


@pytest.mark.parametrize("call", ["put", "get"])
@pytest.mark.parametrize("change", ["new boards", "new cards"])
def test_one_call_is_enough_to_go_on_without_the_leader(
    boards, make_client, monkeypatch, change, call
):
    leader = boards.nodes[1]
    if change == "new boards":
        one, two, three = boards.old_trust.nodes
        gone = [replace(node, client=f"tcp://127.0.0.1:{node.id}") for node in (two, three)]
        write_trust(boards.trust_file, replace(boards.trust, nodes=(one, *gone)))
        tell(leader, {node.id: node.client for node in (one, *gone)})
    with make_client(leader.endpoint, key=boards.key_file) as client:
        client.put("heating", "on")
        leader.script = lambda node, request: None
        suspend(monkeypatch, REFRESH_PERIOD_US)
        client.put("heating", "on") if call == "put" else client.get("heating")
        fail_leader(boards)
        client.put("heating", "off")
    assert boards.saved_trust() == boards.trust


def test_rare_and_short_calls_get_past_a_leader_that_is_silent(boards, make_client, monkeypatch):
    def can_read():
        suspend(monkeypatch, TRUST_REQUEST_PERIOD_US)
        with suppress(Timeout, Unavailable):
            return client.get("heating")

    with make_client(boards.nodes[1].endpoint, key=boards.key_file, timeout_s=1) as client:
        client.put("heating", "on")
        suspend(monkeypatch, REFRESH_PERIOD_US)
        client.put("heating", "on")
        boards.nodes[1].script = lambda *_: SILENCE
        boards.leader = 2
        wait_until(can_read, "a read succeeds")
    assert boards.saved_trust() == boards.trust


def test_a_program_that_only_holds_a_lock_asks_too(boards, make_client, monkeypatch):
    leader = boards.nodes[1]
    write_trust(boards.trust_file, boards.trust)
    for module in (known_nodes, connection):
        monkeypatch.setattr(module, "REFRESH_PERIOD_US", 1_000_000)
    with make_client(leader.endpoint, key=boards.key_file) as client, client.lock("pump", 6):
        wait_until(lambda: leader.asked(RenewRequest), "the lease is renewed")
        leader.requests.clear()
        wait_until(lambda: leader.asked(TrustRequest), "the keys are asked for")
        wait_until(lambda: leader.asked(DiscoverRequest), "the members are asked for")


def test_no_call_waits_for_the_answers_and_few_calls_ask(boards, make_client, monkeypatch):
    leader = boards.nodes[1]
    with make_client(leader.endpoint, key=boards.key_file) as client:
        client.put("heating", "on")
        leader.script = lambda _, one: None if isinstance(one, QueryRequest) else SILENCE
        leader.requests.clear()
        suspend(monkeypatch, REFRESH_PERIOD_US)
        for _ in range(20):
            assert client.get("heating").value == b"on"
    assert kinds(leader)[:3] == [DiscoverRequest, TrustRequest, QueryRequest]
    assert leader.asked(TrustRequest) == 1
    assert boards.saved_trust() == boards.old_trust


def test_an_idle_client_asks_nothing_before_its_next_call(boards, make_client, monkeypatch):
    leader = boards.nodes[1]
    with make_client(leader.endpoint, key=boards.key_file) as client:
        client.put("heating", "on")
        leader.requests.clear()
        suspend(monkeypatch, 4 * REFRESH_PERIOD_US)
        client.put("heating", "off")
    assert kinds(leader)[:3] == [DiscoverRequest, TrustRequest, CommandRequest]
    assert leader.asked(TrustRequest) == 1


def test_the_old_file_of_a_leader_replaces_no_keys_that_work(boards, make_client, monkeypatch):
    write_trust(boards.trust_file, boards.trust)
    boards.trusted_text = format_trust(boards.old_trust)
    with make_client(boards.nodes[1].endpoint, key=boards.key_file) as client:
        client.put("heating", "on")
        suspend(monkeypatch, REFRESH_PERIOD_US)
        client.put("heating", "on")
        fail_leader(boards)
        client.put("heating", "off")
    assert boards.saved_trust() == boards.trust


def test_a_kept_file_does_not_replace_one_that_the_owner_wrote_later(
    boards, make_client, monkeypatch
):
    later = replace(boards.old_trust, nodes=boards.old_trust.nodes[:2])
    with make_client(boards.nodes[1].endpoint, key=boards.key_file, timeout_s=2) as client:
        client.put("heating", "on")
        suspend(monkeypatch, REFRESH_PERIOD_US)
        client.put("heating", "on")
        write_trust(boards.trust_file, later)
        fail_leader(boards)
        with pytest.raises((Timeout, Unavailable)):
            client.get("heating")
    assert boards.saved_trust() == later


def test_a_kept_file_does_not_bring_back_a_key_that_the_boards_have_withdrawn(
    boards, make_client, monkeypatch
):
    one, two, three = boards.trust.nodes
    without = replace(boards.trust, nodes=(one, replace(two, public=make_key_pair().public), three))
    write_trust(boards.trust_file, without)
    with make_client(boards.nodes[1].endpoint, key=boards.key_file, timeout_s=2) as client:
        client.put("heating", "on")
        suspend(monkeypatch, REFRESH_PERIOD_US)
        client.put("heating", "on")
        boards.trusted_text = format_trust(without)
        fail_leader(boards)
        with pytest.raises((Timeout, Unavailable)):
            client.put("heating", "off")
    assert not boards.nodes[2].requests
    assert boards.saved_trust() == without


def test_no_file_is_kept_from_a_board_whose_key_the_owner_has_withdrawn(
    boards, make_client, monkeypatch
):
    leader = boards.nodes[1]
    one, *others = boards.old_trust.nodes
    without = replace(boards.trust, nodes=(replace(one, public=make_key_pair().public), *others))
    with make_client(leader.endpoint, key=boards.key_file, timeout_s=1) as client:
        client.put("heating", "on")
        write_trust(boards.trust_file, without)
        client.key.file.reread()  # as the gateway does every second
        suspend(monkeypatch, REFRESH_PERIOD_US)
        client.put("heating", "on")  # the connection is still open
        assert leader.asked(TrustRequest) == 1
        fail_leader(boards)
        with pytest.raises((Timeout, Unavailable)):
            client.put("heating", "off")
    assert not boards.nodes[2].requests
    assert boards.saved_trust() == without


def test_the_period_begins_before_the_first_request_of_a_caller():
    nodes = KnownNodes(["tcp://pi1:7201"])
    assert nodes.take_due(1, in_use="") == []
    assert nodes.take_due(1 + REFRESH_PERIOD_US, in_use="tcp://pi1:7201") == ["tcp://pi1:7201"]
