"""The date of this machine, and whether a time server has set it."""

import ctypes
import time
from pathlib import Path
from typing import NamedTuple

# The kernel reports this error for a clock that nobody corrects. `timedatectl` has the same rule.
UNSYNCHRONISED_ERROR_US = 16_000_000
# See systemd-timesyncd(8). Our units have ProtectClock=yes, which also forbids asking the kernel.
TIMESYNCD_FILE = Path("/run/systemd/timesync/synchronized")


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
    """Return the date. It may be wrong by years unless it is synchronised."""
    return Date(time.time(), _is_synchronised())  # noqa: TID251


def _is_synchronised() -> bool:
    state = _Timex()
    ask = getattr(ctypes.CDLL(None), "ntp_adjtime", None)  # musl lacks it
    if ask is None or ask(ctypes.byref(state)) < 0:
        return TIMESYNCD_FILE.exists()
    return bool(state.maxerror < UNSYNCHRONISED_ERROR_US)
