"""Ends a request whose token is removed or gets other rights while the request is open."""

import asyncio
from collections.abc import Callable

from starlette.types import Message, Receive, Send

# How often the token is checked while there is nothing to send.
TOKEN_S = 5.0


class TokenGuard:
    """`receive` and `send` of one request. After its token has changed, no more events are sent.

    For the application, the client has disconnected then. A response that is no event stream and
    has begun is not cut: its content is from before the change.
    """

    def __init__(self, is_valid: Callable[[], bool], receive: Receive, send: Send) -> None:
        self._is_valid, self._receive, self._send = is_valid, receive, send
        self._is_event_stream = False
        self._is_over = False
        self._wait: asyncio.Timeout | None = None
        # The client has got nothing, so it still needs a response.
        self.has_withheld_response = False

    async def receive(self) -> Message:
        """Return the next message, or a disconnect at most `TOKEN_S` after the token changed."""
        while not self._is_over and self._is_valid():
            try:
                async with asyncio.timeout(TOKEN_S) as self._wait:
                    return await self._receive()
            except TimeoutError:
                continue
            finally:
                self._wait = None
        return {"type": "http.disconnect"}

    async def send(self, message: Message) -> None:
        """Send a message, unless it begins a response or has events and the token has changed."""
        if self._is_over:
            return
        if message["type"] == "http.response.start":
            if not self._is_valid():
                self._end()
                self.has_withheld_response = True
                return
            media_type = dict(message.get("headers", ())).get(b"content-type", b"")
            self._is_event_stream = media_type.startswith(b"text/event-stream")
        elif self._is_event_stream and not self._is_valid():
            self._end()
            message = {"type": "http.response.body", "body": b""}
        await self._send(message)

    def _end(self) -> None:
        """Send nothing more, and wake up `receive`."""
        self._is_over = True
        if self._wait is not None and not self._wait.expired():
            self._wait.reschedule(0)
