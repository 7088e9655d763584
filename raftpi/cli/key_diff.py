"""Shows what would become of a key, for `--dry-run`: as a diff for people, or as JSON."""

from collections.abc import Iterator
from dataclasses import dataclass
from difflib import unified_diff
from io import BytesIO
from itertools import islice

from raftpi.cli.output import print_line, shown
from raftpi.cli.value_changes import WIDTH_COUNT, change_lines, is_text
from raftpi.formats.json_entries import json_text
from raftpi.formats.units import shown_duration

# The time of `difflib` can grow with the square of the lines.
MAX_LINE_COUNT = 5_000
# The lines with the two file names, with which a diff begins.
_HEADER_COUNT = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyDifference:
    """The value that a key has, and the one that it would get. None: the key does not exist.

    `was_leased`: it has a TTL or a lease now. `ttl_ms` is the TTL that it would get, or 0.
    """

    key: bytes
    old: bytes | None
    new: bytes | None
    was_leased: bool = False
    ttl_ms: int = 0

    @property
    def action(self) -> str:
        """`add`, `change` or `delete`."""
        if self.new is None:
            return "delete"
        return "add" if self.old is None else "change"


def difference_document(difference: KeyDifference) -> dict[str, object]:
    """Return the JSON of a difference. It lacks the value of a key that does not exist."""
    document = {"action": difference.action, **json_text("key", difference.key)}
    if difference.old is not None:
        document |= json_text("old_value", difference.old)
    if difference.new is not None:
        document |= json_text("value", difference.new)
    if difference.was_leased:
        document["was_leased"] = True
    if difference.ttl_ms:
        document["left_ms"] = difference.ttl_ms
    return document


def print_difference(difference: KeyDifference) -> None:
    """Print a line with the action and the key, and the indented diff of its value."""
    heading = f"{difference.action} {shown(difference.key)}"
    ttl = shown_duration(1000 * difference.ttl_ms)
    if difference.ttl_ms and difference.was_leased and difference.old == difference.new:
        heading += f" (same value; gets a new TTL of {ttl}, with all keys that shared it)"
    elif difference.ttl_ms:
        heading += f" (gets a TTL of {ttl})"
    elif difference.was_leased:
        heading += " (has a TTL)" if difference.new is None else " (no longer expires)"
    lines = _diff_lines(difference.old or b"", difference.new or b"")
    print_line("\n  ".join([heading, *lines]))


def _diff_lines(old: bytes, new: bytes) -> Iterator[str]:
    """Yield the lines of a unified diff without its file names, or the sizes and the changes."""
    if old == new:
        return
    sizes = f"{len(old)} -> {len(new)} bytes"
    is_binary = not (is_text(old) and is_text(new))
    if is_binary or max(old.count(b"\n"), new.count(b"\n")) > MAX_LINE_COUNT:
        yield f"binary: {sizes}" if is_binary else f"more than {MAX_LINE_COUNT} lines: {sizes}"
        if old and new:
            yield from change_lines(old, new)
        return
    # Most values have no newline at their end, so that is only shown if it changes.
    is_end_changed = bool(old and new) and old.endswith(b"\n") != new.endswith(b"\n")
    before, after = (_lines(value, marks_end=is_end_changed) for value in (old, new))
    for line in islice(unified_diff(before, after), _HEADER_COUNT, None):
        yield shown(line.removesuffix("\n").encode())
        if not line.endswith("\n"):
            yield "\\ No newline at the end"
    # Nobody finds a changed number in two long lines.
    if old and new and any(len(line) > WIDTH_COUNT for line in set(before) ^ set(after)):
        yield from change_lines(old, new)


def _lines(text: bytes, *, marks_end: bool) -> list[str]:
    """Return the lines with their newlines. Only with `marks_end` may the last one lack it."""
    lines = [line.decode() for line in BytesIO(text)]
    if lines and not marks_end and not text.endswith(b"\n"):
        lines[-1] += "\n"
    return lines
