"""Find all problems that would stop the installation, each with its remedy."""

import os
import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime

from installer.facts.board import Board
from installer.prepare.ssh_keys import locked_keys

OLDEST_PYTHON = (3, 11)
# apt refuses a package list that is dated in the future, and a list may be only minutes old. It
# also refuses one that has expired, which takes days.
CLOCK_BEHIND_LIMIT_S = 600
CLOCK_AHEAD_LIMIT_S = 86_400

TRY_AGAIN = "Try again first, because a Zero in power save can miss the query for its name. "
FOR_MEMBER = "Check its power and its network, and its ansible_host in the inventory."
FOR_NEW_BOARD = (
    "Check its name, power and network, and that SSH is on. The first boot takes some minutes. If "
    "the name is not found, use the IP address that your router shows. On macOS, allow your "
    "terminal under Privacy & Security > Local Network. Write its SD card with Raspberry Pi Imager "
    "2.0.12 or newer. A Zero 2 W needs Wi-Fi on 2.4 GHz. A Zero, or a card from an older Imager, "
    "may not join a router in mixed WPA2/WPA3 mode: set the router to WPA2 only."
)
WITHOUT_SUDO = (
    "Run this without sudo, which makes ssh use the user and the keys of root. The command asks "
    "for the password of the boards when it needs it."
)

# What is wrong, and the remedy.
Problem = tuple[str, str]


def problems(boards: Sequence[Board], now_s: float) -> list[str]:
    """Return the problems, as a text for each remedy. `now_s` is this computer's Unix time."""
    reached = [board for board in boards if not board.login_error]
    return login_problems(boards) + _texts(
        (board, problem)
        for board in reached
        for problem in (*_system_problems(board, now_s), *_name_problems(board, reached))
    )


def login_problems(boards: Sequence[Board]) -> list[str]:
    """Return the texts for the boards on which ssh or sudo fails."""
    return _texts(
        (board, problem)
        for board in boards
        for problem in (
            [_login_problem(board, boards)] if board.login_error else _sudo_problems(board)
        )
    )


def _texts(found: Iterable[tuple[Board, Problem]]) -> list[str]:
    """Return each remedy once, below a line for each problem that it solves."""
    lines: dict[str, list[str]] = {}
    for board, (wrong, remedy) in found:
        lines.setdefault(remedy, []).append(f"{board.host}: {wrong}")
    return ["\n".join([*above, f"    {remedy}"]) for remedy, above in lines.items()]


def _login_problem(board: Board, boards: Sequence[Board]) -> Problem:
    if board.has_new_host_key:
        changed = [one for one in boards if one.has_new_host_key]
        cards = "its SD card" if len(changed) == 1 else "their SD cards"
        return (
            "its host key has changed, so it may be another machine.",
            f"Only if you have written or changed {cards}, run: "
            + "; ".join(map(_forgetting_command, changed)),
        )
    if cause := board.login_cause:
        return cause.wrong, cause.remedy
    reason = board.login_error.splitlines()[-1].rpartition("via ssh: ")[2].rstrip(".")
    if board.is_silent and "Connection refused" in reason:
        return (
            f"it is not reachable ({reason}).",
            "A device answers at this address, but not by SSH. Check that it is your board. The "
            "first boot takes some minutes. If SSH stays off, write the SD card with Raspberry "
            "Pi Imager 2.0.12 or newer, and enable SSH there. On a board that is in use, run "
            "instead: sudo systemctl enable --now ssh",
        )
    if board.is_silent:
        first = TRY_AGAIN if board.is_name_unknown and board.host.endswith(".local") else ""
        remedy = FOR_MEMBER if board.is_of_cluster else FOR_NEW_BOARD
        return f"it is not reachable ({reason}).", first + remedy
    if os.geteuid() == 0 and os.environ.get("SUDO_USER", "root") != "root":
        return f"the login was refused ({reason}).", WITHOUT_SUDO
    if keys := locked_keys(board):
        return (
            "the login was refused, and your SSH key needs its passphrase.",
            f'Type it when you are asked, or run: eval "$(ssh-agent)"; ssh-add {shlex.join(keys)}',
        )
    # ssh-copy-id needs another way to log in.
    how = (
        "add your public key to ~/.ssh/authorized_keys there, with a keyboard or from another "
        "computer. The board accepts no password by SSH."
        if reason.endswith("(publickey)")
        else f"run: ssh-copy-id {board.target}"
    )
    return (
        f"the login was refused ({reason}).",
        f"If your user there has another name, write USER@{board.host} (in an inventory: "
        f"ansible_user). If the board lacks your key, {how}",
    )


def _forgetting_command(board: Board) -> str:
    # With another port, or an alias in ~/.ssh/config, the key is stored under another name.
    stored = re.search(r"(?i)host key for (\S+) has changed", board.login_error)
    return f"ssh-keygen -R {shlex.quote(stored[1] if stored else board.host)}"


def _sudo_problems(board: Board) -> Iterator[Problem]:
    if board.needs_sudo_password:
        yield "sudo needs a password.", "Run this in a terminal, and type it when you are asked."
    elif board.sudo_error:
        yield (
            f"sudo does not work ({board.sudo_error.splitlines()[-1]}).",
            f"The password must be the same on all boards, and {board.facts['user']} must be in "
            f"the group sudo. Try it with: ssh -t {board.target} sudo true",
        )


def _system_problems(board: Board, now_s: float) -> Iterator[Problem]:
    python = board.facts["python"]
    if not python or tuple(map(int, python.split("."))) < OLDEST_PYTHON:
        yield (
            f"{board.facts['system']} has {f'Python {python}' if python else 'no Python'}, but "
            f"raftpi needs {'.'.join(map(str, OLDEST_PYTHON))} or newer.",
            "Write the current Raspberry Pi OS Lite to its SD card.",
        )
    time_s = int(board.facts["time_s"])
    # An installed board has its packages, and may run without the internet and its time.
    if not board.is_installed and not -CLOCK_BEHIND_LIMIT_S < time_s - now_s < CLOCK_AHEAD_LIMIT_S:
        yield (
            f"its clock says {_date(time_s)}, but this computer's says {_date(now_s)}. With a "
            "wrong clock, apt refuses the package lists.",
            "Connect the board to the internet and wait a minute, or run: "
            f"ssh -t {board.target} sudo date -s @$(date +%s)",
        )


def _name_problems(board: Board, reached: Sequence[Board]) -> Iterator[Problem]:
    first = next(one for one in reached if one.facts["boot_id"] == board.facts["boot_id"])
    # The SD card of an installed board says which entry is wrong, see cards.py.
    if first is not board and not (board.is_installed and board.id and first.id):
        yield (
            f"it is the same board as {first.host}.",
            "Name each board once, and give each SD card its own host name.",
        )
    unresolved = board.facts["unresolved"].split()
    if names := [one.address for one in reached if one.address in unresolved]:
        if not any(name.endswith(".local") for name in names):
            remedy = "Use fixed IP addresses, or names with .local."
        elif "mdns" in board.facts:
            remedy = f"{TRY_AGAIN}If it fails again, use fixed IP addresses."
        else:
            remedy = (
                "Use fixed IP addresses, or run there: sudo apt install avahi-daemon libnss-mdns"
            )
        wrong = f"it cannot resolve {', '.join(names)}, so the boards would not find each other."
        yield wrong, remedy


def _date(time_s: float) -> str:
    return f"{datetime.fromtimestamp(time_s, UTC):%Y-%m-%d %H:%M} UTC"
