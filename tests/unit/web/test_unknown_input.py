"""A condition or another parameter takes effect or is refused, on every route."""

import re

import pytest

from raftpi.web.application import ENDPOINTS

WRITES = [(one.method, one.path) for one in ENDPOINTS if one.method != "GET"]
MONITORED = ["/healthz", "/healthz/cluster", "/readyz", "/readyz/node", "/metrics"]
READS = [one.path for one in ENDPOINTS if one.method == "GET" and one.path not in MONITORED]


@pytest.mark.parametrize(("method", "path"), WRITES)
def test_no_route_ignores_a_condition(http, method, path) -> None:
    http.put("/v1/kv/1", content="old")
    body = {"command": "DEL 1"} if method == "POST" else None
    names = ("revision", "Revision", "cas", "prevValue", "if_match", "tll")
    conditions = [("params", name, "5") for name in names]
    conditions += [("headers", "If-Match", '"5"'), ("headers", "If-None-Match", "*")]
    conditions += [("headers", "If-Unmodified-Since", "Sat, 29 Oct 1994 19:43:31 GMT")]
    conditions += [("headers", "Raftpi-Revision", "5")]
    for place, name, value in conditions:
        url = re.sub(r"{\w+}", "1", path)
        answer = http.request(method, url, json=body, **{place: {name: value}})
        if path == "/v1/kv/{key}" and name in ("revision", "If-Match", "If-None-Match"):
            assert answer.status_code == 412
        else:
            assert answer.status_code == 400
            assert f"`{name}`" in answer.json()["detail"]
    assert http.get("/v1/kv/1").text == "old"


@pytest.mark.parametrize("url", ["/v1/kv/k?revision=", "/v1/kv/k?ttl=5s&revision="])
def test_the_revision_in_the_query_means_the_same_as_in_python(http, url) -> None:
    revision = http.put(f"{url}0").json()["revision"]
    for wrong, status in ("0", 412), ("5", 412), ("", 400), (f"5&revision={revision}", 400):
        assert http.put(url + wrong).status_code == status
    assert http.put(f"{url}{revision}", headers={"If-Match": '"5"'}).status_code == 412
    revision = http.put(f"{url}{revision}").json()["revision"]
    assert http.delete(f"/v1/kv/k?revision={revision}").status_code == 200


def test_each_line_of_a_header_counts(http) -> None:
    lines = [("If-None-Match", tag) for tag in ('"5"', http.put("/v1/kv/k").headers["etag"])]
    assert http.put("/v1/kv/k", headers=lines).status_code == 412


def test_a_typo_stores_nothing_and_names_the_parameters(http) -> None:
    refused = http.put("/v1/kv/k?tll=60s", content="v").json()
    said = "there is no parameter `tll`; this request has only revision, ttl, ttl_s, lease"
    assert (refused["status"], refused["outcome"], refused["detail"]) == (400, "failed", said)
    assert http.get("/v1/kv/k").status_code == 404


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("/client/submit", {"command": "SET k v"}),
        ("/v1/leases", {"ttl_s": 5}),
        ("/v1/transfer", {}),
        ("/v1/nodes/1/identify", {}),
    ],
)
def test_the_body_of_a_write_has_no_unknown_field(http, path, body) -> None:
    refused = http.post(path, json=body | {"nod": 2})
    assert (refused.status_code, "'nod' does not belong" in refused.text) == (400, True)
    assert http.post(path, json=body).status_code == 200


@pytest.mark.parametrize("path", READS)
def test_a_read_refuses_an_unknown_parameter(http, path) -> None:
    url = re.sub(r"{\w+}", "1", path)
    refused = http.get(f"{url}?prefx=room/")
    assert refused.status_code == 400
    assert refused.json()["detail"].startswith("there is no parameter `prefx`; this request has ")
    assert http.head(f"{url}?prefx=room/").status_code == 400
    assert "400" in http.get("/openapi.json").json()["paths"][path]["get"]["responses"]


@pytest.mark.parametrize(
    ("url", "said"),
    [
        ("/v1/watch?revision=5", "`revision`; this request has only prefix, after, stale"),
        ("/v1/kv?prefix=room/&prefix=", "`prefix` is given twice"),
        ("/v1/kv/k?wait=true", "`wait` needs `after`"),
        ("/v1/locks/k?wait=5s", "`wait` needs `after`"),
    ],
)
def test_a_read_does_not_answer_another_question(http, url, said) -> None:
    refused = http.get(url)
    assert (refused.status_code, said in refused.json()["detail"]) == (400, True)
    assert refused.json()["outcome"] == "failed"


def test_a_list_does_not_ignore_a_prefix_in_the_wrong_place(http) -> None:
    for refused in (
        http.request("GET", "/v1/kv", data={"prefix": "room/"}),
        http.post("/client/submit?prefix=room/", json={"command": "LIST"}),
        http.post("/client/submit?prefix=room/", json={"op": "list"}),
        http.post("/client/submit", json={"command": "LIST", "prefix": "room/"}),
    ):
        assert (refused.status_code, "prefix" in refused.json()["detail"]) == (400, True)


def test_a_cache_buster_changes_nothing(http) -> None:
    for key in "door", "room/attic":
        assert http.put(f"/v1/kv/{key}?_=1", content="21").status_code == 200
    items = http.get("/v1/kv?prefix=room/&_=1799416800").json()["items"]
    assert [item["key"] for item in items] == ["room/attic"]


@pytest.mark.parametrize("path", MONITORED)
def test_a_monitor_may_add_its_own_parameters(http, path) -> None:
    assert http.get(f"{path}?uptime_kuma_cachebuster=x").status_code == http.get(path).status_code


@pytest.mark.parametrize("command", ["DEL", "DEL ''", 'DELETE ""'])
def test_no_text_command_deletes_all_keys(http, command) -> None:
    http.put("/v1/kv/k", content="old")
    assert http.post("/client/submit", json={"command": command}).status_code == 400
    assert http.get("/v1/kv/k").text == "old"


@pytest.mark.parametrize("form", ["json", "data"])
def test_a_delete_refuses_a_condition_in_its_body(http, form) -> None:
    http.put("/v1/kv/k", content="old")
    assert http.request("DELETE", "/v1/kv/k", **{form: {"revision": 99}}).status_code == 400
    assert http.request("DELETE", "/v1/kv/k", **{form: {}}).status_code == 200


@pytest.mark.parametrize(
    ("method", "path"),
    [(one.method, one.path) for one in ENDPOINTS if one.method != "GET" and one.body is None],
)
def test_a_write_without_a_body_refuses_a_field(http, method, path) -> None:
    refused = http.request(method, re.sub(r"{\w+}", "11", path), json={"ttl_s": 60})
    assert (refused.status_code, "`ttl_s` would have no effect" in refused.text) == (400, True)
