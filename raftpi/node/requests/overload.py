"""The queues in which requests wait while more arrive than the node can serve.

A client repeats a request that has had no answer for a second, and gives up after its timeout. A
long queue would then be full of work that nobody waits for. So a request that has waited for
`WAIT_LIMIT_US` is rejected as "overloaded", which costs little, and its client tries again. The
limit is a time, and therefore suits slow and fast boards.

Gets and lists have a queue each, and the `Budget` lets them take turns, so neither kind starves the
other. Renewals of leases and requests for the status wait in no queue.
"""

from collections import OrderedDict, deque
from collections.abc import Callable, Iterator

from raftpi.command import List, pack_query
from raftpi.history import HISTORY_QUERY_START
from raftpi.node.budget import MESSAGE_COST, Budget, Work
from raftpi.node.interfaces import QueryAnswered

WAIT_LIMIT_US = 750_000
# What it costs to find out why a request is rejected, and to say so. See `budget.py`.
REJECTION_COST = 8
# So many commands, or so many bytes, may always be under way.
WINDOW_COUNT = 8
WINDOW_BYTES = 64 * 1024
# The window holds what was completed in the present period and in the one before.
PERIOD_US = 500_000

# Rejects a request as overloaded, at this time.
Reject = Callable[[object, int], None]

# A query that never finds a key. It replaces a get, see `handler/rights_guard.py`.
EMPTY_QUERY = pack_query(List(prefix=b"?", after=b"@", limit=1))
# The number of fields and the code.
_LIST_STARTS = (EMPTY_QUERY[:2], *HISTORY_QUERY_START)


def is_list(query: bytes) -> bool:
    """Return whether a client has asked for a list, or for the history, which takes as long."""
    return query.startswith(_LIST_STARTS) and query != EMPTY_QUERY


class ReadQueue:
    """Queries whose read index is applied. Equal ones, such as repeats, are executed only once.

    That happens after the last of them has become due, so each sees all up to its own read index.
    """

    def __init__(self, budget: Budget, work: Work, reject: Reject) -> None:
        self.count = 0
        self._budget = budget
        self._work = work
        self._reject = reject
        # By query: the requests, each with its read index and the time when it became due.
        self._waiting: OrderedDict[bytes, deque[tuple[object, int, int]]] = OrderedDict()
        # The requests that get `_body`. Without one, they are rejected.
        self._current: deque[tuple[object, int, int]] = deque()
        self._body: bytes | None = None

    def add(self, request: object, query: bytes, index: int, now_us: int) -> None:
        self._waiting.setdefault(query, deque()).append((request, index, now_us))
        self.count += 1

    def answers(self, execute: Callable[[bytes], bytes], now_us: int) -> Iterator[QueryAnswered]:
        """Yield the oldest answers, as many as the budget allows."""
        while self.count and self._budget.allows(self._work):
            if not self._current:
                query, self._current = self._waiting.popitem(last=False)
                *_, last_due_us = self._current[-1]
                self._body = execute(query) if now_us - last_due_us < WAIT_LIMIT_US else None
            request, index, _ = self._current.popleft()
            self.count -= 1
            if self._body is None:
                self._budget.spend(REJECTION_COST)
                self._reject(request, now_us)
            else:
                self._budget.spend(MESSAGE_COST, len(self._body))
                yield QueryAnswered(request, index, self._body)


class WriteWindow:
    """Limits the commands under way to what the cluster has completed within the last second.

    What is in the log cannot be rejected any more, and renewals wait until it is applied.
    """

    def __init__(self) -> None:
        # When the present period began, what was completed until then, and in the period before.
        self._began_us = self._earlier_bytes = self._previous_bytes = 0

    def has_room(self, count: int, size_bytes: int, completed_bytes: int, now_us: int) -> bool:
        """Return whether a command may follow those under way. `completed_bytes` only grows."""
        elapsed_us = now_us - self._began_us
        if elapsed_us >= PERIOD_US:
            is_recent = elapsed_us < 2 * PERIOD_US
            self._previous_bytes = completed_bytes - self._earlier_bytes if is_recent else 0
            self._began_us, self._earlier_bytes = now_us, completed_bytes
        recent_bytes = self._previous_bytes + completed_bytes - self._earlier_bytes
        return count < WINDOW_COUNT or size_bytes < max(WINDOW_BYTES, recent_bytes)
