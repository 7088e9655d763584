"""Parsers, common options and types of values for the arguments of the `raftpi` command."""

import argparse
import math
import os
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NoReturn

from raftpi.errors import UsageError

# Longer names first, because the others are their ends.
UNITS_S = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}
NARROWEST_COLUMNS, USUAL_COLUMNS, WIDEST_COLUMNS = 20, 80, 100


class HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Print descriptions and examples with their line breaks, as wide as the terminal.

    argparse would import shutil for the width, and with it three compression modules.
    """

    def __init__(self, prog: str) -> None:
        super().__init__(prog, width=min(terminal_columns(), WIDEST_COLUMNS) - 2)


class Parser(argparse.ArgumentParser):
    """An ArgumentParser that raises UsageError instead of printing the error and exiting.

    `takes_values` says that the arguments are keys and values, which may begin with a dash, and
    `takes_program` that they are a name and the command line of a program.
    """

    takes_values = False
    takes_program = False

    def error(self, message: str) -> NoReturn:
        """Raise UsageError. The types below write "must be …", to follow the argument's name."""
        name, mark, complaint = message.partition(": must ")
        text = f"{name.removeprefix('argument ')} must {complaint}" if mark else message
        raise UsageError(f"{text} (see: {self.prog} --help)")


if TYPE_CHECKING:
    Commands = argparse._SubParsersAction[Parser]


def bare_command(
    commands: "Commands",
    name: str,
    text: str,
    example: str,
    module: str,
    function: str,
    *,
    aliases: Sequence[str] = (),
) -> Parser:
    """Add a subcommand that runs `function` of raftpi.cli.`module`, imported only when it runs."""
    parser: Parser = commands.add_parser(
        name,
        aliases=aliases,
        help=text,
        description=text,
        epilog=f"example:\n  {example}" if example else None,
        formatter_class=HelpFormatter,
        allow_abbrev=False,
    )
    parser.set_defaults(run=_imported(f"raftpi.cli.{module}", function))
    return parser


def command(
    commands: "Commands",
    name: str,
    text: str,
    example: str,
    module: str,
    function: str,
    *,
    aliases: Sequence[str] = (),
) -> Parser:
    """Add a subcommand that connects to a cluster, with the options that say which one."""
    parser = bare_command(commands, name, text, example, module, function, aliases=aliases)
    add_common_options(parser)
    return parser


def add_common_options(parser: Parser) -> None:
    """Add the options that say which cluster to use, `--json` and `--timeout`."""
    add_cluster_options(parser)
    add_printing(parser)


def add_cluster_options(parser: Parser) -> None:
    """Add the options that say which cluster to use."""
    where = parser.add_argument_group("which cluster")
    where.add_argument(
        "--endpoints",
        default=argparse.SUPPRESS,
        metavar="A,B,C",
        help="client addresses of nodes, HOST:PORT separated by commas (RAFTPI_ENDPOINTS)",
    )
    where.add_argument(
        "--endpoint", dest="endpoints", default=argparse.SUPPRESS, help=argparse.SUPPRESS
    )
    where.add_argument(
        "--config",
        default=argparse.SUPPRESS,
        metavar="FILE",
        help="a raftpi.toml that lists the members (/etc/raftpi/raftpi.toml)",
    )
    where.add_argument(
        "--dir",
        default=argparse.SUPPRESS,
        metavar="DIR",
        help="directory of a cluster on this computer (RAFTPI_DIR, ./raftpi-cluster)",
    )
    add_key(where, "your key")


def cluster_action(actions: "Commands", name: str, text: str) -> Parser:
    """Add an action of `raftpi cluster`."""
    parser = bare_command(actions, name, text, "", "cluster", name)
    parser.add_argument(
        "--dir",
        default=argparse.SUPPRESS,
        metavar="DIR",
        help="directory of the cluster (RAFTPI_DIR, ./raftpi-cluster)",
    )
    add_printing(parser)
    return parser


def add_key(parser: "argparse._ActionsContainer", whose: str) -> None:
    """Add `--key FILE`; `whose` begins its help text."""
    parser.add_argument(
        "--key",
        dest="key_file",
        default=argparse.SUPPRESS,
        metavar="FILE",
        help=f"{whose}; trusted.toml is read from the same directory, else from /etc/raftpi "
        "(RAFTPI_KEY)",
    )


def add_printing(parser: Parser) -> None:
    """Add `--json` and `--timeout`."""
    parser.add_argument("--json", action="store_true", default=argparse.SUPPRESS, help="print JSON")
    add_timeout(parser)


def add_timeout(parser: Parser) -> None:
    """Add `--timeout`."""
    parser.add_argument(
        "--timeout",
        type=seconds,
        default=argparse.SUPPRESS,
        metavar="SECONDS",
        help="longest time to wait for an answer, like 5, 0.5 or 500ms",
    )


def add_node_id(parser: Parser, count: str | None, text: str = "a node, like 1 or pi1") -> None:
    """Add the id of a node of a cluster on this computer; `count` is argparse's `nargs`."""
    parser.add_argument("node_id", type=_node_id, metavar="ID", nargs=count, help=text)


def seconds(text: str) -> float:
    """Return a duration above 0 in seconds: `5`, `0.5`, `5s`, `500ms` or `2m`.

    Raises ArgumentTypeError.
    """
    number, unit = text, "s"
    for name in UNITS_S:
        if text.endswith(name):
            number, unit = text.removesuffix(name), name
            break
    try:
        value = float(number) * UNITS_S[unit]
    except ValueError:
        value = math.nan
    if not (math.isfinite(value) and value > 0):
        hint = ": write a point, not a comma" if "," in text else ", like 5, 0.5 or 500ms"
        raise argparse.ArgumentTypeError(f"must be a number of seconds above 0, not {text!r}{hint}")
    return value


def seconds_or_0(text: str) -> float:
    """Return a duration as `seconds` does, which may also be 0. Raises ArgumentTypeError."""
    return 0.0 if text in ("0", "0s") else seconds(text)


def whole(text: str) -> int:
    """Return a whole number that is not negative. Raises ArgumentTypeError."""
    try:
        value = int(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"must be a whole number, not {text!r}") from None
    if value < 0:
        raise argparse.ArgumentTypeError(f"must be 0 or more, not {text!r}")
    return value


def _node_id(text: str) -> int:
    digits = text.lower().removeprefix("pi")
    if not (digits.isascii() and digits.isdigit() and int(digits) > 0):
        raise argparse.ArgumentTypeError(f"must be the id of a node, like 1 or pi1, not {text!r}")
    return int(digits)


def _imported(module: str, function: str) -> Callable[[argparse.Namespace], int]:
    def run(arguments: argparse.Namespace) -> int:
        import importlib

        code: int = getattr(importlib.import_module(module), function)(arguments)
        return code

    return run


def terminal_columns() -> int:
    """Return the width of the terminal, or the usual one if standard output is none."""
    columns = os.environ.get("COLUMNS", "")
    if columns.isdecimal() and int(columns) >= NARROWEST_COLUMNS:
        return int(columns)
    try:
        return max(os.get_terminal_size(1).columns, NARROWEST_COLUMNS)
    except (OSError, ValueError):
        return USUAL_COLUMNS
