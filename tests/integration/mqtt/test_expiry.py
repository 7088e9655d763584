"""What describes the cluster expires, unless an active bridge repeats it."""

import asyncio
import json
from itertools import pairwise
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from examples.mqtt import bridge
from tests.support.fake_drills import make_status
from tests.support.instant_loop import instantly

SETTINGS = bridge.Settings(host="broker", prefix="home/")
RUN_S = 600


def test_each_sensor_expires_in_home_assistant():
    topics = dict(bridge.describe(SETTINGS, {"state": "healthy"}, {"pi1": "leader"}))
    sensors = [json.loads(text) for topic, text in topics.items() if topic.endswith("/config")]
    expiries = {sensor["name"]: sensor["expire_after"] for sensor in sensors}
    assert expiries == {"Online": 120, "Health": 120, "pi1 role": 120}


@pytest.mark.parametrize("check_s", [1, bridge.CHECK_TIMEOUT_S], ids=["quick", "slowest"])
@instantly
async def test_an_active_bridge_repeats_what_expires_in_time(monkeypatch, check_s):
    now_s, sent = asyncio.get_running_loop().time, {}

    def publish(topic, _payload, *, properties, **_):
        expiry_s = properties.MessageExpiryInterval if properties else None
        sent.setdefault((topic, expiry_s), []).append(now_s())
        return SimpleNamespace(mid=1)

    monkeypatch.setattr(bridge, "run_check", lambda: asyncio.sleep(check_s, {"state": "healthy"}))
    client = SimpleNamespace(
        survey=AsyncMock(return_value=[node := make_status(1)]),
        members=AsyncMock(return_value=[SimpleNamespace(node_id=1)]),
    )
    active = bridge.Bridge(SETTINGS, client, client, Mock(), bridge.HealthCheck())
    active.broker.paho.publish = publish
    await active.update(active.keys, {"raftpi/home/light": b"on"}, is_all=True)
    tasks = SimpleNamespace(create_task=lambda work: work.close())
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(active.report(tasks), RUN_S)

    expiring = {topic.removeprefix("raftpi-cluster/") for topic, expiry_s in sent if expiry_s}
    assert expiring == {"status", "health", "health/details", "prefix", f"role/{node.name}"}
    for (topic, expiry_s), times_s in sent.items():
        if expiry_s:
            longest_s = max(later - earlier for earlier, later in pairwise([*times_s, now_s()]))
            assert longest_s < expiry_s == 120, topic
        else:
            assert len(times_s) == 1, topic
