"""The places in which two values differ."""

import random

import pytest

from raftpi.cli.key_diff import KeyDifference, print_difference
from raftpi.cli.value_changes import _line_ranges, change_lines

FILLER = b"".join(b"option%d = on\n" % number for number in range(6000))


@pytest.mark.parametrize(
    ("old", "new", "lines"),
    [
        (
            b"# Monday\n" + FILLER + b"watts = 1400\n" + FILLER,
            b"# Tuesday\n" + FILLER + b"watts = 14000\n" + FILLER,
            [
                *("line 1:", r"- # Monday\n", r"+ # Tuesday\n"),
                *("line 6002:", r"- watts = 1400\n", r"+ watts = 14000\n"),
            ],
        ),
        (
            b'{"day": 1, "id": "%s", "watts": 1400}' % (b"x" * 500),
            b'{"day": 2, "id": "%s", "watts": 14000}' % (b"x" * 500),
            [
                "line 1:",
                '- {"day": 1, "id": "xxxxxxxxxxxxxxx…',
                '+ {"day": 2, "id": "xxxxxxxxxxxxxxx…',
                "line 1:",
                '- …xxxxxxxx", "watts": 1400}',
                '+ …xxxxxxxx", "watts": 14000}',
            ],
        ),
        (b"a\nb\nc\n", b"a\nc\nd\n", ["line 2:", r"- b\n", "line 3:", r"+ d\n"]),
        (b"a\nb\n", b"a\r\nb", ["line 1:", r"- a\n", r"- b\n", r"+ a\r\n", "+ b"]),
        (b"k\xfcche=1", b"k\xfcche=\x1b[2J", ["line 1:", r"- k\xfcche=1", r"+ k\xfcche=\x1b[2J"]),
        (
            bytes(40) + b"\x01",
            bytes(40) + b"\xff\x02",
            ["first difference, at offset 40:", "- 01", "+ ff 02"],
        ),
    ],
    ids=["file", "JSON", "removed and added", "line ends", "Latin-1", "binary"],
)
def test_every_change_is_shown(old, new, lines):
    assert change_lines(old, new) == lines


@pytest.mark.parametrize(
    ("old", "new", "text"),
    [
        (FILLER, FILLER.replace(b"0 = on", b"0 = off"), "… and more changes"),
        (FILLER, FILLER.replace(b"on\n", b"off\n"), "+ … (6000 lines in all)"),
        (b"a" * 2**20, b"b" * 2**20, "characters)…"),
    ],
    ids=["places", "lines", "characters"],
)
def test_the_output_is_short_and_says_what_it_leaves_out(old, new, text):
    output = "\n".join(change_lines(old, new))
    assert text in output
    assert len(output) < 2000


def test_the_ranges_turn_the_old_lines_into_the_new_lines():
    rng = random.Random(1)
    for _ in range(1000):
        old, new = (rng.choices("abc", k=rng.randrange(25)) for _ in range(2))
        patched = old.copy()
        for changed in reversed(list(_line_ranges(old, new))):
            patched[changed.old] = new[changed.new]
        assert patched == new


def test_a_dry_run_shows_the_change_in_a_value_of_many_lines(capsys):
    print_difference(KeyDifference(key=b"k", old=FILLER + b"1400", new=FILLER + b"14000"))
    assert capsys.readouterr().out.splitlines()[2:] == ["  line 6001:", "  - 1400", "  + 14000"]


@pytest.mark.parametrize(
    ("old", "new", "last_line"),
    [
        (b"a " * 90 + b"1400", b"a " * 90 + b"14000", "  + …" + "a " * 10 + "14000"),
        (b"\0\1", b"\0\2", "  + 02"),
        (b"a = 1", b"a = 2", "  +a = 2"),
    ],
    ids=["long line", "binary", "short line"],
)
def test_a_dry_run_shows_the_changed_place(old, new, last_line, capsys):
    print_difference(KeyDifference(key=b"k", old=old, new=new))
    assert capsys.readouterr().out.splitlines()[-1] == last_line
