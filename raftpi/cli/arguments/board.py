"""The arguments of the commands that run or check the services of one board."""

from raftpi.cli.parser import Commands, Group, Parser, add_printing, bare_command, command, seconds
from raftpi.client.find_cluster import BOARD_CONFIG
from raftpi.system.durations import plain_number

# The lock of a dead board ends within this time, unless the service has a long time to stop.
WISH_WAIT_S = 90.0
MOVE = """\
Move a service to a standby. Nothing is stopped unless BOARD is a waiting
standby. If another standby has just died, the move first waits until that
standby's lock has expired. The service keeps running meanwhile."""


def add_node(commands: Commands) -> None:
    text = "run the daemon of one board (started by systemd)"
    example = "raftpi node --config /etc/raftpi/raftpi.toml --check"
    node = bare_command(commands, "node", text, example, "raftpi.cli.commands.board:node")
    add_board_config(node)
    node.add_argument(
        "--check",
        action="store_true",
        help="only check the configuration, node key, data and ports",
    )


def add_web(commands: Commands) -> None:
    text = "run the HTTP gateway with the dashboard (started by systemd)"
    web = bare_command(
        commands,
        "web",
        text,
        f"raftpi web --config {BOARD_CONFIG}",
        "raftpi.cli.commands.board:web",
    )
    add_board_config(web)
    web.add_argument(
        "--listen",
        metavar="HOST:PORT",
        help="address of the gateway (default: `listen` in [web], else 127.0.0.1:8000)",
    )


def add_led(commands: Commands) -> None:
    text = "run the status LED of one board (started by systemd)"
    led = bare_command(
        commands, "led", text, "raftpi led --self-test", "raftpi.cli.commands.board:led"
    )
    add_board_config(led)
    led.add_argument(
        "--self-test",
        action="store_true",
        help="show each colour and pattern once, and print what it means",
    )


def add_strip(commands: Commands) -> None:
    text = "show the whole cluster on an LED strip (started by systemd)"
    strip = bare_command(
        commands, "strip", text, "sudo raftpi strip --self-test", "raftpi.cli.commands.board:strip"
    )
    add_board_config(strip)
    strip.add_argument(
        "--self-test",
        action="store_true",
        help="show each colour on each pixel once, and print their names",
    )


def add_notify(commands: Commands) -> None:
    text = "check the cluster and report problems (started by systemd)"
    notify = bare_command(
        commands, "notify", text, "sudo raftpi notify --test", "raftpi.cli.commands.notify:notify"
    )
    add_board_config(notify)
    mode = notify.add_alternatives()
    mode.add_argument(
        "--test",
        action="store_true",
        help="send a test message and a heartbeat, as notify.toml beside raftpi.toml says",
    )
    mode.add_argument("--validate", metavar="FILE", help="only check this notify.toml")


def add_one_board(commands: Commands) -> None:
    text = "stop, start, move or install a service or job"
    description = (
        "Keep a service or job on one board at a time.\n`raftpi status` shows where each one runs."
    )
    one_board = commands.add_parser("one-board", help=text, description=description)
    actions = one_board.add_commands("actions", "ACTION")

    def action(name: str, text: str, words: str = "", module: str = "one_board") -> Parser:
        example = f"sudo raftpi one-board {name} {words}".rstrip()
        return bare_command(actions, name, text, example, f"raftpi.cli.commands.{module}:{name}")

    def wish(name: str, text: str, words: str) -> Parser:
        example = f"raftpi one-board {name} {words}"
        parser = command(actions, name, text, example, f"raftpi.cli.commands.control:{name}")
        parser.add_argument("name", metavar="NAME", help="a service or job of raftpi_one_board")
        parser.add_argument(
            "--wait",
            type=seconds,
            default=WISH_WAIT_S,
            metavar="SECONDS",
            help=f"how long to wait until it has happened (default: {plain_number(WISH_WAIT_S)})",
        )
        return parser

    wish("stop", "stop a service or job on all boards, until `start`", "heater")
    wish("start", "end a stop, and the pauses after failures", "heater")
    move = wish("move", "move a service to a standby", "mosquitto pi1")
    move.description = MOVE
    move.add_argument("board", metavar="BOARD", help="the name of that board")
    apply = action(
        "apply", "install the services and jobs of a file on this board", "one-board.toml"
    )
    apply.add_argument(
        "file", metavar="FILE", nargs="?", help="default: /etc/raftpi/one-board.toml"
    )
    apply.add_argument(
        "--until",
        choices=("guards", "standbys"),
        help="guards: start nothing yet. standbys: do not restart what runs on this board yet",
    )
    apply.add_argument(
        "--drop", action="store_true", help="stop and disable what FILE no longer has"
    )
    apply.add_argument(
        "--allow-unsafe",
        action="store_true",
        help="for a new board: install an unsafe service or job that the others have already",
    )
    apply.add_argument("--dry-run", action="store_true", help="only print what would be done")
    apply.add_argument("--json", action="store_true", help="print the changes and warnings as JSON")
    text = "end the pauses after failures, and wait until each service works or has failed"
    add_board_config(action("verify", text, module="holder"))
    action("remove", "stop, disable and drop all services and jobs on this board")
    for parser in (
        action("trigger", "run a job now", "photo-backup", "holder"),
        action(
            "run",
            "hold a service or job, or wait for it (started by systemd)",
            "name-server",
            "holder",
        ),
    ):
        parser.add_argument("name", metavar="NAME", help="a service or job of one-board.toml")
        add_board_config(parser)


def add_doctor(commands: Commands) -> None:
    text = "check this board and its settings, and suggest improvements"
    doctor = bare_command(
        commands, "doctor", text, "sudo raftpi doctor", "raftpi.cli.commands.board:doctor"
    )
    doctor.add_argument(
        "--acknowledge",
        action="store_true",
        help="check nothing, but end the warning about damage that was found on this board's disk",
    )
    add_board_config(doctor)
    add_printing(doctor)


def add_ready(commands: Commands) -> None:
    text = "exit with 0 if this board votes and has caught up, else with 1"
    ready = bare_command(commands, "ready", text, "raftpi ready", "raftpi.cli.commands.ready:ready")
    ready.set_defaults(ends_soon=True)
    add_board_config(ready)
    add_printing(ready)


def add_board_config(parser: Parser | Group, text: str = "raftpi.toml of this board") -> None:
    parser.add_argument(
        "--config",
        default=BOARD_CONFIG,
        metavar="FILE",
        help=f"{text} (default: {BOARD_CONFIG})",
    )


COMMANDS = {
    "node": add_node,
    "web": add_web,
    "led": add_led,
    "strip": add_strip,
    "notify": add_notify,
    "one-board": add_one_board,
    "doctor": add_doctor,
    "ready": add_ready,
}
