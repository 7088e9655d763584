"""The arguments of the commands that repair or replace a data directory."""

import argparse

from raftpi.cli.parser import (
    Commands,
    Parser,
    add_key,
    add_node_id,
    add_printing,
    bare_command,
    seconds,
    whole,
)
from raftpi.client.find_cluster import BOARD_CONFIG

FSCK = """\
Read a data directory, and report all damage and how to repair it. Without
--repair nothing is changed.

exit codes: 0 no damage, 12 damage, 11 not a data directory or in use, 13 the
disk cannot be read, 15 written by a newer version of raftpi"""


def add_fsck(commands: Commands) -> None:
    text = "check a data directory for damage, and repair it"
    example = (
        "sudo raftpi fsck /var/lib/raftpi\n"
        "  sudo raftpi fsck --repair --from pi2.local:7201 /var/lib/raftpi"
    )
    fsck = bare_command(commands, "fsck", text, example, "raftpi.cli.commands.fsck:fsck")
    fsck.description = FSCK
    fsck.add_argument("directory", metavar="DIR", help="data directory, like /var/lib/raftpi")
    fsck.add_argument(
        "--repair",
        action="store_true",
        help="repair what can be repaired safely; stop the daemon first. Changed files are saved "
        "as before-repair-… in the same directory",
    )
    fsck.add_argument(
        "--from",
        dest="peers",
        action="append",
        metavar="PEER",
        help="with --repair: copy damaged entries from another node. PEER is HOST:PORT of a "
        "running node (its client address), or a data directory; may be repeated",
    )
    add_key(fsck, "client key of an admin, for the running node")
    add_printing(fsck)


RECOVER = """\
Use this if so many boards are lost for good that the others have no quorum.
Without --new-cluster nothing is changed: it shows what the remaining data
directories hold, and what to do next.

With --new-cluster, this board becomes a new cluster with the most complete
data. Its old data is saved in set-aside-N. The other boards join with
`sudo raftpi rejoin --force --start`. You can repeat the command if it was
interrupted."""


def add_recover(commands: Commands) -> None:
    text = "make a new cluster if the quorum is lost for good"
    example = (
        "sudo raftpi recover\n"
        "  sudo raftpi recover --new-cluster --lost pi2 pi3\n"
        "  raftpi recover 1 --dir raftpi-cluster --new-cluster --lost pi2 pi3"
    )
    recover = bare_command(
        commands, "recover", text, example, "raftpi.cli.commands.recover:recover"
    )
    recover.description = RECOVER
    recover.add_argument(
        "places",
        metavar="DIR",
        nargs="*",
        help="another data directory to read, like /mnt/var/lib/raftpi. With --dir: the ID of the "
        "node that begins the new cluster",
    )
    recover.add_argument("--new-cluster", action="store_true", help="make the new cluster")
    recover.add_argument(
        "--lost",
        action="extend",
        nargs="*",  # without a name, the message says which ones are needed
        default=[],
        metavar="NAME",
        help="all other boards that had a vote, and those whose names have no address. They "
        "must be switched off",
    )
    recover.add_argument(
        "--before-failed-entry",
        action="store_true",
        help="if an entry of the log cannot be applied, use the state before "
        "it. That entry and all later ones are lost",
    )
    add_bounds(recover)
    recover.add_argument("--start", action="store_true", help="also start the daemon")
    _add_place(recover)
    add_key(recover, "client key")
    add_printing(recover)


def add_bounds(parser: Parser) -> None:
    """Add what an operator may know of the earlier cluster, beside its files.

    Of a repeated option the highest value counts.
    """
    parser.add_argument(
        "--min-revision",
        action="append",
        default=[],
        type=whole,
        metavar="N",
        help="a late revision or fencing token of the lost cluster; all new ones are far above it",
    )
    parser.add_argument(
        "--longest-ttl",
        action="append",
        default=[],
        type=seconds,
        metavar="SECONDS",
        help="the longest TTL with which programs take locks; none is granted for so long",
    )


REJOIN = """\
Use this if a data directory cannot be repaired (the daemon ends with exit code
12), or if a board has a new SD card. With --force, a board also joins a new
cluster that `raftpi recover` or `raftpi restore` has made on another board.

The old data is moved to set-aside-N in the same directory; nothing is deleted.
The node starts with an empty directory and a new replica id, receives all data
from the leader, and then gets its vote back. You can repeat the command if it
was interrupted."""
FORCE = """\
replace the directory even if it is intact, or if the other nodes have no quorum. Data that only
this node has is then lost. If no quorum is left, the cluster stops for good; if all nodes do
this, they create a new, empty cluster"""


def add_rejoin(commands: Commands) -> None:
    text = "replace a damaged data directory and rejoin the cluster"
    example = "sudo raftpi rejoin --start\n  raftpi rejoin 2 --dir raftpi-cluster --start"
    rejoin = bare_command(commands, "rejoin", text, example, "raftpi.cli.commands.rejoin:rejoin")
    rejoin.description = REJOIN
    add_node_id(rejoin, "?", "only for a cluster on this computer: the node, like 1 or pi1")
    _add_place(rejoin)
    add_key(rejoin, "client key of an admin")
    rejoin.add_argument("--start", action="store_true", help="also start the daemon")
    rejoin.add_argument("--force", action="store_true", help=FORCE)
    add_printing(rejoin)


def _add_place(parser: Parser) -> None:
    """Add the options that say to which node a data directory belongs."""
    parser.add_argument(
        "--config",
        default=argparse.SUPPRESS,
        metavar="FILE",
        help=f"raftpi.toml of this board (default: RAFTPI_CONFIG or {BOARD_CONFIG})",
    )
    parser.add_argument(
        "--dir",
        default=argparse.SUPPRESS,
        metavar="DIR",
        help="directory of a cluster on this computer; ID is one of its nodes "
        "(default: RAFTPI_DIR or ./raftpi-cluster)",
    )


COMMANDS = {"fsck": add_fsck, "recover": add_recover, "rejoin": add_rejoin}
