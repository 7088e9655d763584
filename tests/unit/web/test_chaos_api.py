"""Fault injection over HTTP."""

import pytest
from starlette.testclient import TestClient

from raftpi.chaos import DrillPlan
from raftpi.errors import Refused
from tests.support.fake_cluster import FakeCluster


def test_a_drill_is_started_followed_and_ended(cluster: FakeCluster, http: TestClient) -> None:
    names = [kind["name"] for kind in http.get("/v1/drills").json()["catalogue"]]
    assert "kill-leader" in names
    assert http.delete("/v1/drills/current").status_code == 404
    started = http.post("/v1/drills", json={"drill": "partition", "sides": [[1, 2], [3]]})
    assert (started.status_code, started.json()["id"]) == (202, 3)
    assert cluster.drills.plans == [DrillPlan(drill="partition", sides=((1, 2), (3,)))]
    assert http.get("/v1/drills").json()["drills"] == [started.json()]
    assert http.get("/v1/drills/3").json()["state"] == started.json()
    assert http.delete("/v1/drills/current").status_code == 200
    assert cluster.drills.ended


def test_a_drill_that_cannot_end_early_says_so(cluster: FakeCluster, http: TestClient) -> None:
    http.post("/v1/drills", json={"drill": "kill", "watchdog": False})
    cluster.drills.failure = Refused("it cannot end early")
    refused = http.delete("/v1/drills/current")
    assert (refused.status_code, refused.json()["detail"]) == (409, "it cannot end early")


@pytest.mark.parametrize("name", ["4", "x", "3.png", "3%2F", "٣", "9" * 5000])
def test_an_unknown_drill_is_not_found(http: TestClient, name: str) -> None:
    http.post("/v1/drills", json={"drill": "kill"})
    assert http.get(f"/v1/drills/{name}").status_code == 404


def test_an_invalid_drill_is_rejected_and_so_is_a_forbidden_one(
    cluster: FakeCluster, http: TestClient
) -> None:
    assert http.post("/v1/drills", json={"drill": 5}).status_code == 400
    surrogate = http.post("/v1/drills", content=b'{"\\ud800": 1}')
    assert (surrogate.status_code, surrogate.json()["detail"]) == (400, "unknown option: ?")
    cluster.drills.failure = Refused("chaos.enabled is false")
    rejected = http.post("/v1/drills", json={"drill": "kill"})
    assert (rejected.status_code, rejected.json()["detail"]) == (409, "chaos.enabled is false")
