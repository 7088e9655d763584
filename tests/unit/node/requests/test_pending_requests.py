"""Requests that wait for a commit or for a read index."""

from raftpi.node.budget import Budget
from raftpi.node.requests.reads import PendingReads
from raftpi.node.requests.writes import PendingCommands

A, B, C = b"a", b"bb", b"ccc"


def waiting_for(*commands: bytes) -> PendingCommands:
    """Return requests that wait for these commands, from index 7 on."""
    waiting = PendingCommands()
    waiting.add_commands(7, [(f"for {command!r}", command) for command in commands])
    return waiting


def due_at(waiting: PendingReads, applied_index: int) -> list:
    return list(waiting.take_due(applied_index, Budget(), "queue reads"))


def test_a_request_is_answered_when_its_index_is_applied() -> None:
    waiting = waiting_for(A, B)
    assert waiting.take_commands(5, [C, C]) == [None, None]
    assert waiting.take_commands(6, [C, A]) == [None, "for b'a'"]
    assert waiting.take_commands(7, [A, B]) == [None, "for b'bb'"]
    assert not waiting.commands


def test_an_entry_of_another_leader_at_the_same_index_answers_no_request() -> None:
    waiting = waiting_for(B)
    assert waiting.take_commands(7, [bytes(bytearray(B))]) == [None]
    assert not waiting.commands


def test_bytes_are_counted_while_they_wait() -> None:
    waiting = waiting_for(A, B, C)
    assert waiting.command_bytes == 6
    waiting.take_commands(7, [A])
    assert waiting.command_bytes == 5
    assert waiting.take_all_commands() == ["for b'bb'", "for b'ccc'"]
    assert waiting.command_bytes == 0


def test_a_query_waits_for_its_read_index_and_then_for_its_application() -> None:
    waiting = PendingReads()
    read_id = waiting.add([("r", b"q"), ("s", b"q")])
    assert not due_at(waiting, 100)
    waiting.confirm(read_id, 5)
    assert waiting.count() == 2
    assert not due_at(waiting, 4)
    assert waiting.has_confirmed
    assert due_at(waiting, 5) == [(5, ("r", b"q")), (5, ("s", b"q"))]
    assert not waiting.has_confirmed
    assert waiting.count() == 0


def test_lost_queries_no_longer_wait() -> None:
    waiting = PendingReads()
    read_id = waiting.add([("r", b"q"), ("s", b"q")])
    assert waiting.take_lost(read_id) == [("r", b"q"), ("s", b"q")]
    assert waiting.count() == 0
    waiting.confirm(read_id, 5)
    assert not due_at(waiting, 5)
    assert waiting.take_lost(read_id) == []
