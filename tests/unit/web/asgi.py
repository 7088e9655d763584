"""Sends a request to an ASGI application without a server."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass

from starlette.types import ASGIApp, Message, Scope

Headers = dict[str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Reply:
    """A response."""

    status: int
    headers: Headers
    body: bytes


def scope_of(method: str, path: str, headers: Headers, **more: object) -> Scope:
    """Return the ASGI scope of a request from 10.0.0.9 to 10.0.0.1, port 8000."""
    all_headers = {"host": "10.0.0.1:8000"} | headers
    return {
        "type": "http",
        "method": method,
        "path": path,
        "query_string": b"",
        "scheme": "http",
        "client": ("10.0.0.9", 50_000),
        "server": ("10.0.0.1", 8000),
        "headers": [(name.encode(), value.encode()) for name, value in all_headers.items()],
    } | more


def ask(
    app: ASGIApp,
    method: str = "GET",
    path: str = "/",
    *,
    headers: Headers | None = None,
    body: Sequence[bytes] = (),
    **scope: object,
) -> Reply:
    """Send a request, whose body arrives in the parts `body`, and return the whole response."""
    waiting: list[Message] = [
        {"type": "http.request", "body": part, "more_body": True} for part in body
    ]
    if body:
        waiting[-1]["more_body"] = False
    sent: list[Message] = []

    async def receive() -> Message:
        if not waiting:
            await asyncio.Event().wait()
        return waiting.pop(0)

    async def send(message: Message) -> None:
        sent.append(message)

    async def serve() -> None:
        await app(scope_of(method, path, headers or {}, **scope), receive, send)

    asyncio.run(serve())
    start, *rest = sent
    return Reply(
        status=start["status"],
        headers={name.decode(): value.decode() for name, value in start["headers"]},
        body=b"".join(message["body"] for message in rest),
    )
