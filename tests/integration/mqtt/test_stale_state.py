"""The bridge does not take the last known values of a node for the current ones."""

import asyncio
from contextlib import aclosing
from types import SimpleNamespace

from examples.mqtt.bridge import Bridge, HealthCheck, Settings, topic_of
from raftpi.client import WatchEvent
from raftpi.coordination import KeyChange


def test_only_the_current_reset_is_published():
    settings = Settings(host="127.0.0.1", prefix="home/")
    published = []

    async def events():
        for revision, value, is_stale in (7, b"open", True), (8, b"closed", False):
            change = KeyChange(key=b"home/valve", value=value, revision=revision)
            yield WatchEvent(revision=revision, changes=(change,), is_reset=True, is_stale=is_stale)

    async def retain(topic, payload):
        published.append((topic, payload))

    async def follow():
        client = SimpleNamespace(watch=lambda *_, **__: aclosing(events()))
        lock = SimpleNamespace(check=lambda: None)
        bridge = Bridge(settings, client, client, lock, HealthCheck())
        bridge.broker.retain = retain
        await bridge.follow(SimpleNamespace(create_task=lambda work: work.close()))

    asyncio.run(follow())
    assert published == [(topic_of(settings.topic, b"home/valve"), b"closed")]
