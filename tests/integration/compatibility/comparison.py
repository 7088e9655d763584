"""Find what the release had and today's raftpi lacks.

Both are JSON documents. Additions are allowed: today's objects may have more keys, and today's
lists more items. The values of some keys may differ in one direction, so that more is accepted than
before.
"""

from collections.abc import Iterator
from functools import partial
from typing import Any

# Lower is free, higher is free; and of a list only the removal of an item is free.
LIMITS_BELOW = ("minimum", "minLength")
LIMITS_ABOVE = ("maximum", "maxLength")
REQUIRED = "required"
# The key of a JSON schema for several forms.
CHOICE = "anyOf"
# Here a running cluster gives null for what it has not measured or heard yet.
MEASURED = (" / wear / ", " / report / ", " / peer_delay_us")


def lost(released: Any, today: Any, where: str = "", *, is_live: bool = False) -> Iterator[str]:
    """Yield a sentence for each thing of the release that is missing or different today.

    A null in the release stands for any value. With `is_live`, a null of today stands for an
    empty list, or for a figure that a running cluster has not measured yet.
    """
    lost_in = partial(lost, is_live=is_live)
    are_objects = isinstance(released, dict) and isinstance(today, dict)
    if are_objects and CHOICE in today.keys() - released.keys():
        # New parameters may ask for another answer. Other tests check the answers themselves.
        common = {name: value for name, value in today.items() if name != CHOICE}
        forms = [common, *today[CHOICE]]
        yield from min([list(lost_in(released, form, where)) for form in forms], key=len)
    elif are_objects:
        for name, value in released.items():
            place = f"{where} / {name}" if where else name
            if name not in today:
                yield f"{place}: missing"
            elif name == REQUIRED:
                yield from (f"{place}: {new} is new" for new in today[name] if new not in value)
            elif not _is_wider(name, value, today[name]):
                yield from lost_in(value, today[name], place)
    elif isinstance(released, list) and isinstance(today, list) and len(released) <= len(today):
        for at, (value, other) in enumerate(zip(released, today, strict=False)):
            yield from lost_in(value, other, f"{where} / {at}")
    elif is_live and today is None and _may_be_unknown(released, where):
        return
    elif released != today and released is not None:
        yield f"{where}: was {released!r}, is {today!r}"


def _may_be_unknown(released: Any, where: str) -> bool:
    is_list = isinstance(released, dict) and released.keys() == {"each"}
    return is_list or any(place in where for place in MEASURED)


def _is_wider(name: str, released: Any, today: Any) -> bool:
    if name == "words":  # a required argument may become optional
        return (released, today) == (1, "?")
    if name in LIMITS_BELOW:
        return bool(today <= released)
    return bool(name in LIMITS_ABOVE and today >= released)
