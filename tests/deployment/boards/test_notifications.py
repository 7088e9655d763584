"""Boards die and return, and a backup disk goes: the owner gets one message for each."""

import json
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from tests.deployment.boards.background import running
from tests.deployment.boards.bench import layout
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.deployment import Deployment
from tests.deployment.boards.owner import Owner
from tests.deployment.boards.services import is_active, journal
from tests.support.receiver import requests
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

PORT = "8080"
SERVICE, TIMER = "raftpi-notify.service", "raftpi-notify.timer"
RAFTPI = "/usr/local/bin/raftpi"
VARIABLES = {
    "raftpi_notify_url": f"http://{layout.HOST_ADDRESS}:{PORT}/SECRET-topic",
    "raftpi_heartbeat_url": f"http://{layout.HOST_ADDRESS}:{PORT}/SECRET-ping",
    "raftpi_backup": "/mnt/usb/backups",
    "raftpi_lamp": False,
    "raftpi_web": False,
}
# Moves the times in the timer's state into the past.
AGE = """
import json, pathlib, sys
for path in pathlib.Path("/run/raftpi-notify").glob("state.json"):
    state, by_s = json.loads(path.read_text()), int(sys.argv[1]) * 60
    schedule = state["schedule"]
    schedule["changed_s"] = {name: at_s - by_s for name, at_s in schedule["changed_s"].items()}
    schedule["due_s"] = schedule["due_s"] and schedule["due_s"] - by_s
    for history in state["recurrence"]["histories"].values():
        history["seen_s"] -= by_s
        history["since_s"] = history["since_s"] and history["since_s"] - by_s
        history["checks_s"] = [at_s - by_s for at_s in history["checks_s"]]
    path.write_text(json.dumps(state))
"""


def check(board: Board, minutes: int) -> None:
    """Run the service as if this time had passed."""
    board.attempt("flock", "/run/raftpi-notify/lock", "python3", "-c", AGE, str(minutes))
    assert board.attempt("systemctl", "start", SERVICE).returncode == 0, journal(board, SERVICE)


def messages(bench: Bench, log: Path) -> list[str]:
    """Let enough time pass for the turn of every board, and return the new messages."""
    boards = [board for board in bench.boards() if board.is_on()]
    log.write_text("")
    with ThreadPoolExecutor() as pool:
        for minutes in (0, 6, 6, 6, 6):
            for board in boards:
                board.run("systemctl", "reload", "raftpi")  # it reads the report at once
            list(pool.map(check, boards, [minutes] * len(boards)))
    return [one["body"] for one in requests(log)]


def install(owner: Owner, log: Path) -> None:
    boards = owner.cluster.bench.boards()
    for board in boards:
        board.run("install", "-d", "-m", "777", "/mnt/usb/backups")
    assert "SECRET" not in owner.play("site.yml", "--diff", "-e", json.dumps(VARIABLES)).printed
    owner.deployment.copy_public_keys(boards[0])
    for board in boards:
        assert is_active(board, TIMER)
        assert board.run("stat", "-c", "%U %a", "/etc/raftpi/notify.toml").strip() == "raftpi 600"
        assert "SECRET" not in board.run("journalctl")
        board.run("systemctl", "start", "raftpi-backup", SERVICE)
    boards[0].run(RAFTPI, "notify", "--test")
    assert [one["body"] for one in requests(log)] == ["Test message from raftpi on pi1.\n"]


def stay_idle(bench: Bench, log: Path) -> None:
    board = bench.boards()[0]
    assert board.path("/var/lib/raftpi-notify/last.json").exists()
    board.run("systemctl", "stop", "raftpi-backup.timer")  # one is due soon after the boot
    board.run("touch", "/run/before")
    assert messages(bench, log) == []
    assert requests(log, "GET")
    places = ("/var/lib/raftpi-notify", "/var/lib/systemd", "/var/tmp", "/var/cache", "/opt")
    assert board.run("find", *places, "-cnewer", "/run/before") == ""
    board.run("systemctl", "start", "raftpi-backup.timer")
    assert board.run("journalctl", "--quiet", "--unit", SERVICE) == ""


def upgrade(owner: Owner, log: Path) -> None:
    variables = json.dumps(VARIABLES | {"raftpi_wheel": str(owner.next_wheel("9.0.0"))})
    with ThreadPoolExecutor() as pool:
        playing = pool.submit(owner.play, "upgrade.yml", "-e", variables)
        while wait([playing], 10).not_done:
            for board in owner.cluster.bench.boards():
                check(board, 2)
    assert not [one for one in playing.result().changes if "notif" in one or "regular" in one]
    assert requests(log) == []
    assert messages(owner.cluster.bench, log) == []


def fail_and_return(owner: Owner, log: Path) -> None:
    bench, leader = owner.cluster.bench, owner.wait_until_healthy()
    first, second, last = map(Board, [leader, *owner.cluster.followers(leader)])
    bench.cut_power([first])
    wait_until(lambda: last.attempt(RAFTPI, "status").returncode == 0, "a new leader", 60)
    (text,) = messages(bench, log)
    assert text.startswith(f"The cluster needs attention.\n- {first.name} ")
    assert requests(log, "GET") == []

    bench.cut_power([second])
    wait_until(lambda: last.attempt(RAFTPI, "status", "--check").returncode == 4, "it is down", 60)
    (text,) = messages(bench, log)
    assert text.startswith("The cluster is down.")

    bench.power([first, second])
    owner.wait_until_healthy()
    (text,) = messages(bench, log)
    assert text.startswith("The cluster is healthy.")

    last.run("mv", "/mnt/usb", "/mnt/gone")
    (text,) = messages(bench, log)
    assert last.name in text.splitlines()[1]
    assert "backup" in text


def test_each_failure_gives_one_message_and_an_upgrade_none(bench: Bench, tmp_path: Path) -> None:
    deployment, log = Deployment(bench, tmp_path, "wifi"), tmp_path / "requests"
    owner = Owner(BoardCluster(bench, deployment, tmp_path), tmp_path)
    words = [layout.HOST_ADDRESS, PORT, str(log)]
    with running(deployment.python_command("tests.support.receiver", words), tmp_path / "log"):
        install(owner, log)
        stay_idle(bench, log)
        upgrade(owner, log)
        fail_and_return(owner, log)
        board = bench.boards()[0]
        variables = json.dumps(VARIABLES | {"raftpi_wheel": str(owner.new_wheel)})
        owner.play("upgrade.yml", "--limit", board.name, "-e", variables)
        assert is_active(board, TIMER)
    owner.play("uninstall.yml", "-e", "raftpi_board=all")
    for board in bench.boards():
        assert board.run("find", "/etc", "/var/lib", "-name", "*raftpi-notify*") == ""
