"""The arguments of the `raftpi` command, and the function that runs each subcommand.

Each module here has the arguments of a group of subcommands. These modules, and those that run the
subcommands, are imported only when needed, because the command must start quickly on a Pi Zero 2 W.
tests/compatibility compares commands and options with the release: they
may be added, but not removed. Help texts may change freely.
"""

import argparse
from collections.abc import Sequence
from importlib import import_module

from raftpi import __version__
from raftpi.cli.other_systems import NODE_COMMANDS, is_linux, needs_linux
from raftpi.cli.parser import HelpFormatter, Parser, add_common_options
from raftpi.cli.words import parse_words, split_options

# The commands in the order in which `raftpi --help` lists them, and the modules with their
# arguments. Only the module of the command that is used is imported.
MODULES = {
    "demo": "this_computer",
    "cluster": "this_computer",
    "node": "board",
    "web": "board",
    "status": "cluster",
    "put": "keys_values",
    "get": "keys_values",
    "delete": "keys_values",
    "list": "keys_values",
    "cas": "keys_values",
    "txn": "keys_values",
    "watch": "keys_values",
    "export": "backups",
    "import": "backups",
    "backup": "backups",
    "restore": "backups",
    "lock": "locks",
    "locks": "locks",
    "transfer": "cluster",
    "member": "cluster",
    "discover": "cluster",
    "upgrade": "cluster",
    "chaos": "cluster",
    "fsck": "data_directories",
    "rejoin": "data_directories",
    "recover": "data_directories",
    "identify": "cluster",
    "led": "board",
    "doctor": "board",
    "keys": "access",
    "web-token": "access",
    "sim": "algorithm",
    "search": "algorithm",
    "help": "itself",
    "version": "itself",
    "completion": "itself",
}
ALIASES = {"del": "delete"}
DEFAULTS = {
    "json": False,
    "timeout": None,
    "endpoints": None,
    "config": None,
    "dir": None,
    "key_file": None,
}

DESCRIPTION = """\
A replicated key-value store for Raspberry Pi boards (Raft), with a status LED."""
EXAMPLES = """\
examples:
  raftpi demo                       run a cluster on this computer, shown in the terminal
  raftpi cluster start --nodes 3    run a cluster on this computer, in the background
  raftpi put temperature 72.5
  raftpi get temperature
  raftpi status --watch

The cluster is found with the first of these that is given:
  --endpoints, --config or --dir
  RAFTPI_ENDPOINTS or RAFTPI_DIR (environment variables)
  --key or RAFTPI_KEY (the file trusted.toml beside the key lists the nodes)
  /etc/raftpi/raftpi.toml (on a board)
  ./raftpi-cluster (created by `raftpi cluster start`)

exit codes:
  0  done                            4  no leader or no majority: nothing was changed
  1  rejected, or not found          5  a lock was lost
  2  wrong arguments                 10 wrong configuration
  3  no answer in time: the          16 a key is missing, unreadable or wrong
     outcome is unknown
"""


def parse(words: Sequence[str]) -> argparse.Namespace:
    """Return the arguments, with `run`: a function that takes them and returns the exit code.

    Raises UsageError, and SystemExit after argparse has printed the help or the version.
    """
    parser = _parser_without_commands()
    _, rest = split_options(parser, words)
    name = rest[0] if rest else ""
    _add_commands(parser, name)
    values = {**DEFAULTS, **vars(parse_words(parser, words))}
    if name in NODE_COMMANDS and not values.get("check") and not is_linux():
        raise needs_linux()
    return argparse.Namespace(**values)


def build() -> Parser:
    """Return the parser of the whole command."""
    parser = _parser_without_commands()
    _add_commands(parser)
    return parser


def _parser_without_commands() -> Parser:
    parser = Parser(
        prog="raftpi",
        usage="raftpi [OPTIONS] COMMAND …",
        description=DESCRIPTION,
        epilog=EXAMPLES,
        formatter_class=HelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("--version", action="version", version=f"raftpi {__version__}")
    add_common_options(parser)
    return parser


def _add_commands(parser: Parser, name: str = "") -> None:
    """Add the subcommand with this name or alias, or all if there is none.

    Each subparser takes about a millisecond on a fast machine.
    """
    commands = parser.add_subparsers(title="commands", metavar="COMMAND", prog=parser.prog)
    name = ALIASES.get(name, name)
    for one in [name] if name in MODULES else MODULES:
        module = import_module(f"{__name__}.{MODULES[one]}")
        getattr(module, "add_" + one.replace("-", "_"))(commands)
