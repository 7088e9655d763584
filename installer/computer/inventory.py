"""The inventory for the boards that the owner has named."""

import itertools
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

from installer import paths, yaml_text
from installer.facts.board import Board
from installer.facts.state import Table
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file
from raftpi.system.paths import quoted

USAGE = "Name the boards like this: make boards BOARDS='pi4.local zero1.local anna@zero2.local'"
TARGET = re.compile(r"(?:(\w[\w.-]*)@)?(\w[\w.-]*)", re.ASCII)
NAME = re.compile(r"[A-Za-z]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")
RESERVED_NAMES = {"all", "ungrouped", "localhost", "raftpi"}
# From slow to fast, as in /proc/device-tree/model. "Pi 4" also finds the Pi 400.
MODELS = ("Pi 2", "Zero 2", "(Pi|Module) 3", "(Pi|Module) 4", "(Pi|Module) 5")

INI_SECTION = re.compile(rb"(?m)^(\xef\xbb\xbf)?\[[\w:]+\]\s*$")
# It ends before a comment, a closing bracket, or the next setting on its line.
UNQUOTED_CALENDAR = re.compile(r"[^#]*\bcalendar:\s+\[?(\*[-:].*?)\s*(?:\s#|[]}]|,\s*[a-z_]+:|$)")
IN_INI_FORM = """\
{} is in INI form, but `make boards` needs YAML. This converts it:
    mv ansible/inventory.yml ansible/inventory.ini
    {} -i ansible/inventory.ini --list --export --yaml --output ansible/inventory.yml"""

HEAD = """\
---
# Your boards and their settings. Edit this file, and run `make boards` to apply the changes.
# inventory.example.yml shows more settings. Never change the raftpi_id of a board.
raftpi:
  hosts:"""
FIRST_SETTINGS = {
    "raftpi_lamp_settings": {"red": 17, "green": 27, "blue": 22, "common": "cathode"},
    "raftpi_web": True,
    "raftpi_backup": "/var/lib/raftpi-backup",
}
COMMENTS = {
    "raftpi_priority": "The board with the highest priority leads.",
    "raftpi_lamp": "Whether it has a status LED, which needs GPIO pins.",
    "raftpi_lamp_settings": "The status LED: GPIO numbers, and the common leg (cathode or anode).",
    "raftpi_web": "The HTTP gateway on each board.",
    "raftpi_backup": "A copy of all keys on each board, every night.",
    "raftpi_web_tokens": "Who may use the gateway.",
}
OPEN_GATEWAY = [
    "# Open the gateway and its dashboard for phones, sensors and Prometheus. Without HTTPS,",
    "# others in your network can read tokens and values: see docs/SECURITY.md#open-the-gateway.",
    "# raftpi_web_listen: 0.0.0.0:8000",
]
NOTIFY = [
    "# A message when the cluster has a problem: see docs/MONITORING.md.",
    "# raftpi_notify_url: https://ntfy.sh/SECRET-TOPIC",
]
OWN_TASKS = [
    "# This clone has a file own.yml. If it has the tasks for these boards, name it:",
    "# raftpi_own_tasks: own.yml",
]
# These stay under their hosts also if all have the same value, because a new board may differ.
OF_HOSTS = re.compile("ansible_host|raftpi_(id|address|static_address|priority|lamp|strip)")


def exists() -> bool:
    return paths.INVENTORY.exists() or paths.INVENTORY.is_symlink()


def read() -> str:
    return paths.INVENTORY.read_bytes().decode(errors="surrogateescape")


def check_ids(boards: Sequence[Board]) -> None:
    """Raise UsageError if a board has no id. The plan would take a member for a new board."""
    if names := [one.name for one in boards if not one.id]:
        raise UsageError(
            f"{paths.INVENTORY} has no number as raftpi_id of {', '.join(names)}. No board was "
            "changed.\nA member needs the id that `raftpi member list` shows, and a new board an "
            "unused one."
        )


def check_syntax() -> None:
    """Raise UsageError if it is no valid YAML. Ansible would add the errors of other formats."""
    try:
        content = paths.INVENTORY.read_bytes()
        if not content.startswith(b"#!"):  # an inventory script
            yaml.compose(content, yaml_text.LOADER)
    except (OSError, yaml.reader.ReaderError):
        return  # there may be none yet; Ansible reports all else
    except yaml.MarkedYAMLError as error:
        if INI_SECTION.search(content):
            raise UsageError(IN_INI_FORM.format(paths.INVENTORY, _converter())) from None
        if advice := unquoted_calendar(paths.INVENTORY):
            raise UsageError(advice) from None
        raise UsageError(
            f"{paths.INVENTORY} is no valid YAML in or before line {error.problem_mark.line + 1}: "
            f"{error.problem}.\nIndent with spaces, and write a space after each colon. "
            "All settings of a board, or under `vars:`, must begin in the same column."
        ) from None


def unquoted_calendar(path: Path) -> str | None:
    """Return the cause and the remedy if this file has a calendar that YAML takes for an alias."""
    try:
        text = path.read_text("utf-8", "replace")
    except OSError:
        return None
    for number, line in enumerate(text.splitlines(), 1):
        if found := UNQUOTED_CALENDAR.match(line):
            return (
                f"{path}, line {number}: in YAML, a text that begins with * needs quotes. "
                f'Write calendar: "{found[1]}"'
            )
    return None


def write(content: str) -> None:
    """Create or replace the inventory. A new one is private, because it may get secret URLs."""
    path = paths.INVENTORY.resolve()
    mode = path.stat().st_mode & 0o777 if path.exists() else 0o600
    replace_file(path, content.encode(errors="surrogateescape"), mode=mode)


@contextmanager
def undone_on_error() -> Iterator[None]:
    """Give the inventory its content back if the block does not end well."""
    before = read()
    try:
        yield
    except BaseException:
        if read() != before:
            write(before)
        raise


def parse_targets(words: Sequence[str]) -> list[tuple[str, str]]:
    """Return the user (or "") and the host of each `[USER@]HOST`. Raises UsageError."""
    targets = []
    for word in " ".join(words).replace(",", " ").split():
        match = TARGET.fullmatch(word)
        if not match:
            raise UsageError(f"{word} is no host name or IPv4 address. {USAGE}")
        targets.append((match[1] or "", match[2]))
    return targets


def probe_hosts(targets: Sequence[tuple[str, str]]) -> dict[str, Table]:
    """Return hosts with just enough to log in. No valid name of a board ends like theirs."""
    return {
        f"{host}_{number}_": {"ansible_host": host} | ({"ansible_user": user} if user else {})
        for number, (user, host) in enumerate(targets, 1)
    }


def first_hosts(boards: Sequence[Board]) -> dict[str, Table]:
    """Return all variables of the boards of a new cluster, by name."""
    speeds = [_speed(board) for board in boards]
    timing = {"raftpi_timing": "wifi" if any("wifi" in one.facts for one in boards) else "wired"}
    hosts: dict[str, Table] = {}
    for number, (name, board) in enumerate(zip(_names(boards), boards, strict=True), 1):
        # A model that is not listed has the speed 0, but may be the fastest.
        is_fastest = _speed(board) == max(speeds) > min(speeds) > 0
        priority = {"raftpi_priority": 10} if is_fastest else {}
        hosts[name] = host(board, number, with_user=True) | priority | timing | FIRST_SETTINGS
    return hosts


def host(board: Board, number: int, *, with_user: bool) -> dict[str, Any]:
    """Return the variables that a new board needs for itself."""
    found: dict[str, Any] = {"ansible_host": board.host, "raftpi_id": number}
    if with_user:
        found |= {"ansible_user": board.facts["user"], "raftpi_people": [board.facts["user"]]}
    return found if "gpio" in board.facts else found | {"raftpi_lamp": False}


def text(hosts: Mapping[str, Table], clients: Sequence[Table], tokens_name: str) -> str:
    """Return inventory.yml. What all hosts have in common stands once, under `vars`."""
    first, *others = hosts.values()
    common = {
        name: value
        for name, value in first.items()
        if not OF_HOSTS.fullmatch(name) and all((name, value) in one.items() for one in others)
    }
    own = [
        line
        for name, variables in hosts.items()
        for line in host_lines(name, {k: v for k, v in variables.items() if k not in common})
    ]
    shared = [
        *_lines(common | ({"raftpi_web_tokens": tokens_name} if tokens_name else {})),
        *([] if "raftpi_web_listen" in first else OPEN_GATEWAY),
        *([] if "raftpi_notify_url" in first else NOTIFY),
        *(OWN_TASKS if paths.OWN_TASKS.exists() else []),
        "# Other computers that may use the cluster, with their public keys.",
        "raftpi_clients:",
        *(f"  - {yaml_text.value(client)}" for client in clients),
    ]
    lines = [HEAD, *yaml_text.indented(own, 4), "  vars:", *yaml_text.indented(shared, 4)]
    return "\n".join([*lines, ""])


def host_lines(name: str, variables: Table) -> list[str]:
    return [f"{yaml_text.value(name)}:", *yaml_text.indented(_lines(variables))]


def free_name(board: Board, number: int, taken: set[str]) -> str:
    """Return the name that the owner has typed, or the board's own, or a numbered one."""
    own = [one.partition(".")[0] for one in (board.host, board.facts["hostname"])]
    names = itertools.chain(own, (f"pi{one}" for one in itertools.count(number)))
    used = RESERVED_NAMES | {name.lower() for name in taken}
    return next(name for name in names if NAME.fullmatch(name) and name.lower() not in used)


def _converter() -> str:
    return quoted(os.path.relpath(Path(sys.executable).with_name("ansible-inventory")))


def _lines(variables: Table) -> list[str]:
    found = []
    for name, line in zip(variables, yaml_text.lines(variables), strict=True):
        found += [f"# {COMMENTS[name]}", line] if name in COMMENTS else [line]
    return found


def _names(boards: Sequence[Board]) -> list[str]:
    """Return the names that the owner has typed, or the boards' own, or numbered ones."""
    for hosts in ([one.host for one in boards], [one.facts["hostname"] for one in boards]):
        names = [host.partition(".")[0] for host in hosts]
        if len(set(filter(NAME.fullmatch, names)) - RESERVED_NAMES) == len(boards):
            return names
    return [f"pi{number}" for number in range(1, len(boards) + 1)]


def _speed(board: Board) -> int:
    model = board.facts.get("model", "")
    return next((rank for rank, name in enumerate(MODELS, 1) if re.search(name, model)), 0)
