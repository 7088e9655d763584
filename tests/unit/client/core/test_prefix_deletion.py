"""`delete_prefix` with more keys than one transaction may change."""

from itertools import count

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftpi.client import DeletePrefix, Put
from raftpi.client.core.prefix_deletion import operations_for
from raftpi.coordination import Transaction, unpack_extended
from raftpi.errors import Timeout
from raftpi.transport.client_protocol import CommandRequest, QueryRequest
from tests.unit.client.core.locking.test_locks import pass_s

NAMES = st.lists(st.sampled_from(b"\x00ab\xff"), max_size=4).map(bytes)


@given(st.sets(NAMES, min_size=1), st.sets(NAMES))
def test_the_operations_delete_the_keys_and_nothing_outside(endings, others):
    keys = sorted(b"a" + ending for ending in endings)
    operations = operations_for(keys)
    for key in {*keys, *others}:
        is_deleted = any(
            key.startswith(one.prefix) if isinstance(one, DeletePrefix) else key == one.key
            for one in operations
        )
        if key in keys or key > keys[-1] or not key.startswith(b"a"):
            assert is_deleted == (key in keys)


def test_a_part_is_one_list_and_one_short_transaction(cluster, client):
    cluster.fill(3500)
    assert client.delete_prefix("k") == 3500
    sizes = [len(unpack_extended(command)[1].operations) for command in cluster.applied]
    assert (len(sizes), cluster.nodes[1].asked(QueryRequest)) == (6, 4)
    assert max(sizes) <= 30


def test_large_values_are_not_all_read(cluster, client):
    for number in range(1010):
        cluster.put(b"k%04d" % number, bytes(20_000))
    assert client.delete_prefix("k") == 1010
    assert cluster.nodes[1].asked(QueryRequest) == 1


def test_each_part_has_the_timeout(cluster, make_client):
    cluster.fill(4500)
    cluster.nodes[1].script = lambda _, one: pass_s(0.5) if isinstance(one, QueryRequest) else None
    with make_client(cluster.endpoints, timeout_s=2) as client:
        assert client.delete_prefix("k") == 4500


def test_keys_that_are_added_within_a_part_are_deleted_too(cluster, client):
    cluster.fill(2500)
    client.put("l", "stays")

    def add(node, request):
        if isinstance(request, CommandRequest):
            cluster.put(b"k00000+%d" % node.asked(CommandRequest), b"new")

    cluster.nodes[1].script = add
    assert client.delete_prefix("k") == 2500 + cluster.nodes[1].asked(CommandRequest) - 1
    assert [entry.key for entry in client.list()] == [b"l"]


def test_a_faster_writer_does_not_keep_it_going_for_ever(cluster, make_client):
    cluster.fill(2500)
    numbers = count()

    def add(_node, request):
        if isinstance(request, QueryRequest):
            puts = [Put(f"kk{next(numbers):09}", "new") for _ in range(1000)]
            cluster.run(Transaction(operations=tuple(puts)))

    cluster.nodes[1].script = add
    with (
        make_client(cluster.endpoints, timeout_s=1) as client,
        pytest.raises(Timeout, match="only the first"),
    ):
        client.delete_prefix("k")
