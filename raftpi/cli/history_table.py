"""The table that `raftpi history` prints."""

from datetime import datetime
from operator import attrgetter

from raftpi.cli.output import columns, shown
from raftpi.cli.value_changes import change_lines, is_text
from raftpi.history import ChangeKind, Forgotten, History, HistoryChange

# Longer values are cut to so many characters.
VALUE_COUNT = 28
DOUBTFUL = "?"
# The longest character of UTF-8.
_CHARACTER_BYTES = 4


def table_lines(history: History, *, with_keys: bool) -> list[str]:
    """Return the titles, and a row for each change and each call of `forget`.

    If the row cannot show both values, the places in which they differ follow it.
    """
    events: list[HistoryChange | Forgotten] = [*history.changes, *history.forgotten]
    rows = [["REVISION", "TIME", "AUTHOR", "KEY", "OLD VALUE", "NEW VALUE"]]
    events.sort(key=attrgetter("revision"))
    for event in events:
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
    titles, *aligned = columns(rows, rights=frozenset({0}))
    lines, indent = [titles], " " * titles.index("TIME")
    for event, line in zip(events, aligned, strict=True):
        lines.append(line)
        if isinstance(event, HistoryChange):
            lines += [indent + one for one in detail_lines(event.old_value, event.value)]
    return lines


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
    """Return an old and a new value, each on one short line. `detail_lines` has the rest."""
    if old is None:
        return ["(none)", "(deleted)" if new is None else _whole(new) or _beginning(new)]
    if new is None:
        return [_whole(old) or _beginning(old), "(deleted)"]
    return [_whole(value) or _size(value) for value in (old, new)]


def detail_lines(old: bytes | None, new: bytes | None) -> list[str]:
    """Return where two values differ, unless `value_cells` shows both of them whole."""
    if old is None or new is None or (_whole(old) and _whole(new)):
        return []
    return change_lines(old, new)


def _values(change: HistoryChange) -> list[str]:
    cells = value_cells(change.old_value, change.value)
    if change.kind is ChangeKind.LOST_TTL:
        cells[0] = "(had a TTL)"
    elif change.kind is ChangeKind.GOT_TTL:
        cells[1] = "(got a TTL)"
    return cells


def _whole(value: bytes) -> str:
    """Return a short text on one line, or else "". Only what is no value stands in brackets."""
    if len(value) > _CHARACTER_BYTES * VALUE_COUNT or not is_text(value):
        return ""
    cell = shown(value)
    if len(cell) > VALUE_COUNT:
        return ""
    is_plain = cell and cell == cell.strip() and not cell.startswith(("(", '"'))
    return cell if is_plain else f'"{cell}"'


def _beginning(value: bytes) -> str:
    if not is_text(value):
        return _size(value)
    text = value.decode()[:VALUE_COUNT]
    while len(cell := shown(text.encode())) > VALUE_COUNT:  # escapes are longer
        text = text[:-1]
    return f"{cell}… {_size(value)}"


def _size(value: bytes) -> str:
    return f"({'' if is_text(value) else 'binary, '}{len(value)} bytes)"
