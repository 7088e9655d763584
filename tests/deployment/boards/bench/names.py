"""Names like `pi1.local` in the network of the test bench.

The boards find them with avahi. The tests' own programs have them in /etc/hosts. With
`only_from_server` they must ask a name server. Like multicast DNS, it answers for a board only
while the board's cable is connected. Otherwise it is silent, so a resolver waits until its own
timeout. If a board asks, it knows no name. This module is also the program of that server.
"""

import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.deployment.boards.bench import layout

ROOT = Path(__file__).parents[4]
DOMAIN = "local"
RESOLVER = f"nameserver {layout.HOST_ADDRESS}\n"
# ip-netns(8) shows these files to programs in the namespace as /etc/resolv.conf and so on.
SETTINGS = Path("/etc/netns") / layout.NAMESPACE
PORT = 53
# See RFC 1035, 4.1. An answer begins with a pointer to the name in the question.
ADDRESS_RECORD = 1
NO_ERROR, NO_SUCH_NAME = b"\x85\x80", b"\x85\x83"
ANSWER_HEAD = b"\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x00\x00\x04"


def board_host(number: int) -> str:
    """Return the name by which all others can reach a board."""
    return f"{layout.board_name(number)}.{DOMAIN}"


def hosts(numbers: Iterable[int]) -> str:
    """Return the text of /etc/hosts with these boards."""
    lines = [f"{layout.board_address(n)} {layout.board_name(n)} {board_host(n)}" for n in numbers]
    return "\n".join(["127.0.0.1 localhost", *lines, ""])


@contextmanager
def only_from_server() -> Iterator[None]:
    """Remove the names from /etc/hosts."""
    before = (SETTINGS / "hosts").read_text()
    (SETTINGS / "hosts").write_text(hosts([]))
    try:
        yield
    finally:
        (SETTINGS / "hosts").write_text(before)


def start() -> None:
    """Start the name server. It ends with the network of the bench."""
    SETTINGS.mkdir(parents=True, exist_ok=True)
    (SETTINGS / "hosts").write_text(hosts(range(1, layout.LARGEST_NUMBER + 1)))
    (SETTINGS / "resolv.conf").write_text(RESOLVER)
    # The system of a developer may resolve these names only in its own network.
    (SETTINGS / "nsswitch.conf").write_text("hosts: files dns\n")
    inside = ["ip", "netns", "exec", layout.NAMESPACE, "env", f"PYTHONPATH={ROOT}"]
    subprocess.run(
        ["setsid", "--fork", *inside, sys.executable, "-m", __name__],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        check=True,
    )


def remove_settings() -> None:
    """Delete the files that `start` has written."""
    shutil.rmtree(SETTINGS, ignore_errors=True)


def reply_to(
    query: bytes, is_connected: Callable[[int], bool], *, is_from_board: bool = False
) -> bytes | None:
    """Return the reply to a DNS query, or None for a board that is not connected."""
    labels, position = [], 12
    while query[position]:
        end = position + 1 + query[position]
        labels.append(query[position + 1 : end].decode(errors="replace").lower())
        position = end
    question = query[12 : position + 5]
    board = re.fullmatch(rf"pi([1-9]\d?)\.{DOMAIN}", ".".join(labels))
    if board is None or is_from_board:
        return query[:2] + NO_SUCH_NAME + bytes([0, 1, 0, 0, 0, 0, 0, 0]) + question
    if not is_connected(int(board[1])):
        return None
    answer = b""
    if int.from_bytes(query[position + 1 : position + 3]) == ADDRESS_RECORD:
        answer = ANSWER_HEAD + socket.inet_aton(layout.board_address(int(board[1])))
    return query[:2] + NO_ERROR + bytes([0, 1, 0, bool(answer), 0, 0, 0, 0]) + question + answer


def _is_connected(number: int) -> bool:
    try:
        state = Path(f"/sys/class/net/{layout.cable(number)}/operstate").read_text()
    except OSError:  # there is no such board
        return False
    return state.strip() == "up"


def _serve() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((layout.HOST_ADDRESS, PORT))
        while True:
            query, client = server.recvfrom(512)
            reply = reply_to(query, _is_connected, is_from_board=client[0] != layout.HOST_ADDRESS)
            if reply is not None:
                server.sendto(reply, client)


if __name__ == "__main__":
    _serve()
