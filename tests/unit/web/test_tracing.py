"""OpenTelemetry traces of the gateway, with a real cluster."""

import asyncio
import os
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from raftpi.client import AsyncClient
from raftpi.command import Put
from raftpi.errors import ConfigurationError
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.web import tracing
from raftpi.web.tracing import Tracing, note_write, with_traces
from tests.integration.cluster.waiting import wait_until_whole

TRACE_ID, PARENT_ID = 0x4BF92F3577B34DA6A3CE929D0E0E4736, 0x00F067AA0BA902B7
TRACEPARENT = f"00-{TRACE_ID:032x}-{PARENT_ID:016x}-01"
STEPS = {"received", "synced", "committed", "applied"}


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[LocalCluster]:
    """Yield a running cluster of three nodes."""
    cluster = LocalCluster.create(tmp_path / "cluster", nodes=3)
    try:
        cluster.start()
        wait_until_whole(cluster)
        yield cluster
    finally:
        for node in cluster.nodes:
            cluster.kill(node.id)


def writing(client: AsyncClient) -> ASGIApp:
    """Return an application that writes a key, as the gateway does."""

    async def app(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["path"] != "/healthz":
            committed = await client.submit(Put(key=b"k", value=b"v"))
            note_write(committed.index, committed.voter_count)
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b""})

    return app


async def failing(_scope: Scope, _receive: Receive, send: Send) -> None:
    await send({"type": "http.response.start", "status": 503, "headers": []})


async def ask(app: ASGIApp, path: str, headers: Mapping[str, str] | None = None) -> None:
    """Send one request to `app` and wait for its end."""
    scope = {
        "type": "http",
        "method": "PUT",
        "path": path,
        "scheme": "http",
        "headers": [(name.encode(), text.encode()) for name, text in (headers or {}).items()],
    }

    async def receive() -> Message:
        return {"type": "http.request", "body": b"", "more_body": False}

    async def send(_message: Message) -> None:
        """Ignore the response."""

    await app(scope, receive, send)


def provider_into(exporter: InMemorySpanExporter) -> TracerProvider:
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    return provider


def parent_of(span: ReadableSpan) -> int:
    return span.parent.span_id if span.parent is not None else 0


def id_of(span: ReadableSpan) -> int:
    assert span.context is not None
    return span.context.span_id


def test_the_trace_of_a_write_has_the_steps_of_all_nodes(cluster: LocalCluster) -> None:
    exporter = InMemorySpanExporter()

    async def write() -> None:
        async with AsyncClient(cluster.endpoints()) as client:
            await client.put("before", "the connections exist")
            app = Tracing(writing(client), client, provider_into(exporter))
            await ask(app, "/v1/kv/temperature", {"traceparent": TRACEPARENT})
            async with asyncio.timeout(20):
                while len(exporter.get_finished_spans()) < 16:  # not yet those of all nodes
                    await asyncio.sleep(0.01)

    asyncio.run(write())
    spans = exporter.get_finished_spans()
    assert {span.context.trace_id for span in spans if span.context} == {TRACE_ID}
    [request] = [span for span in spans if parent_of(span) == PARENT_ID]
    assert request.name == "PUT /v1/kv"
    assert request.attributes is not None
    assert request.attributes["http.response.status_code"] == 200
    nodes = [span for span in spans if parent_of(span) == id_of(request)]
    assert sorted(node.name for node in nodes) == ["pi1", "pi2", "pi3"]
    steps = {
        node.name: {span.name: span for span in spans if parent_of(span) == id_of(node)}
        for node in nodes
    }
    for node in nodes:
        assert_in_order(node, steps[node.name])
    [leader] = [node for node in nodes if attribute(node, "raftpi.leads")]
    for node in nodes:
        doubt_ns = 1000 * sum(attribute(one, "raftpi.doubt_us") for one in (node, leader))
        for name in ("received", "committed"):
            first, then = steps[leader.name][name], steps[node.name][name]
            assert (first.end_time or 0) <= (then.end_time or 0) + doubt_ns


def assert_in_order(node: ReadableSpan, steps: Mapping[str, ReadableSpan]) -> None:
    """Check that each step ends after its start, and starts after the node received the write."""
    assert set(steps) == STEPS
    for step in steps.values():
        assert (node.start_time or 0) <= (step.start_time or 0) <= (step.end_time or 0)
        assert (step.end_time or 0) <= (node.end_time or 0)
        assert step is steps["received"] or (step.start_time or 0) >= (
            steps["received"].end_time or 0
        )
    assert steps["applied"].start_time == steps["committed"].end_time


def attribute(span: ReadableSpan, name: str) -> int:
    value = (span.attributes or {})[name]
    assert isinstance(value, int)
    return value


def test_a_request_without_a_write_is_one_span_and_a_failure_is_an_error() -> None:
    exporter = InMemorySpanExporter()
    client = AsyncClient("127.0.0.1:1")
    asyncio.run(ask(Tracing(writing(client), client, provider_into(exporter)), "/healthz"))
    asyncio.run(ask(Tracing(failing, client, provider_into(exporter)), "/v1/kv/k"))
    succeeded, failed = exporter.get_finished_spans()
    assert (succeeded.name, succeeded.parent, succeeded.status.is_ok) == (
        "PUT /healthz",
        None,
        True,
    )
    assert not failed.status.is_ok


def test_for_a_write_that_is_not_sampled_no_node_is_asked(cluster: LocalCluster) -> None:
    async def write() -> None:
        async with AsyncClient(cluster.endpoints()) as client:
            provider = TracerProvider(ALWAYS_OFF, shutdown_on_exit=False)
            await ask(Tracing(writing(client), client, provider), "/v1/kv/k")
            assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(write())


def test_the_gateway_ends_although_the_collector_hangs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(tracing, "SHUTDOWN_S", 0.01)
    answered = threading.Event()
    provider = TracerProvider(shutdown_on_exit=False)
    monkeypatch.setattr(provider, "shutdown", answered.wait)
    sent: list[Message] = []

    async def ending(_scope: Scope, _receive: Receive, send: Send) -> None:
        await send({"type": "lifespan.shutdown.complete"})

    async def receive() -> Message:
        return {"type": "lifespan.shutdown"}

    async def send(message: Message) -> None:
        sent.append(message)

    client = AsyncClient("127.0.0.1:1")
    asyncio.run(Tracing(ending, client, provider)({"type": "lifespan"}, receive, send))
    assert sent == [{"type": "lifespan.shutdown.complete"}]
    answered.set()


@pytest.mark.parametrize("exporter", ["", "none"])
def test_tracing_is_off_by_default(exporter: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OTEL_TRACES_EXPORTER", exporter)
    assert with_traces(failing, AsyncClient("127.0.0.1:1"), "pi1") is failing


def test_an_unknown_exporter_and_missing_packages_are_reported(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    client = AsyncClient("127.0.0.1:1")
    monkeypatch.setenv("OTEL_TRACES_EXPORTER", "zipkin")
    with pytest.raises(ConfigurationError, match="OTEL_TRACES_EXPORTER=zipkin"):
        with_traces(failing, client, "pi1")
    monkeypatch.setenv("OTEL_TRACES_EXPORTER", "otlp")
    monkeypatch.setitem(sys.modules, "opentelemetry.sdk.resources", None)
    with pytest.raises(ConfigurationError, match=r"'\.\[demo,otel\]'"):
        with_traces(failing, client, "pi1")


def test_without_tracing_opentelemetry_is_not_imported() -> None:
    code = """if True:
        import sys
        from raftpi.client import AsyncClient
        from raftpi.web.tracing import note_write, with_traces
        with_traces(None, AsyncClient("127.0.0.1:1"), "pi1")
        print([name for name in sys.modules if name.startswith("opentelemetry")])
    """
    environment = {name: text for name, text in os.environ.items() if name[:5] != "OTEL_"}
    found = subprocess.run(
        [sys.executable, "-c", code], env=environment, capture_output=True, text=True, check=True
    )
    assert found.stdout == "[]\n"
