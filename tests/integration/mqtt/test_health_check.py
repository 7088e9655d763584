"""When the bridge runs `raftpi status --check`, and what it publishes if that fails."""

import asyncio
import os
import sys
from unittest.mock import AsyncMock

import pytest

from examples.mqtt import bridge
from raftpi.status import Offline, ProblemStatus
from tests.support.fake_drills import make_status
from tests.support.instant_loop import instantly

NOWHERE = ProblemStatus(id="service_down:heater", reason="heater runs nowhere", remedy="")


@pytest.fixture
def run_check(monkeypatch):
    monkeypatch.setattr(bridge, "run_check", AsyncMock())
    return bridge.run_check


@instantly
async def test_a_busy_cluster_is_checked_once_a_minute(run_check):
    health = bridge.HealthCheck()
    for index in range(75):
        busy = {"commit_index": index, "data_bytes": index, "data_limit_bytes": 1000}
        await health.verdict([make_status(1, **busy)])
        await asyncio.sleep(2)
    assert run_check.await_count == 3


@pytest.mark.parametrize(
    "changed",
    [
        Offline(id=1, name="pi1", endpoint=""),
        make_status(1, leader=2),
        make_status(1, condition="disk_full"),
        make_status(1, problems=(NOWHERE,)),
        make_status(1, data_bytes=91, data_limit_bytes=100),
    ],
)
@instantly
async def test_a_change_of_a_node_is_checked_at_once(run_check, changed):
    run_check.side_effect = ["before", "after"]
    health = bridge.HealthCheck()
    verdicts = [await health.verdict([node]) for node in (make_status(1), changed, changed)]
    assert verdicts == ["before", "after", "after"]


@pytest.mark.parametrize(
    ("program", "reason"),
    [
        ("raise SystemExit('no key')", "no key"),
        ("""print('{"error": "usage"}')""", '{"error": "usage"}'),
        ("import os; os.kill(os.getpid(), 9)", "exit code -9"),
    ],
)
def test_a_check_that_fails_is_not_ok(monkeypatch, program, reason):
    monkeypatch.setattr(bridge, "CHECK_COMMAND", (sys.executable, "-c", program))
    verdict = asyncio.run(bridge.run_check())
    [problem] = verdict["problems"]
    assert problem["reason"] == f"the MQTT bridge cannot check the cluster ({reason})"
    topics = dict(bridge.describe(bridge.Settings(host="broker", prefix="home/"), verdict, {}))
    assert topics["raftpi-cluster/health"] == "degraded"


def test_a_check_that_hangs_is_ended(monkeypatch, tmp_path):
    script = f"echo $$ > {tmp_path}/pid; exec sleep 600"
    monkeypatch.setattr(bridge, "CHECK_COMMAND", ("sh", "-c", script))
    monkeypatch.setattr(bridge, "CHECK_TIMEOUT_S", 1)
    [problem] = asyncio.run(bridge.run_check())["problems"]
    assert problem["reason"].endswith("(no result in 1 s)")
    with pytest.raises(ProcessLookupError):
        os.kill(int((tmp_path / "pid").read_text()), 0)
