"""A low voltage needs attention if it lasts or returns. The sensor is a file of the test."""

import select

import pytest

from raftpi.daemon import low_voltage
from raftpi.daemon.low_voltage import LowVoltage

LOOK_S = 10
HOUR_S = 3600
FOUND = ["low_voltage:pi1"]


class Board:
    """As in sysfs, poll reports a change of the alarm once, even if that is over."""

    def __init__(self, root):
        self.sensor = root / "sys/class/hwmon/hwmon1"
        self.sensor.mkdir(parents=True)
        self.now_s = 0
        self.has_changed = False

    def load_driver(self):
        (self.sensor / "name").write_text("rpi_volt\n")
        (self.sensor / "in0_lcrit_alarm").write_text("0\n")

    def set_alarm(self, value):
        (self.sensor / "in0_lcrit_alarm").write_text(f"{value}\n")
        self.has_changed = True

    def dip(self):
        self.set_alarm(1)
        self.set_alarm(0)

    def register(self, _descriptor, _events):
        pass

    def poll(self, _timeout_ms):
        events = [(0, select.POLLPRI)] if self.has_changed else []
        self.has_changed = False
        return events

    def run(self, duration_s):
        for _ in range(duration_s // LOOK_S):
            self.now_s += LOOK_S
            self.voltage.look(self.now_s * 1_000_000)
        return [problem.id for problem in self.voltage.problems("pi1")]


@pytest.fixture
def board(tmp_path, monkeypatch):
    board = Board(tmp_path)
    monkeypatch.setattr(low_voltage, "ROOT", tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr(select, "poll", lambda: board)
        board.voltage = LowVoltage(0)
    assert board.run(LOOK_S) == []
    board.load_driver()
    yield board
    board.voltage.close()


def test_alarms_in_the_first_seconds_need_no_attention(board):
    board.set_alarm(1)
    assert board.run(20) == []
    board.set_alarm(0)
    board.run(20)
    board.dip()
    assert board.run(HOUR_S) == []


def test_an_alarm_that_lasts_needs_attention_until_a_quiet_day_is_over(board):
    board.set_alarm(1)
    assert board.run(60) == []
    assert board.run(LOOK_S) == FOUND
    board.set_alarm(0)
    assert board.run(24 * HOUR_S) == FOUND
    assert board.run(LOOK_S) == []


@pytest.mark.parametrize(("hours", "found"), [(3, FOUND), (25, [])])
def test_so_does_one_that_returns_within_a_day_although_no_look_finds_it_on(board, hours, found):
    board.dip()
    assert board.run(hours * HOUR_S) == []
    board.dip()
    assert board.run(LOOK_S) == found
