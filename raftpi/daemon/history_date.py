"""The date that a leader gives to the commands that arrive, for the history of keys."""

import time
from functools import lru_cache

from raftpi.attribution import pack_date
from raftpi.system.date import current_date


def packed_date() -> bytes:
    """Return `attribution.pack_date` of the present."""
    return _date_in_second(int(time.time()))  # noqa: TID251


@lru_cache(maxsize=1)
def _date_in_second(_second: int) -> bytes:
    """Ask the kernel about its clock only once in each second."""
    return pack_date(*current_date())
