"""The requests of a call whose connections other calls use too."""

from collections import deque
from collections.abc import Callable, Sequence

from raftpi.system import clock

# No reply comes this late. A call that waits for a lock may go on for years, with new requests.
KEPT_US = 600_000_000


class RequestIds:
    """The ids for which a reply may still come. All others are given to `forget`."""

    def __init__(self, forget: Callable[[Sequence[int]], None]) -> None:
        self._forget = forget
        self._kept: deque[tuple[int, int]] = deque()  # until when, and the id

    def add(self, request_id: int) -> int:
        """Keep a new id, and return it."""
        now_us = clock.now_us()
        self._kept.append((now_us + KEPT_US, request_id))
        while self._kept[0][0] < now_us:
            self._forget([self._kept.popleft()[1]])
        return request_id

    def clear(self) -> None:
        """Forget all, because the call has ended."""
        self._forget([request_id for _, request_id in self._kept])
        self._kept.clear()
