"""Durations as people read them. `health` needs them, which is below `formats`."""

import math

HOUR_US = 3_600_000_000
DAY_US = 24 * HOUR_US
# `poll` takes its timeout in milliseconds, as a C int. That ends within the 25th day.
LONGEST_POLL_S = 24 * 86_400
# The name of a unit, its length, and the number from which the next unit is used.
_SHOWN_DURATIONS_US = (
    ("µs", 1, 1000),
    ("ms", 1000, 1000),
    ("s", 1_000_000, 120),
    ("min", 60_000_000, 120),
    ("h", 3_600_000_000, 48),
    ("days", 86_400_000_000, math.inf),
)


def shown_duration(duration_us: int, *, decimals: int = 1) -> str:
    """Return a rounded duration in µs, ms, s, min, h or days, such as `4.2 ms`."""
    return in_fitting_unit(duration_us, _SHOWN_DURATIONS_US, decimals)


def plain_number(number: float) -> str:
    """Return a number with up to six decimals, such as `2592000` or `0.5`.

    Use it instead of the format `g`, which gives large and small numbers an exponent.
    """
    return f"{float(number):z.6f}".rstrip("0").removesuffix(".")


def rounded_number(number: float) -> str:
    """Return `plain_number` with three decimals, or with more if that would be 0."""
    rounded = round(number, 3)
    return plain_number(number if rounded == 0 else rounded)


def in_fitting_unit(amount: int, units: tuple[tuple[str, int, float], ...], decimals: int) -> str:
    """Return the amount in the first unit that fits; decimals only below 100, and not `.0`."""
    for name, length, limit in units:  # noqa: B007 (the last limit is infinite)
        number = amount / length
        number = round(number, decimals if number < 100 else 0)
        if number < limit:
            break
    return f"{plain_number(number)} {name}"
