"""JSON, columns, raw bytes, durations and sizes."""

import io
import sys

import pytest

from raftpi.cli import output


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (b"plain", "plain"),
        ("ä✓".encode(), "ä✓"),
        (b"a\nb\t\x1b[0m", r"a\nb\t\x1b[0m"),
        (b"\xff", r"\xff"),
    ],
)
def test_shown_bytes_stay_on_one_line(data: bytes, text: str) -> None:
    assert output.shown(data) == text


def test_columns_are_aligned() -> None:
    lines = output.columns([("A", "N"), ("long", "1"), ("b", "100")], frozenset({1}))
    assert lines == ["A       N", "long    1", "b     100"]


class Screen(io.TextIOWrapper):
    """A stream that records the output, on a terminal or not."""

    def __init__(self, terminal: bool) -> None:
        self.bytes = io.BytesIO()
        self.terminal = terminal
        super().__init__(self.bytes, encoding="utf-8")

    def isatty(self) -> bool:
        return self.terminal


@pytest.mark.parametrize(("terminal", "expected"), [(True, b"\\xffa\n"), (False, b"\xffa")])
def test_raw_bytes_become_a_line_of_text_on_a_terminal_only(
    terminal: bool, expected: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    screen = Screen(terminal)
    monkeypatch.setattr(sys, "stdout", screen)
    output.print_raw(b"\xffa")
    assert screen.bytes.getvalue() == expected
