"""The table of `raftpi history`."""
# ruff: noqa: E501  # the lines of a table

import time
from dataclasses import replace

import pytest

from raftpi.cli.history_table import table_lines, value_cells
from raftpi.client import Author, ChangeKind, Forgotten, History, HistoryChange

CHANGE = HistoryChange(
    key=b"heating",
    revision=9,
    kind=ChangeKind.CHANGED,
    old_value=b"21",
    value=b"30",
    time_s=1_799_409_600,
    time_is_synchronised=True,
    author=Author(key="pi1", is_admin=True, acts_for="token carla"),
)


@pytest.fixture
def _one_hour_east(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "CET-1")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("_one_hour_east")
def test_the_table_has_local_times_and_the_checked_name_first():
    limited = Author(key="attic", acts_for="user root\n\x1b")
    changes = (
        CHANGE,
        replace(CHANGE, revision=10, kind=ChangeKind.GOT_TTL, value=None, author=limited),
        replace(CHANGE, revision=12, kind=ChangeKind.LOST_TTL, old_value=None, time_s=None),
    )
    forgotten = Forgotten(
        name=b"wifi/",
        is_prefix=True,
        revision=11,
        time_s=86_400,
        time_is_synchronised=False,
        author=Author(is_admin=True, acts_for="user anna"),
    )
    history = History(revision=12, complete_after=3, changes=changes, forgotten=(forgotten,))
    assert table_lines(history, with_keys=True) == [
        "REVISION  TIME                  AUTHOR                     KEY      OLD VALUE    NEW VALUE",
        "       9  2027-01-08 13:00:00   token carla via pi1        heating  21           30",
        r"      10  2027-01-08 13:00:00   attic for user root\n\x1b  heating  21           (got a TTL)",
        "      11  1970-01-02 01:00:00?  user anna                  wifi/*   (forgotten)",
        "      12  unknown               token carla via pi1        heating  (had a TTL)  30",
    ]


@pytest.mark.parametrize(
    ("old", "new", "cells"),
    [
        (None, b"", ["(none)", '""']),
        (b"(none)", None, ['"(none)"', "(deleted)"]),
        (b"21 ", "küche\n".encode(), ['"21 "', r"küche\n"]),
        (b"\xff\xd8", b"a\0", ["(binary, 2 bytes)", "(binary, 2 bytes)"]),
        (None, b"\x1b" * 50, ["(none)", r"\x1b" * 7 + "… (50 bytes)"]),
        (b"30", b"x" * 500, ["30", "(500 bytes)"]),
    ],
)
def test_each_value_is_one_short_line(old, new, cells):
    assert value_cells(old, new) == cells
