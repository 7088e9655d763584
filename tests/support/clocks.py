"""Control the clock of raftpi in tests with real sockets and threads."""

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from raftpi.system import clock

HOUR_US = 3_600_000_000
TICK_US = 1_000
# A process whose thread does not wake up within this time counts as stalled.
STALL_NS = 20_000_000


def suspend(monkeypatch: pytest.MonkeyPatch, duration_us: int = HOUR_US) -> None:
    """Advance CLOCK_BOOTTIME by `duration_us`, but not CLOCK_MONOTONIC."""
    clock_gettime_ns = time.clock_gettime_ns

    def after_waking_ns(which: int) -> int:
        asleep_us = duration_us if which == time.CLOCK_BOOTTIME else 0
        return clock_gettime_ns(which) + asleep_us * 1000

    monkeypatch.setattr(time, "clock_gettime_ns", after_waking_ns)


@contextmanager
def without_stalls() -> Iterator[None]:
    """Let raftpi's clock run at its real speed, but stand still while this process is stalled.

    So a busy machine ends no short lease or timeout. Other processes, also forked children, count
    all time. So do libzmq, asyncio and `time.monotonic`.
    """
    real_ns, process_id, ended = time.clock_gettime_ns, os.getpid(), threading.Event()
    start_ns = real_ns(clock._CLOCK)
    last_tick = (start_ns, start_ns)

    def read() -> tuple[int, int]:
        """Return the real time and the time without stalls."""
        ticked_ns, counted_ns = last_tick
        now_ns = real_ns(clock._CLOCK)
        passed_ns = now_ns - ticked_ns
        if os.getpid() == process_id:
            passed_ns = min(passed_ns, STALL_NS)
        return now_ns, counted_ns + passed_ns

    def tick() -> None:
        nonlocal last_tick
        while not ended.wait(STALL_NS / 2e9):
            last_tick = read()

    def clock_gettime_ns(which: int) -> int:
        return read()[1] if which == clock._CLOCK else real_ns(which)

    ticker = threading.Thread(target=tick, name="clock without stalls")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "clock_gettime_ns", clock_gettime_ns)
        ticker.start()
        try:
            yield
        finally:
            ended.set()
            ticker.join()


@contextmanager
def within_virtual(limit_s):
    """Run a block on virtual time, and fail if it needs more than `limit_s` of that.

    A thread advances the clock in small ticks, and never catches up. So no time passes while a
    busy machine stops this process. With the limit 0 the clock stands still: no timer can expire.
    """
    start_us, passed_us, ended = clock.now_us(), 0, threading.Event()

    def tick():
        nonlocal passed_us
        while limit_s and not ended.wait(TICK_US / 1_000_000):
            passed_us += TICK_US

    ticker = threading.Thread(target=tick)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(clock, "now_us", lambda: start_us + passed_us)
        ticker.start()
        try:
            yield
        finally:
            ended.set()
            ticker.join()
    assert passed_us <= limit_s * 1_000_000
