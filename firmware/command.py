"""The command `python3 -m firmware`. Options, output and exit codes are those of `raftpi`.

It imports only those parts of raftpi that need nothing but the standard library.
"""

import argparse
import getpass
import os
import shlex
import sys
from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

from firmware import dump, setup, status
from firmware.client import CLIENT_FILE, STATUS_TIMEOUT_S, TIMEOUT_S, Client
from firmware.device import protocol
from raftpi.cli.error_document import error_document
from raftpi.cli.main import INTERRUPTED, PIPE_CLOSED
from raftpi.cli.output import prepare_streams, print_json, print_line, print_note, print_raw, shown
from raftpi.cli.parser import Commands, HelpFormatter, Parser, Run, add_printing, bare_command
from raftpi.cli.words import parse_words
from raftpi.errors import RaftpiError, Unavailable, UsageError
from raftpi.formats.json_entries import entry_document, json_text

PROGRAM = "python3 -m firmware"
CONFIG_VARIABLE = "RAFTPI_FIRMWARE_CONFIG"
DIRECTORY = "pico-cluster"
# The exit code if the key does not exist, or does not have the expected value.
NOT_DONE = 1


def main(words: Sequence[str]) -> int:
    """Run one subcommand and return its exit code. An error is one line on standard error."""
    prepare_streams()
    arguments = Namespace(config="", json="--json" in words, timeout=None)
    try:
        vars(arguments).update({"json": False} | vars(parse_words(_parser(), words)))
        code: int = arguments.run(arguments)
    except KeyboardInterrupt:
        return INTERRUPTED
    except BrokenPipeError:
        # Else Python tries once more at exit to write what is left.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return PIPE_CLOSED
    except (RaftpiError, OSError) as error:
        reported = error if isinstance(error, RaftpiError) else RaftpiError(str(error))
        print_note(str(reported))
        if arguments.json:
            print_json(error_document(reported))
        return reported.exit_code
    return code


# --- arguments ------------------------------------------------------------------------------


def _parser() -> Parser:
    top = Parser(
        prog=PROGRAM,
        description="Set up, read and write a cluster of microcontrollers.",
        formatter_class=HelpFormatter,
        allow_abbrev=False,
    )
    _add_config(top)
    add_printing(top)
    commands = top.add_commands("commands", "COMMAND", required=False)
    _add_setup(commands)
    _add(commands, "status", "show all members, and what is wrong", "", _status)
    _add(commands, "get", "print the value of a key", "heating", _get, "key")
    put = _add(commands, "put", "set the value of a key", "heating on", _put, "key")
    put.add_argument("value", metavar="VALUE", help="the value; - reads it from standard input")
    _add(commands, "delete", "delete a key", "heating", _delete, "key")

    text = "compare and swap: set a key only if its value is OLD"
    cas = _add(commands, "cas", text, "heating off on", _cas, "key")
    cas.add_argument(
        "--absent", action="store_true", help="set it only if it does not exist; without OLD"
    )
    cas.add_argument("old", metavar="OLD", nargs="?", help="the expected value")
    cas.add_argument("new", metavar="NEW", help="the new value; - reads it from standard input")

    text = "print all keys that start with PREFIX, with their values"
    listing = _add(commands, "list", text, "room/", _list)
    listing.add_argument("prefix", metavar="PREFIX", nargs="?", default="", help="default: all")
    listing.add_argument(
        "--keys-only", action="store_true", help="print the keys without their values"
    )

    text = "print the keys in a copy of a device's log file, without a cluster"
    example = f"mpremote cp :raft.log . && {PROGRAM} dump raft.log"
    dumping = bare_command(commands, "dump", text, example, _dump)
    dumping.add_argument("file", metavar="FILE", type=Path, help="the copy; it is only read")
    dumping.add_argument(
        "--json", action="store_true", default=argparse.SUPPRESS, help="print JSON"
    )
    return top


def _add(commands: Commands, name: str, text: str, example: str, run: Run, *words: str) -> Parser:
    parser = bare_command(commands, name, text, f"{PROGRAM} {name} {example}".rstrip(), run)
    parser.takes_values = True
    for word in words:
        parser.add_argument(word, metavar=word.upper())
    _add_config(parser)
    add_printing(parser)
    return parser


def _add_config(parser: Parser) -> None:
    parser.add_argument(
        "--config",
        "--dir",
        default=argparse.SUPPRESS,
        metavar="PATH",
        help=f"the cluster's directory, or its {CLIENT_FILE} ({CONFIG_VARIABLE}, ./{DIRECTORY})",
    )


def _add_setup(commands: Commands) -> None:
    example = (
        f"{PROGRAM} setup --ssid home --country DE 192.168.1.201 192.168.1.202 192.168.1.203\n\n"
        "With --ssid it asks for the Wi-Fi password, or reads it from standard input. A second\n"
        "run keeps the keys, and all that you do not give again."
    )
    parser = bare_command(commands, "setup", "make the settings of all devices", example, _setup)
    add = parser.add_argument
    add(
        "addresses",
        metavar="ADDRESS",
        nargs="*",
        help=f"3 to 7 IP addresses that your router gives to nobody else (IP:PORT, {setup.PORT})",
    )
    add("--ssid", metavar="NAME", help="the name of a Wi-Fi network on 2.4 GHz")
    add("--open", action="store_true", help="the network has no password")
    add("--country", type=str.upper, metavar="CODE", help="where the radios are, like DE or US")
    add("--netmask", metavar="MASK", help=f"the mask of the network ({setup.NETMASK})")
    pins = ",".join(map(str, setup.PINS))
    add("--pins", type=_pins, metavar="R,G,B", help=f"the GPIO numbers of the LED ({pins})")
    add(
        "--common-anode",
        action=argparse.BooleanOptionalAction,
        help="the LED's common leg goes to 3.3 V, not to ground",
    )
    _add_config(parser)


def _pins(text: str) -> list[int]:
    try:
        return [int(pin) for pin in text.split(",")]
    except ValueError:
        raise argparse.ArgumentTypeError(f"must be like 13,14,15, not {text!r}") from None


def _config(arguments: Namespace) -> Path:
    return Path(arguments.config or os.environ.get(CONFIG_VARIABLE) or DIRECTORY)


def _connect(arguments: Namespace) -> Client:
    path = _config(arguments)
    if not path.exists():
        raise UsageError(
            f"there is no {path}: make it with `{PROGRAM} setup`, or name the cluster's "
            f"{CLIENT_FILE} with --config or {CONFIG_VARIABLE}"
        )
    return Client(path, timeout_s=arguments.timeout or TIMEOUT_S)


def _value(text: str) -> bytes:
    if text != "-":
        return os.fsencode(text)
    if sys.stdin is None:
        raise UsageError("the value - is read from standard input, but that is closed")
    return sys.stdin.buffer.read(protocol.MAX_VALUE_BYTES + 1)


# --- setup ----------------------------------------------------------------------------------


def _setup(arguments: Namespace) -> int:
    path = _config(arguments)
    directory = path.parent if path.name == CLIENT_FILE else path
    earlier = setup.earlier_documents(directory)
    is_new = not earlier
    if is_new and not (arguments.addresses and arguments.ssid and arguments.country):
        raise UsageError(
            f"a new cluster needs --ssid, --country and addresses (see: {PROGRAM} setup --help)"
        )
    password = "" if arguments.open else None
    if arguments.ssid and not arguments.open:
        ssids = {document["wifi"]["ssid"] for document in earlier.values()}
        password = _password(is_new=ssids != {arguments.ssid})
    paths = setup.setup(
        directory,
        arguments.addresses,
        ssid=arguments.ssid,
        password=password,
        country=arguments.country,
        netmask=arguments.netmask,
        pins=arguments.pins,
        common_anode=arguments.common_anode,
    )
    done = "Made a new cluster" if is_new else "Kept the id and the keys of the cluster"
    print_line(f"{done} in {directory}. Its files hold the keys and the Wi-Fi password.")
    if changes := setup.changes(earlier, setup.earlier_documents(directory)):
        for change in changes:
            print_line(f"Changed {change}")
        print_line("ALL devices need the new settings.")
    elif not is_new:
        print_line("No setting has changed. To change the Wi-Fi password, give --ssid.")
    print_line("Run `make firmware`. Then connect one device at a time by USB, and run its line:\n")
    for settings_path in paths:
        sources = f"dist/firmware/lib dist/firmware/main.py {shlex.quote(str(settings_path))}"
        print_line(f"  mpremote cp -r {sources} : + reset")
    option = "" if directory == Path(DIRECTORY) else f" --config {shlex.quote(str(directory))}"
    print_line(f"\nWhen all {len(paths)} are on, see them with: {PROGRAM} status{option}")
    return 0


def _password(*, is_new: bool) -> str | None:
    """Return the Wi-Fi password, or None to keep it. Others could see an argument in `ps`."""
    password = ""
    if sys.stdin is not None and sys.stdin.isatty():
        with suppress(EOFError):
            password = getpass.getpass(f"Wi-Fi password{'' if is_new else ' (Enter keeps it)'}: ")
    elif sys.stdin is not None:
        password = sys.stdin.buffer.readline().decode("utf-8-sig", "surrogateescape").rstrip("\r\n")
    if is_new and not password:
        raise UsageError("the Wi-Fi password is missing; for a network without one, add --open")
    return password or None


# --- keys and values ------------------------------------------------------------------------


def _get(arguments: Namespace) -> int:
    key = os.fsencode(arguments.key)
    with _connect(arguments) as client:
        item = client.get(key)
    if item is None:
        if arguments.json:
            print_json({**json_text("key", key), "value": None, "revision": None})
        print_note(f"no such key: {shown(key)}")
        return NOT_DONE
    if arguments.json:
        print_json(entry_document(key, item.value, item.revision))
    else:
        print_raw(item.value)
    return 0


def _list(arguments: Namespace) -> int:
    with _connect(arguments) as client:
        items = client.items(os.fsencode(arguments.prefix))
    _print_items(items, as_json=arguments.json, keys_only=arguments.keys_only)
    return 0


def _dump(arguments: Namespace) -> int:
    found = dump.read(arguments.file)
    _print_items(found.items, as_json=arguments.json)
    print_note(
        f"member {found.member} of cluster {found.cluster.hex()}: the last entry has term "
        f"{found.term}, index {found.index}. The newest log has the highest term, then index"
    )
    print_note("the last writes in it may never have been confirmed, and later ones may be missing")
    return 0


def _print_items(items: list[protocol.Item], *, as_json: bool, keys_only: bool = False) -> None:
    if as_json:
        entries = [
            {**json_text("key", item.key), "revision": item.revision}
            if keys_only
            else entry_document(item.key, item.value, item.revision)
            for item in items
        ]
        print_json({"entries": entries})
    else:
        for item in items:
            print_line(shown(item.key) + ("" if keys_only else f"\t{shown(item.value)}"))


def _put(arguments: Namespace) -> int:
    return _write(arguments, protocol.PUT, value=_value(arguments.value))


def _delete(arguments: Namespace) -> int:
    return _write(arguments, protocol.DELETE, field="deleted")


def _cas(arguments: Namespace) -> int:
    if arguments.absent == (arguments.old is not None):
        raise UsageError(f"use either KEY OLD NEW or KEY --absent NEW (see: {PROGRAM} cas --help)")
    operation = protocol.CREATE if arguments.absent else protocol.SWAP
    old = os.fsencode(arguments.old or "")
    return _write(arguments, operation, value=_value(arguments.new), old=old, field="swapped")


def _write(
    arguments: Namespace, operation: int, *, value: bytes = b"", old: bytes = b"", field: str = ""
) -> int:
    """Make a write and print its outcome. In JSON, `field` says whether it took effect."""
    key = os.fsencode(arguments.key)
    with _connect(arguments) as client:
        result = client.write(operation, key, value, old)
    is_done = result.code == protocol.OK
    if arguments.json:
        document = {"outcome": "committed", **json_text("key", key)}
        document |= {"revision": result.revision, "index": result.index}
        print_json(document | ({field: is_done} if field else {}))
    elif is_done:
        print_line(f"committed at index {result.index}")
    if is_done:
        return 0
    if operation == protocol.DELETE:
        print_note(f"no such key: {shown(key)}")
    elif result.code == protocol.MISSING:
        print_note(f"{shown(key)} not changed: it does not exist")
    else:
        reason = "it exists" if operation == protocol.CREATE else "it has another value"
        print_note(f"{shown(key)} not changed: {reason}")
    return NOT_DONE


def _status(arguments: Namespace) -> int:
    with _connect(arguments) as client:
        statuses = client.status(arguments.timeout or STATUS_TIMEOUT_S)
    addresses = [f"{host}:{port}" for host, port in client.members]
    problems = status.problems(statuses)
    if arguments.json:
        members = [
            {"id": member, "address": address, "answered": one is not None}
            | (asdict(one) if one else {})
            for member, (address, one) in enumerate(zip(addresses, statuses, strict=True), 1)
        ]
        print_json({"members": members, "problems": problems})
    else:
        print_line("\n".join(status.table(addresses, statuses)))
    for problem in problems:
        print_note(problem)
    return 0 if status.has_leader(statuses) else Unavailable.exit_code
