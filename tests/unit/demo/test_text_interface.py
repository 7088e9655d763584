"""The text mode of the demo: printed lines, commands from a pipe, and the end."""

import io
import os
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from raftpi.command import Get, Put
from raftpi.demo import run
from raftpi.demo.run import TextInterface, ends_with_input
from raftpi.errors import Timeout
from raftpi.local_cluster.processes import DaemonDied
from tests.support.fake_feeds import FakeSession


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run, "UPDATE_S", 0.005)
    monkeypatch.setattr(run, "LINGER_S", 0.02)
    monkeypatch.setattr(run, "FIRST_LEADER_S", 0.2)
    monkeypatch.setattr(run, "_PENDING_AFTER_S", 0.05)


@pytest.fixture
def demo() -> Iterator[FakeSession]:
    demo = FakeSession()
    demo.session.start()
    yield demo
    demo.store.go.set()
    demo.session.close()


def piped(demo: FakeSession, text: str) -> str:
    """Return what is printed if `text` comes through a pipe."""
    read_end, write_end = os.pipe()
    os.write(write_end, text.encode())
    os.close(write_end)
    printed: list[str] = []
    with os.fdopen(read_end, encoding="utf-8") as stream:
        TextInterface(demo.session, printed.append, demo.ending).run(stream)
    return "\n".join(printed)


def test_nodes_and_events_are_printed_once(demo: FakeSession) -> None:
    lines = piped(demo, "").splitlines()
    assert sum("pi1 ★ blue" in line for line in lines) == 1
    assert sum("pi1 up, leads term 4" in line for line in lines) == 1


def test_commands_are_answered_in_order_until_the_input_ends(demo: FakeSession) -> None:
    output = piped(demo, "SET a 1\n\nkill 2\nGET a\n")
    assert output.index("> SET a 1") < output.index("✓ Committed (2/3 acks) @ index 48")
    assert output.index("pi2 killed") < output.index("> GET a")
    assert demo.store.commands == [Put(key=b"a", value=b"1"), Get(key=b"a")]
    assert demo.cluster.calls == ["kill 2"]


def test_quit_ends_the_demo(demo: FakeSession) -> None:
    assert "> SET" not in piped(demo, "quit\nSET a 1\n")


def test_an_invalid_line_does_not_end_the_demo(demo: FakeSession) -> None:
    output = piped(demo, "FROB\nhelp\nSET a 1\n")
    assert "✗ unknown command 'FROB'" in output
    assert "CAS key old new" in output
    assert "✓ Committed" in output


def test_a_waiting_command_is_pending_first(demo: FakeSession, monkeypatch) -> None:
    pending_text = demo.session.pending_text

    def let_the_command_end() -> str:
        demo.store.go.set()
        return pending_text()

    demo.store.go.clear()
    monkeypatch.setattr(demo.session, "pending_text", let_the_command_end)
    demo.store.outcome = Timeout("no answer in 5 s")
    output = piped(demo, "SET a 1\n")
    assert output.index("⏳ Pending…") < output.index("? Unknown: no answer in 5 s")


def test_a_signal_ends_the_demo_while_a_command_waits(demo: FakeSession) -> None:
    demo.store.go.clear()
    threading.Timer(0.2, demo.ending.set).start()
    output = piped(demo, "SET a 1\nSET b 2\n")
    assert "SET b" not in output


def test_without_input_the_demo_runs_until_a_signal(demo: FakeSession) -> None:
    threading.Timer(0.2, demo.ending.set).start()
    printed: list[str] = []
    with Path(os.devnull).open() as stream:
        TextInterface(demo.session, printed.append, demo.ending).run(stream)
    assert demo.ending.is_set()
    assert any("pi1 up" in line for line in printed)


def test_the_demo_ends_if_most_nodes_die_at_the_start(demo: FakeSession) -> None:
    demo = FakeSession(silent=True)
    demo.session.start()
    demo.cluster.dead = [DaemonDied("pi1", 13, ["port in use"]), DaemonDied("pi2", 13, [])]
    demo.clock.now_us += 2_000_000
    with Path(os.devnull).open() as stream:
        TextInterface(demo.session, lambda _line: None, demo.ending).run(stream)
    demo.session.close()
    assert isinstance(demo.session.failure, DaemonDied)


def test_which_inputs_end_the_demo() -> None:
    read_end, write_end = os.pipe()
    with os.fdopen(read_end) as pipe, Path(os.devnull).open() as null:
        assert ends_with_input(pipe)
        assert not ends_with_input(null)
    os.close(write_end)
    assert not ends_with_input(None)
    assert not ends_with_input(io.StringIO())
