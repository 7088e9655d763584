"""The nightly backups with the real systemd: when they are made, and what they keep."""

import pytest

from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.by_hand import annas_board, install
from tests.deployment.boards.deployment import Deployment
from tests.deployment.boards.owner import release_wheel
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow, pytest.mark.soak]

DIRECTORY = "/var/lib/raftpi-backup"
SERVICE = "raftpi-backup.service"
TIMER = "raftpi-backup.timer"
STOP = '{"is_stopped": true}'
# It cannot keep the stops that were made after a backup.
RELEASE_0_11 = "88fb47fb"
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


@pytest.fixture
def new_bench(bench):
    """Return three boards without raftpi, and leave them so."""
    bench.down()
    bench.up(3)
    yield bench
    bench.down()
    bench.up(3)


def test_a_ttl_and_a_stop_survive_a_restore_and_a_recovery(new_bench, tmp_path):
    """The boards run 0.11.0, until the first one gets a new SD card."""
    deployment = Deployment(new_bench, tmp_path, timing="wifi")
    deployment.use_variables({"raftpi_backup": DIRECTORY, "raftpi_web": False})
    boards = new_bench.boards()
    deployment.write_inventory({board.number: {"ansible_host": board.address} for board in boards})
    first, *lost = boards

    def play(playbook, *variables):
        run = deployment.run_playbook(*(f"-e{one}" for one in variables), playbook=playbook)
        assert run.exit_code == 0, run.printed[-6000:]
        return " ".join(run.printed.split())

    def raftpi(*words):
        return first.run("raftpi", *words, "--timeout=50").strip()

    def left_s():
        assert raftpi("get", "door/tenant") == "4711"
        return float(raftpi("ttl", "door/tenant"))

    for board in boards:
        deployment.install_recording_pins(board)
    play("site.yml", f"raftpi_wheel={release_wheel(RELEASE_0_11, tmp_path)}")
    raftpi("put", "door/tenant", "4711", "--ttl", "300d")
    before_s = left_s()
    first.run("systemctl", "start", SERVICE)
    nightly = tmp_path / "nightly.jsonl.gz"
    nightly.write_bytes(first.path(f"{DIRECTORY}/{max(copies(first))}").read_bytes())
    raftpi("delete", "door/tenant")
    restore = ("restore.yml", f"raftpi_backup_file={nightly}", "raftpi_replace_all_keys=true")

    raftpi("put", "one-board/pump/wish", STOP)
    printed = play(*restore)
    assert "Later stops of services and jobs have ended" in printed
    assert "run now: raftpi one-board stop pump" in printed
    assert "pump" not in raftpi("list", "one-board/")
    assert 299 * 86_400 < left_s() < before_s

    raftpi("put", "one-board/valve/wish", STOP)
    first.erase_disk()
    new_bench.power([first])
    deployment.install_recording_pins(first)
    printed = play(*restore)
    assert "valve stays stopped" in printed
    assert "Later stops" not in printed
    restored_s = left_s()
    new_bench.cut_power(lost)
    play("recover.yml", f"raftpi_lost={','.join(board.name for board in lost)}")
    assert 299 * 86_400 < min(restored_s, left_s()) <= max(restored_s, left_s()) < before_s
    assert raftpi("get", "one-board/valve/wish") == STOP
