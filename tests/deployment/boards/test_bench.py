"""The test bench itself: cables, power switches, and complete removal."""

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.deployment.boards.background import running
from tests.deployment.boards.bench import card, cgroups, layout, network
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.shell import CommandFailed, attempt
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

# Not a board of the cluster.
NUMBER = 8
PORT = 7000
LISTEN = f"""
import signal, socket
connection = socket.create_server(("", {PORT})).accept()
signal.pause()
"""
CONNECT = f"""
import signal, socket, sys
connection = socket.create_connection((sys.argv[1], {PORT}), timeout=1)
signal.pause()
"""


@pytest.fixture
def board(bench: Bench) -> Iterator[Board]:
    """Boot one more board."""
    board = Board(NUMBER)
    bench.power([board])
    yield board
    board.remove()


def has_carrier(board: Board) -> bool:
    """Return whether the board's kernel sees a connected cable."""
    return "NO-CARRIER" not in board.run("ip", "link", "show", "eth0")


def remains() -> list[str]:
    """Return all paths and mounts on this machine that belong to the additional board."""
    mounts = Path("/proc/self/mounts").read_text()
    found = [str(root / f"{layout.NAMESPACE}-pi{NUMBER}") for root in cgroups.tree_roots()]
    found += [str(layout.home() / f"pi{NUMBER}"), f"/run/netns/{layout.board_namespace(NUMBER)}"]
    left = [path for path in found if Path(path).exists()]
    return left + [
        line for line in mounts.splitlines() if str(layout.home() / f"pi{NUMBER}") in line
    ]


def test_a_disconnected_cable_has_no_carrier(bench: Bench, board: Board) -> None:
    assert has_carrier(board)
    network.pull(NUMBER)
    wait_until(lambda: not has_carrier(board), "the carrier is lost")
    assert not network.is_plugged(NUMBER)
    assert board.run("hostname").strip() == f"pi{NUMBER}"
    network.plug(NUMBER)
    wait_until(lambda: has_carrier(board), "the carrier is back")


def test_a_power_cut_ends_all_processes_and_keeps_only_synced_data(bench, board):
    board.path("/root/unsynced").write_text("only in the page cache")
    board.path("/root/note").write_text("written before the cut")
    board.run("sync", "/root/note", "/root")
    each_sync = "sync; python3 -c 'import os; os.sync()'; systemd-run --wait /usr/bin/sync"
    Board(1).run("sh", "-ec", each_sync)
    bench.cut_power_and_prove_loss([board])
    assert not board.is_on()
    assert network.processes(layout.board_namespace(NUMBER)) == []
    with pytest.raises(CommandFailed, match="is off"):
        board.run("true")
    bench.power([board])
    assert board.path("/root/note").read_text() == "written before the cut"
    assert board.path("/root/unsynced").read_text() == ""


def test_no_other_file_system_is_stopped(tmp_path, monkeypatch):
    monkeypatch.setattr(card.fcntl, "ioctl", lambda *_: pytest.fail("it would be stopped"))
    with pytest.raises(CommandFailed, match="not the card of a board"):
        card.stop(tmp_path)


def test_a_power_cut_closes_no_connection(bench: Bench, board: Board, tmp_path: Path) -> None:
    def is_established() -> bool:
        words = ["ss", "-Htn", "state", "established", "dst", f"{board.address}:{PORT}"]
        return bench.run(words) != ""

    board.run("systemd-run", "python3", "-c", LISTEN)
    wait_until(lambda: f":{PORT} " in board.run("ss", "-Htln"), "the board listens")
    with running([sys.executable, "-c", CONNECT, board.address], tmp_path / "log"):
        wait_until(lambda: f":{PORT} " in board.run("ss", "-Htn"), "the board has the connection")
        bench.cut_power([board])
        # Neither accepted nor refused.
        assert "timed out" in bench.attempt([sys.executable, "-c", CONNECT, board.address]).stderr
        assert is_established()
        assert network.is_plugged(NUMBER)
        bench.power([board])
        assert f":{PORT} " not in board.run("ss", "-Htan")
        assert is_established()


def test_a_board_with_an_erased_disk_starts_new(bench: Bench, board: Board) -> None:
    board.path("/root/note").write_text("written before")
    board.erase_disk()
    bench.power([board])
    assert not board.path("/root/note").exists()


def test_the_remains_of_a_crashed_run_are_found_and_removed(bench: Bench, board: Board) -> None:
    # A new Bench object finds the board by its files.
    assert NUMBER in Bench().numbers()
    assert remains()
    Board(NUMBER).remove()
    assert remains() == []
    # A crash while a board is created or removed leaves only parts of it.
    network.create_cable(NUMBER)
    assert NUMBER in Bench().numbers()
    Board(NUMBER).remove()
    (layout.home() / f"pi{NUMBER}" / "card").mkdir(parents=True)
    assert NUMBER in Bench().numbers()
    Board(NUMBER).remove()
    assert remains() == []


def test_a_board_has_a_disk_of_its_own(board: Board) -> None:
    size_bytes = 100 << 20
    disks = [board.path("/"), Board(1).path("/")]
    before = [shutil.disk_usage(disk).used for disk in disks]
    board.run("fallocate", f"--length={size_bytes}", "/var/large")
    grown = [shutil.disk_usage(disk).used - used for disk, used in zip(disks, before, strict=True)]
    assert [round(count / size_bytes) for count in grown] == [1, 0]


def test_a_board_can_reboot(bench: Bench, board: Board) -> None:
    before = board.init_pid()
    board.path("/run/note").write_text("gone with the reboot")
    board.run("systemctl", "reboot", "--no-block")
    wait_until(lambda: board.init_pid() not in (None, before), "the board boots again")
    board.wait_until_up()
    assert not board.path("/run/note").exists()
    board.cut_power()
    assert not board.is_on()


def test_only_one_process_can_use_the_bench(bench: Bench) -> None:
    done = attempt([sys.executable, "-m", "tests.deployment.boards.bench", "down"], timeout_s=60)
    assert done.returncode == 1
    assert f"process {os.getpid()} uses the test bench" in done.stderr
    assert all(board.is_on() for board in bench.boards())
