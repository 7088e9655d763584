"""Tables that fit a terminal. A column is one record with its title, alignment and value."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Generic, TypeVar

from raftpi.cli import output

Row = TypeVar("Row")


class Align(Enum):
    """The side of a column at which its cells stand. Numbers stand at the right."""

    LEFT = "left"
    RIGHT = "right"


@dataclass(frozen=True, slots=True)
class Column(Generic[Row]):
    """One column. `value` returns its cell for a row."""

    title: str
    align: Align
    value: Callable[[Row], str]


def table_lines(
    columns: Sequence[Column[Row]],
    rows: Sequence[Row],
    width: int | None,
    expendable: Sequence[str],
) -> list[str]:
    """Return the titles and the rows. Columns are left out until the lines fit into `width`.

    `expendable` are the titles of the columns that may be left out, the first ones first.
    """
    lines = _lines(columns, rows)
    for title in expendable:
        if width is None or max(map(len, lines)) <= width:
            break
        columns = [column for column in columns if column.title != title]
        lines = _lines(columns, rows)
    return lines


def _lines(columns: Sequence[Column[Row]], rows: Sequence[Row]) -> list[str]:
    titles = [column.title for column in columns]
    cells = [[column.value(row) for column in columns] for row in rows]
    rights = frozenset(at for at, column in enumerate(columns) if column.align is Align.RIGHT)
    return output.columns([titles, *cells], rights)
