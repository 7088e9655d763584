"""Transactions, leases and locks over HTTP, with the real state machine."""

import re

import pytest
from starlette.testclient import TestClient

from raftpi.command import Delete, Put
from raftpi.coordination import EndLease, Transaction
from raftpi.errors import Refused, Timeout
from raftpi.kv.leases import unique_id
from raftpi.web import kv_api
from tests.support.fake_cluster import CLUSTER_ID, FakeCluster

# The id of a lease without keys that the first command of a test grants.
FIRST_LEASE = unique_id(CLUSTER_ID, 11)


def test_a_transaction_runs_all_operations_or_none(http: TestClient) -> None:
    operations = [{"op": "set", "key": "a", "value": "1"}, {"op": "set", "key": "b", "value": "1"}]
    body = {"conditions": [{"key": "a", "value": None}], "operations": operations}
    done = http.post("/v1/transaction", json=body)
    assert done.json() == {"outcome": "committed", "revision": 11, "count": 2}
    assert http.get("/v1/kv/b").headers["etag"] == '"11"'
    again = http.post("/v1/transaction", json=body)
    assert (again.status_code, again.json()["outcome"]) == (412, "failed")
    assert again.json()["detail"] == "conditions[0] does not hold"
    everything = {"op": "del", "prefix": "", "allow_empty": True}
    removed = http.post("/v1/transaction", json={"operations": [everything]})
    assert removed.json()["count"] == 2
    assert http.get("/v1/kv").json()["items"] == []


@pytest.mark.parametrize(
    ("body", "detail"),
    [
        ({"operations": [{"op": "get", "key": "a"}]}, "operations[0]: op must be set or del"),
        ({"conditions": [{"key": "", "value": "1"}]}, "the key is empty"),
        ({"operations": [{"op": "del", "prefix": ""}]}, "operations[0]: an empty prefix would"),
        ({"operations": [{"op": "del", "prefix_base64": ""}]}, "an empty prefix would"),
        ({"operations": [{"op": "del", "prefix": "", "allow_empty": "false"}]}, "true or false"),
        ({"lease": 1, "ttl_s": 1}, "not both"),
        ({"lease": 0}, "must be the id of a lease"),
        ({"operations": [{"op": "del", "key": "a"}] * 1001}, "at most 1000"),
    ],
)
def test_a_wrong_transaction_is_explained(
    http: TestClient, body: dict[str, object], detail: str
) -> None:
    refused = http.post("/v1/transaction", json=body)
    assert (refused.status_code, refused.json()["outcome"]) == (400, "failed")
    assert detail in refused.json()["detail"]


def test_everything_that_writes_to_the_log_is_traced(
    cluster: FakeCluster, http: TestClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    traced: list[tuple[int, int]] = []
    monkeypatch.setattr(kv_api, "note_write", lambda *write: traced.append(write))
    cluster.publish_healthy()
    assert http.put("/v1/kv/a", content=b"1").status_code == 200
    lease = http.post("/v1/leases", json={"ttl_s": 10}).json()["lease"]
    assert http.post("/v1/locks/door", json={"lease": lease}).status_code == 200
    assert http.post(f"/v1/leases/{lease}/renew").status_code == 200
    assert traced == [(11, 3), (12, 3), (13, 3)]


def test_a_key_with_a_time_to_live(cluster: FakeCluster, http: TestClient) -> None:
    written = http.put("/v1/kv/sensor?ttl=10s", content=b"21.5")
    assert written.json() == {
        "outcome": "committed",
        "revision": 11,
        "count": 1,
        "lease": 11,
        "ttl_s": 10,
    }
    assert written.headers["etag"] == '"11"'
    # The cluster allows no shorter time.
    assert http.put("/v1/kv/sensor?ttl=1ms", content=b"21.5").json()["ttl_s"] == 1.5
    cluster.client.run(EndLease(lease=12))
    assert http.get("/v1/kv/sensor").status_code == 404


def test_a_time_to_live_with_conditions(http: TestClient) -> None:
    absent = {"If-None-Match": "*"}
    assert http.put("/v1/kv/leader?ttl=5s", content=b"pi1", headers=absent).status_code == 200
    taken = http.put("/v1/kv/leader?ttl=5s", content=b"pi2", headers=absent)
    assert (taken.status_code, taken.headers["etag"]) == (412, '"11"')
    mine = {"If-Match": '"11"'}
    assert http.put("/v1/kv/leader?ttl=5s", content=b"pi1", headers=mine).status_code == 200


SET_K = {"operations": [{"op": "set", "key": "k", "value": "v"}]}
WRITES = pytest.mark.parametrize(
    ("method", "path"), [("PUT", "/v1/kv/k"), ("POST", "/v1/transaction")]
)


@WRITES
@pytest.mark.parametrize("query", ["ttl_s=2.5", "ttl_s=25e-1", "ttl=2500ms", "ttl=2.5s&ttl_s=2.5"])
def test_the_query_gives_a_time_to_live(cluster, http, method, path, query):
    written = http.request(method, f"{path}?{query}", json=SET_K).json()
    assert written["ttl_s"] == 2.5
    cluster.client.run(EndLease(lease=written["lease"]))
    assert http.get("/v1/kv/k").status_code == 404


@WRITES
def test_the_query_gives_a_lease(cluster, http, method, path):
    lease = http.post("/v1/leases?ttl_s=10").json()["lease"]
    assert http.request(method, f"{path}?lease={lease}", json=SET_K).status_code == 200
    assert http.post(f"/v1/locks/door?lease={lease}").json()["token"]
    cluster.client.run(EndLease(lease=lease))
    assert http.request(method, f"{path}?lease={lease}", json=SET_K).status_code == 404
    assert http.get("/v1/kv/k").status_code == 404


@WRITES
def test_a_wrong_time_to_live_or_lease_is_refused(http, method, path):
    assert http.post("/v1/leases", json={"ttl_s": 10}).json()["lease"] == FIRST_LEASE
    for query in (
        *(
            f"{name}={text}"
            for name in ("ttl", "ttl_s", "lease")
            for text in ("", "0", "0s", "-1", "soon", "NaN", "inf", "1e999", "9" * 5000)
        ),
        *("lease=1.5", "ttl=5s&ttl_s=6", "ttl=5s&lease={FIRST_LEASE}", "ttl_s=5&lease=11"),
        *("ttl_ms=5000", "TTL=5s", "tll=60s", "ttl=5s&ttl=6s"),
    ):
        refused = http.request(method, f"{path}?{query}", json=SET_K)
        assert (refused.status_code, refused.json()["outcome"]) == (400, "failed"), query
    assert http.get("/v1/kv/k").status_code == 404
    assert http.request(method, path, json=SET_K).status_code == 200


@pytest.mark.parametrize(
    "ttl", ["30d", "3600s", "1.5s", "8760h", "10", "1.5 h", "1min 30s", "soon", "-1s", "5w", "1s 5"]
)
def test_the_pattern_of_a_time_to_live_allows_what_the_gateway_accepts(http, ttl):
    parameters = http.get("/openapi.json").json()["paths"]["/v1/leases"]["post"]["parameters"]
    [pattern] = [one["schema"]["pattern"] for one in parameters if one["name"] == "ttl"]
    is_accepted = http.post("/v1/leases", params={"ttl": ttl}).status_code == 200
    assert bool(re.search(pattern, ttl)) == is_accepted


def test_the_query_must_not_contradict_the_body(http):
    assert http.post("/v1/leases?ttl_s=5", json={"ttl_s": 10}).status_code == 400
    assert http.post("/v1/leases?ttl=10s", json={"ttl_s": 10}).status_code == 200


def test_a_text_command_does_not_pretend_that_its_key_expires(http):
    for command in ("SET k v", "CAS k u v"):
        for name in ("ttl", "ttl_s", "lease", "ttl_ms", "TTL", "expire"):
            in_query = http.post(f"/client/submit?{name}=5", json={"command": command})
            in_body = http.post("/client/submit", json={"command": command, name: 5})
            assert (in_query.status_code, in_body.status_code) == (400, 400), name
    assert http.get("/v1/kv/k").status_code == 404
    without = {"command": "SET k v"}
    assert http.post("/client/submit", json=without).status_code == 200


def test_a_time_to_live_together_with_a_lease_is_refused(cluster, http):
    assert http.post("/v1/leases?ttl=5s").json()["lease"] == FIRST_LEASE
    for path in ("/v1/leases", "/v1/locks/door"):
        assert http.post(f"{path}?ttl=5s&lease={FIRST_LEASE}").status_code == 400
        assert http.post(f"{path}?ttl_s=5", json={"lease": FIRST_LEASE}).status_code == 400
    assert cluster.client.index == 11


def test_the_description_promises_all_fields_of_a_grant(http: TestClient) -> None:
    operation = http.get("/openapi.json").json()["paths"]["/v1/leases"]["post"]
    schema = operation["responses"]["200"]["content"]["application/json"]["schema"]
    granted = http.post("/v1/leases", json={"ttl_s": 10}).json()
    assert set(schema["required"]) == set(granted) >= {"lease", "ttl_s"}


def test_a_lease_is_granted_renewed_and_ended(cluster: FakeCluster, http: TestClient) -> None:
    granted = http.post("/v1/leases", json={"ttl_s": 10}).json()
    assert (granted["lease"], granted["ttl_s"]) == (FIRST_LEASE, 10)
    key = {
        "operations": [{"op": "set", "key": "boards/pi1", "value": "here"}],
        "lease": FIRST_LEASE,
    }
    assert http.post("/v1/transaction", json=key).status_code == 200
    assert http.post(f"/v1/leases/{FIRST_LEASE}/renew").json() == {"outcome": "renewed"}
    assert cluster.client.renewed == [FIRST_LEASE]
    assert http.post(f"/v1/leases/{FIRST_LEASE}/expire").json() == {
        "outcome": "committed",
        "left_s": 2.5,
    }
    assert http.delete(f"/v1/leases/{FIRST_LEASE}").json()["count"] == 1
    assert http.get("/v1/kv/boards/pi1").status_code == 404
    for gone in (
        http.post(f"/v1/leases/{FIRST_LEASE}/renew"),
        http.post(f"/v1/leases/{FIRST_LEASE}/expire"),
        http.delete(f"/v1/leases/{FIRST_LEASE}"),
        http.post("/v1/locks/heater", json={"lease": FIRST_LEASE}),
        http.post("/v1/transaction", json=key),
        http.post("/v1/leases/x/renew"),
        http.delete("/v1/leases/0"),
    ):
        assert (gone.status_code, gone.json()["outcome"]) == (404, "failed")


def test_a_renewal_without_an_answer_is_no_loss(cluster: FakeCluster, http: TestClient) -> None:
    cluster.client.failure = Timeout("no answer")
    assert http.post(f"/v1/leases/{FIRST_LEASE}/renew").status_code == 504


def test_a_lock_goes_to_the_next_lease(http: TestClient) -> None:
    first, second = (http.post("/v1/leases", json={"ttl_s": 10}).json()["lease"] for _ in range(2))
    path = "/v1/locks/green%2Fheater"
    assert http.get(path).json()["token"] is None
    held = http.post(path, json={"lease": first, "value": "pi1"}).json()
    assert held == {"outcome": "committed", "request": 13, "token": 13}
    waiting = http.post(path, json={"lease": second, "value": "pi2"}).json()
    assert (waiting["request"], waiting["token"]) == (14, None)
    [state] = http.get("/v1/locks?prefix=green/").json()["items"]
    assert (state["name"], state["value"], state["waiting"]) == ("green/heater", "pi1", 1)
    assert http.get("/v1/locks?prefix=other").json() == {"items": []}
    assert http.delete(f"{path}?lease={first}&request=13").status_code == 200
    changed = http.get(f"{path}?after={held['request']}")
    assert changed.json() == {
        "name": "green/heater",
        "revision": 15,
        "token": 15,
        "lease": second,
        "request": 14,
        "value": "pi2",
        "waiting": 0,
    }
    assert changed.headers["raftpi-revision"] == "15"
    assert http.delete(path).status_code == 400
    repeated = http.post(path, json={"lease": second})
    assert (repeated.status_code, repeated.json()["outcome"]) == (400, "failed")


def test_an_old_cluster_says_what_to_do(cluster: FakeCluster, http: TestClient) -> None:
    advice = "pi3 runs an older release: upgrade it, then run `raftpi upgrade finish`"
    cluster.client.failure = Refused(advice)
    refused = http.post("/v1/leases", json={"ttl_s": 10})
    assert (refused.status_code, refused.json()["detail"]) == (400, advice)


@pytest.mark.parametrize(
    ("body", "detail"),
    [
        (b"", "the body is not JSON: it is empty"),
        (b'{"conditions": [], "conditions": []}', "the field 'conditions' is given twice"),
        (b'{"conditions": [],\n  x}', "the body, line 2: no JSON: "),
        (b"[" * 5000 + b"]" * 5000, "nested more than 100 levels"),
    ],
    ids=["empty", "twice", "syntax", "deep"],
)
def test_a_body_that_may_be_misread_is_refused(http: TestClient, body: bytes, detail: str) -> None:
    refused = http.post("/v1/transaction", content=body)
    assert (refused.status_code, refused.json()["outcome"]) == (400, "failed")
    assert detail in refused.json()["detail"]


def test_the_time_to_live_of_expiring_lasting_and_missing_keys(http: TestClient) -> None:
    http.put("/v1/kv/room/a?ttl=60s", content=b"1")
    expiring = {"key": "room/a", "ttl_s": 60, "left_s": 15, "lease": 11}
    assert http.get("/v1/ttl/room/a").json() == expiring
    http.put("/v1/kv/room/a", content=b"1")
    lasting = {"key": "room/a", "ttl_s": None, "left_s": None, "lease": None}
    assert http.get("/v1/ttl/room/a").json() == lasting
    assert http.get("/v1/ttl/room").status_code == 404
    assert http.get("/v1/ttl/").status_code == 400


@pytest.mark.parametrize(("first", "lease"), [("?ttl=60s", 11), ("", None)])
def test_a_conditional_write_can_keep_the_lease(http: TestClient, first, lease) -> None:
    http.put(f"/v1/kv/a{first}", content=b"1")
    saved = http.put("/v1/kv/a?lease=keep", content=b"2", headers={"If-Match": '"11"'})
    assert (saved.json()["revision"], saved.headers["etag"]) == (12, '"12"')
    late = http.put("/v1/kv/a?lease=keep&revision=11", content=b"3")
    assert (late.status_code, late.headers["etag"]) == (412, '"12"')
    assert (http.get("/v1/kv/a").text, http.get("/v1/ttl/a").json()["lease"]) == ("2", lease)


@pytest.mark.parametrize(("condition", "status"), [("&revision=11", 412), ("", 200)])
def test_the_kept_lease_may_end_during_the_write(
    http: TestClient, cluster: FakeCluster, condition: str, status: int
) -> None:
    http.put("/v1/kv/a?ttl=60s", content=b"1")
    read_ttl = cluster.client.ttl

    async def read_and_end(key):
        found = await read_ttl(key)
        cluster.client.run(EndLease(lease=11))
        return found

    cluster.client.ttl = read_and_end
    assert http.put(f"/v1/kv/a?lease=keep{condition}", content=b"2").status_code == status
    assert http.get("/v1/kv/a").status_code == (200 if status == 200 else 404)


def test_a_missing_key_has_no_lease_to_keep(http: TestClient, cluster: FakeCluster) -> None:
    lease = http.post("/v1/leases?ttl=60s").json()["lease"]
    read_ttl = cluster.client.ttl

    async def read_while_another_writer_has_the_key(key):
        cluster.client.run(Transaction(operations=(Put(key, "other"),), lease=lease))
        found = await read_ttl(key)
        cluster.client.run(Transaction(operations=(Delete(key),)))
        return found

    cluster.client.ttl = read_while_another_writer_has_the_key
    assert http.put("/v1/kv/a?lease=keep", content=b"2").status_code == 200
    http.delete(f"/v1/leases/{lease}")
    assert http.get("/v1/kv/a").text == "2"


@pytest.mark.parametrize("other", ["ttl=5s", "ttl_s=5", "lease=11"])
def test_a_kept_lease_allows_no_other_expiry(http: TestClient, other: str) -> None:
    assert http.put(f"/v1/kv/a?{other}&lease=keep", content=b"1").status_code == 400
    assert http.get("/v1/kv/a").status_code == 404
