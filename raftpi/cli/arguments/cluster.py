"""The arguments of the commands that show or change the running cluster."""

from raftpi.cli.parser import Commands, command, seconds


def add_status(commands: Commands) -> None:
    text = "show the state of every node"
    status = command(
        commands, "status", text, "raftpi status --watch", "raftpi.cli.commands.status:status"
    )
    status.add_argument(
        "--check",
        action="store_true",
        help="say whether the cluster is healthy (exit code 0), needs attention (1) or is down (4)",
    )
    status.add_argument(
        "--compare",
        action="store_true",
        help="like --check, but also read all keys from every node and compare them. Sessions, "
        "leases and locks are not compared",
    )
    status.add_argument("--watch", action="store_true", help="repeat until Ctrl-C")
    status.add_argument(
        "--wear",
        action="store_true",
        help="show how many bytes each node has written to its disk",
    )
    status.add_argument(
        "--interval",
        type=seconds,
        default=1.0,
        metavar="SECONDS",
        help="time between updates with --watch (default: 1)",
    )


def add_show(commands: Commands) -> None:
    text = "write continuously, and show what happens when boards fail"
    show = command(commands, "show", text, "raftpi show --web", "raftpi.cli.commands.show:show")
    show.add_argument(
        "--web", action="store_true", help="also serve the dashboard, only to you on this computer"
    )


def add_transfer(commands: Commands) -> None:
    text = "transfer leadership to another node"
    transfer = command(
        commands, "transfer", text, "raftpi transfer pi2", "raftpi.cli.commands.member:transfer"
    )
    transfer.add_argument(
        "node",
        metavar="NODE",
        nargs="?",
        help="id or name of the new leader (default: the follower with the most up-to-date log)",
    )


def add_member(commands: Commands) -> None:
    text = "list, add, remove, promote or replace members of the cluster"
    member = commands.add_parser(
        "member",
        help=text,
        description=text,
        epilog="examples:\n  raftpi member list\n  raftpi member add pi4\n"
        "  raftpi member replace pi2\n  raftpi member remove pi3",
    )
    actions = member.add_commands("actions", "ACTION")
    text = "list all members, with and without a vote"
    command(actions, "list", text, "raftpi member list", "raftpi.cli.commands.member:show")
    for name, meaning in (
        ("add", "add a node; it gets a vote when it has received all data"),
        ("remove", "remove a member permanently"),
        ("promote", "give a vote to a member that was added with --learner"),
        ("replace", "replace a member whose board has a new, empty data directory"),
    ):
        example = f"raftpi member {name} pi4"
        verb = command(actions, name, meaning, example, "raftpi.cli.commands.member:change")
        verb.set_defaults(verb=name)
        verb.add_argument("node", metavar="NODE", help="id or name of the node")
        if name in ("remove", "promote"):
            verb.add_argument(
                "--force",
                action="store_true",
                help="also if too few voters would work afterwards, so that writes stop",
            )
        if name == "add":
            verb.add_argument(
                "--learner",
                action="store_true",
                help="give it no vote until `raftpi member promote`",
            )
    text = "add and replace the members in raftpi.toml, and promote learners"
    sync = command(
        actions,
        "sync",
        text,
        "raftpi member sync --dry-run",
        "raftpi.cli.commands.member_sync:sync",
    )
    sync.add_argument("--dry-run", action="store_true", help="only show what would change")
    sync.add_argument(
        "--prune", action="store_true", help="also remove members that are not listed"
    )


DISCOVER = """\
List the boards in this network that publish themselves with multicast DNS
(avahi), and those in the configuration of the cluster. New boards are shown
with the next step to add them. They are never trusted automatically."""


def add_discover(commands: Commands) -> None:
    text = "list the boards in this network, and how to add a board"
    discover = command(
        commands, "discover", text, "raftpi discover", "raftpi.cli.commands.discover:discover"
    )
    discover.description = DISCOVER


UPGRADE = """\
A cluster reaches feature level 3 by itself. It uses a later level only when you
allow it, because you then cannot go back to a release without that level."""


def add_upgrade(commands: Commands) -> None:
    upgrade = commands.add_parser(
        "upgrade",
        help="finish a rolling upgrade, when all boards have the new release",
        description=UPGRADE,
        epilog="examples:\n  raftpi upgrade status\n  raftpi upgrade finish",
    )
    actions = upgrade.add_commands("actions", "ACTION")
    text = "show which features each board knows"
    command(actions, "status", text, "raftpi upgrade status", "raftpi.cli.commands.upgrade:status")
    text = "allow the features that all boards know; afterwards no rollback is possible"
    command(actions, "finish", text, "raftpi upgrade finish", "raftpi.cli.commands.upgrade:finish")


def add_identify(commands: Commands) -> None:
    text = "flash the status LED of a board white, to find the board"
    identify = command(
        commands, "identify", text, "raftpi identify pi2", "raftpi.cli.commands.member:identify"
    )
    identify.add_argument("node", metavar="NODE", help="id or name of the node")
    identify.add_argument(
        "--for",
        dest="for_s",
        type=seconds,
        default=10.0,
        metavar="SECONDS",
        help="duration (default: 10)",
    )


def add_chaos(commands: Commands) -> None:
    text = "inject a fault for a limited time and report the effect"
    example = (
        "raftpi chaos                                       list all drills\n"
        "  raftpi chaos kill-leader\n"
        "  raftpi chaos kill pi2 --for 10 --watchdog off\n"
        "  raftpi chaos partition 1,2/3 --report partition.svg"
    )
    chaos = command(commands, "chaos", text, example, "raftpi.cli.commands.chaos:chaos")
    chaos.add_argument(
        "drill", metavar="DRILL", nargs="?", help="the kind of fault (default: list all)"
    )
    chaos.add_argument(
        "boards",
        metavar="BOARDS",
        nargs="?",
        help="ids or names, like 2 or pi1,pi2; for a partition the two sides, like 1,2/3",
    )
    chaos.add_argument(
        "--for",
        dest="for_s",
        type=seconds,
        default=5.0,
        metavar="SECONDS",
        help="duration of the fault (default: 5)",
    )
    chaos.add_argument(
        "--one-way",
        action="store_true",
        help="partition: block only messages from the first side to the other",
    )
    chaos.add_argument(
        "--watchdog",
        choices=("on", "off"),
        default="on",
        help="off: a killed process stays down until the time is over (default: on)",
    )
    chaos.add_argument(
        "--report", metavar="FILE", help="save the result as FILE.json, or as a chart in FILE.svg"
    )


COMMANDS = {
    "status": add_status,
    "show": add_show,
    "transfer": add_transfer,
    "member": add_member,
    "discover": add_discover,
    "upgrade": add_upgrade,
    "identify": add_identify,
    "chaos": add_chaos,
}
