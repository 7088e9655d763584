"""A time at which the kernel kills this process, also if it is paused (timer_create(2)).

systemd's watchdog counts from the arrival of a message, so a pause before the sending would delay
it. This time is absolute.
"""

import ctypes
import os
import signal
import struct
import time

SIGEV_SIGNAL, SIGEVENT_BYTES, TIMER_ABSTIME = 0, 64, 1


class KillTimer:
    """A timer of this process that sends it SIGKILL. Its methods raise OSError."""

    def __init__(self) -> None:
        self._library = ctypes.CDLL("librt.so.1", use_errno=True)
        self._timer = ctypes.c_void_p()
        event = struct.pack("Pii", 0, signal.SIGKILL, SIGEV_SIGNAL).ljust(SIGEVENT_BYTES, b"\0")
        _check(self._library.timer_create(time.CLOCK_BOOTTIME, event, ctypes.byref(self._timer)))

    def set(self, at_us: int) -> None:
        """Replace the time by one of `clock.now_us`."""
        seconds, rest_us = divmod(at_us, 1_000_000)
        times = struct.pack("llll", 0, 0, seconds, rest_us * 1000)
        _check(self._library.timer_settime(self._timer, TIMER_ABSTIME, times, None))

    def clear(self) -> None:
        """Let the process live."""
        self.set(0)


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
