"""A list of several pages shows one moment, whatever happens between its requests."""

from dataclasses import replace
from itertools import count
from random import Random

import pytest

from raftpi.client import Delete, Put
from raftpi.coordination import Transaction
from raftpi.errors import Refused
from raftpi.kv import store, watch_buffer
from raftpi.transport.client_protocol import QueryRequest, SuccessReply, WatchRequest
from tests.support.fake_node import HANG_UP


@pytest.fixture(autouse=True)
def _short_pages(monkeypatch):
    monkeypatch.setattr(store, "ANSWER_ITEMS", 4)
    monkeypatch.setattr(watch_buffer, "ANSWER_ITEMS", 4)


def rows_of(cluster):
    items = cluster.machine.lasting_items()
    return [(one.key, one.value, one.revision) for one in items if one.key.startswith(b"k")]


def listed(client):
    return [(one.key, one.value, one.revision) for one in client.list("k")]


def keep_writing(cluster, seed):
    """Commit a transaction before each answer. Return the states that the keys go through."""
    random, states = Random(seed), [rows_of(cluster)]
    names = [b"k", b"other", *(b"k%05d" % number for number in range(24))]

    def write(node, request):
        if not isinstance(request, QueryRequest | WatchRequest):
            return None
        read_index = cluster.index
        deleted, *written = random.sample(names, 4)
        cluster.run(Transaction(operations=(Delete(deleted), *(Put(one, "w") for one in written))))
        states.append(rows_of(cluster))
        if isinstance(request, WatchRequest):
            return None
        reply = node.reply(request)
        # As with a real node, the answer may be newer than its read index.
        return replace(reply, index=read_index) if isinstance(reply, SuccessReply) else reply

    for node in cluster.nodes.values():
        node.script = write
    return states


def test_a_list_ends_and_shows_one_moment_while_others_write(cluster, client):
    cluster.fill(20)
    for seed in range(10):
        states = keep_writing(cluster, seed)
        assert listed(client) in states


def test_a_list_goes_on_with_the_next_leader(cluster, client):
    cluster.fill(20)
    states = keep_writing(cluster, 0)
    write = cluster.nodes[1].script

    def die_at_the_third_page(node, request):
        if node.asked(QueryRequest) < 3:
            return write(node, request)
        cluster.leader = 2
        return HANG_UP

    cluster.nodes[1].script = die_at_the_third_page
    assert listed(client) in states
    assert cluster.nodes[2].asked(WatchRequest) > 0


@pytest.mark.parametrize(("key_count", "read_count"), [(4, 1), (12, 4)])
def test_without_writes_no_changes_are_read(cluster, client, key_count, read_count):
    cluster.fill(key_count)
    assert listed(client) == rows_of(cluster)
    assert [cluster.nodes[1].asked(one) for one in (QueryRequest, WatchRequest)] == [read_count, 0]


@pytest.mark.parametrize("flood_count", [1, 100])
def test_writes_that_outrun_the_history(cluster, client, monkeypatch, flood_count):
    monkeypatch.setattr(watch_buffer, "BUFFER_BYTES", 100)
    cluster.fill(10)
    numbers = count()

    def flood(_node, request):
        if isinstance(request, WatchRequest) and next(numbers) < flood_count:
            for key in (b"k00000", b"k00009"):
                cluster.put(key, b"x" * 100)
        elif isinstance(request, QueryRequest):
            cluster.run(Transaction())

    cluster.nodes[1].script = flood
    if flood_count == 1:
        assert listed(client) == rows_of(cluster)
    else:
        with pytest.raises(Refused, match=r"scan\(\)"):
            client.list("k")
        assert len(list(client.scan("k"))) == 10
