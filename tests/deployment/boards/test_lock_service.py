"""examples/heater/heater.service: its program runs on one board, and then on another one."""

import signal
from collections.abc import Iterator

import pytest

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.services import journal, send_signal
from tests.deployment.systemd.unit_file import HEATER
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards]

UNIT = HEATER.name
# It leaves a process behind that ignores SIGTERM.
PROGRAM = """\
#!/bin/sh
(trap '' TERM; while :; do sleep 1; done) &
sleep 1000
"""
# The time to live of the lock, and the start of the program on a busy machine.
NEXT_LIMIT_S = 60


@pytest.fixture
def holder(cluster: BoardCluster, leader: int) -> Iterator[int]:
    """Start the service on all boards, and return the board on which its program runs."""
    boards = [cluster.board(number) for number in cluster.bench.numbers()]
    for board in boards:
        program = board.path("/usr/local/bin/heater")
        program.write_text(PROGRAM)
        program.chmod(0o755)
        board.path(f"/etc/systemd/system/{UNIT}").write_text(HEATER.read_text())
        board.sync()
        board.run("systemctl", "daemon-reload")
        board.run("systemctl", "start", UNIT)
    yield wait_for_holder(cluster)
    cluster.restore()
    for board in boards:
        board.run("systemctl", "stop", UNIT)


def shown(board: Board, name: str) -> str:
    return board.run("systemctl", "show", f"--property={name}", "--value", UNIT).strip()


def process_count(board: Board) -> int:
    """Return how many processes of the program run, in the unit or outside of it."""
    search = "grep --files-with-matches --null-data --line-regexp /bin/sh /proc/[0-9]*/cmdline"
    return len(board.attempt("sh", "-c", search).stdout.split())


def wait_for_holder(cluster: BoardCluster, without: int = 0) -> int:
    """Wait until the program runs on one board, except `without`, and the others wait for it."""
    found: list[int] = []
    others = [number for number in cluster.bench.numbers() if number != without]

    def is_settled() -> bool:
        texts = {number: shown(cluster.board(number), "StatusText") for number in others}
        found[:] = [number for number, text in texts.items() if text == "holds the lock heater"]
        waiting = [text for text in texts.values() if text.startswith("waits for the lock heater")]
        return len(found) == 1 and len(waiting) == len(others) - 1

    wait_until(is_settled, "one board holds the lock", NEXT_LIMIT_S)
    for number in others:
        assert bool(process_count(cluster.board(number))) == (number in found)
    return found[0]


def test_a_stop_ends_all_processes_and_another_board_continues(
    cluster: BoardCluster, holder: int
) -> None:
    board = cluster.board(holder)
    board.run("systemctl", "stop", UNIT)
    assert process_count(board) == 0
    assert (shown(board, "ActiveState"), shown(board, "Result")) == ("inactive", "success"), (
        journal(board, UNIT)
    )
    assert wait_for_holder(cluster, without=holder) != holder


@pytest.mark.soak
def test_another_board_continues_when_the_command_is_killed(
    cluster: BoardCluster, holder: int
) -> None:
    send_signal(cluster.board(holder), UNIT, signal.SIGKILL)
    wait_until(
        lambda: shown(cluster.board(holder), "StatusText").startswith("waits"),
        "the service waits for the lock again",
        NEXT_LIMIT_S,
    )
    assert wait_for_holder(cluster) != holder


@pytest.mark.soak
def test_another_board_continues_when_the_power_is_cut(cluster: BoardCluster, holder: int) -> None:
    cluster.bench.cut_power([cluster.board(holder)])
    assert wait_for_holder(cluster, without=holder) != holder
