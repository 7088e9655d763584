"""The HTTP operation /metrics, and the count of the requests that it reports.

prometheus-client is only imported when it is used, because a browser tab does not have it.
"""

from collections import Counter

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from raftpi.web.endpoint import ANY, ApiOperation, Problem, gateway_of
from raftpi.web.health_check import SURVEY_S

# Prometheus says in this header how long it waits. A Zero may need ANSWER_S for the rest.
TIMEOUT_HEADER = "X-Prometheus-Scrape-Timeout-Seconds"
ANSWER_S = 3.0
SHORTEST_WAIT_S = 0.2


class RequestCounter:
    """ASGI middleware that counts the requests by route and status code."""

    def __init__(self, app: ASGIApp, counts: Counter[tuple[str, str]]) -> None:
        self._app, self._counts = app, counts

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass the request on, and count it with the status of its response."""
        status = 500

        async def send_and_note_status(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
            await send(message)

        try:
            await self._app(scope, receive, send_and_note_status)
        finally:
            if scope["type"] == "http":
                self._counts[_route_of(scope), str(status)] += 1


def _route_of(scope: Scope) -> str:
    """Return the route's pattern, not the path: otherwise each unknown path would be a series."""
    app: Starlette = scope["app"]
    handler = scope.get("endpoint")
    return next(
        (r.path for r in app.routes if isinstance(r, Route) and r.endpoint is handler), "none"
    )


async def metrics(request: Request) -> Response:
    """Return the current metrics. Raises Problem if prometheus-client is missing."""
    try:
        from prometheus_client import CONTENT_TYPE_LATEST

        from raftpi.web.metrics import metrics_text
    except ModuleNotFoundError as error:
        raise Problem(501, "metrics need the Python package prometheus-client") from error

    feed, state = gateway_of(request).feed, request.app.state
    health = await feed.health.recent(gateway_of(request).client, _survey_wait_s(request))
    await feed.refresh(feed.own_status)
    if health is None:
        health = feed.health_by_statuses()
    text = metrics_text(feed.own_status(), health, state.request_counts, state.subscribers.count)
    return Response(text, headers={"Content-Type": CONTENT_TYPE_LATEST})


def _survey_wait_s(request: Request) -> float:
    """Return how long to wait for a survey, which takes seconds while a board is off."""
    try:
        timeout_s = float(request.headers.get(TIMEOUT_HEADER, "0"))
    except ValueError:
        return SHORTEST_WAIT_S
    return min(SURVEY_S, max(SHORTEST_WAIT_S, timeout_s - ANSWER_S))


ENDPOINTS = (
    ApiOperation(
        path="/metrics",
        handler=metrics,
        is_for_monitors=True,
        summary="Metrics of this board's node and gateway, for Prometheus",
        response=ANY,
        errors=(501,),
        media_type="text/plain",
    ),
)
