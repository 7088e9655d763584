"""Read the TOML files that people edit. It imports little, because the LED process waits for it."""

import tomllib
from os import PathLike
from typing import Any

# UTF-8, with or without the byte order mark that some editors on Windows write.
TOML_ENCODING = "utf-8-sig"


def read_toml(path: str | PathLike[str]) -> dict[str, Any]:
    """Return the document in a file. Raises OSError, ValueError and RecursionError."""
    with open(path, "rb") as file:  # noqa: PTH123  # pathlib takes 30 ms on a Pi Zero
        return tomllib.loads(file.read().decode(TOML_ENCODING))
