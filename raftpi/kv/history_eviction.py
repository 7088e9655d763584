"""Chooses which keys a full history gives up: those below the prefix that takes most room.

The oldest change would be the wrong choice, because that is the change of a set-point. The result
is replicated state, so never change this rule without a feature level.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import NamedTuple

from raftpi.text import common_prefix


class _Part(NamedTuple):
    """The keys from the position `first` to before `end`."""

    size_bytes: int
    first: int
    end: int


def largest_parts(
    keys: Sequence[bytes], sizes: Iterable[int], wanted_bytes: int
) -> list[Sequence[bytes]]:
    """Return groups of keys that take at least `wanted_bytes` together. Each has its own prefix.

    `keys` are sorted, and `sizes` has their bytes. The search descends into the largest part for as
    long as that part alone is enough. There it takes the largest parts first.
    """
    ends = [0, *accumulate(sizes)]
    parts = _divide(keys, ends, 0, len(keys))
    while len(parts) > 1 and parts[0].size_bytes >= wanted_bytes:
        parts = _divide(keys, ends, parts[0].first, parts[0].end)
    chosen = []
    for part in parts:
        if wanted_bytes <= 0:
            break
        chosen.append(keys[part.first : part.end])
        wanted_bytes -= part.size_bytes
    return chosen


def _divide(keys: Sequence[bytes], ends: Sequence[int], first: int, end: int) -> list[_Part]:
    """Divide keys by the first byte in which they differ, the largest part first."""
    length = len(common_prefix([keys[first], keys[end - 1]])) + 1
    parts = []
    while first < end:
        start = keys[first][:length]
        after = bisect_left(keys, True, first, end, key=lambda key: key[:length] > start)
        parts.append(_Part(ends[after] - ends[first], first, after))
        first = after
    return sorted(parts, reverse=True)
