"""Keys, values and conditional writes over HTTP, with the real state machine."""

import json
from typing import Any

import pytest
from starlette.testclient import TestClient

from raftpi.client import Committed
from raftpi.command import Operation, Put
from raftpi.errors import Timeout
from tests.support.fake_cluster import FakeCluster


def test_a_value_keeps_all_its_bytes(http: TestClient) -> None:
    photo = bytes(range(256))
    written = http.put("/v1/kv/a%2Fphoto%ff", content=photo)
    assert written.status_code == 200
    assert written.headers["etag"] == f'"{written.json()["revision"]}"'
    read = http.get("/v1/kv/a/photo%ff")
    assert (read.content, read.headers["etag"]) == (photo, written.headers["etag"])
    again = http.get("/v1/kv/a/photo%ff", headers={"If-None-Match": read.headers["etag"]})
    assert (again.status_code, again.content) == (304, b"")
    assert http.get("/v1/kv/a/photo%ff", headers={"If-Match": '"1"'}).status_code == 412
    entry = http.get("/client/read/a/photo%FF").json()
    assert entry["key"] is None
    assert entry["key_base64"] == "YS9waG90b/8="


@pytest.mark.parametrize(
    "path", ["/v1/kv/a/b%0Ac%0A", "/v1%2Fkv/a/b%0Ac%0A", "/v1%2fkv%2Fa%2Fb%0ac%0a"]
)
def test_a_path_can_be_encoded_in_different_ways(http: TestClient, path: str) -> None:
    assert http.put(path, content=b"v").status_code == 200
    [item] = http.get("/v1/kv").json()["items"]
    assert item["key"] == "a/b\nc\n"
    assert http.get(path).content == b"v"


def test_a_conditional_write_needs_the_right_revision(http: TestClient) -> None:
    absent = {"If-None-Match": "*"}
    first = http.put("/v1/kv/k", content=b"a", headers=absent)
    assert first.status_code == 200
    rejected = http.put("/v1/kv/k", content=b"b", headers=absent)
    assert rejected.status_code == 412
    assert rejected.json()["outcome"] == "failed"
    assert rejected.headers["etag"] == first.headers["etag"]
    # The same value with another revision does not fulfil the condition.
    second = http.put("/v1/kv/k", content=b"a")
    stale = {"If-Match": first.headers["etag"]}
    assert http.put("/v1/kv/k", content=b"b", headers=stale).status_code == 412
    assert http.delete("/v1/kv/k", headers=stale).status_code == 412
    assert http.put("/v1/kv/k", content=b"b", headers=stale | absent).status_code == 412
    fresh = {"If-Match": second.headers["etag"]}
    assert http.delete("/v1/kv/k", headers=fresh).status_code == 200
    assert http.delete("/v1/kv/k").status_code == 404
    assert http.get("/v1/kv/k").status_code == 404


@pytest.mark.parametrize(
    ("headers", "absent", "present"),
    [
        ({"If-Match": "*"}, 412, 200),
        ({"If-Match": '"11"'}, 412, 200),
        ({"If-Match": '"5", "11"'}, 412, 200),
        ({"If-Match": '"5"'}, 412, 412),
        ({"If-Match": 'W/"11"'}, 412, 412),
        ({"If-Match": "11"}, 412, 412),
        ({"If-Match": '"0"'}, 412, 412),
        ({"If-Match": ""}, 412, 412),
        ({"If-None-Match": "*"}, 200, 412),
        ({"If-None-Match": 'W/"11"'}, 200, 412),
        ({"If-None-Match": '"5", "6"'}, 200, 200),
        ({"If-Match": "*", "If-None-Match": '"5"'}, 412, 200),
        ({"If-Match": '"11"', "If-None-Match": "*"}, 412, 412),
    ],
)
def test_conditions_follow_rfc_9110(
    http: TestClient, headers: dict[str, str], absent: int, present: int
) -> None:
    assert http.put("/v1/kv/k", content=b"first").headers["etag"] == '"11"'
    assert http.put("/v1/kv/absent", content=b"v", headers=headers).status_code == absent
    assert http.put("/v1/kv/k", content=b"v", headers=headers).status_code == present
    changed = http.get("/v1/kv/k").content == b"v"
    assert changed == (present == 200)


def test_the_condition_is_checked_again_after_another_write(
    cluster: FakeCluster, http: TestClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.client.write(Put(key=b"k", value=b"old"))
    submit = cluster.client.submit

    async def submit_after_another_write(operation: Operation) -> Committed:
        monkeypatch.setattr(cluster.client, "submit", submit)
        cluster.client.write(Put(key=b"k", value=b"of another writer"))
        return await submit(operation)

    monkeypatch.setattr(cluster.client, "submit", submit_after_another_write)
    written = http.put("/v1/kv/k", content=b"v", headers={"If-Match": "*"})
    assert written.status_code == 200
    monkeypatch.setattr(cluster.client, "submit", submit_after_another_write)
    stale = http.delete("/v1/kv/k", headers={"If-Match": written.headers["etag"]})
    assert stale.status_code == 412


def test_a_write_without_an_answer_is_unknown(cluster: FakeCluster, http: TestClient) -> None:
    cluster.client.failure = Timeout("outcome unknown")
    answer = http.put("/v1/kv/k", content=b"v")
    assert (answer.status_code, answer.json()["outcome"]) == (504, "unknown")
    # The condition needs a read first. If that fails, nothing was written.
    cluster.client.failure = Timeout("no answer")
    answer = http.put("/v1/kv/k", content=b"v", headers={"If-Match": "*"})
    assert (answer.status_code, answer.json()["outcome"]) == (503, "failed")


def test_a_page_marks_the_keys_that_expire(http: TestClient) -> None:
    http.put("/v1/kv/door/guest?ttl=1h", content="1234")
    http.put("/v1/kv/door/owner", content="4711")
    for page in http.get("/v1/kv"), http.post("/client/submit", json={"op": "list"}):
        marks = {item["key"]: item.get("leased") for item in page.json()["items"]}
        assert marks == {"door/guest": True, "door/owner": None}


def test_entries_are_returned_in_pages(cluster: FakeCluster, http: TestClient) -> None:
    for number in range(1001):
        cluster.client.write(Put(key=b"k%04d" % number, value=b"v"))
    page = http.get("/v1/kv", params={"prefix": "k"}).json()
    assert (len(page["items"]), page["more"]) == (1000, True)
    rest = http.get("/v1/kv", params={"prefix": "k", "after": page["items"][-1]["key"]}).json()
    assert ([item["key"] for item in rest["items"]], rest["more"]) == (["k1000"], False)


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"SET a 1",
        b"[]",
        b'{"command": 1}',
        b'{"command": "FROB a"}',
        b'{"command": "SET a"}',
        b'{"command": "SET a \\ud800"}',
        b"[" * 100_000,
    ],
)
def test_an_invalid_text_command_fails(http: TestClient, body: bytes) -> None:
    answer = http.post("/client/submit", content=body)
    assert (answer.status_code, answer.json()["outcome"]) == (400, "failed")


def test_a_json_command_needs_no_quotes(http: TestClient) -> None:
    def run(**command: object) -> dict[str, Any]:
        answer = http.post("/client/submit", json=command)
        assert answer.status_code == 200, answer.json()
        return dict(answer.json())

    key = 'it\'s "a\\b" \n'
    assert run(op="set", key=key, value="")["changed"]
    assert run(op="get", key=key)["value"] == ""
    assert run(op="cas", key=key, old="", new="x")["changed"]
    assert run(op="set", key_base64="/w==", value_base64="gA==")["changed"]
    assert run(op="get", key_base64="/w==")["value_base64"] == "gA=="
    assert [item["value"] for item in run(op="list")["items"]] == ["x", None]
    listed = run(op="list", prefix="it")
    assert (listed["items"][0]["key"], listed["prefix"]) == (key, "it")
    assert run(op="list", after=key)["items"][0]["key_base64"] == "/w=="
    assert run(op="del", key=key)["changed"]
    assert run(op="cas", key="--absent", old=None, new="--absent")["changed"]


@pytest.mark.parametrize(
    ("command", "detail"),
    [
        ({"op": "frob"}, "op must be one of set, get, del, cas, list"),
        ({"op": "set", "key": "a"}, "needs value as text, or value_base64"),
        ({"op": "set", "key": "a", "value": 1}, "needs value as text"),
        ({"op": "cas", "key": "a", "new": "b"}, "needs old as text"),
        ({"op": "set", "key": "a", "value": "b", "revision": 5}, "but not revision"),
        ({"op": "get", "key": "a", "key_base64": "YQ=="}, "needs key as text"),
        ({"op": "get", "key_base64": "YQ"}, "key: Incorrect padding"),
        ({"op": "get", "key": "\ud800"}, "key: "),
        ({"op": "get", "key": ""}, "key"),
    ],
)
def test_an_invalid_json_command_names_the_field(
    http: TestClient, command: dict[str, object], detail: str
) -> None:
    answer = http.post("/client/submit", content=json.dumps(command))
    assert (answer.status_code, answer.json()["outcome"]) == (400, "failed")
    assert detail in answer.json()["detail"]


def test_a_wrong_method_is_refused_with_the_right_ones(http):
    answer = http.post("/v1/kv/mode", content="eco")
    assert answer.status_code == 405
    assert answer.json()["detail"].endswith("takes DELETE, GET, HEAD, PUT, but not POST")


def test_a_command_that_changed_nothing_says_why(http: TestClient) -> None:
    def run(command: str) -> tuple[int, bool, str | None]:
        answer = http.post("/client/submit", json={"command": command})
        document = answer.json()
        return answer.status_code, document["changed"], document.get("detail")

    assert run("DEL a") == (200, False, "there is no such key")
    assert run("CAS a 1 2") == (200, False, "not swapped: there is no such key")
    assert run("SET a 2") == (200, True, None)
    assert run("CAS a 1 2") == (200, False, "not swapped: the key has another value")
    assert run("CAS a --absent 2") == (200, False, "not swapped: the key exists already")
    assert run("CAS a 2 3") == (200, True, None)
