"""Faults of the network and the disk that an administrator requests for a drill.

`FaultInjector` drops or delays messages for a limited time, and makes the disk slower or full.
"""

import heapq
from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Protocol

from raftpi.formats import fixed_texts
from raftpi.node import PeerMessage
from raftpi.node.interfaces import CheckFreeSpace
from raftpi.transport.client_protocol import FaultRequest

# The longest duration of a drill.
MAX_DURATION_US = 10 * 60 * 1_000_000
# The most messages that are delayed at a time. Further ones are dropped.
MAX_DELAYED_COUNT = 10_000


class DiskFaults(Protocol):
    """A disk whose syncs take `delay_s` longer, and which cannot grow files while `is_full`."""

    delay_s: float
    is_full: bool


class FaultInjector:
    """Applies network and disk faults to a node while a drill is active.

    `is_over` is True if no drill has begun, or if nothing of the last one has to be undone.

    A request without faults announces a drill on other nodes. `until_us` is the end of the last
    request, or None if there was none.

    Invariant: a drill ends by itself at `until_us`.
    """

    def __init__(
        self,
        *,
        names: Mapping[int, str],
        crash: Callable[[int], None],
        random: Random,
        disk: DiskFaults,
    ) -> None:
        """Set the nodes' names by id, and a function `crash(down_ms)` that ends the process."""
        self.is_over = True
        self.crash = crash
        self._disk = disk
        self.names = names
        self._random = random
        self._request = FaultRequest(request_id=0, duration_ms=0)
        self._description = ""
        self._until_us = 0
        self._delayed: list[tuple[int, int, PeerMessage]] = []
        self._order = 0
        self._jobs: list[CheckFreeSpace] = []

    def begin(self, request: FaultRequest, now_us: int) -> None:
        """Start the requested faults, and end the previous ones."""
        self._request = request
        self._description = _described(request, self.names)
        self._until_us = now_us + min(request.duration_ms * 1000, MAX_DURATION_US)
        self.is_over = False

    @property
    def until_us(self) -> int | None:
        return self._until_us or None

    def is_active(self, now_us: int) -> bool:
        return now_us < self._until_us and self._description != ""

    def description(self, now_us: int) -> str:
        """Return a description of the active faults, like "cut off from pi2, pi3", or ""."""
        return self._description if self.is_active(now_us) else ""

    def accepts(self, node_id: int, now_us: int) -> bool:
        """Return True if a message from this node is received."""
        return not self.is_active(now_us) or not (
            node_id in self._request.blocked_in or self._drops_message()
        )

    def filter_sends(self, sends: Sequence[PeerMessage], now_us: int) -> Sequence[PeerMessage]:
        """Return the messages to send now: some of `sends`, and delayed ones that are due."""
        leaving: list[PeerMessage] = []
        request, is_active = self._request, self.is_active(now_us)
        self._set_disk_faults(
            request.card_delay_ms if is_active else 0, is_full=is_active and request.card_is_full
        )
        while self._delayed and (self._delayed[0][0] <= now_us or not is_active):
            _, _, send = heapq.heappop(self._delayed)
            leaving.append(send)
        for send in sends:
            if not is_active:
                leaving.append(send)
            elif send.node_id in request.blocked_out or self._drops_message():
                continue
            elif request.delay_ms == 0:
                leaving.append(send)
            elif len(self._delayed) < MAX_DELAYED_COUNT:
                self._order += 1
                due_us = now_us + request.delay_ms * 1000
                heapq.heappush(self._delayed, (due_us, self._order, send))
        self.is_over = not is_active and not self._delayed
        return leaving

    def take_jobs(self) -> Sequence[CheckFreeSpace]:
        """Return a check for free space if the disk has just become full or ceased to be."""
        jobs, self._jobs = self._jobs, []
        return jobs

    def next_deadline_us(self) -> int:
        """Return when `filter_sends` must be called again, unless `is_over`."""
        return min(self._until_us, self._delayed[0][0]) if self._delayed else self._until_us

    def _drops_message(self) -> bool:
        return self._random.random() * 100 < self._request.loss_percent

    def _set_disk_faults(self, delay_ms: int, *, is_full: bool) -> None:
        self._disk.delay_s = delay_ms / 1000
        if is_full != self._disk.is_full:
            self._disk.is_full = is_full
            self._jobs.append(CheckFreeSpace())


def _described(request: FaultRequest, names: Mapping[int, str]) -> str:
    blocked_in, blocked_out = set(request.blocked_in), set(request.blocked_out)
    parts = [
        f"{what} {', '.join(names.get(one, str(one)) for one in sorted(node_ids))}"
        for what, node_ids in (
            (fixed_texts.BLOCKED_BOTH_WAYS, blocked_in & blocked_out),
            (fixed_texts.BLOCKED_IN, blocked_in - blocked_out),
            (fixed_texts.BLOCKED_OUT, blocked_out - blocked_in),
        )
        if node_ids
    ]
    parts += [
        text
        for amount, text in (
            (request.delay_ms, f"{request.delay_ms} ms late"),
            (request.loss_percent, f"loses {request.loss_percent} % of all frames"),
            (request.card_delay_ms, f"card {request.card_delay_ms} ms slower"),
            (request.card_is_full, "card full"),
        )
        if amount
    ]
    return "; ".join(parts)
