"""The benchmark's load generator works with real nodes that have keys, and counts no errors."""

from operator import methodcaller

import pytest

from bench.compare import measure
from bench.load import loop
from bench.load.connection import Failed
from bench.rows import PROFILES, ROWS, event_ms
from bench.systems.raftpi import Raftpi

# Without the limit on processors, which needs root.
SLOW_SYNCS = PROFILES["board"]._replace(core_share=1.0)


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Raftpi(tmp_path_factory.mktemp("bench"), SLOW_SYNCS.sync_s) as cluster:
        yield cluster


@pytest.mark.parametrize("row", ["put", "lock", "event"])
def test_what_is_written_waits_for_the_slow_sync(nodes, row) -> None:
    assert measure(nodes, SLOW_SYNCS, ROWS[row], scale=0.05)["value"] >= SLOW_SYNCS.sync_s * 1000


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
