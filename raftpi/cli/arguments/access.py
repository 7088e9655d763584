"""The arguments of the commands for node keys and client keys, and for HTTP tokens."""

import argparse

from raftpi.cli.arguments.board import add_board_config
from raftpi.cli.parser import (
    Commands,
    Parser,
    Run,
    add_printing,
    bare_command,
)

KEYS = """\
Create and show node keys and client keys. A key file is secret and should stay
where it was created. trusted.toml lists the public keys that are accepted; it
is the same on every board."""
KEYS_MAKE = """\
Create all node keys and client keys of a cluster in one directory: a
subdirectory with the files for /etc/raftpi of each board, and a subdirectory
for other clients. Existing keys are kept."""
KEYS_SWITCH = """\
Replace the node key in FILE by the key that `raftpi keys new FILE --next` has
created. First, the new public key must be in the trusted.toml of every board,
beside the old key. Afterwards, restart raftpi on this board. The old key is
kept as NAME.old.key; delete it when trusted.toml does not list it any more.
The command can be repeated."""
KEYS_EXAMPLES = """\
examples:
  raftpi keys make cluster-keys --config raftpi.toml --admin anna
  sudo raftpi keys new /etc/raftpi/keys/node.key --owner raftpi:raftpi
  raftpi keys show /etc/raftpi/trusted.toml"""


def add_keys(commands: Commands) -> None:
    keys = commands.add_parser(
        "keys",
        help="create and show node keys and client keys",
        description=KEYS,
        epilog=KEYS_EXAMPLES,
    )
    actions = keys.add_commands("actions", "ACTION")
    _add_keys_new(actions)
    _add_keys_switch(actions)
    _add_keys_make(actions)
    _add_keys_show(actions)


def _add_keys_new(actions: Commands) -> None:
    text = "create a node key or client key unless FILE exists, and print its public key"
    example = "sudo raftpi keys new /etc/raftpi/client.key --owner root:raftpi --mode 0640"
    new = _keys_action(actions, "new", text, example, "raftpi.cli.commands.keys:new")
    new.add_argument("file", metavar="FILE", help="the key file")
    new.add_argument("--owner", metavar="USER[:GROUP]", help="owner of the file (default: you)")
    new.add_argument(
        "--mode",
        type=_key_mode,
        default=0o600,
        metavar="MODE",
        help="0600 (default), or 0640 if the group may read it",
    )
    new.add_argument(
        "--next",
        action="store_true",
        help="create the node key that will replace the key in FILE, beside it (see `keys switch`)",
    )


def _add_keys_switch(actions: Commands) -> None:
    text = "switch a board to the node key that `keys new --next` has created"
    switch = _keys_action(
        actions,
        "switch",
        text,
        "sudo raftpi keys switch /etc/raftpi/keys/node.key",
        "raftpi.cli.commands.keys:switch",
    )
    switch.description = KEYS_SWITCH
    switch.add_argument("file", metavar="FILE", help="the file of the node key")
    switch.add_argument("--back", action="store_true", help="use the old node key again")


def _add_keys_make(actions: Commands) -> None:
    text = "create the node keys and client keys that a cluster does not have yet"
    example = "raftpi keys make cluster-keys --config raftpi.toml --admin anna --client app"
    make = _keys_action(actions, "make", text, example, "raftpi.cli.commands.keys:make")
    make.description = KEYS_MAKE
    make.add_argument("directory", metavar="DIR", help="where the key files are written")
    add_board_config(make, "a raftpi.toml; its [[member]] tables name the boards")
    for name, permissions in (
        ("admin", "all permissions"),
        ("client", "all permissions except changing leader or members, and fault injection"),
    ):
        make.add_argument(
            f"--{name}",
            action="append",
            default=[],
            metavar="NAME",
            help=f"also create a client key with {permissions}; may be repeated",
        )


def _add_keys_show(actions: Commands) -> None:
    text = "print the public keys of key files, of a trusted.toml, or of a whole directory"
    show = _keys_action(
        actions, "show", text, "raftpi keys show /etc/raftpi", "raftpi.cli.commands.keys:show"
    )
    show.add_argument("paths", metavar="PATH", nargs="+", help="a file or a directory")


def _keys_action(actions: Commands, name: str, text: str, example: str, function: Run) -> Parser:
    parser = bare_command(actions, name, text, example, function)
    add_printing(parser)
    return parser


def _key_mode(text: str) -> int:
    """Return the file mode if it keeps a key secret. Raises ArgumentTypeError."""
    try:
        mode = int(text, 8)
    except ValueError:
        mode = 0
    if mode & ~0o640 or not mode & 0o400:
        raise argparse.ArgumentTypeError(f"must be 0600 or 0640 (a key is secret), not {text}")
    return mode


def add_web_token(commands: Commands) -> None:
    text = "create an HTTP access token (shown once)"
    example = "sudo raftpi web-token anna --admin"
    token = bare_command(commands, "web-token", text, example, "raftpi.cli.commands.keys:web_token")
    token.add_argument(
        "name",
        metavar="NAME",
        nargs="?",
        help="name of the user; replaces the user's earlier token, and by default keeps its "
        "prefixes",
    )
    token.add_argument(
        "--admin",
        action="store_true",
        help="also allow changes and fault injection, not only reading",
    )
    for right, allowed in (("read", "read"), ("write", "write and read")):
        token.add_argument(
            f"--{right}",
            action="append",
            default=[],
            metavar="PREFIX",
            help=f"limit the token: it may {allowed} the keys and locks that begin with PREFIX "
            "('*': all); may be repeated",
        )
    token.add_argument("--list", action="store_true", help="show who has which permissions")
    token.add_argument("--remove", action="store_true", help="delete the user's token")
    where = token.add_alternatives()
    add_board_config(where)
    where.add_argument(
        "--file", metavar="FILE", help="token file (default: `tokens` in [web] of the raftpi.toml)"
    )
    add_printing(token)


COMMANDS = {"keys": add_keys, "web-token": add_web_token}
