"""The power is cut while clients write, and no confirmed write is lost.

A power cut ends all processes of a virtual board at once and closes no connection, so the
others replace a leader only after an election timeout. Its card loses what was not synced.
"""

import pytest

from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.status_polls import caught_up_at_us
from tests.deployment.boards.test_cables import WRITES_AGAIN_LIMIT_MS
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

THREAD_COUNT = 4
BACK_LIMIT_S = 30
# The election timeout is random, so one cut says little.
CUT_COUNT = 5


def power_on_again(cluster: BoardCluster, number: int) -> float:
    """Switch a board on while clients write. Return after how many seconds it has caught up."""
    powered_us = now_us()
    cluster.bench.power([cluster.board(number)])
    wait_until(
        lambda: caught_up_at_us(cluster.polls(), number, powered_us) is not None,
        f"pi{number} has caught up",
        BACK_LIMIT_S,
    )
    back_us = caught_up_at_us(cluster.polls(), number, powered_us)
    assert back_us is not None
    return (back_us - powered_us) / 1e6


def test_no_write_is_lost_when_the_power_of_a_follower_is_cut(
    cluster: BoardCluster, leader: int
) -> None:
    chosen = cluster.followers(leader)[0]
    with cluster.writing(THREAD_COUNT) as writing:
        cut_us = cluster.bench.cut_power_and_prove_loss([cluster.board(chosen)])
        writing.wait_for_progress()
        gap = writing.record().longest_gap(cut_us, now_us())
        assert gap is not None
        cluster.table.add(
            "power of a follower cut: longest time without a confirmed write",
            [gap.length_us / 1000],
        )
        back_s = power_on_again(cluster, chosen)
        cluster.table.add("  switched on: caught up", [back_s], unit="s")
        cluster.wait_until_healthy()
    writing.assert_no_write_lost()


def test_no_write_is_lost_when_the_power_of_the_leader_is_cut(
    cluster: BoardCluster, leader: int
) -> None:
    writes_again_ms: list[float] = []
    backs_s: list[float] = []
    with cluster.writing(THREAD_COUNT) as writing:
        for _ in range(CUT_COUNT):
            cut_us = cluster.bench.cut_power_and_prove_loss([cluster.board(leader)])
            writing.wait_for_progress()
            gap = writing.record().longest_gap(cut_us, now_us())
            assert gap is not None
            writes_again_ms.append((gap.to_us - cut_us) / 1000)
            backs_s.append(power_on_again(cluster, leader))
            leader = cluster.wait_until_healthy()
    writing.assert_no_write_lost()
    cluster.table.add(
        "power of the leader cut: next confirmed write",
        writes_again_ms,
        limit=WRITES_AGAIN_LIMIT_MS,
        judged_by="median",
    )
    cluster.table.add("  switched on: caught up", backs_s, unit="s")


def test_no_write_is_lost_when_the_power_of_all_boards_is_cut(
    cluster: BoardCluster, leader: int
) -> None:
    boards = cluster.bench.boards()
    with cluster.writing(THREAD_COUNT) as writing:
        cluster.bench.cut_power_and_prove_loss(boards)
        assert not any(board.is_on() for board in boards)
        powered_us = now_us()
        cluster.bench.power(boards)
        writing.wait_for_progress(timeout_s=BACK_LIMIT_S)
        first = writing.record().acknowledged_after(powered_us)[0]
        back_s = (first.returned_us - powered_us) / 1e6
        cluster.table.add(
            "power of all boards cut and switched on: next confirmed write", [back_s], unit="s"
        )
        cluster.wait_until_healthy()
    kept_count = writing.assert_no_write_lost()
    cluster.table.add("  confirmed writes that were kept", [kept_count], unit="")
