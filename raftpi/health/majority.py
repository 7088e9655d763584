"""Find the boards that differ from most others."""

import operator
from collections.abc import Callable, Mapping
from typing import TypeVar

Value = TypeVar("Value")


def outside_majority(
    values: Mapping[str, Value], do_differ: Callable[[Value, Value], bool] = operator.ne
) -> dict[str, list[str]]:
    """Return each board whose value is not that of a majority, with the boards that differ from it.

    `values` has the value of each board, by its name. Without a majority, all boards are returned.
    """
    found = {}
    for name, value in values.items():
        others = [other for other in values if do_differ(value, values[other])]
        if 2 * len(others) >= len(values):
            found[name] = others
    return found
