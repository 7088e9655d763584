"""Which copies stay in a directory, and how old the newest one is."""

import gzip
import os
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.recovery.copies import Choice, Copy, choose, copies_in, forgotten_in, newest_age_s
from tests.unit.recovery.saved_copies import CLUSTER, DAY_S, YEAR_S, save_copy

NOW_S = 1_800_000_000


def chosen(directory: Path, keep: int, *, now_s: float = NOW_S, damaged=()) -> Choice:
    return choose(
        copies_in(directory),
        cluster_id=CLUSTER,
        revision=100,
        keep=keep,
        now_s=now_s,
        is_whole=lambda path: path not in damaged,
    )


@pytest.mark.parametrize("now_s", [0, NOW_S, NOW_S + 20 * YEAR_S])
def test_the_lowest_revisions_go_whatever_the_clocks_said(tmp_path: Path, now_s: int) -> None:
    dates_s = (NOW_S - DAY_S, NOW_S + 10 * YEAR_S, NOW_S - 2 * DAY_S, 60)
    paths = [save_copy(tmp_path, date_s, revision) for revision, date_s in enumerate(dates_s)]
    for keep in range(1, 7):
        assert chosen(tmp_path, keep, now_s=now_s).surplus == paths[: max(0, 5 - keep)]


def test_of_the_same_revision_a_copy_from_the_future_goes_first(tmp_path: Path) -> None:
    paths = [save_copy(tmp_path, NOW_S + days * DAY_S, 100) for days in (9, -2, -1)]
    assert chosen(tmp_path, 2).surplus == paths[:2]


def test_what_the_new_copy_cannot_replace_neither_counts_nor_goes(tmp_path: Path) -> None:
    ours = [save_copy(tmp_path, NOW_S - days * DAY_S, 50 - days) for days in (9, 8)]
    foreign = [
        save_copy(tmp_path, NOW_S - 10 * DAY_S, 1, cluster_id=6),
        save_copy(tmp_path, NOW_S - 2 * DAY_S, 99, cluster_id=6),
        save_copy(tmp_path, NOW_S - DAY_S, 101),  # all cards were put back to older images
    ]
    assert chosen(tmp_path, 2) == Choice(surplus=ours[:1], damaged=[], foreign=foreign)


@pytest.mark.parametrize(
    "line",
    [b"", b"[]", b"{}", b"\xff", b"[" * 4000, b'{"cluster_id": "5", "revision": Infinity}'],
    ids=range(6),
)
@pytest.mark.parametrize("pack", [bytes, gzip.compress])
def test_a_file_that_names_no_cluster_stays(tmp_path: Path, line: bytes, pack) -> None:
    path = tmp_path / "raftpi-20209999T000000Z.jsonl.gz"
    path.write_bytes(pack(line))
    assert chosen(tmp_path, 1) == Choice(surplus=[], damaged=[], foreign=[path])


def test_only_regular_files_are_copies(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "raftpi-20200101T000000Z.jsonl.gz")
    (tmp_path / "raftpi-20210101T000000Z.jsonl.gz").mkdir()
    (tmp_path / "raftpi-20220101T000000Z.jsonl.gz").symlink_to("none")
    assert copies_in(tmp_path) == []


def test_a_damaged_copy_pushes_out_no_whole_one(tmp_path: Path) -> None:
    paths = [save_copy(tmp_path, NOW_S - YEAR_S + number, number) for number in range(4)]
    choice = chosen(tmp_path, 2, damaged=(paths[0], paths[3]))
    assert choice == Choice(surplus=paths[:2], damaged=paths[3:], foreign=[])


def test_the_age_is_that_of_a_copy_of_this_cluster_with_a_possible_date(tmp_path: Path) -> None:
    save_copy(tmp_path, NOW_S + YEAR_S)
    save_copy(tmp_path, NOW_S - 60, cluster_id=6)
    assert newest_age_s(copies_in(tmp_path), CLUSTER, NOW_S) is None
    os.utime(save_copy(tmp_path, NOW_S - 9 * DAY_S), (NOW_S, NOW_S))  # as `cp` does
    assert newest_age_s(copies_in(tmp_path), CLUSTER, NOW_S) == 9 * DAY_S
    private = replace(copies_in(tmp_path)[1], cluster_id=None, is_private=True)
    assert newest_age_s([private], CLUSTER, NOW_S) is None
    assert newest_age_s([private, *copies_in(tmp_path)], CLUSTER, NOW_S) == 9 * DAY_S
    save_copy(tmp_path, NOW_S + 10)  # by a board whose clock is a little ahead
    assert newest_age_s(copies_in(tmp_path), CLUSTER, NOW_S) == 0


def test_an_unfinished_copy_is_forgotten_also_with_a_date_in_the_future(tmp_path: Path) -> None:
    for days in (-2, 0, 2):
        path = tmp_path / f".raftpi-20200101T000000Z.jsonl.gz.{days}"
        path.touch()
        os.utime(path, (NOW_S + days * DAY_S,) * 2)
    assert {path.suffix for path in forgotten_in(tmp_path, NOW_S)} == {".-2", ".2"}


@pytest.mark.parametrize(
    ("days", "damaged", "kept"),
    [
        pytest.param([1, 2, 3, 4, 5], None, [2, 3, 4], id="every night"),
        pytest.param([1, 8, 8, 15, 15, 15, 15, 15], None, [0, 2, 5, 6, 7], id="many boots"),
        pytest.param([1, 1, 1, 1, 1], None, [2, 3, 4], id="the clock stands"),
        pytest.param([900, 1, 2, 3], None, [1, 2, 3], id="the clock was ahead"),
        pytest.param([1, 1, 2, 2, 2, 2], 1, [0, 1, 3, 4, 5], id="a day's last is damaged"),
    ],
)
def test_the_last_copy_of_each_day_stays_too(
    days: list[int], damaged: int | None, kept: list[int]
) -> None:
    copies: list[Copy] = []
    for revision, day in enumerate(days):
        now_s = day * DAY_S + revision
        choice = choose(
            copies,
            cluster_id=CLUSTER,
            revision=revision,
            keep=3,
            day_count=3,
            now_s=now_s,
            is_whole=lambda path: path.name != str(damaged),
        )
        copies = [copy for copy in copies if copy.path not in choice.surplus]
        path = Path(str(revision))
        copies.append(Copy(path=path, made_s=now_s, cluster_id=CLUSTER, revision=revision))
    assert [copy.revision for copy in copies] == kept
