"""A name with an address in another network still leads to its board."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.deployment.ansible.paths import load

script = load("files/usable_address.py")

QUESTION = b"\x03pi1\x05local\x00\x00\x01\x00\x01"
RECORD = b"\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x0a\x00\x04"
ANSWER = b"\0\0\x84\0\0\x01\0\x02\0\0\0\0" + QUESTION + RECORD + b"\xc0\xa8\x01\x0b"
ANSWER += RECORD + b"\xc0\xa8\x02\x6b"


@pytest.mark.parametrize(
    ("addresses", "usable", "expected"),
    [
        ("far old", "old", "old"),
        ("far old static", "old static", "static"),
        ("old static", "old static", ""),
        ("far old", "", ""),
        ("old", "old", ""),
    ],
)
def test_an_address_is_chosen_only_beside_one_that_fails(addresses, usable, expected):
    found = script.usable_address(addresses.split(), "static", usable.split().__contains__)
    assert found == expected


@pytest.mark.parametrize(
    ("answer", "expected"),
    [(ANSWER, ["192.168.1.11", "192.168.2.107"]), (ANSWER[:-2], []), (ANSWER[:20], []), (b"", [])],
)
@pytest.mark.parametrize("missed_count", [0, 1])
def test_all_addresses_of_a_whole_answer_are_read(answer, expected, missed_count):
    with socket.socket(type=socket.SOCK_DGRAM) as board, ThreadPoolExecutor() as pool:
        board.bind(("127.0.0.1", 0))
        found = pool.submit(script.announced_addresses, "pi1.local", board.getsockname())
        board.settimeout(30)
        for _ in range(1 + missed_count):
            query, sender = board.recvfrom(100)
        board.sendto(answer, sender)
        assert query[12:] == QUESTION
        assert found.result() == expected
