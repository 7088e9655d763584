"""The HTTP operation /v1/backup: the output of `raftpi backup -`.

That command runs in a process of its own. So a backup takes no memory of the gateway, however large
the data is, and does not delay other requests.
"""

import asyncio
import os
import sys
import time
from pathlib import Path

from starlette.requests import Request
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

import raftpi
from raftpi.errors import Timeout, Unavailable
from raftpi.web.endpoint import ANY, ApiOperation, Problem, gateway_of, require_admin
from raftpi.web.large_bodies import SMALL_BYTES
from raftpi.web.outages import NO_ANSWER
from raftpi.web.watches import while_connected

MEDIA_TYPE = "application/jsonl"


async def backup(request: Request) -> Response:
    """Return a backup of all keys. Raises PermissionDenied without an admin token."""
    require_admin(request)
    config_path = gateway_of(request).config_path
    if config_path is None:
        raise Problem(501, "this gateway cannot make backups")
    return BackupStream(config_path, request.app.state.backup_lock)


class BackupStream(Response):
    """Runs `raftpi backup -` and sends its output. If it fails, the response has no end."""

    media_type = MEDIA_TYPE

    def __init__(self, config_path: Path, lock: asyncio.Lock) -> None:
        """`lock` is held during the backup: one at a time is enough work for a small board."""
        name = time.strftime("raftpi-%Y%m%dT%H%M%SZ.jsonl", time.gmtime())
        super().__init__(headers={"Content-Disposition": f'attachment; filename="{name}"'})
        del self.headers["content-length"]
        self._config_path, self._lock = config_path, lock

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Send the backup. Raises Unavailable or Problem if it cannot begin."""
        if self._lock.locked():
            raise Unavailable("another backup is being made by this gateway")
        async with self._lock:
            process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-m", "raftpi", "backup", "-"),
                *("--config", self._config_path),
                # The release of this gateway, even if the board has a newer one by now.
                env=os.environ | {"PYTHONPATH": str(Path(raftpi.__file__).parents[1])},
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.PIPE,
                limit=SMALL_BYTES,
            )
            try:
                await while_connected(receive, self._send_output(process, send))
            finally:
                if process.returncode is None:
                    process.kill()
                    await process.wait()

    async def _send_output(self, process: asyncio.subprocess.Process, send: Send) -> None:
        assert process.stdout is not None
        assert process.stderr is not None
        part = await process.stdout.read(SMALL_BYTES)
        if not part:
            reason = (await process.stderr.read()).decode(errors="replace").strip()
            detail = reason.rpartition("raftpi: ")[2] or "the backup has failed"
            is_outage = await process.wait() in (Timeout.exit_code, Unavailable.exit_code)
            raise Problem(503, detail, "failed", summary=NO_ANSWER if is_outage else "")
        await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
        while part:
            await send({"type": "http.response.body", "body": part, "more_body": True})
            part = await process.stdout.read(SMALL_BYTES)
        if await process.wait() == 0:
            await send({"type": "http.response.body", "body": b""})


ENDPOINTS = (
    ApiOperation(
        path="/v1/backup",
        handler=backup,
        summary="All keys as they are at one moment, in the format of `raftpi backup`. Only admins",
        response=ANY,
        errors=(501,),
        media_type=MEDIA_TYPE,
    ),
)
