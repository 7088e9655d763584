"""The order of a holder's steps, on virtual time. test_one_board.py has a real systemd."""

import signal
import subprocess
import sys
from contextlib import nullcontext
from itertools import pairwise
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from raftpi.one_board import holder
from raftpi.one_board.entries import Entry

ENTRY = Entry("heater", "heater.service")


class Board:
    """Stands in for the clock, systemd and the lock. No renewal is confirmed."""

    def __init__(self, monkeypatch, *, stop_s=3, exit_code=None, turn_count=1):
        self.now_s = self.trusted_s = self.stopped_s = self.kill_s = 0
        self.stop_s, self.turn_count, self.ttl_s = stop_s, turn_count, holder.ttl_s(ENTRY)
        self.starts_s, self.releases_s = [], []
        waiter = MagicMock(**{"__enter__.return_value.poll.return_value": exit_code})
        for name, value in {
            "clock": SimpleNamespace(now_us=lambda: self.now_s * 1e6),
            "Units": lambda _: MagicMock(),
            "KillTimer": lambda: self,
            "systemctl": self.systemctl,
            "properties": lambda *_: ["deactivating"],
            "is_stopped": lambda _: self.now_s >= self.stopped_s,
            "subprocess.Popen": lambda _: waiter,
            "os._exit": sys.exit,
            "signal": MagicMock(signal=lambda _, handler: setattr(self, "terminate", handler)),
            "Holder._sleep": self.sleep,
            "Holder._acquire": self.acquire,
            "unit_obstacle": lambda _: "",
        }.items():
            monkeypatch.setattr(f"{holder.__name__}.{name}", value)

    left_s = is_held = property(lambda self: max(0, self.trusted_s - self.now_s))

    def serve(self):
        client = SimpleNamespace(lock=lambda *_, **__: self)
        holder.Holder(ENTRY, "pi1", print).serve(lambda: nullcontext(client))

    def sleep(self, seconds):
        self.now_s += seconds
        assert not 0 < self.kill_s <= self.now_s

    def set(self, at_us):
        assert at_us / 1e6 + ENTRY.stop_s < self.trusted_s if at_us else self.stopped_s < 1e9
        self.kill_s = at_us / 1e6

    def acquire(self, *_):
        self.trusted_s = self.now_s + 0.9 * self.ttl_s
        return ""

    def release(self):
        assert self.now_s >= self.stopped_s
        self.releases_s.append(self.now_s)
        if len(self.releases_s) == self.turn_count:
            self.terminate()

    def systemctl(self, verb, *_, **__):
        if verb == "start":
            assert self.kill_s
            self.starts_s.append(self.now_s)
            self.stopped_s = 1e9
        elif verb == "stop":
            self.stopped_s = min(self.stopped_s, self.now_s + self.stop_s)


def test_a_unit_outlasts_two_repeats_of_a_renewal_but_not_its_lock(monkeypatch):
    board = Board(monkeypatch, stop_s=ENTRY.stop_s)
    board.serve()
    assert board.ttl_s / 2 + ENTRY.stop_s < board.stopped_s < board.trusted_s


def test_the_lock_is_not_released_while_a_process_is_left(monkeypatch):
    board = Board(monkeypatch, stop_s=1000, exit_code=1)
    with pytest.raises(SystemExit):
        board.serve()
    assert board.releases_s == []


def test_the_tries_of_a_failing_unit_slow_down(monkeypatch):
    board = Board(monkeypatch, exit_code=1, turn_count=11)
    board.serve()
    pauses_s = [later - one for one, later in pairwise(board.starts_s)]
    assert pauses_s == pytest.approx([5, 10, 20, 40, 80, 160, 320, 640, 900, 900], abs=6)


def test_the_kernel_kills_a_paused_process():
    program = (
        "import signal; from raftpi.one_board.kill_timer import KillTimer\n"
        "from raftpi.system.clock import now_us\n"
        "KillTimer().set(now_us() + 50_000); signal.raise_signal(signal.SIGSTOP)"
    )
    assert subprocess.call([sys.executable, "-c", program], timeout=60) == -signal.SIGKILL
