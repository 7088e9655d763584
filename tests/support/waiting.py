"""Wait for a condition. The timeouts only end tests that would hang."""

import asyncio
import threading
import time

import zmq

TIMEOUT_S = 20
# A condition may need other processes, whose start alone takes 20 s on a busy machine.
POLL_LIMIT_S = 60
# What happens in this process is seen at once, and slow boards are not asked too often.
FIRST_POLL_S, LAST_POLL_S = 0.005, 0.05


class WaitTimeout(AssertionError):
    """The condition did not become true in time."""


def wait_until(condition, what="the condition", timeout_s=POLL_LIMIT_S, poll_s=None, *, pause=None):
    """Poll until `condition` is true. Return how many seconds that took.

    `pause(seconds)` may replace the sleep between polls. Raises WaitTimeout, which names `what`.
    """
    pause = pause or threading.Event().wait
    start_s = time.monotonic()
    while not condition():
        waited_s = time.monotonic() - start_s
        if waited_s >= timeout_s:
            raise WaitTimeout(f"not within {timeout_s:g} s: {what}")
        pause(min(FIRST_POLL_S + waited_s / 20, LAST_POLL_S) if poll_s is None else poll_s)
    return time.monotonic() - start_s


def wait_for(attempt, sockets=(), *, turn_ms=5):
    """Return the first true result of `attempt`. A readable ZeroMQ socket ends a pause early."""
    results, sockets = [], list(sockets)

    def succeeds():
        results[:] = [attempt()]
        return results[0]

    def until_readable(pause_s):
        zmq.select(sockets, [], [], pause_s)

    wait_until(succeeds, poll_s=turn_ms / 1000, pause=until_readable if sockets else None)
    return results[0]


async def until(condition):
    """Let other tasks run until `condition` is true. Raises TimeoutError."""
    async with asyncio.timeout(TIMEOUT_S):
        while not condition():
            await asyncio.sleep(FIRST_POLL_S)
