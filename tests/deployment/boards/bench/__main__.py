"""`python -m tests.deployment.boards.bench`: use the virtual boards by hand."""

import argparse
import os
import sys
from collections.abc import Sequence

from tests.deployment.boards.bench import image, layout, network, ssh
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.inventory import inventory
from tests.deployment.boards.bench.shell import CommandFailed
from tests.support.waiting import WaitTimeout

DESCRIPTION = """\
Virtual Raspberry Pi boards on this machine: containers with Debian trixie, systemd and sshd.
Network cables can be disconnected, and the power can be cut. Needs root and the packages
systemd-container mmdebstrap e2fsprogs iproute2 openssh-client."""
# Each verb with its arguments and its help text.
VERBS = {
    "build": ("", "build the image of the boards, unless it is up to date"),
    "up": ("COUNT", "boot boards pi1, pi2 … at 10.77.0.11, … (default: 3)"),
    "pull": ("N", "disconnect the network cable of board N"),
    "plug": ("N", "connect it again"),
    "cut": ("N", "cut the power of board N"),
    "power": ("N", "switch the power on again"),
    "ssh": ("N COMMAND", "run a command on board N over ssh"),
    "enter": ("N COMMAND", "run it without the network, so the cable does not matter"),
    "exec": ("COMMAND", "run a command in the network of the boards"),
    "inventory": ("", "print an Ansible inventory of the boards"),
    "log": ("N", "print the console output of board N"),
    "down": ("", "delete the boards and their network, but not the image"),
}


def main(words: Sequence[str]) -> int:
    """Run the command in `words` and return the exit code."""
    lines = [f"  {verb + ' ' + more:<20}{text}" for verb, (more, text) in VERBS.items()]
    parser = argparse.ArgumentParser(
        prog="python -m tests.deployment.boards.bench",
        description=DESCRIPTION,
        epilog="\n".join(["verbs:", *lines]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("verb", choices=VERBS, metavar="VERB")
    parser.add_argument("rest", nargs=argparse.REMAINDER, metavar="…")
    arguments = parser.parse_args(words)
    if os.geteuid() != 0:
        parser.error("containers and network namespaces need root")
    try:
        return _run(parser, arguments.verb, arguments.rest)
    except (CommandFailed, WaitTimeout) as problem:
        print(problem, file=sys.stderr)
        return 1


def _run(parser: argparse.ArgumentParser, verb: str, rest: list[str]) -> int:
    bench = Bench(lock_timeout_s=3)
    if verb == "build":
        print(image.ensure())
    elif verb == "up":
        bench.up(_number(parser, rest) if rest else 3)
    elif verb == "inventory":
        print(inventory({number: {} for number in bench.numbers()}), end="")
    elif verb == "down":
        bench.down()
    elif verb == "exec":
        os.execvp("ip", ssh.bench_command(rest or ["bash"]))
    else:
        _run_for_board(parser, bench, verb, rest)
    return 0


def _run_for_board(
    parser: argparse.ArgumentParser, bench: Bench, verb: str, rest: list[str]
) -> None:
    board = Board(_number(parser, rest))
    if board.number not in bench.numbers():
        parser.error(
            f"there is no board {board.number}, only {bench.numbers()}; `up` starts boards"
        )
    if verb == "pull":
        network.pull(board.number)
    elif verb == "plug":
        network.plug(board.number)
    elif verb == "cut":
        board.cut_power()
    elif verb == "power":
        bench.power([board])
    elif verb == "log":
        print(board.console(), end="")
    elif verb == "ssh":
        os.execvp("ip", ssh.ssh_command(board.number, rest[1:]))
    elif verb == "enter":
        os.execvp("nsenter", board.container_command(*(rest[1:] or ["bash"])))


def _number(parser: argparse.ArgumentParser, rest: Sequence[str]) -> int:
    if not rest or not rest[0].isdigit() or not 1 <= int(rest[0]) <= layout.LARGEST_NUMBER:
        parser.error(f"this verb needs a number from 1 to {layout.LARGEST_NUMBER}")
    return int(rest[0])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
