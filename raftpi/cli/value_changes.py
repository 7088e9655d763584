"""Shows where two values differ, in few short lines, and in a time that is linear in their size."""

import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import islice
from typing import NamedTuple

from raftpi.cli.output import shown
from raftpi.text import common_prefix

# So many places are shown, and of each place so many old lines and new lines.
PLACE_COUNT = 20
LINE_COUNT = 10
# Of a line with more characters, only the changes are shown, with this context on each side.
WIDTH_COUNT = 100
CONTEXT_COUNT = 24
BINARY_BYTES = 16
# A difference ends where so many lines or words are the same again.
_ANCHOR_COUNT = 3
# If a difference is longer than this, all that follows counts as part of it.
_SEARCH_COUNT = 20_000
# The time of `difflib` grows with at least the square of the lines.
_DIFFLIB_COUNT = 200
_LINE = re.compile(r"[^\n]*\n|[^\n]+")
_WORD = re.compile(r"\w+|\W")


class _Range(NamedTuple):
    """The old items that were replaced by the new items. One of the slices may be empty."""

    old: slice
    new: slice


def is_text(value: bytes) -> bool:
    """Return whether a value is UTF-8 without a zero byte."""
    try:
        return "\0" not in value.decode()
    except UnicodeDecodeError:
        return False


def change_lines(old: bytes, new: bytes) -> list[str]:
    """Return a heading for each place that differs, with its old (-) and new (+) text.

    The lines have no control characters, and say what they leave out.
    """
    if old == new:
        return []
    if b"\0" in old or b"\0" in new:
        return _binary_lines(old, new)
    places = _places(old.decode(errors="surrogateescape"), new.decode(errors="surrogateescape"))
    lines = [line for place in islice(places, PLACE_COUNT) for line in place]
    if next(places, None):
        lines.append("… and more changes; --json has the whole values")
    return lines


def _binary_lines(old: bytes, new: bytes) -> list[str]:
    start = len(common_prefix([old, new]))
    end = start + BINARY_BYTES
    lines = [f"first difference, at offset {start}:"]
    for sign, value in (("-", old), ("+", new)):
        if part := value[start:end]:
            lines.append(f"{sign} {part.hex(' ')}{' …' if end < len(value) else ''}")
    return lines


def _places(old: str, new: str) -> Iterator[list[str]]:
    """Yield the lines of each place. Line numbers are those of the new text."""
    old_lines, new_lines = _LINE.findall(old), _LINE.findall(new)
    for changed in _line_ranges(old_lines, new_lines):
        removed, added = old_lines[changed.old], new_lines[changed.new]
        number = changed.new.start + 1
        if removed and added and max(map(len, removed + added)) > WIDTH_COUNT:
            yield from _places_in_lines("".join(removed), "".join(added), number)
        else:
            yield [f"line {number}:", *_signed("-", removed), *_signed("+", added)]


def _places_in_lines(old: str, new: str, number: int) -> Iterator[list[str]]:
    """Yield the changed words of long lines. `number` is that of the first line."""
    old_words, new_words = _WORD.findall(old), _WORD.findall(new)
    for changed in _ranges(old_words, new_words):
        old_start, old_end = _offsets(old_words, changed.old)
        new_start, new_end = _offsets(new_words, changed.new)
        # A word can be as long as the value.
        removed, added = old[old_start:old_end], new[new_start:new_end]
        head = _same_count(removed, added)
        tail = _same_count(removed[head:][::-1], added[head:][::-1])
        line = number + new.count("\n", 0, new_start)
        yield [
            f"line {line}:",
            f"- {_excerpt(old, old_start + head, old_end - tail)}",
            f"+ {_excerpt(new, new_start + head, new_end - tail)}",
        ]


def _offsets(words: Sequence[str], part: slice) -> tuple[int, int]:
    start = sum(map(len, words[: part.start]))
    return start, start + sum(map(len, words[part]))


def _excerpt(text: str, start: int, end: int) -> str:
    start, end = max(0, start - CONTEXT_COUNT), end + CONTEXT_COUNT
    return f"{'…' if start else ''}{_short(text[start:end])}{'…' if end < len(text) else ''}"


def _signed(sign: str, lines: Sequence[str]) -> list[str]:
    signed = [f"{sign} {_short(line)}" for line in lines[:LINE_COUNT]]
    if len(lines) > LINE_COUNT:
        signed.append(f"{sign} … ({len(lines)} lines in all)")
    return signed


def _short(text: str) -> str:
    """Return printable text. Of a long text, the middle is left out."""
    if len(text) > 2 * WIDTH_COUNT:
        left_out = f"…({len(text) - WIDTH_COUNT} characters)…"
        text = text[: WIDTH_COUNT // 2] + left_out + text[-WIDTH_COUNT // 2 :]
    return shown(text.encode(errors="surrogateescape"))


def _ranges(old: Sequence[str], new: Sequence[str]) -> Iterator[_Range]:
    """Yield ranges in their order, outside of which all items are the same."""
    old_at = new_at = head = _same_count(old, new)
    tail = _same_count(old[head:][::-1], new[head:][::-1])
    old, new = old[: len(old) - tail], new[: len(new) - tail]
    while old_at < len(old) or new_at < len(new):
        if old_at < len(old) and new_at < len(new) and old[old_at] == new[new_at]:
            old_at, new_at = old_at + 1, new_at + 1
            continue
        old_end, new_end = _next_anchor(old, new, old_at, new_at)
        yield _Range(slice(old_at, old_end), slice(new_at, new_end))
        old_at, new_at = old_end, new_end


def _line_ranges(old: Sequence[str], new: Sequence[str]) -> Iterator[_Range]:
    """Do what `_ranges` does, but also leave out single lines that are the same."""
    for rough in _ranges(old, new):
        removed, added = old[rough.old], new[rough.new]
        old_at, new_at = rough.old.start, rough.new.start
        if max(len(removed), len(added)) > _DIFFLIB_COUNT:
            yield rough
            continue
        matcher = SequenceMatcher(None, removed, added, autojunk=False)
        for action, old_start, old_end, new_start, new_end in matcher.get_opcodes():
            if action != "equal":
                yield _Range(
                    slice(old_at + old_start, old_at + old_end),
                    slice(new_at + new_start, new_at + new_end),
                )


def _next_anchor(
    old: Sequence[str], new: Sequence[str], old_at: int, new_at: int
) -> tuple[int, int]:
    """Return the nearest positions from which the items are the same again, or the ends."""
    in_old: dict[tuple[str, ...], int] = {}
    in_new: dict[tuple[str, ...], int] = {}
    for step in range(min(_SEARCH_COUNT, max(len(old) - old_at, len(new) - new_at))):
        old_end, new_end = min(old_at + step, len(old)), min(new_at + step, len(new))
        old_anchor = tuple(old[old_end : old_end + _ANCHOR_COUNT])
        new_anchor = tuple(new[new_end : new_end + _ANCHOR_COUNT])
        if old_anchor == new_anchor:
            return old_end, new_end
        if old_anchor in in_new:
            return old_end, in_new[old_anchor]
        if new_anchor in in_old:
            return in_old[new_anchor], new_end
        in_old.setdefault(old_anchor, old_end)
        in_new.setdefault(new_anchor, new_end)
    return len(old), len(new)


def _same_count(old: Sequence[str], new: Sequence[str]) -> int:
    """Return how many of the first items are the same."""
    differing = (at for at, pair in enumerate(zip(old, new, strict=False)) if pair[0] != pair[1])
    return next(differing, min(len(old), len(new)))
