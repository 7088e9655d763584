"""Read the TOML files that list keys or tokens, with messages that name the place of a mistake."""

import re
import tomllib
from typing import Any

from raftpi.errors import KeyProblem


def parse_document(text: str, source: str, tables: tuple[str, ...]) -> dict[str, Any]:
    """Parse TOML that may only have tables with these names. Raises KeyProblem."""
    try:
        document = tomllib.loads(text)
    except (ValueError, RecursionError) as error:
        raise KeyProblem(f"{source} is not valid TOML: {error}") from error
    for name in document:
        if name not in tables:
            raise KeyProblem(f"{source}: {name}: unknown setting{suggestion(name, tables)}")
    return document


def find_tables(
    document: dict[str, Any], name: str, text: str, source: str
) -> list[tuple[str, Any]]:
    """Return every [[name]] table, each with its place as messages call it."""
    tables = document.get(name, [])
    if not isinstance(tables, list):
        raise KeyProblem(f"{source}: write [[{name}]] with two brackets")
    header = re.compile(rf"^\s*\[\[\s*{name}\s*\]\]")
    lines = [n for n, line in enumerate(text.splitlines(), start=1) if header.match(line)]
    # Leave out the line numbers if the lines that look like headers are not those of the tables.
    places = [f"{source}:{line}" for line in lines] if len(lines) == len(tables) else []
    return [
        (f"{places[at] if places else source}: [[{name}]] number {at + 1}", table)
        for at, table in enumerate(tables)
    ]


def suggestion(name: str, known: Any) -> str:
    """Return the end of a message about an unknown name: the nearest known one, or all."""
    import difflib  # imported only for an error, because it would stay in memory

    near = difflib.get_close_matches(name, known, n=1)
    return f"; did you mean {near[0]}?" if near else f"; known: {', '.join(known)}"
