"""Quotes the words of a command that the user is to copy."""

import os
import shlex


def shell_word(word: str) -> str:
    """Return a word for the shell, without characters that a terminal would not show."""
    if word.isprintable():
        return shlex.quote(word)
    return "$'" + "".join(f"\\x{byte:02x}" for byte in os.fsencode(word)) + "'"
