"""The streams of watches on one set of connections: requests that get many replies.

A stream outlasts the call that has opened it. So its replies are taken out of the events of all
calls on these connections, and are kept until the watch is read again. A stream that has missed a
reply ends. That loses nothing: the watch asks again after the last revision that it has.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import replace

from raftpi.transport.client_protocol import (
    WATCH_KEYS,
    RejectedReply,
    Reply,
    StreamReply,
    SuccessReply,
    WatchRequest,
    pack_request,
)

# How many replies may follow the first ones, in all streams together. A node drops replies, also
# those of other calls, when `CLIENT_HWM` of them wait for one connection.
MORE_COUNT = 500
# A stream gets this part of what is left. After fifty, it gets one reply at a time.
SHARE_DIVISOR = 12
# How much a stream keeps while no call waits for it.
KEPT_BYTES = 64 * 1024


class Stream:
    """The replies to one request. The last one is due at `ends_us`.

    `bodies` are those that were not read yet, in their order and without a gap. `is_open`: more may
    come. `is_lost`: the connection has failed, or the node serves no watch. `is_sent`: the request
    has left. `on_news` is set while a call waits. Only a call on the connections of `owner` may use
    it, except for `end`.
    """

    def __init__(self, owner: "Streams", endpoint: str, request: WatchRequest, now_us: int) -> None:
        self.owner = owner
        self.endpoint = endpoint
        self.request = request
        self.ends_us = now_us + request.wait_ms * 1000
        self.bodies: list[bytes] = []
        self.received_count = 0
        self.is_sent = False
        self.is_open = True
        self.is_lost = False
        self.rejection: RejectedReply | None = None
        self.on_news: Callable[[], None] | None = None
        self._kept_bytes = 0

    def serves(self, streams: "Streams", end_us: int) -> bool:
        """Return whether a call on the connections of `streams` gets a reply by `end_us`."""
        is_in_time = self.is_open and self.ends_us <= end_us
        return self.owner is streams and (is_in_time or bool(self.bodies))

    def has_news(self) -> bool:
        """Return whether there is no need to wait."""
        return bool(self.bodies) or not self.is_open

    def take_bodies(self) -> list[bytes]:
        bodies, self.bodies, self._kept_bytes = self.bodies, [], 0
        return bodies

    def end(self) -> None:
        """Let `Streams.send_ends` end it. Any thread may do this, also in `__del__`."""
        if self.is_open:
            self.owner.ended.append(self)

    def receive(self, reply: Reply | None) -> None:
        """Handle a reply, or with None a failed connection."""
        if isinstance(reply, SuccessReply):  # a node need not make a stream
            reply = StreamReply(request_id=0, body=reply.body, number=0, is_last=True)
        if not isinstance(reply, StreamReply):
            self.is_open, self.is_lost = False, True
            self.rejection = reply if isinstance(reply, RejectedReply) else None
            return
        self._kept_bytes += len(reply.body)
        is_too_much = self.on_news is None and self._kept_bytes > KEPT_BYTES
        if reply.number != self.received_count or is_too_much:
            if not reply.is_last:
                self.end()
            self.is_open = False
            return
        self.bodies.append(reply.body)
        self.received_count += 1
        self.is_sent = True
        self.is_open = not reply.is_last


class Streams:
    """The open streams. `ended` are those whose nodes must still be told that they have ended."""

    def __init__(self) -> None:
        self.ended: deque[Stream] = deque()
        self._open: dict[int, Stream] = {}
        self._more_count = 0

    def open(self, endpoint: str, request: WatchRequest, now_us: int) -> Stream:
        """Return a new stream for a request that has its id. Its `request` must be sent."""
        more_count = (MORE_COUNT - self._more_count) // SHARE_DIVISOR
        stream = Stream(self, endpoint, replace(request, more_count=more_count), now_us)
        self._open[request.request_id] = stream
        self._more_count += more_count
        return stream

    def take(self, reply: Reply) -> bool:
        """Give a reply to its stream. Return False if it is for the call that is under way."""
        stream = self._open.get(reply.request_id)
        if stream is not None:
            self._report(stream, reply)
        return stream is not None or isinstance(reply, StreamReply)

    def refuse(self, request_id: int) -> bool:
        """End the stream of a request that was refused. Return False if it is no stream's."""
        stream = self._open.get(request_id)
        if stream is not None:
            self._report(stream, None)
        return stream is not None

    def lose(self, endpoint: str) -> None:
        """End the streams of a connection that has failed."""
        for stream in [one for one in self._open.values() if one.endpoint == endpoint]:
            self._report(stream, None)

    def send_ends(self, send: Callable[[str, int, bytes, int], object], now_us: int) -> None:
        """Tell the nodes which streams have ended. `send` is like `Caller.send_frame`."""
        while self.ended:
            stream = self.ended.popleft()
            self._forget(stream)
            if not stream.is_lost:
                # Every key may watch the empty name, and every node with watches understands this.
                request_id = stream.request.request_id
                request = WatchRequest(
                    request_id=request_id,
                    kind=WATCH_KEYS,
                    prefix=b"",
                    exact=True,
                    after=0,
                    wait_ms=0,
                )
                send(stream.endpoint, request_id, pack_request(request), now_us)

    def _report(self, stream: Stream, reply: Reply | None) -> None:
        stream.receive(reply)
        if not stream.is_open:
            self._forget(stream)
        if stream.on_news is not None:
            stream.on_news()

    def _forget(self, stream: Stream) -> None:
        stream.is_open = False
        if self._open.pop(stream.request.request_id, None) is not None:
            self._more_count -= stream.request.more_count
