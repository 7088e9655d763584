"""The table that `raftpi history` prints."""

from datetime import datetime
from operator import attrgetter

from raftpi.cli.output import columns, shown
from raftpi.history import ChangeKind, Forgotten, History, HistoryChange
from raftpi.text import common_prefix

# Longer values are cut to so many characters.
VALUE_COUNT = 28
# Of a long value, so many characters are shown before its first difference.
CONTEXT_COUNT = 8
DOUBTFUL = "?"


def table_lines(history: History, *, with_keys: bool) -> list[str]:
    """Return the titles, and a line for each change and each call of `forget`."""
    events: list[HistoryChange | Forgotten] = [*history.changes, *history.forgotten]
    rows = [["REVISION", "TIME", "AUTHOR", "KEY", "OLD VALUE", "NEW VALUE"]]
    for event in sorted(events, key=attrgetter("revision")):
        origin = [str(event.revision), _time(event), shown(str(event.author).encode())]
        if isinstance(event, Forgotten):
            name = shown(event.name) + ("*" if event.is_prefix else "")
            rows.append([*origin, name, "(forgotten)", ""])
        else:
            rows.append([*origin, shown(event.key), *_values(event)])
    if not with_keys:
        key_position = rows[0].index("KEY")
        for row in rows:
            del row[key_position]
    return columns(rows, rights=frozenset({0}))


def has_doubtful_times(history: History) -> bool:
    """Return whether the table marks a time."""
    events: list[HistoryChange | Forgotten] = [*history.changes, *history.forgotten]
    return any(one.time_s is not None and not one.time_is_synchronised for one in events)


def _time(event: HistoryChange | Forgotten) -> str:
    if event.time_s is None:
        return "unknown"
    local = datetime.fromtimestamp(event.time_s).astimezone()
    return f"{local:%Y-%m-%d %H:%M:%S}{'' if event.time_is_synchronised else DOUBTFUL}"


def value_cells(old: bytes | None, new: bytes | None) -> list[str]:
    """Return an old and a new value, each on one line. Long texts are shown where they differ."""
    start = 0
    if old and new and max(len(old), len(new)) > VALUE_COUNT:
        start = len(common_prefix([old, new]))
    return [_cell(old, start), "(deleted)" if new is None else _cell(new, start)]


def _values(change: HistoryChange) -> list[str]:
    cells = value_cells(change.old_value, change.value)
    if change.kind is ChangeKind.LOST_TTL:
        cells[0] = "(had a TTL)"
    elif change.kind is ChangeKind.GOT_TTL:
        cells[1] = "(got a TTL)"
    return cells


def _cell(value: bytes | None, differs_at: int) -> str:
    """Return a value on one line. Only what is no value stands in brackets without quotes."""
    if value is None:
        return "(none)"
    try:
        text = value.decode()
    except UnicodeDecodeError:
        text = "\0"
    if "\0" in text:
        return f"(binary, {len(value)} bytes)"
    same_count = len(value[:differs_at].decode(errors="ignore"))
    start = same_count - CONTEXT_COUNT if same_count > CONTEXT_COUNT else 0
    end = start + VALUE_COUNT
    while len(cell := shown(text[start:end].encode())) > VALUE_COUNT:  # escapes are longer
        end -= 1
    if start or end < len(text):
        return f"{'…' if start else ''}{cell}{'…' if end < len(text) else ''} ({len(value)} bytes)"
    is_plain = cell and cell == cell.strip() and not cell.startswith(("(", '"'))
    return cell if is_plain else f'"{cell}"'
