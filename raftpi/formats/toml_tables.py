"""Read the TOML files that list keys or tokens, with messages that name the place of a mistake."""

import re
import tomllib
from collections.abc import Collection, Iterable
from pathlib import Path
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


def deleted_entries(path: Path, entries: Iterable[str]) -> set[str]:
    """Return the public keys or hashes that an invalid file no longer has. Raises OSError.

    A line that is only a comment does not count. The file may be in UTF-16 too.
    """
    text = path.read_bytes().replace(b"\0", b"").decode("ascii", "ignore")
    text = re.sub(r"(?m)^[ \t]*#.*", "", text)
    return {entry for entry in entries if entry not in text}


def suggestion(name: str, known: Collection[str], form: str = "{}") -> str:
    """Return the end of a message about an unknown name: the closest name in `form`, or all."""
    from raftpi.system.wording import closest_name  # a client needs it only for an error

    meant = closest_name(name, known)
    return f"; did you mean {form.format(meant)}?" if meant else f"; known: {', '.join(known)}"
