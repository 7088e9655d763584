"""The test for an outdated inventory, which is the same for keys, tokens, settings and people."""

from collections.abc import Container


def is_foreign(value: str, wanted: Container[str], remembered: Container[str]) -> bool:
    """Return whether a board has this value from another computer.

    A value that the inventory lacks was either edited here, or applied from elsewhere. It was
    edited here if this clone remembers that its inventory has had it.
    """
    return value not in wanted and value not in remembered
