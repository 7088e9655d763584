"""Which stop and which run a restore keeps."""

import pytest

from raftpi.command import Item
from raftpi.one_board.jobs.runs import Run
from raftpi.one_board.restored_keys import RestoredKeys

STOP, START = b'{"is_stopped": true}', b'{"is_stopped": false}'


def run(began_s, *, is_done=True, due="never"):
    return Run("daily", "2026-12-22 03:00:00", began_s, due, is_done=is_done).text().encode()


@pytest.mark.parametrize(
    ("part", "saved", "old", "kept"),
    [
        (b"/wish", STOP, [START], STOP),
        (b"/wish", START, [START, STOP, START], STOP),
        (b"/wish", None, [b"typed by hand"], b"typed by hand"),
        (b"/wish", None, [START], None),
        (b"/move", None, [b'{"board": "pi2"}'], None),
        (b"", run(1), [run(3), run(2)], run(3)),
        (b"", run(3), [run(2)], run(3)),
        (b"", run(1), [run(1, is_done=False)], run(1)),
        (b"", run(1, due="2026-12-23 03:00:00"), [run(1)], run(1)),
        (b"", run(1), [b"no run"], run(1)),
        (b"", b"no run", [run(1)], run(1)),
        (b"", None, [run(1)], run(1)),
    ],
)
@pytest.mark.parametrize("others", [[], [b"a", b"z"]])
def test_a_stop_and_the_latest_run_stay(part, saved, old, kept, others):
    key = b"one-board/pump" + part
    values = dict.fromkeys(others, b"saved")
    backup = [
        Item(key=k, value=v, revision=5) for k, v in sorted((values | {key: saved}).items()) if v
    ]
    later = [Item(key=key, value=value, revision=9) for value in old]
    keys = RestoredKeys(backup, [*later, Item(key=b"a/wish", value=STOP, revision=9)])
    for _ in range(2):
        found = [(item.key, item.value) for item in keys]
        assert found == [one for one in sorted((values | {key: kept}).items()) if one[1]]
        assert keys.stopped == (["pump"] if part == b"/wish" and kept else [])


@pytest.mark.parametrize(("saved", "old"), [(run(5), run(900)), (run(900), run(5))])
def test_a_run_with_a_date_in_the_future_gives_way(saved, old):
    backup, later = ([Item(key=b"one-board/pump", value=one, revision=5)] for one in (saved, old))
    assert [one.value for one in RestoredKeys(backup, later, latest_s=100)] == [run(5)]
