"""Read and write TOML. This module imports little, because the LED process waits for it."""

import tomllib
from collections.abc import Sequence
from os import PathLike, fspath
from typing import Any

# UTF-8, with or without the byte order mark that some editors on Windows write.
TOML_ENCODING = "utf-8-sig"

TomlValue = bool | int | str | PathLike[str] | Sequence[str]

# What a basic string must not contain: https://toml.io/en/v1.0.0#string
_ESCAPES = {code: f"\\u{code:04x}" for code in (*range(0x20), 0x7F)}
_ESCAPES |= {ord('"'): '\\"', ord("\\"): "\\\\"}


def read_toml(path: str | PathLike[str]) -> dict[str, Any]:
    """Return the document in a file. Raises OSError, ValueError and RecursionError."""
    with open(path, "rb") as file:  # noqa: PTH123  # pathlib takes 30 ms on a Pi Zero
        return tomllib.loads(file.read().decode(TOML_ENCODING))


def format_table(header: str, /, **values: TomlValue | None) -> str:
    """Return a table as TOML, with a line for each value that is not None.

    `header` is like "[node]" or "[[member]]", or "" for the top of a document.
    """
    lines = [header] if header else []
    lines += [f"{name} = {_format(value)}" for name, value in values.items() if value is not None]
    return "".join(f"{line}\n" for line in lines)


def _format(value: TomlValue) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int):
        return str(value)
    if isinstance(value, str | PathLike):
        return f'"{fspath(value).translate(_ESCAPES)}"'
    return f"[{', '.join(map(_format, value))}]"
