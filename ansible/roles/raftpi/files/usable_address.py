"""On this computer: print where SSH reaches a board whose name may lead to a wrong address.

    usable_address.py NAME.local SSH_PORT [PREFERRED_ADDRESS]

A board with an address of another network announces that one too, and the system's resolver takes
just one of them. If the name is safe to use, or nothing is known, this prints nothing.
"""

import socket
import struct
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress

# A query from another port gets its answer by unicast (RFC 6762, section 6.7).
MDNS = ("224.0.0.251", 5353)
# A board in power save may miss a query.
QUERY_COUNT = 3
ANSWER_TIMEOUT_S = 0.5
CONNECT_TIMEOUT_S = 3
HEADER = struct.Struct("!4xHH4x")  # the numbers of questions and of answers
RECORD = struct.Struct("!H6xH")  # after the name: the type, and the length of the data
TYPE_A = CLASS_IN = 1
POINTER = 0xC0


def usable_address(addresses: Sequence[str], preferred: str, is_open: Callable[[str], bool]) -> str:
    """Return one of the `addresses` that works if another one does not, or else ""."""
    if len(addresses) < 2:
        return ""
    usable = [one for one in addresses if is_open(one)]
    if len(usable) in (0, len(addresses)):
        return ""
    return preferred if preferred in usable else usable[0]


def announced_addresses(name: str, server: tuple[str, int] = MDNS) -> list[str]:
    """Return the IPv4 addresses in the first answer, or [] without a valid one."""
    try:
        labels = b"".join(bytes([len(one)]) + one for one in name.encode().split(b"."))
        question = labels + struct.pack("!xHH", TYPE_A, CLASS_IN)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as connection:
            connection.settimeout(ANSWER_TIMEOUT_S)
            for _ in range(QUERY_COUNT):
                connection.sendto(HEADER.pack(1, 0) + question, server)
                with suppress(TimeoutError):
                    return _addresses_in(connection.recv(9000))
    except (OSError, ValueError, IndexError, struct.error):
        pass
    return []


def _addresses_in(message: bytes) -> list[str]:
    question_count, answer_count = HEADER.unpack_from(message)
    offset = HEADER.size
    for _ in range(question_count):
        offset = _after_name(message, offset) + 4
    addresses = []
    for _ in range(answer_count):
        offset = _after_name(message, offset)
        kind, length = RECORD.unpack_from(message, offset)
        offset += RECORD.size
        if kind == TYPE_A:
            addresses.append(socket.inet_ntoa(message[offset : offset + length]))
        offset += length
    return addresses


def _after_name(message: bytes, offset: int) -> int:
    while 0 < message[offset] < POINTER:
        offset += 1 + message[offset]
    return offset + (2 if message[offset] else 1)


def main(name: str, port: str, preferred: str = "") -> None:
    def is_open(address: str) -> bool:
        try:
            socket.create_connection((address, int(port)), CONNECT_TIMEOUT_S).close()
        except OSError:
            return False
        return True

    print(usable_address(announced_addresses(name), preferred, is_open))


if __name__ == "__main__":
    main(*sys.argv[1:])
