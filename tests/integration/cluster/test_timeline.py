"""The times of a log entry on real daemons."""

import time

import pytest

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.status import EntryTimes
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until

PUT_COUNT = 20


@pytest.mark.slow
def test_all_nodes_report_the_times_of_a_put_in_the_right_order(steady: LocalCluster) -> None:
    leader = wait_until_whole(steady)
    with Client(steady.endpoints()) as client:
        client.put("before", "the connections stand")
        began_us = time.monotonic_ns() // 1000
        index = client.put("k", "v")
        found: tuple[EntryTimes, ...] = ()

        def is_applied_everywhere() -> bool:
            nonlocal found
            found = client.timeline(index)
            return len(found) == 3 and all(times.applied_us_ago >= 0 for times in found)

        wait_until(is_applied_everywhere, "all three have applied it")
        age_us = time.monotonic_ns() // 1000 - began_us
    assert [times.id for times in found if times.led] == [leader]
    [led] = [times for times in found if times.led]
    for times in found:
        # The times of one node come from one clock.
        assert times.received_us_ago > times.durable_us_ago
        assert times.received_us_ago > times.committed_us_ago >= times.applied_us_ago
        # Times of different nodes can differ by the reported error.
        doubt_us = times.doubt_us + led.doubt_us
        assert times.received_us_ago <= led.received_us_ago + doubt_us
        assert times.committed_us_ago <= led.committed_us_ago + doubt_us
        assert times.received_us_ago <= age_us + times.doubt_us


@pytest.mark.slow
def test_only_the_leader_reports_how_long_commits_take(steady: LocalCluster) -> None:
    leader = wait_until_whole(steady)
    with Client(steady.endpoints()) as client:
        began_us = time.monotonic_ns() // 1000
        for number in range(PUT_COUNT):
            client.put(f"k{number}", "v")
        took_us = time.monotonic_ns() // 1000 - began_us
    for status in steady.statuses():
        commit = status.commit
        if status.id == leader:
            assert commit.count >= PUT_COUNT
            assert sum(commit.histogram) >= PUT_COUNT
            assert 0 < commit.p50_us <= commit.p99_us <= commit.max_us
            assert commit.p50_us <= took_us // (PUT_COUNT // 2)
        else:
            assert (commit.count, commit.max_us, sum(commit.histogram)) == (0, 0, 0)
