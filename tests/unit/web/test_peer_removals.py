"""Whom a gateway asks for the removed tokens, and which answers count."""

import asyncio
from types import SimpleNamespace

import pytest

from raftpi.config.removed_file import RemovedTokens, removal_digest
from raftpi.errors import Timeout
from raftpi.web.peer_removals import PeerRemovals

GUEST = "ab" * 32
DIGEST = removal_digest(GUEST)


@pytest.fixture
def board(tmp_path, monkeypatch):
    """The gateway of node 3. Node 1 has removed the guest, and node 2 never answers."""
    board = SimpleNamespace(own=SimpleNamespace(leader=1), answers={1: {DIGEST}}, asked=[])
    board.removed = RemovedTokens(trusted=tmp_path / "t", runtime=tmp_path, data=tmp_path)
    board.members = [SimpleNamespace(id=node_id) for node_id in (1, 2, 3)]
    config = SimpleNamespace(members=board.members, node=board.members[2])
    feed = SimpleNamespace(own_status=lambda: board.own)
    gateway = SimpleNamespace(config=config, feed=feed, client=None)

    async def removals_of(_client, node_id):
        board.asked.append(node_id)
        if node_id not in board.answers:
            raise Timeout("no answer")
        return frozenset(board.answers[node_id])

    def ask():
        board.asked.clear()
        board.removed.refresh()
        asyncio.run(PeerRemovals(gateway, lambda _: True, board.removed).ask())
        return sorted(board.asked), GUEST in board.removed

    monkeypatch.setattr("raftpi.web.peer_removals.removals_of", removals_of)
    board.ask = ask
    return board


@pytest.mark.parametrize("own", [None, SimpleNamespace(leader=0)], ids=["down", "cut off"])
def test_it_asks_only_until_the_daemon_has_heard_the_same(board, tmp_path, own):
    assert board.ask() == ([], False)
    healthy, board.own = board.own, own
    assert board.ask() == ([1, 2], True)
    board.own = healthy
    assert board.ask() == ([1], True)
    (tmp_path / "heard-removals").write_text(f"1 own {DIGEST}\n")
    assert board.ask() == ([1], True)
    assert board.ask() == ([], True)


def test_an_answer_counts_while_its_node_is_silent_but_a_member(board):
    board.own = None
    board.ask()
    board.answers.clear()
    assert board.ask() == ([1, 2], True)
    del board.members[0]
    assert board.ask() == ([2], False)
