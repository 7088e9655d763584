"""The benchmark's load generator works with real nodes that have keys, and counts no errors."""

from operator import methodcaller

import pytest

from bench.compare import measure
from bench.load import loop
from bench.load.connection import Failed
from bench.rows import PROFILES, ROWS, event_ms
from bench.systems.raftpi import Raftpi
from raftpi.formats.fixed_texts import NO_QUORUM
from raftpi.transport.client_protocol import NotLeaderReply, pack_reply

# Without the limit on processors, which needs root.
SLOW_SYNCS = PROFILES["board"]._replace(core_share=1.0)


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Raftpi(tmp_path_factory.mktemp("bench"), SLOW_SYNCS.sync_s) as cluster:
        yield cluster


def test_a_new_cluster_accepts_the_first_request(tmp_path) -> None:
    # With such a disk, the leader is known long before it has applied its first entries.
    with Raftpi(tmp_path, sync_s=0.06) as cluster:
        assert measure(cluster, SLOW_SYNCS, ROWS["lock"], scale=0.05)["value"] >= 60


@pytest.mark.parametrize("name", ["put", "get", "grant_lease"])
def test_a_leader_that_was_paused_is_asked_again(nodes, name) -> None:
    client = nodes.connect(nodes.leader)
    client.put().send(None)  # chooses the key
    refusal = NotLeaderReply(request_id=0, leader=0, reason=NO_QUORUM, alive_count=1, voter_count=3)
    operation = getattr(client, name)()
    request = next(operation)
    assert operation.send(pack_reply(refusal)) == request


@pytest.mark.parametrize("row", ["put", "lock", "event"])
def test_what_is_written_waits_for_the_slow_sync(nodes, row) -> None:
    assert measure(nodes, SLOW_SYNCS, ROWS[row], scale=0.05)["value"] >= SLOW_SYNCS.sync_s * 1000


def test_a_lock_that_an_interrupted_row_holds_does_not_stop_the_next(nodes) -> None:
    def lock_only(run):
        [client] = run.writers(1)
        client.run(client.grant_lease())
        client.connection.call(next(client.lock_and_release()))

    measure(nodes, SLOW_SYNCS, ROWS["lock"]._replace(measure=lock_only))
    assert measure(nodes, SLOW_SYNCS, ROWS["lock"], scale=0.05)["value"] > 0


def test_a_read_finds_the_value_and_costs_the_leader_time(nodes) -> None:
    assert measure(nodes, SLOW_SYNCS, ROWS["read"], scale=0.05)["leader_us"] > 0


def test_each_put_brings_each_watcher_one_event(nodes) -> None:
    counted = SLOW_SYNCS._replace(typical=len)
    row = ROWS["event"]._replace(measure=lambda run: event_ms(7, run) / 1000)
    count = measure(nodes, counted, row, scale=0.05)["value"]
    assert count > 0
    assert count % 7 == 0


def test_a_sync_that_is_too_fast_is_noticed(nodes) -> None:
    with pytest.raises(RuntimeError, match="not in force"):
        measure(nodes, SLOW_SYNCS._replace(sync_s=60), ROWS["put"], scale=0.01)


def test_a_refused_put_does_not_count(nodes) -> None:
    with pytest.raises(Failed):
        loop.closed_loop([nodes.connect(node) for node in nodes.pids], methodcaller("put"), count=3)


def test_a_failover_ends_with_a_new_leader(nodes) -> None:
    nodes.settle()
    term = nodes.term
    measure(nodes, SLOW_SYNCS, ROWS["silent"])
    assert nodes.term > term
