"""What nodes tell each other about removed keys and tokens, and what a gateway learns of it."""

from unittest.mock import patch

import pytest

from raftpi.config.file import check_text
from raftpi.config.removed_file import (
    HEARD_NAME,
    LIMIT_COUNT,
    RemovedTokens,
    append_removed,
    removal_digest,
)
from raftpi.daemon import removals
from raftpi.daemon.removals import STORE_AGAIN_US, Removals
from raftpi.health.access import access_problems
from raftpi.storage.directory import HEARD_REMOVALS
from raftpi.transport.peer_protocol import RemovalNotice, unpack_frame

IDS = (1, 2, 3)
MEMBERS = "".join(
    f'[[member]]\nid = {i}\nname = "pi{i}"\npeer = "tcp://10.0.0.{i}:7101"\n'
    f'client = "tcp://10.0.0.{i}:7201"\nstatus = "tcp://10.0.0.{i}:7301"\n'
    for i in IDS
)
GUEST, KEY = "ab" * 32, "#]@QarzIjWf{Ng1svfBv>c)w*qgQ^>CmH0:^G?YK"


class Board:
    def __init__(self, home, node_id):
        self.id, self.warnings, self.file = node_id, [], home / "removed.txt"
        for name in ("data", "run"):
            (home / name).mkdir(parents=True)
        self.config = check_text(
            f'[node]\nid = {node_id}\ndata = "{home}/data"\nruntime = "{home}/run"\n'
            f'[security]\nkeys = "{home}"\ntrusted = "{home}/trusted.toml"\n{MEMBERS}',
            "t",
        )
        self.gateway = RemovedTokens(
            trusted=home / "trusted.toml", runtime=home / "run", data=home / "data"
        )
        self.boot()

    def boot(self):
        (self.config.node.runtime / HEARD_NAME).unlink(missing_ok=True)
        self.removals = Removals(self.config, self.warnings.append)

    def refuses(self, entry=GUEST):
        is_refused = removal_digest(entry) in self.removals.digests
        self.gateway.refresh()
        assert (entry in self.gateway) == is_refused
        return is_refused


@pytest.fixture
def boards(tmp_path):
    return [Board(tmp_path / f"pi{i}", i) for i in IDS]


def exchange(*boards, ids=IDS, now_us=0):
    """Let these boards talk until they have nothing to say. Return the number of frames."""
    by_id, frames = {one.id: one for one in boards}, []

    def send(node_id, frame, _bulk):
        notice = unpack_frame(frame).message
        by_id[node_id].removals.received(notice.node_id, notice)
        frames.append(frame)
        return True

    for _ in range(4):
        for board in boards:
            board.removals.refresh(ids, now_us)
            board.removals.tell(by_id.keys() - {board.id}, send)
    return len(frames)


def test_a_board_that_was_off_hears_of_it_from_any_other_and_remembers(boards):
    first, second, third = boards
    first.file.write_text(f"\ufeff{GUEST}\r\n\r\n {KEY} \r\n")
    exchange(first, second)
    assert [one.refuses() for one in boards] == [True, True, False]
    exchange(second, third)
    third.boot()
    assert third.refuses() and third.refuses(KEY) and not third.refuses("cd" * 32)
    assert [one.warnings for one in boards] == [[], [], []]
    assert HEARD_REMOVALS == HEARD_NAME


def test_access_comes_back_when_no_file_lists_it(boards):
    for board in boards[:2]:
        board.file.write_text(GUEST)
    exchange(*boards)
    boards[0].file.write_text("")
    exchange(*boards)
    assert all(one.refuses() for one in boards)
    boards[1].file.unlink()
    exchange(*boards)
    assert not any(one.refuses() for one in boards)


def test_the_list_of_a_former_member_is_forgotten(boards):
    boards[2].file.write_text(GUEST)
    exchange(*boards)
    exchange(*boards[:2], ids=(1, 2))
    assert [one.refuses() for one in boards] == [False, False, True]


def test_access_comes_back_on_a_card_that_was_copied_from_another_board(boards):
    """The copy has what that board had heard of the node that now uses the copy."""
    first, _, third = boards
    third.file.write_text(GUEST)
    exchange(*boards)
    heard = (first.config.node.data / HEARD_NAME).read_text()
    (third.config.node.data / HEARD_NAME).write_text(heard)
    third.file.unlink()
    third.boot()
    exchange(*boards)
    assert not any(one.refuses() for one in boards)


def test_a_notice_is_sent_only_for_a_change_or_a_new_connection(boards):
    boards[0].file.write_text(GUEST)
    exchange(*boards)
    assert exchange(*boards, now_us=10**12) == 0
    boards[0].removals.tell_again([2])
    boards[0].removals.tell([2], lambda *_: False)
    assert exchange(*boards) == 1


def test_with_a_full_disk_the_gateway_hears_of_it_too(boards):
    first, full, _ = boards
    replace_file = removals.replace_file

    def replace_only_in_memory(path, data, mode):
        if path.parent == full.config.node.data:
            raise OSError(28, "No space left on device")
        replace_file(path, data, mode=mode)

    first.file.write_text(GUEST)
    with patch.object(removals, "replace_file", replace_only_in_memory):
        exchange(first, full)
        exchange(first, full, now_us=STORE_AGAIN_US)
    assert full.refuses()
    [warning] = full.warnings
    assert "cannot store" in warning
    exchange(full, now_us=2 * STORE_AGAIN_US)
    full.boot()
    assert full.refuses()


def test_an_unreadable_list_is_reported_and_gives_no_access_back(boards):
    first, second, _ = boards
    first.file.write_text(GUEST)
    exchange(first, second)
    first.file.unlink()
    first.file.mkdir()
    exchange(first, second)
    assert first.refuses()
    assert first.warnings == [f"{first.file}: cannot read the file: Is a directory"]
    first.boot()
    exchange(first, second)
    assert second.refuses()
    status = type("Status", (), {"id": 1, "name": "pi1", "access": first.removals.access()})
    [problem] = access_problems([status])
    assert problem.text.startswith("the removed.txt of pi1 is missing, invalid or unreadable")
    first.file.rmdir()
    exchange(first, second)
    assert (first.removals.access(), second.refuses()) == ({}, False)


def test_a_wrong_line_is_reported_and_the_others_count(boards):
    board = boards[0]
    board.file.write_bytes(f'{GUEST}\n"{KEY}"\n'.encode() + b"\xff")
    exchange(board)
    assert board.refuses()
    assert board.warnings[0].startswith(f"{board.file}:2: this line is ignored")
    assert board.removals.access() == {"removals": "invalid"}


def test_only_the_newest_entries_count(boards):
    first, second, _ = boards
    entries = [f"{number:064x}" for number in range(LIMIT_COUNT + 1)]
    first.file.write_text("\n".join(entries))
    exchange(first, second)
    assert second.removals.digests == set(map(removal_digest, entries[1:]))
    assert "only the last 1000 lines count" in first.warnings[0]
    append_removed(first.file, GUEST)
    assert first.file.read_text().split() == [*entries[2:], GUEST]


def test_a_notice_is_checked_and_limited(boards):
    board, digests = boards[0], [f"{number:016x}" for number in range(2 * LIMIT_COUNT)]
    board.removals.received(2, RemovalNotice(node_id=2, own=" ".join(digests), heard="\udcff x"))
    exchange(board)
    board.boot()
    assert board.removals.digests == set(digests[:LIMIT_COUNT])


def test_the_journal_names_each_refused_entry_once_with_its_sender(boards):
    first, second, third = boards
    first.file.write_text(GUEST)
    exchange(first, second)
    exchange(second, third)
    for board in boards * 2:
        board.removals.name_refused({GUEST: "the token guest", KEY: "the key anna"}, board.config)
    assert [one.warnings for one in boards] == [
        [f"refuses the token guest: it is in {first.file}"],
        ["refuses the token guest: it is in the removed.txt of pi1"],
        ["refuses the token guest: pi2 says that it is in the removed.txt of another board"],
    ]
