"""Durations and sizes as people write and read them."""

import math
import re

from raftpi.errors import UsageError
from raftpi.system.durations import in_fitting_unit
from raftpi.system.durations import shown_duration as shown_duration

# A name stands before those that are its end.
_UNITS_S = {"us": 1e-6, "ms": 0.001, "s": 1, "min": 60, "m": 60, "h": 3600, "d": 86_400}
DURATION_HINT = "write seconds, or a number with ms, s, m, h or d, like 30s"
_SHOWN_SIZES_BYTES = (
    ("B", 1, 1000),
    ("KB", 10**3, 1000),
    ("MB", 10**6, 1000),
    ("GB", 10**9, 1000),
    ("TB", 10**12, math.inf),
)
_BINARY_SIZES_BYTES = (("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10))


def parse_duration_s(text: str) -> float:
    """Return the seconds of a duration such as `30s`, `500ms`, `1.5 h` or `1min 30s`.

    A number alone means seconds. The result is finite and not negative. Raises UsageError.
    """
    parts = re.split(r"(?<=[a-z]) +", text)
    total_s = 0.0
    for part in parts:
        unit = next((name for name in _UNITS_S if part.endswith(name)), "")
        try:
            number = float(part.removesuffix(unit))
        except ValueError:
            number = math.nan
        total_s += number * _UNITS_S[unit or "s"]
        if not (number >= 0 and math.isfinite(total_s) and (unit or len(parts) == 1)):
            raise UsageError(f"{text!r} is no duration; {DURATION_HINT}")
    return total_s


def shown_bytes(size_bytes: int) -> str:
    """Return a rounded size in units of 1000 bytes, as on the label of an SD card: `1.1 MB`.

    Many limits are powers of two. Those are exact, in units of 1024 bytes: `1 MiB`.
    """
    for name, unit_bytes in _BINARY_SIZES_BYTES:
        if size_bytes >= unit_bytes and size_bytes.bit_count() == 1:
            return f"{size_bytes // unit_bytes} {name}"
    return in_fitting_unit(size_bytes, _SHOWN_SIZES_BYTES, 1)


def one_word(shown: str) -> str:
    """Return a shown duration or size without its blank, for a table whose columns have none."""
    return shown.replace(" ", "")
