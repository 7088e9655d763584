"""`--revision`, and the mark of keys with a TTL or a lease, with the real state machine."""

import json
from contextlib import closing

import pytest

from raftpi.cli import listed_keys
from raftpi.client import Put
from raftpi.coordination import Transaction
from raftpi.transport.client_protocol import StateRequest
from tests.support.fake_node import FakeCluster

HOUR_MS = 3_600_000


@pytest.fixture
def cluster(monkeypatch):
    with closing(FakeCluster(1)) as cluster:
        monkeypatch.setenv("RAFTPI_ENDPOINTS", cluster.endpoints[0])
        yield cluster


@pytest.mark.parametrize(
    ("words", "value"),
    [
        (("put", "k", "mine"), "mine"),
        (("put", "k", "mine", "--ttl", "1h"), "mine"),
        (("delete", "k"), ""),
    ],
)
def test_a_change_of_a_colleague_is_not_overwritten(cluster, run, words, value):
    read = cluster.put(b"k", b"old")
    present = cluster.put(b"k", b"theirs")
    reason = f"it does not have revision {read}"
    assert run(*words, "--revision", str(read)) == (1, "", f"raftpi: k not changed: {reason}\n")
    code, out, _ = run(*words, "--revision", str(read), "--json")
    assert (code, json.loads(out)) == (1, {"outcome": "failed", "key": "k", "message": reason})
    assert run(*words, "--revision", "0") == (1, "", "raftpi: k not changed: it exists\n")
    assert run("get", "k")[1] == "theirs"
    assert run(*words, "--revision", str(present))[0] == 0
    assert run("get", "k")[1] == value


@pytest.mark.usefixtures("cluster")
def test_a_missing_key_has_the_revision_0(run):
    assert run("delete", "k", "--revision", "7") == (1, "", "raftpi: no such key: k\n")
    assert run("put", "k", "v", "--revision", "7")[0] == 1
    assert run("put", "k", "v", "--revision", "0")[0] == 0


def test_a_revision_is_not_ignored_beside_a_prefix(cluster, run):
    revision = cluster.put(b"k", b"v")
    assert run("delete", "--prefix", "k", "--revision", str(revision))[0] == 2
    assert run("get", "k")[1] == "v"


def marked(out):
    return [one["key"] for one in json.loads(out)["entries"] if one.get("leased")]


@pytest.mark.parametrize("options", [(), ("--stale",)])
def test_keys_with_a_ttl_or_a_lease_are_marked(cluster, run, options):
    revision = cluster.put(b"owner", b"1")
    cluster.run(Transaction(ttl_ms=HOUR_MS))
    (lease,) = cluster.machine.lease_ttls()
    cluster.run(Transaction(operations=(Put("guest", "2"),), ttl_ms=HOUR_MS))
    cluster.run(Transaction(operations=(Put("program", "3"),), lease=lease))
    out = run("list", "--json", *options)[1]
    assert marked(out) == ["guest", "program"]
    assert json.loads(out)["entries"][1] == {"key": "owner", "value": "1", "revision": revision}
    assert json.loads(run("get", "guest", "--json", *options)[1])["leased"] is True
    assert "leased" not in json.loads(run("get", "owner", "--json", *options)[1])


@pytest.mark.parametrize("memory_bytes", [0, 1 << 30], ids=["file", "memory"])
def test_the_marks_of_a_long_list_are_those_of_one_moment(cluster, run, monkeypatch, memory_bytes):
    monkeypatch.setattr(listed_keys, "MEMORY_BYTES", memory_bytes)
    cluster.fill(1001)
    cluster.run(Transaction(operations=(Put("a", "1"), Put("z", "1")), ttl_ms=HOUR_MS))

    def change_the_first_page(_node, request):
        if isinstance(request, StateRequest) and request.after_name:
            cluster.put(b"a", b"for ever")
            cluster.run(Transaction(operations=(Put("b", "1"),), ttl_ms=HOUR_MS))

    cluster.nodes[1].script = change_the_first_page
    assert marked(run("list", "--json")[1]) == ["b", "z"]
