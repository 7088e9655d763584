"""The callers of an `AsyncClient`. They share its connections and wait in coroutines."""

import asyncio
from collections.abc import Callable, Sequence
from itertools import count

from raftpi import clock
from raftpi.client.caller import Caller, CallEvent, ReplyReceived, Steps, T, call_event
from raftpi.client.connection_events import AsyncConnections, ConnectionEvent, RequestSent
from raftpi.client.known_nodes import LatestCluster

# A call looks at the clock at least this often: asyncio's clock stops while the machine sleeps, and
# `raftpi.clock` does not.
MAX_WAIT_US = 1_000_000


class SharedConnections:
    """Gives each caller the events of its own requests, and those that concern all.

    Invariant: `_callers` has every request id of the calls that are under way, and no other.
    """

    def __init__(self, connections: AsyncConnections) -> None:
        """Use these connections from now on, in the running event loop."""
        self._connections = connections
        self._callers: dict[int, AsyncCaller] = {}
        self._ids = count(1)
        connections.start(self._report)

    def next_id(self, caller: "AsyncCaller") -> int:
        """Return a new request id, whose events go to this caller."""
        request_id = next(self._ids)
        self._callers[request_id] = caller
        return request_id

    def send(self, endpoint: str, request_id: int, frame: bytes, now_us: int) -> bool:
        """See `AsyncConnections.send`."""
        return self._connections.send(endpoint, request_id, frame, now_us)

    def end(self, request_ids: Sequence[int]) -> None:
        """Forget the requests of a call that has ended. Those not sent yet are never sent."""
        for request_id in request_ids:
            del self._callers[request_id]
        self._connections.cancel(request_ids)

    def close(self) -> None:
        self._connections.close()

    def _report(self, connection_event: ConnectionEvent) -> None:
        event = call_event(connection_event)
        request_id = 0
        if isinstance(event, RequestSent):
            request_id = event.request_id
        elif isinstance(event, ReplyReceived) and event.reply is not None:
            request_id = event.reply.request_id
        if request_id:
            caller = self._callers.get(request_id)
            if caller is not None:  # else a late reply to a call that has ended
                caller.receive(event)
        else:
            for caller in set(self._callers.values()):
                caller.receive(event)


class AsyncCaller(Caller):
    """A caller of an `AsyncClient`."""

    def __init__(
        self,
        connections: SharedConnections,
        endpoints: Sequence[str],
        is_closing: Callable[[], bool],
        latest: LatestCluster | None = None,
    ) -> None:
        """`endpoints`, `is_closing` and `latest`: see `Caller`."""
        super().__init__(endpoints, is_closing, latest)
        self._connections = connections
        self._request_ids: list[int] = []
        self._events: list[CallEvent] = []
        self._has_news = asyncio.Event()

    def now_us(self) -> int:
        return clock.now_us()

    def next_id(self) -> int:
        self._request_ids.append(self._connections.next_id(self))
        return self._request_ids[-1]

    def send_frame(self, endpoint: str, request_id: int, frame: bytes, now_us: int) -> bool:
        return self._connections.send(endpoint, request_id, frame, now_us)

    def receive(self, event: CallEvent) -> None:
        """Give this event to the call that is under way."""
        self._events.append(event)
        self._has_news.set()

    def wake(self) -> None:
        self._has_news.set()

    async def run(self, steps: Steps[T]) -> T:
        """Make a call, and wait until it has ended.

        If the task is cancelled, the request is given up as after a timeout: it may have taken
        effect, but it is not sent any more, and the session goes on with the next command.
        """
        try:
            until_us = next(steps)
            while True:
                wait_us = max(0, min(until_us - clock.now_us(), MAX_WAIT_US))
                timer = asyncio.get_running_loop().call_later(wait_us / 1e6, self._has_news.set)
                try:
                    await self._has_news.wait()
                finally:
                    timer.cancel()
                self._has_news.clear()
                events, self._events = self._events, []
                until_us = steps.send(events)
        except StopIteration as end:
            result: T = end.value
            return result
        finally:
            steps.close()
            self._connections.end(self._request_ids)
            self._request_ids, self._events = [], []
