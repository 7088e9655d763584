"""Traces HTTP requests with OpenTelemetry. A write also gets spans for the steps on each node.

The nodes themselves do not trace. They remember for about a second when they received, synced,
committed and applied an entry. After a write, the gateway asks them for these times and makes spans
of them.
"""

import asyncio
import threading
from collections.abc import Sequence
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from os import environ
from typing import TYPE_CHECKING

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from raftpi.client import AsyncClient
from raftpi.errors import ConfigurationError, RaftpiError
from raftpi.status import EntryTimes
from raftpi.system import clock
from raftpi.system.extras import install_advice
from raftpi.web.endpoint import NODE_READINESS

if TYPE_CHECKING:
    from opentelemetry.sdk.trace import Span, TracerProvider

EXPORTER = "OTEL_TRACES_EXPORTER"
ENDPOINTS = ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT")
# The pauses before each attempt to get the times of a write. Followers apply an entry only after
# the next AppendEntries message or heartbeat, so the first attempt may be too early for them.
PAUSES_S = (0.06, 0.2, 0.6, 1.2)
# For how many writes the nodes are asked at the same time. Others get only the request's span.
MAX_QUERIES = 8
# How long the gateway waits at its end for a collector that does not answer.
SHUTDOWN_S = 2.0


@dataclass(frozen=True, slots=True)
class TracedWrite:
    """A write of a traced request: its index in the log, and how many voters there are."""

    index: int
    voter_count: int


# The writes of the current request, or None if it is not traced.
_written: ContextVar[list[TracedWrite] | None] = ContextVar("written", default=None)


def note_write(index: int, voter_count: int) -> None:
    """Note a write of the current request."""
    written = _written.get()
    if written is not None:
        written.append(TracedWrite(index, voter_count))


def with_traces(app: ASGIApp, client: AsyncClient, node_name: str) -> ASGIApp:
    """Return `app` with tracing if the environment switches it on, otherwise `app` itself.

    Raises ConfigurationError for an unknown exporter, and if the packages are missing.
    """
    exporter = environ.get(EXPORTER) or "otlp"
    is_on = environ.get(EXPORTER) or any(map(environ.get, ENDPOINTS))
    if not is_on or exporter == "none":
        return app
    if exporter not in ("otlp", "console"):
        raise ConfigurationError(f"{EXPORTER}={exporter}: it must be otlp, console or none")
    try:
        return Tracing(app, client, _provider(exporter, node_name))
    except ImportError as error:
        raise ConfigurationError(
            f"a package for tracing is missing ({error}); {EXPORTER}=none turns tracing off. "
            # uv keeps only the extras that are named, and the gateway needs the first.
            + install_advice("demo,otel")
        ) from error


class Tracing:
    """ASGI middleware that makes a span for each request.

    The span belongs to the client's trace if the request has a `traceparent` header.
    """

    def __init__(self, app: ASGIApp, client: AsyncClient, provider: "TracerProvider") -> None:
        """`client` asks the nodes for the times of a write."""
        from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

        self._app = app
        self._client = client
        self._provider = provider
        self._tracer = provider.get_tracer("raftpi")
        self._propagator = TraceContextTextMapPropagator()
        self._queries: set[asyncio.Task[None]] = set()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass the request on within a span."""
        if scope["type"] != "http":
            await self._pass_on_lifespan(scope, receive, send)
            return
        if scope["path"] == NODE_READINESS:
            await self._app(scope, receive, send)
            return
        from opentelemetry.sdk.trace import Span
        from opentelemetry.trace import SpanKind, StatusCode

        headers = {
            name.decode("latin-1"): text.decode("latin-1") for name, text in scope["headers"]
        }
        method, path = scope["method"], scope["path"]
        written: list[TracedWrite] = []
        token = _written.set(written)
        began_ns = clock.now_us() * 1000
        with self._tracer.start_as_current_span(
            # The third part of the path is a key or an id. A span's name must have few values.
            f"{method} {'/'.join(path.split('/')[:3])}",
            context=self._propagator.extract(headers),
            kind=SpanKind.SERVER,
            attributes={
                "http.request.method": method,
                "url.path": path,
                "url.scheme": scope["scheme"],
            },
        ) as span:

            async def note_and_send(message: Message) -> None:
                if message["type"] == "http.response.start":
                    span.set_attribute("http.response.status_code", message["status"])
                    if message["status"] >= 500:
                        span.set_status(StatusCode.ERROR)
                await send(message)

            try:
                await self._app(scope, receive, note_and_send)
            finally:
                _written.reset(token)
                if isinstance(span, Span):  # only if it is sampled
                    # The span's start is in wall-clock time, all other times are monotonic.
                    offset_ns = (span.start_time or 0) - began_ns
                    for write in written:
                        self._start_query(span, offset_ns, write)

    async def _pass_on_lifespan(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass on the start and the end of the application. Send the last spans before the end."""

        async def flush_and_send(message: Message) -> None:
            if message["type"] == "lifespan.shutdown.complete":
                thread = threading.Thread(target=self._provider.shutdown, daemon=True)
                thread.start()
                thread.join(SHUTDOWN_S)  # blocks the event loop, which has no other work now
            await send(message)

        await self._app(scope, receive, flush_and_send)

    def _start_query(self, span: "Span", offset_ns: int, write: TracedWrite) -> None:
        span.set_attribute("raftpi.index", write.index)
        if len(self._queries) >= MAX_QUERIES:
            span.add_event("the nodes are not asked: too many writes are traced at once")
            return
        query = asyncio.create_task(self._query_nodes(span, offset_ns, write))
        self._queries.add(query)
        query.add_done_callback(self._queries.discard)

    async def _query_nodes(self, span: "Span", offset_ns: int, write: TracedWrite) -> None:
        """Ask for the times until all voters have applied the entry, and make spans of them.

        `offset_ns` is the difference between the wall clock and the monotonic clock.
        """
        found: dict[int, tuple[int, EntryTimes]] = {}
        with suppress(RaftpiError):  # the client was closed; use the times so far
            for pause_s in PAUSES_S:
                await asyncio.sleep(pause_s)
                answers = await self._client.timeline(write.index)
                now_ns = offset_ns + clock.now_us() * 1000
                found.update({times.id: (now_ns, times) for times in answers})
                done = [times for _, times in found.values() if times.applied_us_ago >= 0]
                if len(done) >= write.voter_count:
                    break
        self._make_spans(span, list(found.values()))

    def _make_spans(self, span: "Span", found: Sequence[tuple[int, EntryTimes]]) -> None:
        """Make a span for each node, and in it one for each step."""
        from opentelemetry.trace import set_span_in_context

        # The leader received the entry from the gateway, the others received it from the leader.
        leader_received_ns = [
            now_ns - times.received_us_ago * 1000 for now_ns, times in found if times.led
        ]
        for now_ns, times in found:
            received_ns = now_ns - times.received_us_ago * 1000
            from_ns = min(
                [received_ns, *([span.start_time or 0] if times.led else leader_received_ns)]
            )
            steps = [("received", from_ns, received_ns)]
            for name, ago_us in (
                ("synced", times.durable_us_ago),
                ("committed", times.committed_us_ago),
                ("applied", times.applied_us_ago),
            ):
                if ago_us >= 0:
                    begun_ns = received_ns
                    if name == "applied":
                        _, _, begun_ns = steps[-1]  # the end of the step before
                    steps.append((name, begun_ns, now_ns - ago_us * 1000))
            node = self._tracer.start_span(
                times.name,
                context=set_span_in_context(span),
                start_time=from_ns,
                attributes={
                    "raftpi.node": times.id,
                    "raftpi.leads": times.led,
                    "raftpi.doubt_us": times.doubt_us,
                },
            )
            for name, begun_ns, ended_ns in steps:
                context = set_span_in_context(node)
                step = self._tracer.start_span(name, context=context, start_time=begun_ns)
                step.end(ended_ns)
            node.end(max(ended_ns for _, _, ended_ns in steps))


def _provider(exporter: str, node_name: str) -> "TracerProvider":
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor, ConsoleSpanExporter, SpanExporter

    span_exporter: SpanExporter
    if exporter == "console":
        span_exporter = ConsoleSpanExporter()
    else:
        from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter

        span_exporter = OTLPSpanExporter()
    service = environ.get("OTEL_SERVICE_NAME") or "raftpi"
    resource = Resource.create({"service.name": service, "service.instance.id": node_name})
    provider = TracerProvider(resource=resource, shutdown_on_exit=False)
    provider.add_span_processor(BatchSpanProcessor(span_exporter))
    return provider
