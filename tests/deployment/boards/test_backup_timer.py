"""A board that is never on at midnight gets its backups, with the real systemd."""

import pytest

from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.by_hand import annas_board, install
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow, pytest.mark.soak]

DIRECTORY = "/var/lib/raftpi-backup"
SERVICE = "raftpi-backup.service"
TIMER = "raftpi-backup.timer"
LAST_LESSON = "raftpi-20200101T100000Z.jsonl.gz"


def copies(board: Board) -> set[str]:
    return {path.name for path in board.path(DIRECTORY).glob("*.gz")}


def restart_count(board: Board) -> int:
    return int(board.run("systemctl", "show", "--value", "--property=NRestarts", SERVICE))


def has_ended(board: Board) -> bool:
    return board.attempt("systemctl", "is-active", SERVICE).stdout.strip() == "inactive"


def test_each_boot_makes_a_backup_once_there_is_a_majority(bench: Bench) -> None:
    with annas_board(bench) as board:
        install(board)
        board.run("/usr/local/bin/raftpi", "put", "a", "1", "--timeout", "30")
        board.run("systemctl", "start", SERVICE)
        board.run("mv", f"{DIRECTORY}/{min(copies(board))}", f"{DIRECTORY}/{LAST_LESSON}")
        board.run("sed", "-i", r"/^\[backup]/a keep = 2", "/etc/raftpi/raftpi.toml")
        for unit in (SERVICE, TIMER):  # minutes become seconds
            board.run("sed", "-i", "/Sec=/s/min$/s/", f"/etc/systemd/system/{unit}")
        board.run("systemctl", "disable", "raftpi")
        board.sync()

        for _ in range(2):
            before = copies(board)
            bench.cut_power([board])
            bench.power([board])
            wait_until(lambda: restart_count(board) > 0, "a backup has failed", 90, poll_s=1)
            assert copies(board) == before
            board.run("systemctl", "start", "raftpi")
            wait_until(lambda: has_ended(board), "the backup has succeeded", 90, poll_s=1)
            assert copies(board) - before

        before = copies(board)
        board.run("systemctl", "start", SERVICE)
        assert copies(board) - before
        assert LAST_LESSON in copies(board)
