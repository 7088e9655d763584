"""What `raftpi show` reports after the laptop was suspended."""

import threading
from types import SimpleNamespace
from unittest.mock import Mock

from raftpi.demo import show_session
from raftpi.one_board.report.locations import Boards


def test_boards_count_as_gone_only_after_time_to_connect_again(monkeypatch):
    now_s = 0.0
    monkeypatch.setattr(show_session, "_now_s", lambda: now_s)
    monkeypatch.setattr(show_session, "open_status_feeds", Mock())
    monkeypatch.setattr(
        show_session, "DemoMonitor", lambda *_: Mock(statuses=dict, boards=lambda: Boards([], []))
    )
    monkeypatch.setattr(show_session, "Observer", lambda _: Mock(take=lambda *_: ["pi1 left"]))
    client = Mock(members=lambda: [SimpleNamespace(node_id=1, name="pi1")], status=list)
    session = show_session.ShowSession(client, None, threading.Event())
    reports = []
    for second in range(60, 64):
        now_s = second
        reports.append(session.update())
    assert reports == [[], [], [], ["pi1 left"]]
