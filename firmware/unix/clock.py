"""Stands in for `time`. The ticks wrap at 2**30 as on the chip, and can be moved forward."""

import time

from firmware.unix import process

ticks_add = time.ticks_add
ticks_diff = time.ticks_diff

# The first wrap comes one second after the start, and not after 18 minutes: every run meets it.
_offset_us = ticks_diff(ticks_add(0, -1_000_000), time.ticks_us())


def ticks_us() -> int:
    return ticks_add(time.ticks_us(), _offset_us)


def sleep_ms(duration_ms: int) -> None:
    until_us = ticks_add(ticks_us(), duration_ms * 1000)
    while ticks_diff(until_us, ticks_us()) > 0:
        process.wait(0)
        time.sleep_ms(min(duration_ms, 10))


def skip(duration_ms: int) -> None:
    """Move the ticks forward by up to 500 s, but neither the watchdog nor a timer."""
    global _offset_us
    _offset_us = ticks_diff(ticks_add(_offset_us, duration_ms * 1000), 0)
