"""The manual's steps without Ansible, taken from their page and run on a new virtual board."""

import json
import re
from collections.abc import Iterator
from contextlib import closing

import pytest

from tests import ROOT
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.by_hand import (
    GUIDE,
    HOME,
    annas_board,
    as_anna,
    copy_the_release,
    install,
)
from tests.deployment.boards.deployment import STRIP_DEVICE
from tests.deployment.boards.services import DAEMON, is_active, main_pid
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until
from tests.unit.strip.pipe_strip import PipeStrip

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

# It takes the place of the page's broker, which needs the internet.
HEATER = "[Service]\nExecStart=sleep infinity\n"
HOLDER = "raftpi-holder@heater"


@pytest.fixture
def board(bench: Bench) -> Iterator[Board]:
    with annas_board(bench) as board:
        yield board


def findings(board: Board) -> dict[str, dict[str, str]]:
    found = json.loads(board.attempt("/usr/local/bin/raftpi", "doctor", "--json").stdout)
    return {finding["name"]: finding for finding in found["findings"]}


def add_and_remove_a_strip(board: Board) -> None:
    board.run("mkfifo", "--mode=666", STRIP_DEVICE)
    files = []
    for name in ("raftpi-strip.sysusers", "raftpi-strip.rules"):
        files += re.findall(r"install this file as (.*)\.", (ROOT / "systemd" / name).read_text())
        as_anna(board, f"sudo install -D -m 644 repository/systemd/{name} {files[-1]}")
    (new_key,) = re.findall(r"`(sudo raftpi keys new \S+strip[^`]+)`", (ROOT / GUIDE).read_text())
    public = json.loads(as_anna(board, f"sudo systemd-sysusers\n{new_key} --json"))["public"]
    board.path("/etc/raftpi/rights.toml").write_text(
        f'[[client]]\nname = "strip"\npublic = "{public}"\nread = ["raftpi-strip/"]\n'
    )
    as_anna(board, "sudo systemctl reload raftpi")
    with board.path("/etc/raftpi/raftpi.toml").open("a") as config:
        config.write(f'[strip]\ndevice = "{STRIP_DEVICE}"\n')
    (last_step,) = [each for each in findings(board).values() if each["verdict"] == "problem"]
    with closing(PipeStrip(board.path(STRIP_DEVICE))) as strip:
        as_anna(board, last_step["remedy"].partition(";")[0])
        strip.wait_for("blue")
        as_anna(board, "sudo systemctl disable --now raftpi-strip")
    as_anna(board, f"sudo userdel raftpi-strip\nsudo rm {' '.join(files)}")


def send_notifications(board: Board) -> None:
    (steps,) = blocks(GUIDE, "sh", "notify.toml")
    as_anna(board, steps.partition("sudoedit")[0])
    settings, message = board.path("/etc/raftpi/notify.toml"), "/var/lib/raftpi-notify/message"
    settings.write_text('command = "ls /home"')  # this fails only in the sandbox
    failed = board.attempt("/usr/local/bin/raftpi", "notify", "--test")
    assert (failed.returncode, "msmtp" in failed.stderr) == (1, True)
    settings.write_text(f'command = "(id -un; cat) > {message}"')
    as_anna(board, "sudo raftpi notify --test; sudo systemctl start raftpi-notify")
    assert board.run("cat", message).startswith("raftpi\nTest")
    assert board.run("journalctl", "--quiet", "--unit", "raftpi-notify.service") == ""


def spoil_the_next_start(board: Board) -> None:
    def ids() -> list[str]:
        printed = board.attempt("/usr/local/bin/raftpi", "status", "--check", "--json").stdout
        return [one["id"].partition(":")[0] for one in json.loads(printed)["problems"]]

    config = board.path("/etc/raftpi/raftpi.toml")
    text = config.read_text()
    config.write_text(f"{text}\n[unknown]\n")
    as_anna(board, "sudo systemctl disable raftpi; sudo systemctl start raftpi-notify")
    wait_until(lambda: ids() == ["config_invalid", "unit_disabled"], "both are found", 30, poll_s=1)
    config.write_text(text)
    as_anna(board, "sudo systemctl enable raftpi; sudo systemctl start raftpi-notify")
    board.run("systemctl", "reload", "raftpi")
    wait_until(lambda: ids() == [], "both have ended", 30)


def add_a_service(board: Board) -> None:
    board.path("/etc/systemd/system/heater.service").write_text(HEATER)
    board.path(f"{HOME}/one-board.toml").write_text("[heater]\nlocal_files = false\n")
    (steps,) = blocks(GUIDE, "sh", "--until guards")
    as_anna(board, steps)
    wait_until(lambda: is_active(board, "heater"), "the service runs", 30)


def upgrade(board: Board) -> None:
    old_pids = {unit: main_pid(board, unit) for unit in (DAEMON, HOLDER)}
    copy_the_release(board)
    (restart_daemon,) = blocks(GUIDE, "sh", "until raftpi ready")
    (restart_holders,) = blocks(GUIDE, "sh", "--until standbys")
    as_anna(board, restart_daemon + restart_holders)
    wait_until(lambda: is_active(board, "heater"), "the service runs again", 60)
    for unit, old_pid in old_pids.items():
        assert main_pid(board, unit) not in (0, old_pid), unit


def cut_the_power(bench: Bench, board: Board) -> None:
    release = board.run("readlink", "/opt/raftpi/current")
    bench.cut_power_and_prove_loss([board])
    bench.power([board])
    assert board.run("readlink", "/opt/raftpi/current") == release
    assert as_anna(board, "raftpi get a --timeout 30").strip() == "72.5"
    wait_until(lambda: is_active(board, "heater"), "the service runs after the boot", 120)


def test_install_use_and_uninstall(bench: Bench, board: Board) -> None:
    install(board)
    units = {path.name for path in board.path("/etc/systemd/system").iterdir()}
    shipped = {path.name for path in (ROOT / "systemd").iterdir()}
    assert units & shipped == {
        "raftpi.service",
        "raftpi-led.service",
        "raftpi-web.service",
        "raftpi-strip.service",
        "raftpi-backup.service",
        "raftpi-backup.timer",
        "raftpi-notify.service",
        "raftpi-notify.timer",
        "raftpi-wifi.service",
        "raftpi-wifi.timer",
        "raftpi-wifi-copy.service",
        "raftpi-wifi-copy.path",
    }
    for unit in ("raftpi", "raftpi-led", "raftpi-backup.timer", "raftpi-notify.timer"):
        assert board.run("systemctl", "is-active", unit).strip() == "active"
    assert (
        as_anna(board, "raftpi put a 72.5 --timeout 30 >/dev/null; raftpi get a").strip() == "72.5"
    )
    program = "from raftpi.client import Client; print(Client().get('a').text)"
    assert as_anna(board, f'python3 -c "{program}"').strip() == "72.5"
    as_anna(board, "sudo systemctl start raftpi-backup")
    assert list(board.path("/var/lib/raftpi-backup").glob("*.gz"))
    send_notifications(board)
    spoil_the_next_start(board)
    found = findings(board)
    assert [each for each in found.values() if each["verdict"] == "problem"] == []

    assert found["journal"]["text"].startswith("in memory")
    (keep_journal,) = blocks(GUIDE, "sh", "Storage=persistent")
    as_anna(board, keep_journal)
    wait_until(lambda: findings(board)["journal"]["text"].startswith("on the disk"), "it has moved")

    add_and_remove_a_strip(board)
    add_a_service(board)
    upgrade(board)
    cut_the_power(bench, board)

    (uninstall,) = blocks(GUIDE, "sh", "userdel")
    as_anna(board, uninstall)
    left = board.run(
        "find", "/etc", "/opt", "/usr", "/var/lib", "/var/cache", "-name", "raftpi*", "-prune"
    ).split()
    assert left == ["/var/lib/raftpi-backup"]
    assert not is_active(board, "heater")
    board.run("sh", "-c", "systemctl daemon-reload && systemctl start heater")
    assert is_active(board, "heater")
