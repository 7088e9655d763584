"""The ASGI application: all paths of the gateway, and the files of the dashboard."""

import asyncio
import json
from collections import Counter

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import Response

from raftpi.rights import Rights
from raftpi.web import (
    backup_api,
    chaos_api,
    cluster_api,
    coordination_api,
    history_api,
    kv_api,
    metrics_api,
)
from raftpi.web.dashboard_files import dashboard_routes
from raftpi.web.endpoint import (
    ANY,
    BOOLEAN,
    CALL_COUNT,
    ERROR_HANDLERS,
    ApiOperation,
    JsonResponse,
    description,
    flag_in_query,
    gateway_of,
    is_admin,
    is_limited,
    object_schema,
    routes,
)
from raftpi.web.gateway import EventStream, EventSubscribers, Gateway
from raftpi.web.large_bodies import DOWNLOADS_BYTES, ByteBudget
from raftpi.web.live_data import ALL
from raftpi.web.token_revisions import TokenRevisions
from raftpi.web.watches import SharedWatches


def make_application(gateway: Gateway) -> Starlette:
    """Return the application of this gateway."""
    app = Starlette(
        routes=[*routes(ENDPOINTS), *dashboard_routes()],
        exception_handlers=ERROR_HANDLERS,
    )
    app.state.gateway = gateway
    app.state.watches = SharedWatches(gateway.client)
    app.state.token_revisions = TokenRevisions(gateway.client)
    app.state.subscribers = EventSubscribers(gateway.feed, gateway.client, app.state.watches)
    app.state.downloads = ByteBudget(DOWNLOADS_BYTES)
    app.state.backup_lock = asyncio.Lock()
    app.state.calls = asyncio.Semaphore(CALL_COUNT)
    app.state.request_counts = Counter()
    app.add_middleware(metrics_api.RequestCounter, counts=app.state.request_counts)
    app.router.redirect_slashes = False
    return app


def end_streams(app: Starlette) -> None:
    """End all requests that wait for events, so that the process can end."""
    app.state.subscribers.close()
    app.state.watches.close()


async def events(request: Request) -> Response:
    """Stream the events of the cluster."""
    can: dict[str, object] = dict.fromkeys(("write", "break"), is_admin(request))
    can["backup"] = is_admin(request) and gateway_of(request).config_path is not None
    rights: Rights | None = request.state.rights if is_limited(request) else None
    if rights is not None:
        can["prefixes"] = {
            "read": [prefix.decode() for prefix in rights.read],
            "write": [prefix.decode() for prefix in rights.write],
        }
    permissions = json.dumps(can, separators=(",", ":"))
    prefix = kv_api.name_in_query(request, "prefix")
    # The history needs the right to write, which a token with the role "read" lacks everywhere.
    writable = ALL if is_admin(request) else tuple(rights.write if rights else ())
    history = writable if flag_in_query(request, "changes") else ()
    await gateway_of(request).feed.refresh()
    return EventStream(request.app.state.subscribers, permissions, rights, prefix, history)


async def openapi(request: Request) -> Response:
    """Return the OpenAPI description."""
    return JsonResponse(description(ENDPOINTS, gateway_of(request).config.cluster.key_bytes))


_CHANGES = {
    "in": "query",
    "name": "changes",
    "schema": BOOLEAN,
    "description": "for the dashboard: also the last changes of the keys that the user may write",
}

ENDPOINTS = (
    *cluster_api.ENDPOINTS,
    *kv_api.ENDPOINTS,
    *history_api.ENDPOINTS,
    *coordination_api.ENDPOINTS,
    *backup_api.ENDPOINTS,
    *chaos_api.ENDPOINTS,
    *metrics_api.ENDPOINTS,
    ApiOperation(
        path="/v1/events",
        handler=events,
        allows_limited=True,
        summary="Live events of the cluster, as server-sent events",
        parameters=(kv_api.PREFIX, _CHANGES),
        errors=(400,),
        response=ANY,
        media_type=EventStream.media_type,
    ),
    ApiOperation(
        path="/openapi.json",
        handler=openapi,
        allows_limited=True,
        summary="This description",
        response=object_schema(paths=ANY),
    ),
)
