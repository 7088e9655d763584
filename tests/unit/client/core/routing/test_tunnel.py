"""Clients that reach the boards only at addresses of their own, as through `ssh -L`."""

import select
import socket
from dataclasses import replace

import pytest

from raftpi.transport.client_protocol import DiscoverRequest
from raftpi.transport.keys import format_trust, make_key_pair, write_trust
from tests.support.ports import closed_endpoint
from tests.unit.client.core.routing.test_replaced_boards import Boards


class Tunnel(Boards):
    """The addresses in the file of the client work. At those of the boards, nobody answers."""

    def __init__(self, directory):
        super().__init__(directory)
        self.listeners = {i: socket.create_server(("127.0.0.1", 0)) for i in self.nodes}
        self.named = {
            i: f"tcp://127.0.0.1:{one.getsockname()[1]}" for i, one in self.listeners.items()
        }
        self.offer(self.trust)
        write_trust(self.trust_file, self.trust)
        for node in self.nodes.values():
            node.script = self._name_addresses

    def offer(self, trust):
        nodes = tuple(replace(node, client=self.named[node.id]) for node in trust.nodes)
        self.trusted_text = format_trust(replace(trust, nodes=nodes))

    def _name_addresses(self, node, request):
        if not isinstance(request, DiscoverRequest):
            return None
        reply = node.reply(request)
        members = [(i, name, self.named[i], status) for i, name, _, status in reply.members]
        return replace(reply, members=tuple(members))

    def was_bypassed(self):
        return bool(select.select(list(self.listeners.values()), [], [], 0)[0])

    def close(self):
        super().close()
        for listener in self.listeners.values():
            listener.close()


@pytest.fixture
def tunnel(tmp_path):
    made = Tunnel(tmp_path)
    yield made
    made.close()


@pytest.mark.parametrize("names", [False, True])
def test_calls_follow_the_leader_through_the_tunnel(tunnel, make_client, names):
    if names:
        tunnel.named = {i: f"tcp://pi{i}.invalid:7201" for i in tunnel.nodes}
        tunnel.offer(tunnel.trust)
    text = tunnel.trust_file.read_text() + "# my tunnel\n"
    tunnel.trust_file.write_text(text)
    with make_client(tunnel.nodes[1].endpoint, key=tunnel.key_file) as client:
        for tunnel.leader in (3, 2, 1):
            client.put("leader", str(tunnel.leader))
            assert client.get("leader").text == str(tunnel.leader)
        assert [status.id for status in client.status()] == [1, 2, 3]
    assert tunnel.asked_count() == 0
    assert not tunnel.was_bypassed()
    assert tunnel.saved_trust() == tunnel.trust
    assert tunnel.trust_file.read_text() == text


def test_a_replaced_card_changes_only_the_keys(tunnel, make_client):
    write_trust(tunnel.trust_file, tunnel.old_trust)
    with make_client(key=tunnel.key_file) as client:
        client.put("heating", "on")
    assert tunnel.saved_trust() == tunnel.trust


def test_a_board_that_is_off_keeps_its_address(tunnel, make_client):
    write_trust(tunnel.trust_file, tunnel.old_trust)
    tunnel.nodes[3].stop()
    with make_client(key=tunnel.key_file) as client:
        client.put("heating", "on")
    assert tunnel.saved_trust() == tunnel.trust


def test_a_new_board_comes_with_its_address_and_a_removed_one_goes(tunnel, make_client):
    one, two, three = tunnel.trust.nodes
    removed = replace(three, id=4, name="pi4", client=closed_endpoint())
    removed = replace(removed, public=make_key_pair().public)
    write_trust(tunnel.trust_file, replace(tunnel.trust, nodes=(one, two, removed)))
    tunnel.named[3] = three.client
    tunnel.offer(tunnel.trust)
    tunnel.leader = 3
    with make_client(key=tunnel.key_file) as client:
        client.put("heating", "on")
    assert tunnel.saved_trust() == tunnel.trust


def test_a_single_forwarded_port_stays(tunnel, make_client):
    tunnel.named |= {i: tunnel.nodes[i].endpoint for i in (1, 2)}
    tunnel.offer(tunnel.trust)
    tunnel.leader = 3
    with make_client(key=tunnel.key_file) as client:
        client.put("heating", "on")
    assert tunnel.saved_trust() == tunnel.trust


def test_a_board_is_found_at_its_own_address_if_that_of_the_file_fails(tunnel, make_client):
    write_trust(
        tunnel.trust_file, replace(tunnel.trust, nodes=tunnel.with_pi2(client=closed_endpoint()))
    )
    tunnel.named[2] = tunnel.nodes[2].endpoint
    tunnel.offer(tunnel.trust)
    with make_client(key=tunnel.key_file) as client:
        client.put("heating", "on")
        assert client.get("heating").text == "on"
