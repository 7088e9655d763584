"""The HTTP operations on the cluster: status, leadership transfer, identify, health checks."""

from collections.abc import Awaitable

from starlette.requests import Request
from starlette.responses import Response

from raftpi.errors import Refused, UsageError
from raftpi.formats.json_documents import check_fields
from raftpi.health.readiness import why_not_ready
from raftpi.system.durations import plain_number
from raftpi.web.endpoint import (
    ANY,
    CLUSTER_HEALTH,
    COUNT,
    NODE_READINESS,
    NUMBER,
    PROBLEM_TYPE,
    TEXT,
    ApiOperation,
    JsonResponse,
    Problem,
    body_schema,
    calls_cluster,
    gateway_of,
    json_object,
    list_of,
    nullable,
    object_schema,
    require_admin,
)

IDENTIFY_S, MAX_IDENTIFY_S = 10.0, 3600.0


async def status(request: Request) -> Response:
    """Return the status of the board's own node, with those of all nodes in `nodes`."""
    feed = gateway_of(request).feed
    await feed.refresh()
    return JsonResponse(feed.all_statuses())


async def leader(request: Request) -> Response:
    """Return the leader and the URL of its dashboard."""
    gateway = gateway_of(request)
    found = await gateway.feed.wait_for_leader()
    if found is None:
        raise Problem(503, "there is no leader now", "failed")
    member = gateway.config.member(found.id)
    url = member.web if member else ""
    return JsonResponse({"leader": found.id, "name": found.name, "term": found.term, "url": url})


@calls_cluster
async def identify(request: Request) -> Response:
    """Let the status LED of a node flash white."""
    require_admin(request)
    document = await json_object(request)
    check_fields(document, "duration_s")
    duration_s = document.get("duration_s", IDENTIFY_S)
    if (
        not isinstance(duration_s, int | float)
        or isinstance(duration_s, bool)
        or not 0 <= duration_s <= MAX_IDENTIFY_S
    ):
        raise Problem(400, f"duration_s must be from 0 to {plain_number(MAX_IDENTIFY_S)}", "failed")
    node = request.path_params["node"]
    await _finish(gateway_of(request).client.identify(node, duration_s))
    return JsonResponse({"node": node, "duration_s": duration_s})


@calls_cluster
async def transfer(request: Request) -> Response:
    """Transfer leadership to another node."""
    require_admin(request)
    document = await json_object(request)
    check_fields(document, "node")
    node = document.get("node")
    if isinstance(node, bool) or not isinstance(node, int | str | None):
        raise Problem(400, "node must be the id or the name of a node", "failed")
    await _finish(gateway_of(request).client.transfer(node))
    return JsonResponse({"node": node})


async def _finish(call: Awaitable[None]) -> None:
    """Wait for a call. Raises Problem for an unknown node, or if a node rejects it."""
    try:
        await call
    except UsageError as error:
        raise Problem(404, str(error), "failed") from error
    except Refused as error:
        raise Problem(409, str(error), "failed") from error


async def health(_request: Request) -> Response:
    """Report that the gateway runs."""
    return JsonResponse({"status": "alive"})


async def cluster_health(request: Request) -> Response:
    """Report whether the whole cluster is healthy. The reasons need a token."""
    gateway = gateway_of(request)
    await gateway.feed.wait_for_leader()
    found = await gateway.feed.health.current(gateway.client)
    document = found.document()
    if getattr(request.state, "is_anonymous", False):
        del document["problems"], document["notes"]
    if found.is_healthy:
        return JsonResponse(document)
    error = {"type": "about:blank", "title": "Service Unavailable", "status": 503}
    return JsonResponse(document | error | {"detail": found.headline}, 503, media_type=PROBLEM_TYPE)


async def readiness(request: Request) -> Response:
    """Report whether the cluster accepts writes."""
    feed = gateway_of(request).feed
    if await feed.wait_for_leader() is None or not feed.has_quorum():
        raise Problem(503, "no leader, or no quorum", "failed")
    return JsonResponse({"status": "ready"})


async def node_readiness(request: Request) -> Response:
    """Report whether the board's own node is ready. Needs no token, and waits for no other."""
    feed = gateway_of(request).feed
    await feed.refresh(feed.own_status)
    if reason := why_not_ready(feed.own_status()):
        raise Problem(503, reason, "failed")
    return JsonResponse({"status": "ready"})


_NODE = object_schema(
    id=COUNT,
    name=TEXT,
    online={"type": "boolean"},
    role=TEXT,
    term=nullable(COUNT),
    leader=nullable(COUNT),
    last_index=nullable(COUNT),
    commit_index=nullable(COUNT),
    applied_index=nullable(COUNT),
    lag=nullable({"type": "integer"}),
    peer_delay_us=nullable(COUNT),
    lamp=TEXT,
)
_NODE_ID_OR_NAME: dict[str, object] = {"type": ["string", "integer", "null"]}

ENDPOINTS = (
    ApiOperation(
        path="/client/status",
        handler=status,
        allows_limited=True,
        summary="The status of this node and, in `nodes`, of all nodes",
        response={"allOf": [_NODE, object_schema(nodes=list_of(_NODE))]},
    ),
    ApiOperation(
        path="/client/leader",
        handler=leader,
        allows_limited=True,
        summary="The leader, and the URL of its dashboard if it is configured",
        response=object_schema(leader=COUNT, name=TEXT, term=COUNT, url=TEXT),
    ),
    ApiOperation(
        method="POST",
        path="/v1/nodes/{node}/identify",
        handler=identify,
        summary="Flash the status LED of a node white, to find its board",
        body=body_schema({"duration_s": {**NUMBER, "minimum": 0, "maximum": MAX_IDENTIFY_S}}),
        response=object_schema(node=TEXT, duration_s=NUMBER),
        errors=(400, 404, 409, 504),
    ),
    ApiOperation(
        method="POST",
        path="/v1/transfer",
        handler=transfer,
        summary="Transfer leadership to a node, by default to the most up-to-date follower",
        body=body_schema({"node": _NODE_ID_OR_NAME}),
        response=object_schema(node=_NODE_ID_OR_NAME),
        errors=(400, 404, 409, 504),
    ),
    ApiOperation(
        path="/healthz",
        handler=health,
        is_for_monitors=True,
        allows_limited=True,
        summary="Whether this gateway runs",
        response=ANY,
    ),
    ApiOperation(
        path=CLUSTER_HEALTH,
        handler=cluster_health,
        is_for_monitors=True,
        allows_limited=True,
        summary="Whether the whole cluster is healthy; with a token, also why not",
        response=object_schema(
            {
                "problems": list_of(object_schema(id=TEXT, reason=TEXT, remedy=TEXT)),
                "notes": list_of(TEXT),
            },
            state=TEXT,
            summary=TEXT,
        ),
    ),
    ApiOperation(
        path="/readyz",
        handler=readiness,
        is_for_monitors=True,
        allows_limited=True,
        summary="Whether the cluster has a quorum and a leader",
        response=object_schema(status=TEXT),
    ),
    ApiOperation(
        path=NODE_READINESS,
        handler=node_readiness,
        is_for_monitors=True,
        allows_limited=True,
        summary="Whether this node is a voter that has caught up and hears a leader",
        response=object_schema(status=TEXT),
    ),
)
