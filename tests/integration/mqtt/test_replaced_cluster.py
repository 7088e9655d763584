"""The bridge goes on in a cluster that was set up again."""

import asyncio
from contextlib import closing
from unittest.mock import AsyncMock

import pytest

from examples.mqtt import bridge
from tests.support.fake_node import FakeCluster


class Done(Exception):
    pass


def test_the_first_set_after_the_change_is_written(monkeypatch):
    valves = []

    async def run(self):
        await self.write(b"home/valve", b"open")
        valves.append(await self.client.get("home/valve"))
        if len(valves) == 2:
            raise Done
        new.nodes = old.nodes
        old.nodes[1].stop()
        old.nodes[1].restart(new)
        await self.client.get("home/valve")
        self.lock.check()

    with closing(FakeCluster(1)) as old, closing(FakeCluster(0)) as new:
        new.cluster_id, new.leader, new.alive_count = old.cluster_id + 1, 1, 1
        monkeypatch.setenv("RAFTPI_ENDPOINTS", old.endpoints[0])
        monkeypatch.setattr(bridge.Broker, "probe", AsyncMock())
        monkeypatch.setattr(bridge, "pause", AsyncMock(return_value=0))
        monkeypatch.setattr(bridge.Bridge, "run", run)
        with pytest.raises(Done):
            asyncio.run(bridge.main(bridge.Settings(host="127.0.0.1", prefix="home/")))
    assert [valve and valve.text for valve in valves] == ["open", "open"]
