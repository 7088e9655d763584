"""The inventory for the boards that the owner has named."""

import json
import re
from collections.abc import Sequence

from installer.board import Board
from installer.credentials import CLIENT_NAME
from raftpi.errors import UsageError

USAGE = "Name the boards like this: make boards BOARDS='pi4.local zero1.local anna@zero2.local'"
TARGET = re.compile(r"(?:(\w[\w.-]*)@)?(\w[\w.-]*)", re.ASCII)
NAME = re.compile(r"[A-Za-z]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")
RESERVED_NAMES = {"all", "ungrouped", "localhost", "raftpi"}
YAML_WORDS = {"yes", "no", "on", "off", "true", "false", "null"}
# From slow to fast, as in /proc/device-tree/model. "Pi 4" also finds the Pi 400.
MODELS = ("Pi 2", "Zero 2", "(Pi|Module) 3", "(Pi|Module) 4", "(Pi|Module) 5")

TEMPLATE = """\
---
# Your boards and their settings. Edit this file, and run `make boards` to apply the changes.
# inventory.example.yml shows more settings. Never change the raftpi_id of a board.
raftpi:
  hosts:
{hosts}
  vars:
{user}    raftpi_timing: {timing}
    # The status LED: GPIO numbers, and the common leg (cathode or anode).
    raftpi_lamp_settings: {{red: 17, green: 27, blue: 22, common: cathode}}
    # The dashboard. Everyone needs a token for it.
    raftpi_web: true
    raftpi_web_listen: 0.0.0.0:8000
    raftpi_web_tokens: {tokens}
    # A copy of all keys on each board, every night.
    raftpi_backup: /var/lib/raftpi-backup
    # A message when the cluster has a problem: see docs/MONITORING.md.
    # raftpi_notify_url: https://ntfy.sh/SECRET-TOPIC
    # Other computers that may use the cluster, with their public keys.
    raftpi_clients:
      - {{name: {client}, role: admin, public: !unsafe "{public_key}"}}
"""


def parse_targets(words: Sequence[str]) -> list[tuple[str, str]]:
    """Return the user (or "") and the host of each `[USER@]HOST`. Raises UsageError."""
    targets = []
    for word in " ".join(words).replace(",", " ").split():
        match = TARGET.fullmatch(word)
        if not match:
            raise UsageError(f"{word} is no host name or IPv4 address. {USAGE}")
        targets.append((match[1] or "", match[2]))
    return targets


def probe_text(targets: Sequence[tuple[str, str]]) -> str:
    """Return an inventory that is just enough to log in."""
    hosts = {
        f"board{number}": {"ansible_host": host} | ({"ansible_user": user} if user else {})
        for number, (user, host) in enumerate(targets, 1)
    }
    return json.dumps({"raftpi": {"hosts": hosts}})


def are_same(targets: Sequence[tuple[str, str]], boards: Sequence[Board]) -> bool:
    """Return whether the targets name exactly the boards of an inventory, in any order."""
    named = {
        board.name
        for board in boards
        for user, host in targets
        if host in (board.host, board.name) and user in ("", board.user or board.facts.get("user"))
    }
    return len(named) == len(boards) == len(targets)


def text(boards: Sequence[Board], public_key: str, tokens_name: str) -> str:
    """Return inventory.yml for a new cluster. `public_key` is that of this computer."""
    has_one_user = len({board.facts["user"] for board in boards}) == 1
    speeds = [_speed(board) for board in boards]
    hosts = []
    for number, (name, board) in enumerate(zip(_names(boards), boards, strict=True), 1):
        lines = [f"ansible_host: {_scalar(board.host)}", f"raftpi_id: {number}"]
        if not has_one_user:
            lines += _user_lines(board)
        if _speed(board) == max(speeds) > min(speeds):
            lines.append("raftpi_priority: 10  # the fastest model leads")
        if "gpio" not in board.facts:
            lines.append("raftpi_lamp: false  # it has no GPIO pins")
        hosts += [f"    {_scalar(name)}:", *(f"      {line}" for line in lines)]
    return TEMPLATE.format(
        hosts="\n".join(hosts),
        user="".join(f"    {line}\n" for line in _user_lines(boards[0])) if has_one_user else "",
        timing="wifi" if any("wifi" in board.facts for board in boards) else "wired",
        tokens=tokens_name,
        client=CLIENT_NAME,
        public_key=public_key,
    )


def _names(boards: Sequence[Board]) -> list[str]:
    """Return the names that the owner has typed, or the boards' own, or numbered ones."""
    for hosts in ([one.host for one in boards], [one.facts["hostname"] for one in boards]):
        names = [host.partition(".")[0] for host in hosts]
        if len(set(filter(NAME.fullmatch, names)) - RESERVED_NAMES) == len(boards):
            return names
    return [f"pi{number}" for number in range(1, len(boards) + 1)]


def _user_lines(board: Board) -> list[str]:
    user = _scalar(board.facts["user"])
    return [f"ansible_user: {user}", f"raftpi_people: [{user}]"]


def _speed(board: Board) -> int:
    model = board.facts.get("model", "")
    return next((rank for rank, name in enumerate(MODELS, 1) if re.search(name, model)), 0)


def _scalar(value: str) -> str:
    """Return a text as YAML, with quotes only where it could be read as something else."""
    is_plain = re.fullmatch(r"[A-Za-z][\w.-]*|\d+(\.\d+){3}", value)
    return value if is_plain and value.lower() not in YAML_WORDS else json.dumps(value)
