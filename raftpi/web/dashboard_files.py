"""The files of the dashboard, which starlette finds and compresses."""

import asyncio
import os
import zlib
from pathlib import Path

from starlette.datastructures import Headers
from starlette.middleware.gzip import GZipMiddleware
from starlette.responses import Response
from starlette.routing import Route
from starlette.staticfiles import NotModifiedResponse, StaticFiles
from starlette.types import Scope

DIRECTORY = Path(__file__).with_name("static")
START_PAGE = "page.html"
# starlette would take the types from the system's tables, and browsers refuse a wrong type.
MEDIA_TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}
PLAIN_TEXT = "text/plain; charset=utf-8"
# The default of 9 takes longer, and the files get hardly smaller.
GZIP_LEVEL = 6


def dashboard_routes(directory: Path = DIRECTORY) -> list[Route]:
    """Return the routes of the start page and of the files in `directory`."""
    compressed = GZipMiddleware(_Files(directory), compresslevel=GZIP_LEVEL)
    return [Route(path, compressed, methods=["GET"]) for path in ("/", "/static/{name:path}")]


def is_dashboard_file(path: str) -> bool:
    """Return whether a request for this path goes to `dashboard_routes`."""
    return path == "/" or path.startswith("/static/")


class _Files(StaticFiles):
    def __init__(self, directory: Path) -> None:
        # The playground's gateway has no such directory, and is never asked for a file.
        super().__init__(directory=directory, check_dir=False)
        self.config_checked = True  # or each of the first requests would start a thread for it
        self._lookup = asyncio.Lock()

    async def get_response(self, path: str, scope: Scope) -> Response:
        """Look up one file at a time, because starlette starts a thread for each lookup."""
        async with self._lookup:
            return await super().get_response(path, scope)

    def get_path(self, scope: Scope) -> str:
        """Return the requested path, relative to the directory."""
        return os.path.normpath(f"./{scope['path_params'].get('name', START_PAGE)}")

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        """Find a file. starlette 0.26 raises for a name that is too long or has a null byte."""
        try:
            return super().lookup_path(path)
        except (OSError, ValueError):
            return "", None

    def file_response(
        self,
        full_path: str | os.PathLike[str],
        stat_result: os.stat_result,
        scope: Scope,
        status_code: int = 200,
    ) -> Response:
        """Return a file, about which browsers ask each time whether its content has changed.

        starlette would compare times and sizes. But the files of two releases may have the same
        time, and after going back to a release its files are older than the browser's copies.
        """
        path = Path(full_path)
        content = path.read_bytes()
        headers = {
            "ETag": f'"{zlib.crc32(content):08x}"',
            "Cache-Control": "no-cache",
            "Content-Type": MEDIA_TYPES.get(path.suffix, PLAIN_TEXT),
        }
        response = Response(content, status_code, headers)
        if self.is_not_modified(response.headers, Headers(scope=scope)):
            return NotModifiedResponse(response.headers)
        return response
