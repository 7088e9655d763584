"""A monotonic clock on top of MicroPython's ticks, which wrap after 18 minutes."""

import time


class Clock:
    """Counts from its creation. It must be read at least every eight minutes."""

    def __init__(self) -> None:
        self._ticks = time.ticks_us()
        self._now_us = 0

    def now_us(self) -> int:
        ticks = time.ticks_us()
        self._now_us += time.ticks_diff(ticks, self._ticks)
        self._ticks = ticks
        return self._now_us
