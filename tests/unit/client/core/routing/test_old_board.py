"""pi2 was replaced by a board with another address, and the old board is switched on again."""

from contextlib import ExitStack, closing
from dataclasses import replace

import pytest
import zmq

from raftpi.client.io.attempts import AddressFinder, Attempt, Search
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.client_protocol import DiscoverReply, TrustRequest
from raftpi.transport.keys import format_trust, write_trust
from tests.support.fake_node import FakeCluster, FakeNode
from tests.support.name_server import SILENT, name_server, wait_until_saved
from tests.unit.client.core.routing.test_replaced_boards import Boards

OLD, NEW = "127.0.0.2", "127.0.0.1"


def tell(node, members, **fields):
    """Let a node name these members, and change other fields of its answer to who leads."""

    def script(node, request):
        reply = node.reply(request)
        if not isinstance(reply, DiscoverReply):
            return reply
        return replace(
            reply, members=tuple((i, f"pi{i}", one, "") for i, one in members.items()), **fields
        )

    node.script = script


@pytest.fixture
def stack():
    with ExitStack() as made:
        yield made
    wait_until_saved()


@pytest.fixture
def names(monkeypatch):
    with name_server(monkeypatch) as server:
        yield server


def start_old(
    stack, cluster, key=None, *, new_host="pi2", old_host="pi2", reported=NEW, voter_count=3
):
    """Start the old board at the port of the new one. Return the endpoints that it knows."""
    former = stack.enter_context(closing(FakeCluster(0)))
    former.leader, former.alive_count, former.index = 0, 1, 5
    former.keys = {2: key} if key else {}
    old = former.nodes[2] = FakeNode(former, 2)
    members = {i: node.endpoint for i, node in cluster.nodes.items()}
    old._router.bind(members[2].replace(NEW, OLD))
    old_members = {**members, 2: members[2].replace(NEW, old_host)}
    tell(old, old_members, voter_count=voter_count)
    old.start()
    members[2] = members[2].replace(NEW, new_host)
    for node in cluster.nodes.values():
        tell(node, members, addresses=(("pi2", reported),) if key and reported else ())
    return old_members


def with_keys(stack, directory, *, has_new_key=True, **options):
    boards = stack.enter_context(closing(Boards(directory)))
    key = boards.old if has_new_key else boards.keys[2]
    client = start_old(stack, boards, key, **options)[2]
    boards.trust = replace(boards.trust, nodes=boards.with_pi2(client=client))
    boards.trusted_text = format_trust(boards.trust)
    write_trust(boards.trust_file, replace(boards.trust, nodes=boards.with_pi2(public=key.public)))
    (directory / "known-addresses").write_text(f"pi2 {OLD} {NEW}\n")
    return boards


def roles(client):
    return [one.role for one in client.survey(others_s=5)]


@pytest.mark.parametrize("was_running", [False, True])
@pytest.mark.parametrize("has_new_key", [True, False])
@pytest.mark.parametrize("source", ["nodes", "name server"])
def test_the_new_board_is_found(
    stack, names, tmp_path, make_client, was_running, has_new_key, source
):
    names.addresses = {"pi2": SILENT if source == "nodes" else [NEW]}
    boards = with_keys(
        stack, tmp_path, has_new_key=has_new_key, reported=NEW if source == "nodes" else ""
    )
    with make_client(key=boards.key_file) as client:
        if was_running:
            boards.leader = 0
            assert [one.commit_index for one in client.survey(others_s=5)] == [10, 5, 10]
            boards.leader = 2
        client.put("heater", "off")
    assert boards.saved_trust() == boards.trust


def test_the_first_status_shows_the_new_board(stack, names, tmp_path, make_client):
    with make_client(key=with_keys(stack, tmp_path).key_file) as client:
        assert roles(client) == ["follower", "leader", "follower"]


def test_an_isolated_board_stays_if_nothing_answers_elsewhere(stack, names, tmp_path, make_client):
    boards = with_keys(stack, tmp_path, reported="127.0.0.3")
    (tmp_path / "known-addresses").write_text(f"pi2 {OLD} 127.0.0.3\n")
    boards.leader = 1
    with make_client(key=boards.key_file) as client:
        assert [one.commit_index for one in client.survey(others_s=5)] == [10, 5, 10]
    assert boards.nodes[1].asked(TrustRequest) == 0


def test_the_key_of_a_board_that_has_not_joined_yet_is_kept(stack, names, tmp_path, make_client):
    boards = with_keys(stack, tmp_path, voter_count=0)
    before = boards.saved_trust()
    with make_client(key=boards.key_file) as client:
        roles(client)
    assert boards.saved_trust() == before


def test_an_address_stays_if_any_node_confirms_it(names):
    finder = AddressFinder(zmq.Poller(), AddressHints())
    search, present = Search("tcp://pi2:1", 0), Attempt(f"tcp://{OLD}:1")
    assert finder.other_address(search, present, [("pi2", NEW), ("pi2", OLD)], 0) == ""
    assert finder.other_address(search, present, [("pi2", NEW)], 0) == f"tcp://{NEW}:1"
    assert names.asked == []


def test_without_keys_the_name_decides(stack, names, cluster, make_client):
    names.addresses, cluster.leader = {"pi2": [OLD]}, 0
    with make_client([*start_old(stack, cluster).values()]) as client:
        assert roles(client) == ["follower"] * 3
        names.addresses, cluster.leader = {"pi2": [NEW]}, 2
        client.put("heater", "off")
        assert roles(client) == ["follower", "leader", "follower"]


def test_without_names_the_old_board_does_not_hide_the_new_one(stack, cluster, make_client):
    cluster.leader = 2
    with make_client(start_old(stack, cluster, new_host=NEW, old_host=OLD)[2]) as client:
        client.put("heater", "off")
        assert roles(client) == ["follower", "leader", "follower"]
