"""Waiting for descriptors and signals, also on macOS, which has no epoll and no sigtimedwait."""

import select
import selectors
import signal
import sys
import time
from collections.abc import Callable, Collection
from typing import TypeVar

from raftpi.system import clock

T = TypeVar("T")

POLL_S = 0.02


class Selector:
    """Waits for descriptors with the methods of `select.epoll`. On macOS it uses kqueue(2)."""

    def __init__(self) -> None:
        self._selector = selectors.DefaultSelector()

    def register(self, descriptor: int, events: int) -> None:
        self._selector.register(descriptor, events)

    def poll(self, timeout_s: float) -> list[tuple[int, int]]:
        """Return the descriptors that are ready. A negative timeout means for ever."""
        ready = self._selector.select(None if timeout_s < 0 else timeout_s)
        return [(key.fd, events) for key, events in ready]

    def close(self) -> None:
        self._selector.close()


def wait_until(condition: Callable[[], T], timeout_s: float, poll_s: float = POLL_S) -> T:
    """Call `condition` until its result is true or the time is over. Return its last result."""
    deadline_us = clock.now_us() + timeout_s * 1e6
    while True:
        result = condition()
        if result or clock.now_us() >= deadline_us:
            return result
        time.sleep(poll_s)


def wait_for_signal(blocked: Collection[int], timeout_s: float) -> int | None:
    """Take one of these blocked signals, or return None after the timeout."""
    if sys.platform == "darwin":
        if wait_until(lambda: signal.sigpending().intersection(blocked), timeout_s):
            return signal.sigwait(blocked)
    # If the process was paused past the timeout, Python returns a result that nobody has filled.
    elif (found := signal.sigtimedwait(blocked, timeout_s)) and found.si_signo in blocked:
        return found.si_signo
    return None


new_epoll: "Callable[[], select.epoll | Selector]"
if sys.platform == "linux" and hasattr(select, "epoll"):  # gevent removes it
    new_epoll, READABLE = select.epoll, select.EPOLLIN
else:
    new_epoll, READABLE = Selector, selectors.EVENT_READ
