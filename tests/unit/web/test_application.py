"""The HTTP interface with a simulated cluster, and the files of the dashboard."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest
from starlette.applications import Starlette
from starlette.testclient import TestClient
from starlette.types import Message

from raftpi.command import Listing, Query
from raftpi.errors import RaftpiError, Refused, Timeout, Unavailable
from raftpi.web.application import make_application
from raftpi.web.dashboard_files import DIRECTORY, dashboard_routes
from raftpi.web.endpoint import CALL_COUNT
from tests.support.fake_cluster import FakeCluster
from tests.support.fake_feeds import make_status
from tests.unit.web.asgi import scope_of


def test_the_leader_is_returned_with_the_url_of_its_dashboard(
    cluster: FakeCluster, http: TestClient
) -> None:
    assert http.get("/client/leader").status_code == 503
    cluster.publish_healthy()
    found = http.get("/client/leader").json()
    assert found == {"leader": 1, "name": "pi1", "term": 4, "url": "http://pi1:8000"}


def test_a_text_command_writes_and_the_value_can_be_read(http: TestClient) -> None:
    done = http.post("/client/submit", json={"command": "SET mykey myvalue"})
    assert done.status_code == 200
    assert done.json()["outcome"] == "committed"
    expected = {"key": "mykey", "value": "myvalue", "revision": done.json()["revision"]}
    assert http.get("/client/read/mykey").json() == expected
    assert http.post("/client/submit", json={"command": "GET mykey"}).json() == expected
    assert http.get("/client/read/nothing").status_code == 404


@pytest.mark.parametrize(
    ("error", "status", "outcome"),
    [
        (Timeout("no answer"), 504, "unknown"),
        (Unavailable("no quorum"), 503, "failed"),
        (Refused("too large"), 400, "failed"),
    ],
)
def test_failed_and_unknown_are_distinguished(
    cluster: FakeCluster, http: TestClient, error: RaftpiError, status: int, outcome: str
) -> None:
    cluster.client.failure = error
    answer = http.post("/client/submit", json={"command": "SET a 1"})
    assert answer.status_code == status
    assert answer.headers["content-type"] == "application/problem+json"
    assert answer.json()["outcome"] == outcome
    assert answer.json()["detail"] == str(error)


def test_a_read_without_an_answer_has_failed(cluster: FakeCluster, http: TestClient) -> None:
    cluster.client.failure = Timeout("no answer")
    answer = http.get("/client/read/a")
    assert (answer.status_code, answer.json()["outcome"]) == (503, "failed")
    assert answer.headers["retry-after"] == "1"


def test_the_status_is_that_of_this_node_with_all_nodes_below(
    cluster: FakeCluster, http: TestClient
) -> None:
    cluster.publish_healthy()
    cluster.status_feeds.disconnected = {3}
    cluster.publish(make_status(1))
    document = http.get("/client/status").json()
    assert (document["id"], document["role"], document["term"]) == (1, "leader", 4)
    assert [(node["name"], node["role"]) for node in document["nodes"]] == [
        ("pi1", "leader"),
        ("pi2", "follower"),
        ("pi3", "offline"),
    ]


def test_the_cluster_is_ready_only_with_a_leader_and_a_quorum(
    cluster: FakeCluster, http: TestClient
) -> None:
    assert http.get("/healthz").status_code == 200
    assert http.get("/readyz").status_code == 503
    cluster.publish_healthy()
    assert http.get("/readyz").status_code == 200
    isolated = make_status(1, role="follower", leader=0, alive_count=1)
    cluster.status_feeds.disconnected = {2, 3}
    cluster.publish(isolated)
    assert http.get("/readyz").status_code == 503


def test_a_limited_number_of_requests_waits_for_the_cluster(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario() -> None:
        app, answers = make_application(cluster.gateway), asyncio.Event()
        queries: list[Query] = []
        responses: list[str] = []

        async def ask_slowly(query: Query) -> Listing:
            queries.append(query)
            await answers.wait()
            return Listing(items=(), more=False)

        async def request(path: str) -> None:
            async def send(message: Message) -> None:
                if message["type"] == "http.response.start":
                    responses.append(path)

            scope = scope_of("GET", path, {}, raw_path=path.encode(), query_string=b"")
            await app(scope, asyncio.Event().wait, send)  # type: ignore[arg-type]  # never called

        monkeypatch.setattr(cluster.client, "ask", ask_slowly)
        reads = [asyncio.create_task(request("/v1/kv/a")) for _ in range(CALL_COUNT + 5)]
        await asyncio.sleep(0.01)
        await request("/healthz")
        assert (len(queries), responses) == (CALL_COUNT, ["/healthz"])
        answers.set()
        await asyncio.gather(*reads)
        assert len(queries) == len(reads)

    asyncio.run(scenario())


def test_an_unchanged_file_is_not_sent_again(http: TestClient) -> None:
    page = http.get("/")
    assert page.headers["content-type"] == "text/html; charset=utf-8"
    again = http.get("/", headers={"If-None-Match": page.headers["etag"]})
    assert (again.status_code, again.content) == (304, b"")
    assert http.get("/static/page.html").content == page.content


def test_files_are_compressed_if_the_client_accepts_it(http: TestClient) -> None:
    path = "/static/vendor/uPlot.js"
    compressed, plain = (
        http.get(path, headers={"Accept-Encoding": e}) for e in ("gzip", "identity")
    )
    assert compressed.content == plain.content
    assert compressed.headers["content-encoding"] == "gzip"
    assert int(compressed.headers["content-length"]) < len(plain.content) // 2
    assert "content-encoding" not in plain.headers


def test_a_file_of_another_release_is_sent_although_time_and_size_are_the_same(
    tmp_path: Path,
) -> None:
    def install(text: str) -> None:
        (tmp_path / "page.html").write_text(text)
        os.utime(tmp_path / "page.html", (0, 0))

    with TestClient(Starlette(routes=dashboard_routes(tmp_path))) as http:
        install("one")
        first = http.get("/")
        assert first.headers["cache-control"] == "no-cache"
        install("two")
        since = {"If-Modified-Since": "Fri, 01 Jan 2100 00:00:00 GMT"}
        for headers in (since, {**since, "If-None-Match": first.headers["etag"]}):
            assert http.get("/", headers=headers).text == "two"


def test_each_kind_of_file_has_its_media_type(http: TestClient) -> None:
    found = {
        path.suffix: http.head(f"/static/{path.relative_to(DIRECTORY)}").headers["content-type"]
        for path in DIRECTORY.rglob("*.*")
    }
    assert found == {
        ".css": "text/css; charset=utf-8",
        ".html": "text/html; charset=utf-8",
        ".js": "text/javascript; charset=utf-8",
        ".svg": "image/svg+xml",
        ".LICENSE": "text/plain; charset=utf-8",
    }


@pytest.mark.parametrize(
    "name",
    [
        *("nothing.js", "", "vendor", "main.js/x", "main%00.js"),
        *("..%2fapplication.py", "%2fetc%2fpasswd"),
        pytest.param(f"{DIRECTORY}/main.js", id="absolute"),
        pytest.param("x" * 300, id="too long"),
    ],
)
def test_only_files_of_the_dashboard_can_be_read(http: TestClient, name: str) -> None:
    assert http.get(f"/static/{name}").status_code == 404


def test_the_application_can_be_imported_where_there_is_only_starlette_and_msgpack() -> None:
    code = """if True:
        import sys
        for name in "zmq uvicorn prometheus_client opentelemetry resource pwd grp".split():
            sys.modules[name] = None
        import raftpi.web.application
    """
    subprocess.run([sys.executable, "-c", code], check=True)
