"""Which cluster a request names, and what the calls get for the answers of the nodes."""

from contextlib import contextmanager, nullcontext
from dataclasses import replace

import msgpack
import pytest

from raftpi.client.core.routing.cluster_gate import ClusterGate
from raftpi.client.core.routing.connection_events import ReplyReceived, WrongCluster
from raftpi.client.core.routing.own_cluster import OTHER_CLUSTER, OwnCluster
from raftpi.transport.client_protocol import (
    DiscoverRequest,
    QueryRequest,
    StatusRequest,
    pack_request,
)
from tests.unit.client.core.routing.test_own_cluster import HOME, OTHER, answer, at


class Connections:
    """A gate whose requests go nowhere."""

    def __init__(self):
        self.own = OwnCluster()
        self.frames = []
        self.gate = ClusterGate(self.own, lambda _, __, frame, ___: self.frames.append(frame))

    def send(self, request=None, epoch=None):
        """Return the last field of the frame that is sent."""
        request = request or QueryRequest(request_id=5, query=b"")
        epoch = epoch or self.own.choice.epoch
        self.gate.send(at(1), request.request_id, pack_request(request), epoch, 0)
        return msgpack.unpackb(self.frames[-1])[-1]

    def hear(self, heard, **fields):
        return self.gate.take(ReplyReceived(endpoint=heard[0], reply=replace(heard[1], **fields)))

    def hear_refusal(self, heard, **fields):
        return self.hear(heard, request_id=5, is_refusal=True, **fields)


@pytest.fixture
def net():
    """Return connections of a client that has chosen the cluster HOME at node 1."""
    made = Connections()
    made.hear(answer(HOME, 1))
    return made


def test_a_request_leaves_at_once_and_names_its_cluster(net):
    assert net.send() == HOME
    assert len(net.frames) == 1


def test_a_request_about_a_board_names_no_cluster(net):
    assert net.send(StatusRequest(request_id=6)) == 6
    assert not net.own.choice.epoch.was_used


def test_a_request_before_any_answer_names_0_and_its_refusal_chooses():
    net = Connections()
    assert net.send() == 0
    assert not net.own.choice.epoch.was_used
    refusal = net.hear_refusal(answer(HOME, 1))
    assert refusal == WrongCluster(endpoint=at(1), request_id=5, reason="")
    assert net.send() == HOME


def test_the_refusal_of_another_cluster_says_what_to_do(net):
    net.send()
    refusal = net.hear_refusal(answer(OTHER, 3, (3,)))
    assert refusal == WrongCluster(endpoint=at(3), request_id=5, reason=OTHER_CLUSTER)
    assert net.send() == HOME


def test_a_request_of_a_former_epoch_names_the_former_cluster(net):
    former = net.own.choice.epoch
    net.send()
    net.hear_refusal(answer(OTHER, 2))
    assert (net.send(epoch=former), net.send()) == (HOME, OTHER)


def test_a_late_answer_of_the_former_cluster_does_not_bring_the_client_back(net):
    net.send(DiscoverRequest(request_id=1))
    net.hear(answer(OTHER, 2))
    net.hear(answer(HOME, 1))
    assert net.own.choice.cluster_id == OTHER


def test_nor_does_one_while_another_thread_makes_the_change(net):
    @contextmanager
    def mutex_after_the_change():
        net.own.mutex = nullcontext()
        net.own.hear(*answer(OTHER, 2))
        yield

    net.send(DiscoverRequest(request_id=1))
    net.own.mutex = mutex_after_the_change()
    net.hear(answer(HOME, 1))
    assert net.own.choice.cluster_id == OTHER


def test_a_node_without_data_is_not_ready(net):
    net.send()
    event = net.hear_refusal(answer(0, 2, (), leads=False), condition="lost_memory")
    assert (event.reply.request_id, event.reply.reason) == (5, "lost memory")
