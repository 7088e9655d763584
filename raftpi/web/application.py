"""The ASGI application: all paths of the gateway, and the files of the dashboard.

The files are read through the package loader, so that the dashboard also works if raftpi is
imported from a zip archive.
"""

import asyncio
import gzip
import json
import pkgutil
import re
import zlib
from collections import Counter
from functools import lru_cache

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from raftpi.rights import Rights
from raftpi.web import backup_api, chaos_api, cluster_api, coordination_api, kv_api, metrics_api
from raftpi.web.endpoint import (
    ANY,
    CALL_COUNT,
    ERROR_HANDLERS,
    ApiOperation,
    JsonResponse,
    Problem,
    description,
    gateway_of,
    is_admin,
    is_limited,
    object_schema,
    routes,
)
from raftpi.web.gateway import EventStream, EventSubscribers, Gateway
from raftpi.web.large_bodies import DOWNLOADS_BYTES, ByteBudget
from raftpi.web.watches import SharedWatches

START_PAGE = "page.html"
MEDIA_TYPES = {
    "css": "text/css; charset=utf-8",
    "html": "text/html; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "json": "application/json",
    "svg": "image/svg+xml",
    "txt": "text/plain; charset=utf-8",
}
# Each part of the path begins with a letter or digit, so ".." cannot lead out of the directory.
_FILE_NAME = re.compile(r"(\w[\w.-]*/)*\w[\w.-]*\.(?P<type>[a-z]+)", re.ASCII)


def make_application(gateway: Gateway) -> Starlette:
    """Return the application of this gateway."""
    app = Starlette(
        routes=[
            *routes(ENDPOINTS),
            Route("/", dashboard_file),
            Route("/static/{name:path}", dashboard_file),
        ],
        exception_handlers=ERROR_HANDLERS,
    )
    app.state.gateway = gateway
    app.state.watches = SharedWatches(gateway.client)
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
    rights: Rights | None = request.state.rights if is_limited(request) else None
    if rights is not None:
        can["prefixes"] = {
            "read": [prefix.decode() for prefix in rights.read],
            "write": [prefix.decode() for prefix in rights.write],
        }
    permissions = json.dumps(can, separators=(",", ":"))
    await gateway_of(request).feed.refresh()
    return EventStream(request.app.state.subscribers, permissions, rights)


async def openapi(request: Request) -> Response:
    """Return the OpenAPI description."""
    return JsonResponse(description(ENDPOINTS, gateway_of(request).config.cluster.key_bytes))


async def dashboard_file(request: Request) -> Response:
    """Return a file of the dashboard. Browsers ask each time whether it has changed."""
    found = static_file(request.path_params.get("name", START_PAGE))
    if found is None:
        raise Problem(404, f"there is no {request.url.path}")
    content, media_type = found
    headers = {
        # A weak tag, because it is the same with and without compression.
        "ETag": f'W/"{zlib.crc32(content):08x}"',
        "Cache-Control": "no-cache",
        "Vary": "Accept-Encoding",
    }
    if request.headers.get("if-none-match") == headers["ETag"]:
        return Response(status_code=304, headers=headers)
    if "gzip" in request.headers.get("accept-encoding", ""):
        content, headers["Content-Encoding"] = _compress(content), "gzip"
    # Older versions of starlette would add a second charset to the argument `media_type`.
    return Response(content, headers=headers | {"Content-Type": media_type})


def static_file(name: str) -> tuple[bytes, str] | None:
    """Return content and media type of static/`name`, or None if there is no such file."""
    found = _FILE_NAME.fullmatch(name)
    if found is None or found["type"] not in MEDIA_TYPES:
        return None
    try:
        content = pkgutil.get_data(__package__, f"static/{name}")
    except OSError:
        return None
    return None if content is None else (content, MEDIA_TYPES[found["type"]])


@lru_cache(maxsize=64)
def _compress(content: bytes) -> bytes:
    return gzip.compress(content, mtime=0)


ENDPOINTS = (
    *cluster_api.ENDPOINTS,
    *kv_api.ENDPOINTS,
    *coordination_api.ENDPOINTS,
    *backup_api.ENDPOINTS,
    *chaos_api.ENDPOINTS,
    *metrics_api.ENDPOINTS,
    ApiOperation(
        path="/v1/events",
        handler=events,
        allows_limited=True,
        summary="Live events of the cluster, as server-sent events",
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
