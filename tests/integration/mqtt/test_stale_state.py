"""The bridge does not take the last known values of a node for the current ones."""

import asyncio
from contextlib import aclosing
from types import SimpleNamespace

from examples.mqtt.bridge import Bridge, Settings
from raftpi.client import WatchEvent


def test_the_watch_begins_again_after_a_stale_reset():
    async def events(is_stale):
        yield WatchEvent(revision=7, changes=(), is_reset=True, is_stale=is_stale)
        yield WatchEvent(revision=8, changes=())

    async def first_event():
        watches = iter([events(is_stale=True), events(is_stale=False)])
        client = SimpleNamespace(watch=lambda *_, **__: aclosing(next(watches)))
        settings = Settings(host="127.0.0.1", prefix="home/")
        bridge = Bridge(settings, client, client, SimpleNamespace(token=0))
        async with aclosing(bridge.current_events()) as current:
            return await anext(current)

    event = asyncio.run(first_event())
    assert (event.is_reset, event.is_stale) == (True, False)
