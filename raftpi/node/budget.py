"""Limits the work in one turn of the event loop, so that heartbeats and the watchdog never wait.

All work whose amount depends on the data or on the clients is done in pieces, by one rule: a piece
begins only while the turn has budget left. A kind of work that finds none waits in a queue, and the
next turn belongs first to the kind that has waited longest. So a turn takes at most the budget and
one piece, and no kind starves.

Work is counted, not timed, so that a seed repeats a run of the simulator. The unit is what it takes
to read or write one small key: about 3 µs on a PC, and twelve times that on a Zero 2 W.
"""

from collections import deque
from collections.abc import Iterator
from typing import Literal, TypeVar

TURN_COST = 1_000
# To receive or to send a message, without its bytes.
MESSAGE_COST = 3
# To copy this many bytes costs one unit.
UNIT_BYTES = 1024
# How many small things of one kind are in a piece, where each alone would be slower.
PIECE_COUNT = 64

Work = Literal[
    "receive entries",
    "receive requests",
    "admit commands",
    "check rights",
    "count leases",
    "end leases",
    "propose",
    "send entries",
    "apply",
    "queue reads",
    "answer gets",
    "answer lists",
    "decide held",
    "renew",
    "read state",
    "confirm watches",
    "time out watches",
    "answer watches",
    "give up",
    "begin snapshot",
    "restore",
    "free",
]
Item = TypeVar("Item")


class Budget:
    """What is left of this turn. While `has_more`, the next turn must begin at once."""

    __slots__ = ("_first", "_left", "_turn_cost", "_waiting", "has_more")

    def __init__(self, turn_cost: int = 0) -> None:
        """Use `turn_cost`, or TURN_COST. With a small one, the simulator makes all work wait."""
        self.has_more = False
        self._left = self._turn_cost = turn_cost or TURN_COST
        self._waiting: list[Work] = []
        # The kind for which this turn is reserved, until it has asked.
        self._first: Work | None = None

    def allows(self, work: Work) -> bool:
        """Return whether a piece may begin. Ask only if there is one, and again in each turn."""
        if work == self._first:
            self._first = None
            return True
        if self._left > 0 and self._first is None:
            if work in self._waiting:
                self._waiting.remove(work)
            return True
        if work not in self._waiting:
            self._waiting.append(work)
        return False

    def spend(self, cost: int, size_bytes: int = 0) -> None:
        """Count work that was done, and the bytes that it has copied."""
        self._left -= cost + size_bytes // UNIT_BYTES

    def take(self, work: Work, queue: deque[Item], cost: int = MESSAGE_COST) -> Iterator[Item]:
        """Remove and yield the first items as long as that is allowed. Each has this `cost`."""
        while queue and self.allows(work):
            self._left -= cost
            yield queue.popleft()

    def end_turn(self) -> None:
        """Renew the budget for the next turn."""
        self._left = self._turn_cost
        self.has_more = bool(self._waiting)
        self._first = self._waiting.pop(0) if self.has_more else None
