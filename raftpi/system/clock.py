"""The clock for all decisions that depend on other machines, such as leases and timeouts."""

import time


def _choose_clock() -> int:
    """Return CLOCK_BOOTTIME if it can be read, otherwise CLOCK_MONOTONIC.

    macOS has no CLOCK_BOOTTIME; its CLOCK_MONOTONIC goes on while the machine is suspended.
    WebAssembly (Emscripten) only has the name.
    """
    try:
        time.clock_gettime_ns(time.CLOCK_BOOTTIME)
    except (AttributeError, OSError):
        return time.CLOCK_MONOTONIC
    return time.CLOCK_BOOTTIME


_CLOCK = _choose_clock()


def now_us() -> int:
    """Return the time since this machine was started, in microseconds, including suspended time.

    This is CLOCK_BOOTTIME, see clock_gettime(2). CLOCK_MONOTONIC of Linux stops while the machine
    is suspended, but the other machines continue: they elect a new leader and write. By that clock,
    an old leader that wakes up would still have its lease, and would answer reads with old values.

    poll(2) and all other timeouts use CLOCK_MONOTONIC. So code that sleeps until a time of this
    clock must read it again after waking. If a host pauses a virtual machine, both clocks may miss
    that time.
    """
    return time.clock_gettime_ns(_CLOCK) // 1000
