"""The order in which the threads or tasks of one client may go on. Nothing here waits."""

from collections import Counter
from collections.abc import Callable, Hashable
from dataclasses import dataclass

from raftpi.client.core.routing.caller import FOREVER_US
from raftpi.errors import Unavailable
from raftpi.system.durations import rounded_number

# A call waits for this part of its timeout. If it could wait to the end, then under a lasting
# overload every call would begin too late to succeed.
WAITING_PERCENT = 80
# How many calls may be under way on one connection. Each needs a session, of which a cluster stores
# 4,096, and a node drops replies when 1,000 wait for one connection.
SHARED_CALL_COUNT = 256
EARLIER_CALLS = "this client's earlier calls"


@dataclass(eq=False, slots=True)
class Turn:
    """A place in the queue `name`. `wake` is called when the turn becomes due.

    `stalled_since_us` is when the running function of an update began, or else the end of the
    timeout: KeyboardInterrupt can keep a turn from leaving.
    """

    name: bytes
    worker: Hashable
    is_due: bool = False
    wake: Callable[[], None] | None = None
    waited_us: int = 0
    stalled_since_us: int = FOREVER_US


class Turns:
    """Queues in each of which the first `limit_count` turns are due. Threads need a mutex for it.

    A worker's second turn is due at once. That is a call from a signal handler, or from a function
    that another call runs, and it might otherwise wait for itself.
    """

    def __init__(self, limit_count: int, what: str) -> None:
        """Begin without turns. `what` names the calls in a message."""
        self._limit_count, self._what = limit_count, what
        self._queues: dict[bytes, list[Turn]] = {}
        self._workers: Counter[Hashable] = Counter()

    def join(self, turn: Turn) -> None:
        """Add a turn. It must `leave` later, also if it never becomes due."""
        queue = self._queues.setdefault(turn.name, [])
        queue.append(turn)
        self._workers[turn.worker] += 1
        turn.is_due = len(queue) <= self._limit_count or self._workers[turn.worker] > 1

    def leave(self, turn: Turn) -> None:
        """Remove a turn, if it has joined."""
        queue = self._queues.get(turn.name, [])
        if turn in queue:
            queue.remove(turn)
            _admit(queue[self._limit_count - 1 : self._limit_count])
            if not queue:
                self._queues.pop(turn.name, None)
            self._workers[turn.worker] -= 1
            if self._workers[turn.worker] <= 0:
                del self._workers[turn.worker]

    def pass_stalled(self, name: bytes, since_us: int) -> None:
        """End the first turn if it has stalled since then: it may be waiting for a later one."""
        for first in self._queues.get(name, [])[:1]:
            if first.stalled_since_us <= since_us:
                self.leave(first)

    def is_among_first(self, turn: Turn, count: int) -> bool:
        """Return whether fewer than `count` turns are before this one."""
        return turn in self._queues.get(turn.name, [])[:count]

    def admit_all(self) -> None:
        """End all waiting, because the client is closed."""
        for queue in list(self._queues.values()):
            _admit(queue)

    def check(self, turn: Turn, timeout_us: int) -> None:
        """Raise Unavailable unless the call may go on after it has waited."""
        if not turn.is_due:
            waited_s = rounded_number(waiting_s(timeout_us))
            raise Unavailable(
                f"not sent: it has waited {waited_s} s for {self._what}. "
                "There are too many, or the cluster does not answer them"
            )


def _admit(turns: list[Turn]) -> None:
    for turn in turns:
        turn.is_due = True
        if turn.wake is not None:
            turn.wake()


def waiting_s(timeout_us: int) -> float:
    """Return how long a call with this timeout may wait for its turn."""
    return timeout_us * WAITING_PERCENT / 100 / 1_000_000
