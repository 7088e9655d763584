"""What the build does to the sources."""

from playground.build import without_docstrings

SOURCE = '''"""A module."""
from __future__ import annotations
class Größe: "On one line: ü."; size = 1
async def wait():
    """Nothing else.

    Several lines.
    """
TEXT = """No docstring."""
'''


def test_docstrings_are_left_out_and_lines_keep_their_numbers():
    assert without_docstrings(SOURCE.encode()).decode().splitlines() == [
        '""',
        "from __future__ import annotations",
        'class Größe: ""; size = 1',
        "async def wait():",
        '    ""',
        *[""] * 3,
        'TEXT = """No docstring."""',
    ]
