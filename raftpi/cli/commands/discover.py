"""`raftpi discover`: list the boards in this network, and how to add those that are new.

Boards publish the service `_raftpi._tcp` with multicast DNS, if avahi runs there. Everybody in the
network can do so. Therefore the answers are only shown, and never used to connect: a new board must
be trusted by its key first. Nodes that wait in the cluster's own configuration are listed too.
"""

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from raftpi.cli.commands.member import members_of
from raftpi.cli.connection import ask_all, find
from raftpi.cli.output import columns, print_json, print_line, print_note
from raftpi.errors import Unavailable, UsageError

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.status import NodeStatus

SERVICE = "_raftpi._tcp"
# It ends when all boards have had time to answer, after about a second.
BROWSE = ("avahi-browse", "--parsable", "--resolve", "--terminate", SERVICE)
BROWSE_TIMEOUT_S = 15.0
HEAD = ("NODE", "ID", "ADDRESS", "STATE", "NEXT STEP")
TRUST_FIRST = "make boards BOARDS='...', with the names of all boards"
# The conditions of a daemon that waits with an empty data directory.
WAITING = ("lost_memory", "founding")


@dataclass(frozen=True, slots=True, kw_only=True)
class Board:
    """A board that was found. `next` is what to do with it, or ""."""

    id: int
    name: str
    address: str
    state: str = ""
    next: str = ""


def discover(arguments: "Namespace") -> int:
    """Print the boards that multicast DNS finds, and those that the cluster knows."""
    statuses = _ask_cluster(arguments)
    published, problem = _browse()
    boards = boards_in(published, statuses)
    if problem:
        print_note(problem)
    if not boards:
        raise Unavailable("no board was found")
    if arguments.json:
        print_json({"boards": [asdict(board) for board in boards]})
        return 0
    rows = [(b.name, str(b.id), b.address or "-", b.state, b.next) for b in boards]
    for line in columns([HEAD, *rows], rights=frozenset({1})):
        print_line(line)
    return 0


def _ask_cluster(arguments: "Namespace") -> "list[NodeStatus]":
    """Return the statuses of the cluster that the arguments or the usual files name, if any."""
    try:
        cluster = find(arguments)
    except UsageError as error:
        if any((arguments.endpoints, arguments.config, arguments.dir, arguments.key_file)):
            raise
        print_note(f"it is unknown which boards are members: {error}")
        return []
    statuses, _ = ask_all(cluster, arguments.timeout)
    if not statuses:
        print_note("it is unknown which boards are members: no node of the cluster answers")
    return statuses


def _browse() -> tuple[list[Board], str]:
    """Return the boards that avahi finds, and why there may be more."""
    import subprocess

    only = "so only boards in the configuration of the cluster are listed"
    try:
        done = subprocess.run(
            BROWSE, capture_output=True, text=True, timeout=BROWSE_TIMEOUT_S, check=False
        )
    except FileNotFoundError:
        return [], f"avahi-browse is missing, {only}: sudo apt install avahi-utils"
    except (OSError, subprocess.TimeoutExpired) as error:
        return [], f"avahi-browse failed, {only}: {error}"
    if done.returncode != 0:
        reason = done.stderr.strip() or f"exit code {done.returncode}"
        return [], f"avahi does not answer, {only}: {reason} (sudo systemctl start avahi-daemon)"
    return published_boards(done.stdout), ""


def published_boards(output: str) -> list[Board]:
    """Return the boards in the output of avahi-browse, each once; IPv4 addresses have priority.

    Lines that no playbook of raftpi would have published are left out.
    """
    from raftpi.transport.keys import name_problem

    found: dict[tuple[int, str], Board] = {}
    for line in output.splitlines():
        # =;interface;IPv4;service;type;domain;host name;address;port;"id=1" "name=pi1"
        parts = line.split(";", 9)
        if parts[0] != "=" or len(parts) != 10:
            continue
        values = dict(re.findall(r'"(\w+)=([^"]*)"', parts[9]))
        node_id, name, port = values.get("id", ""), values.get("name", ""), parts[8]
        if not re.fullmatch(r"[1-9][0-9]{0,4}", node_id) or name_problem(name):
            continue
        try:
            address = ipaddress.ip_address(parts[7])
        except ValueError:
            continue
        key = (int(node_id), name)
        if address.is_loopback:  # avahi on the same board
            found.setdefault(key, Board(id=key[0], name=name, address=""))
        elif key not in found or not found[key].address or address.version == 4:
            shown = f"[{address}]" if address.version == 6 else str(address)
            found[key] = Board(
                id=key[0], name=name, address=f"{shown}:{port}" if port.isdecimal() else shown
            )
    return list(found.values())


def boards_in(published: Sequence[Board], statuses: "Sequence[NodeStatus]") -> list[Board]:
    """Return all boards with their state, sorted by id. `statuses` are those of the cluster."""
    members = {
        (int(str(m["id"])), str(m["name"])): str(m["standing"]) for m in members_of(statuses)
    }
    answering = {(status.id, status.name): status for status in statuses}
    addresses = {(board.id, board.name): board.address for board in published}
    boards = []
    for key in sorted({*addresses, *answering, *members}):
        node_id, name = key
        state, next_step = "unknown", ""
        own = answering.get(key)
        waits = own is not None and own.condition in WAITING
        if key in members:
            state = "member" if members[key] == "voter" else members[key]
            if waits:
                state, next_step = "member without data", f"raftpi member replace {name}"
        elif waits and members:
            state, next_step = "new", f"raftpi member add {name}"
        elif waits:
            state = "waits for the other boards"
        elif members:
            state, next_step = "new", TRUST_FIRST
        boards.append(
            Board(
                id=node_id, name=name, address=addresses.get(key, ""), state=state, next=next_step
            )
        )
    return boards
