"""The dashboard's feed while nobody looks, and at the first request after that."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from raftpi.health.status_led import HUNG_AFTER_US, IDLE_PERIOD_US
from raftpi.web.gateway import IDLE_AFTER_US, DashboardFeed
from tests.support.fake_cluster import INFOS, FakeCluster
from tests.support.fake_feeds import make_status


class IdleCluster(FakeCluster):
    """Its statuses are as old as they get. `needs` is what the feed has told the nodes."""

    def __init__(self) -> None:
        super().__init__()
        self.needs: list[bool] = []
        self.feed = DashboardFeed(
            self.status_feeds, INFOS, 1, lambda: self.now_us, need_only_changes=self.needs.append
        )
        self.now_us += IDLE_AFTER_US
        self.publish_healthy()
        self.publish(after_us=IDLE_PERIOD_US)

    def warnings(self) -> list[str]:
        past: Any = self.feed.past()
        return [one["text"] for one in past["happenings"] if one["severity"] == "warning"]


def test_a_node_is_offline_only_when_it_does_not_repeat_its_status() -> None:
    cluster = IdleCluster()
    assert (cluster.needs[-1], cluster.warnings()) == (True, [])
    cluster.publish(make_status(1), make_status(2), after_us=HUNG_AFTER_US + 1)
    assert cluster.warnings() == ["pi3 is offline"]


def test_a_hung_node_stays_offline_when_the_last_dashboard_closes() -> None:
    cluster = IdleCluster()
    cluster.feed.has_subscribers = True
    cluster.publish_healthy()
    assert not cluster.needs[-1]
    cluster.publish(after_us=HUNG_AFTER_US + 1)
    cluster.feed.has_subscribers = False
    cluster.publish()
    cluster.publish()
    assert (cluster.needs[-1], cluster.feed.own_status()) == (True, None)


@pytest.mark.parametrize("only_own", [False, True])
def test_the_first_request_waits_until_the_nodes_answer_or_are_offline(only_own: bool) -> None:
    async def ask() -> None:
        request = asyncio.create_task(
            cluster.feed.refresh(cluster.feed.own_status if only_own else None)
        )
        await asyncio.sleep(0)
        assert not request.done()
        assert not cluster.needs[-1]
        cluster.publish(make_status(1), make_status(2), after_us=HUNG_AFTER_US)
        if not only_own:
            assert not (await asyncio.wait([request], timeout=0.03))[0]
            cluster.now_us += 1
        await asyncio.wait_for(request, 30)

    cluster = IdleCluster()
    asyncio.run(ask())
    assert cluster.warnings() == ([] if only_own else ["pi3 is offline"])


def test_a_health_check_waits_for_the_leader_but_not_for_a_silent_follower() -> None:
    async def ask() -> None:
        request = asyncio.create_task(cluster.feed.wait_for_leader())
        await asyncio.sleep(0)
        assert not request.done()
        cluster.publish(leader)
        assert await asyncio.wait_for(request, 30) == leader

    cluster = IdleCluster()
    leader = cluster.feed.leader()
    asyncio.run(ask())


def test_old_statuses_give_no_quorum_to_a_leader_that_hears_nobody() -> None:
    async def ask() -> None:
        request = asyncio.create_task(cluster.feed.wait_for_leader())
        await asyncio.sleep(0)
        cluster.publish(alone)
        assert not (await asyncio.wait([request], timeout=0.03))[0]
        cluster.publish(alone, after_us=HUNG_AFTER_US)
        await asyncio.wait_for(request, 30)

    cluster = IdleCluster()
    alone = replace(cluster.feed.leader(), alive_count=1)
    asyncio.run(ask())
    assert not cluster.feed.has_quorum()
