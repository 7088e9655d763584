"""`raftpi list` with more keys than one answer holds."""

import json
import tracemalloc
from contextlib import ExitStack, closing
from itertools import cycle

import pytest

from raftpi.cli import listed_keys
from raftpi.client import Delete, Entry, Put
from raftpi.coordination import Transaction
from raftpi.transport.client_protocol import QueryRequest
from tests.support.fake_node import FakeCluster


@pytest.mark.parametrize("memory_bytes", [0, 300_000, 1 << 30], ids=["file", "both", "memory"])
def test_a_job_that_moves_is_listed_once(run, monkeypatch, memory_bytes):
    monkeypatch.setattr(listed_keys, "MEMORY_BYTES", memory_bytes)
    moves = cycle([("a", "k01500+"), ("k01500+", "z"), ("z", "a")])

    def move(_node, request):
        if isinstance(request, QueryRequest):
            here, there = next(moves)
            cluster.run(Transaction(operations=(Delete(here), Put(there, "job"))))

    with closing(FakeCluster()) as cluster:
        cluster.fill(2500)
        cluster.nodes[1].script = move
        for _ in range(3):
            code, out, _ = run("list", "--json", "--endpoints", cluster.endpoints[0])
            listed = [(one["key"], one["value"]) for one in json.loads(out)["entries"]]
            stored = [(one.key_text, one.text) for one in cluster.machine.lasting_items()]
            assert (code, len(listed), listed) == (0, 2501, stored)


def test_only_a_few_entries_are_in_memory():
    tracemalloc.start()
    with ExitStack() as files:
        files.callback(tracemalloc.stop)
        keys = listed_keys.KeysInMemoryOrFile(files)
        for number in range(500):
            keys.extend([Entry(key=b"%03d" % number, value=bytes(100_000), revision=1)])
        assert sum(len(entry.value) for entry in keys.entries()) == 50_000_000
        assert tracemalloc.get_traced_memory()[1] < 5_000_000
