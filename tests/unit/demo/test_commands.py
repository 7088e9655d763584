"""The commands of the prompt, their aliases, and the usage that an invalid line gets."""

import pytest

from raftpi.client.tools.text_commands import ListKeys
from raftpi.command import CompareAndSwap, Delete, Get, Put
from raftpi.demo.text import USAGE, Action, Command, Control, parse_line
from raftpi.errors import UsageError
from tests.support.fake_feeds import NAMES


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("", None),
        ("   ", None),
        ("SET temperature 72.5", Put(key=b"temperature", value=b"72.5")),
        ("set  a   hello  world ", Put(key=b"a", value=b"hello  world")),
        ("SET a it's", Put(key=b"a", value=b"it's")),
        ("SET 'a key' \"a value\"", Put(key=b"a key", value=b"a value")),
        ("SET é ü", Put(key="é".encode(), value="ü".encode())),
        ("put a 1", Put(key=b"a", value=b"1")),
        ("GET a", Get(key=b"a")),
        ("get 'a b'", Get(key=b"a b")),
        ("DEL a", Delete(key=b"a")),
        ("delete a", Delete(key=b"a")),
        (r"DEL a\b", Delete(key=rb"a\b")),
        ("CAS a 1 2", CompareAndSwap(key=b"a", expected=b"1", value=b"2")),
        ("CAS a --absent 2", CompareAndSwap(key=b"a", expected=None, value=b"2")),
        ("CAS a 'old one' new", CompareAndSwap(key=b"a", expected=b"old one", value=b"new")),
        ("LIST", ListKeys(prefix=b"")),
        ("LIST temp", ListKeys(prefix=b"temp")),
        ("kill 1", Control(action=Action.KILL, node=1)),
        ("kill pi3", Control(action=Action.KILL, node=3)),
        ("Partition PI2", Control(action=Action.PARTITION, node=2)),
        ("RESTART 2", Control(action=Action.RESTART, node=2)),
        ("restart all", Control(action=Action.RESTART)),
        ("partition 3", Control(action=Action.PARTITION, node=3)),
        ("heal", Control(action=Action.HEAL)),
        ("heal all", Control(action=Action.HEAL)),
        ("heal 3", Control(action=Action.HEAL, node=3)),
        ("slow 1", Control(action=Action.SLOW, node=1)),
        ("rogue 3", Control(action=Action.ROGUE, node=3)),
        ("drill kill-leader", Control(action=Action.DRILL, drill="kill-leader")),
        (
            "drill partition 1,2/3",
            Control(action=Action.DRILL, drill="partition", targets="1,2/3"),
        ),
        ("watchdog", Control(action=Action.WATCHDOG)),
        ("quit", Control(action=Action.QUIT)),
        ("exit", Control(action=Action.QUIT)),
        ("help", Control(action=Action.HELP)),
        ("?", Control(action=Action.HELP)),
    ],
)
def test_valid_lines(line: str, command: Command | None) -> None:
    assert parse_line(line, NAMES) == command


@pytest.mark.parametrize(
    "line",
    [
        "SET",
        "SET a",
        "SET '' 1",
        "SET 'a 1",
        "SET a '1' 2",
        "GET",
        "GET a b",
        "DEL",
        "CAS a 1",
        "CAS a 1 2 3",
        "LIST a b",
        "kill",
        "kill x",
        "kill pi4",
        "kill 0",
        "kill all",
        "kill -1",
        "heal 1 2",
        "restart",
        "quit now",
        "drill",
        "drill kill 1 2",
    ],
)
def test_an_invalid_line_gets_the_usage_of_its_command(line: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse_line(line, NAMES)
    assert USAGE[line.split()[0].upper()] in str(caught.value)


def test_an_unknown_command_gets_the_list_of_commands() -> None:
    with pytest.raises(UsageError, match=r"unknown command 'FROB'.*SET.*ROGUE"):
        parse_line("FROB 1", NAMES)


def test_the_leader_can_be_named_by_its_role():
    assert parse_line("kill Leader", NAMES, leader=2) == Control(action=Action.KILL, node=2)
    with pytest.raises(UsageError, match="there is no leader"):
        parse_line("kill leader", NAMES)
