"""The date of this machine, and whether a time server has set it."""

import ctypes
import time
from collections.abc import Callable
from functools import cache
from typing import NamedTuple

# The kernel reports this error for a clock that nobody corrects. `timedatectl` has the same rule.
UNSYNCHRONISED_ERROR_US = 16_000_000


class Date(NamedTuple):
    """A moment by the wall clock, in seconds since 1970."""

    time_s: float
    is_synchronised: bool


class _Timex(ctypes.Structure):
    """`struct timex` of Linux and macOS, see ntp_adjtime(3). With no modes, it is only read."""

    _fields_ = (
        ("modes", ctypes.c_uint),
        ("offset", ctypes.c_long),
        ("freq", ctypes.c_long),
        ("maxerror", ctypes.c_long),
        ("rest", ctypes.c_char * 256),
    )


def current_date() -> Date:
    """Return the date. It may be wrong by years unless it is synchronised.

    The kernel counts its clock as synchronised for about nine hours after the last correction. If
    the kernel cannot be asked, the date is not synchronised.
    """
    return Date(time.time(), _is_synchronised())  # noqa: TID251


def _is_synchronised() -> bool:
    state = _Timex()
    ask = _ntp_adjtime()
    if ask is None or ask(ctypes.byref(state)) < 0:
        return False
    return bool(state.maxerror < UNSYNCHRONISED_ERROR_US)


@cache  # each CDLL creates a class, which only the garbage collector can free
def _ntp_adjtime() -> Callable[[object], int] | None:
    return getattr(ctypes.CDLL(None), "ntp_adjtime", None)  # musl lacks it
