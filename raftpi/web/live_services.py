"""The services that the dashboard shows on the boards' cards, as the event `services`.

They are read only while somebody looks, so they cost an idle board nothing.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress

from raftpi.client import AsyncClient
from raftpi.client.tools.own_calls import make_async_call
from raftpi.errors import RaftpiError
from raftpi.formats.json_documents import Document, NodeView
from raftpi.one_board.report.location_texts import card_groups, notes_beside_cards
from raftpi.one_board.report.location_tracker import LocationTracker
from raftpi.one_board.report.locations import Boards, Location
from raftpi.one_board.report.lock_reads import PERIOD_S, TIMEOUT_US, Holders, read_holders

EVENT_COUNT = 50


class LiveServices:
    """`document` is the last one that `update` has returned."""

    def __init__(self, clock_us: Callable[[], int]) -> None:
        self.document: Document = _document([], [], deque())
        self._clock_us = clock_us
        self._holders: Holders | None = None
        self._tracker = LocationTracker()
        self._events: deque[Document] = deque(maxlen=EVENT_COUNT)
        self._task: asyncio.Task[None] | None = None
        self._viewer_count = 0

    @property
    def locations(self) -> list[Location]:
        """Where the services are. Empty while nobody looks."""
        return self._tracker.locations

    def add_viewer(self, client: AsyncClient) -> None:
        """Follow the services until `remove_viewer` was called as often as this."""
        self._viewer_count += 1
        if self._task is None:
            self._task = asyncio.create_task(self._read(client))

    def remove_viewer(self) -> None:
        """Undo `add_viewer`."""
        self._viewer_count -= 1
        if not self._viewer_count:
            self.close()

    def close(self) -> None:
        """Stop to read, and forget all but the events."""
        if self._task is not None:
            self._task.cancel()
        self._task = None
        self._holders = None
        self._tracker = LocationTracker()
        self.document = _document([], [], self._events)

    def update(self, views: Mapping[str, NodeView]) -> bool:
        """Take the statuses, by the names of the boards. Return whether `document` has changed."""
        if self._task is None:
            return False
        now_us = self._clock_us()
        for event in self._tracker.update(self._holders, Boards(views, views.values()), now_us):
            self._events.append({"at_ms": now_us // 1000, **event._asdict()})
        before = self.document
        self.document = _document(self.locations, list(views), self._events)
        return self.document != before

    async def _read(self, client: AsyncClient) -> None:
        while True:
            with suppress(RaftpiError):  # the statuses show why
                self._holders = await make_async_call(
                    client, lambda caller: read_holders(caller, TIMEOUT_US)
                )
            await asyncio.sleep(PERIOD_S)


def _document(locations: list[Location], boards: list[str], events: deque[Document]) -> Document:
    cards = [
        {"board": board, "state": state.value, "caption": caption, "names": list(names)}
        for board in boards
        for state, caption, names in card_groups(locations, board)
    ]
    return {
        "count": len(locations),
        "cards": cards,
        "notes": notes_beside_cards(locations, boards),
        "events": list(events),
    }
