"""When the replicas are compared, on virtual time."""

from raftpi.health.replicas import Comparison, Replica
from raftpi.notify.comparisons import Comparisons

EQUAL, FAILED = Comparison(), Comparison(failure="pi2 is silent")


def run(board, hours, result=EQUAL, *, rank=0, ages_s=()):
    """Return the hours in which a comparison began. Without a result, the process is killed."""
    began = []
    for at_s in range(hours.start * 3600, hours.stop * 3600, 120):
        if board.begin(ages_s, rank=rank, uptime_s=at_s, wall_s=1 + at_s):
            began.append(at_s // 3600)
            if result:
                board.finish(result, 1 + at_s)
    return began


def test_one_board_compares_daily_and_the_next_takes_over():
    assert run(Comparisons(), range(50)) == [0, 24, 48]
    assert run(Comparisons(), range(50), rank=1, ages_s=[600]) == []
    assert run(Comparisons(), range(5), rank=1, ages_s=[90_000]) == [1]


def test_a_finding_outlasts_failures_and_the_second_failure_is_reported():
    board = Comparisons()
    run(board, range(1), Comparison(differing=(Replica(2, "pi2", 22),)))
    assert (run(board, range(1, 2), FAILED), board.failure) == ([1], "")
    run(board, range(2, 3), FAILED)
    assert (board.last.differing, board.failure) == ([22], FAILED.failure)
    assert run(board, range(3, 9)) == [3]
    assert (board.last.differing, board.failure) == ([], "")


def test_a_comparison_that_is_always_killed_is_reported():
    board = Comparisons()
    assert run(board, range(3), None) == [0, 1, 2]
    assert "interrupted" in board.failure
