"""A single board that is installed with the manual's steps without Ansible."""

import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from tests import ROOT
from tests.deployment.boards.bench import image
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.project.docs.blocks import blocks

GUIDE = "docs/OTHER_INSTALLATIONS.md"
# Not a board of the cluster.
NUMBER = 9
HOME = "/home/anna"
# Files that Raspberry Pi OS has, and pins for a board that has none.
SYSTEM_FILES = {
    "/etc/sudoers.d/anna": "anna ALL=(ALL) NOPASSWD:ALL\n",
    "/etc/systemd/system/raftpi-led.service.d/pins.conf": (
        "[Service]\nEnvironment=GPIOZERO_PIN_FACTORY=mock\n"
    ),
}


@contextmanager
def annas_board(bench: Bench) -> Iterator[Board]:
    """Boot one more board, with the user anna and a copy of the repository in her home."""
    board = Board(NUMBER)
    try:
        bench.power([board])
        board.run("useradd", "--create-home", "anna")
        for path, text in SYSTEM_FILES.items():
            board.path(path).parent.mkdir(parents=True, exist_ok=True)
            board.path(path).write_text(text)
        for name in ("raftpi", "systemd", "ansible"):
            shutil.copytree(ROOT / name, board.path(f"{HOME}/repository/{name}"))
        board.run("chown", "-R", "anna:", HOME)
        board.sync()
        yield board
    finally:
        board.remove()


def as_anna(board: Board, script: str) -> str:
    """Run commands after a new login, and stop at the first that fails."""
    return board.run("runuser", "--login", "anna", "-c", f"set -e\n{script}", timeout_s=120)


def copy_the_release(board: Board) -> None:
    (steps,) = blocks(GUIDE, "sh", "/opt/raftpi/releases/manual")
    as_anna(board, f"cd repository\n{steps}")


def install(board: Board) -> None:
    (apt,) = blocks(GUIDE, "sh", "apt install")
    # The board has no internet, so its image has the packages. lgpio is of no use without pins.
    assert set(apt.removeprefix("sudo apt install ").split()) <= {*image.PACKAGES, "python3-lgpio"}
    copy_the_release(board)
    (settings,) = blocks(GUIDE, "toml", "[node]")
    board.path(f"{HOME}/raftpi.toml").write_text(settings.replace("192.168.1.11", board.address))
    (make_keys,) = re.findall(r"`(raftpi keys make [^`]+)`", (ROOT / GUIDE).read_text())
    as_anna(board, f"{make_keys}\ncp -r cluster-keys/pi1 .")
    (start,) = blocks(GUIDE, "sh", "usermod")
    as_anna(board, start)
