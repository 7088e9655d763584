"""The daemon is stopped, started and restarted with systemctl."""

import pytest

from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.led_history import BLUE, GREEN, RED
from tests.deployment.boards.services import DAEMON, is_active, main_pid
from tests.deployment.boards.writer_run import WriterRun
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

# The shortest one with `wired` timing. A shorter pause in writes shows that leadership was
# transferred, because no node starts an election earlier.
ELECTION_TIMEOUT_MIN_MS = 150
TIMEOUT_S = 20


def pause_ms(writing: WriterRun, from_us: int) -> float:
    """Return the longest time without a confirmed write since `from_us`, in milliseconds."""
    writing.wait_for_progress()
    gap = writing.record().longest_gap(from_us, now_us())
    assert gap is not None
    return gap.length_us / 1000


def failover_count(cluster: BoardCluster, number: int) -> int:
    """Return how many recent elections this node has seen that were no transfer."""
    poll = cluster.wait_for(lambda poll: number in poll.nodes, "the node answers", TIMEOUT_S)
    return poll.nodes[number]["recent_failover_count"]


def has_stopped_without_error(cluster: BoardCluster, number: int) -> bool:
    """Return whether the unit stopped by itself in time, without an error."""
    result = cluster.board(number).run("systemctl", "show", "--property=Result", "--value", DAEMON)
    return result.strip() == "success"


@pytest.mark.parametrize("number", [1, 2, 3])
def test_the_led_is_red_while_the_daemon_is_stopped(
    cluster: BoardCluster, leader: int, number: int
) -> None:
    board = cluster.board(number)
    began_us = now_us()
    board.run("systemctl", "stop", DAEMON)
    stopped_us = now_us()
    assert has_stopped_without_error(cluster, number)
    led = cluster.wait_for_led(number, RED, TIMEOUT_S)
    red_us = led.first("red", began_us)
    assert red_us is not None
    assert red_us < stopped_us + 500_000
    board.run("systemctl", "start", DAEMON)
    assert cluster.wait_until_healthy() in cluster.bench.numbers()


@pytest.mark.parametrize("number", [1, 2, 3])
def test_the_led_is_green_or_blue_after_a_restart(
    cluster: BoardCluster, leader: int, number: int
) -> None:
    board = cluster.board(number)
    before = main_pid(board, DAEMON)
    began_us = now_us()
    board.run("systemctl", "restart", DAEMON)
    assert main_pid(board, DAEMON) not in (0, before)
    cluster.wait_until_healthy()
    back_us = cluster.led(number).unchanged_since_us(now_us())
    assert back_us is not None
    assert back_us > began_us, "the LED did not change"
    cluster.table.add(f"systemctl restart on pi{number}: LED steady", [(back_us - began_us) / 1000])


def test_a_leader_transfers_leadership_before_it_stops(cluster: BoardCluster, leader: int) -> None:
    pauses_ms: list[float] = []
    with cluster.writing() as writing:
        for verbs in (["stop", "start"], ["restart"]) * 2:
            began_us = now_us()
            for verb in verbs:
                cluster.board(leader).run("systemctl", verb, DAEMON)
            pauses_ms.append(pause_ms(writing, began_us))
            before, leader = leader, cluster.wait_until_healthy()
            assert leader != before
    writing.assert_no_write_lost()
    row = cluster.table.add(
        "leader stopped or restarted: longest time between writes",
        pauses_ms,
        limit=ELECTION_TIMEOUT_MIN_MS,
        judged_by="median",
    )
    assert row.is_within_limit, pauses_ms


def test_a_leader_transfers_leadership_before_its_board_reboots(
    cluster: BoardCluster, leader: int
) -> None:
    board = cluster.board(leader)
    before = board.init_pid()
    witness = cluster.followers(leader)[0]
    earlier_count = failover_count(cluster, witness)
    with cluster.writing() as writing:
        began_us = now_us()
        board.run("systemctl", "reboot", "--no-block")
        wait_until(
            lambda: board.init_pid() not in (None, before), "the board boots again", TIMEOUT_S
        )
        reboot_ms = pause_ms(writing, began_us)
        board.wait_until_up()
        boot_ms = (now_us() - began_us) / 1000
        assert cluster.wait_until_healthy() != leader
    writing.assert_no_write_lost()
    row = cluster.table.add(
        "leader reboots: longest time between writes", [reboot_ms], limit=ELECTION_TIMEOUT_MIN_MS
    )
    # The shutdown takes the processors of all virtual boards, so on a slow machine a transfer may
    # take longer than the limit. It is still a small part of the reboot.
    assert row.is_within_limit or failover_count(cluster, witness) <= earlier_count
    assert reboot_ms < max(ELECTION_TIMEOUT_MIN_MS, boot_ms / 4)
    assert is_active(board, DAEMON)
    assert cluster.led(leader).shows(GREEN, now_us()) or cluster.led(leader).shows(BLUE, now_us())
