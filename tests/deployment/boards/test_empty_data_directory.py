"""A board with an erased disk has no vote until an administrator replaces the member.

This test runs last (conftest.py), because it changes the membership.
"""

import json

import pytest

from tests.deployment.boards.bench import network
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.deployment import STRIP_BOARD
from tests.deployment.boards.led_history import GREEN, RED_AND_YELLOW, RED_BLINKING

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

TIMEOUT_S = 30


def wait_for_leader(cluster: BoardCluster) -> int:
    """Return the leader. A single poll may miss its answer."""
    return cluster.wait_for(lambda poll: poll.leader() != 0, "a leader", TIMEOUT_S).leader()


def test_a_board_with_an_erased_disk_has_no_vote_until_it_is_replaced(
    cluster: BoardCluster, leader: int
) -> None:
    # The board with the strip has most to set up again.
    erased = STRIP_BOARD
    while leader == erased:
        cluster.board(leader).run("systemctl", "restart", "raftpi")
        leader = cluster.wait_until_healthy()
    [other] = {1, 2, 3} - {erased, leader}
    board = cluster.board(erased)
    with cluster.writing() as writing:
        board.erase_disk()
        cluster.bench.power([board])
        cluster.deployment.install_recording_pins(board)
        cluster.deployment.add_strip()  # the stand-in for its SPI device was on the disk
        run = cluster.deployment.run_playbook()
        assert run.exit_code == 0, run.printed[-6000:]
        assert f"pi{erased}" in run.printed
        assert "NEEDS MANUAL ACTION" in run.printed
        cluster.wait_for_led(erased, RED_AND_YELLOW, TIMEOUT_S)
        # The board has created a new key, which the clients need.
        cluster.deployment.copy_public_keys(board)
        nodes = json.loads(cluster.deployment.raftpi("status", "--json"))["nodes"]
        [status] = [node for node in nodes if node["id"] == erased]
        assert status["condition"] == "lost_memory"
        assert status["role"] not in ("leader", "candidate", "pre_candidate")
        writing.wait_for_progress()

        # It has no vote: without the other follower, the leader has no quorum.
        current_leader = wait_for_leader(cluster)
        network.pull(other if current_leader == leader else leader)
        cut_us = now_us()
        cluster.wait_for_led(current_leader, RED_BLINKING, TIMEOUT_S)
        assert writing.record().acknowledged_after(cut_us) == []
        assert cluster.led(erased).shows(RED_AND_YELLOW, now_us())
        network.plug(other if current_leader == leader else leader)
        writing.wait_for_progress()

        # After the replacement it has a vote, so the leader does not need the other follower.
        printed = cluster.deployment.raftpi("member", "replace", f"pi{erased}", timeout_s=60)
        assert f"pi{erased}" in printed
        cluster.wait_for_led(erased, GREEN, TIMEOUT_S)
        current_leader = wait_for_leader(cluster)
        [absent] = {1, 2, 3} - {erased, current_leader}
        network.pull(absent)
        writing.wait_for_progress()
        network.plug(absent)
    writing.assert_no_write_lost()
