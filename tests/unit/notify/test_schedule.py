"""Three boards decide when to send, on virtual time."""

import pytest

from raftpi.notify.schedule import DAY_S, Schedule
from tests.deployment.systemd.unit_file import NOTIFY_TIMER, read_unit, seconds

PERIOD_S = seconds(read_unit(NOTIFY_TIMER).one("OnUnitActiveSec", "Timer"))
DAY_MINUTES = 1440


class Boards:
    """Timers with different phases. A message reaches the status 90 s after its check began."""

    def __init__(self, phases_s):
        self.phases_s = phases_s
        self.schedules = [Schedule() for _ in phases_s]
        self.published = []
        self.now_s = self.jump_s = 0

    def run(self, minutes, problems="", *, on=(0, 1, 2), failing=(), own=("", "", "")):
        """Let time pass. Each letter is a problem. Return the senders and their messages."""
        sent = []
        for _ in range(minutes * 2):
            self.now_s += 30
            for rank, board in enumerate(on):
                if self.now_s % PERIOD_S != self.phases_s[board]:
                    continue
                schedule = self.schedules[board]
                before = schedule.last
                seen = {n: last for at_s, n, last in self.published if at_s <= self.now_s}
                message = schedule.step(
                    set(problems + own[board]),
                    [(last.number, last.digest) for n, last in seen.items() if n in on],
                    rank=rank,
                    uptime_s=self.now_s,
                    wall_s=self.now_s + self.jump_s + board * 400 * DAY_S,
                )
                if message and board not in failing:
                    schedule.delivered(message)
                    sent.append((board, "".join(message.problems)))
                if schedule.last != before:
                    self.published.append((self.now_s + 90, board, schedule.last))
        return sent


@pytest.fixture(params=[(0, 0, 0), (90, 0, 30)])
def boards(request):
    return Boards(request.param)


def test_one_message_a_daily_reminder_and_one_at_the_end(boards):
    assert boards.run(8, "a") == [(0, "a")]
    assert boards.run(DAY_MINUTES - 10, "a") == []
    assert boards.run(2 * DAY_MINUTES + 60, "a") == [(0, "a")] * 3
    assert boards.run(2 * DAY_MINUTES) == [(0, "")]


def test_short_problems_and_short_recoveries_send_nothing(boards):
    for problems in ("a", "b", "c", "", "a", ""):
        assert boards.run(5, problems) == []
    assert boards.run(30, "a") + boards.run(5) + boards.run(30, "a") == [(0, "a")]


def test_two_boards_die_and_return_one_after_the_other(boards):
    assert boards.run(30, "a", on=(1, 2)) == [(1, "a")]
    assert boards.run(30, "ab", on=(2,)) == [(2, "ab")]
    sent = boards.run(2, "a", on=(1, 2)) + boards.run(60)
    assert [problems for _, problems in sent] == [""]


def test_the_next_board_sends_if_one_cannot(boards):
    assert boards.run(30, "a", failing=(0,)) == [(1, "a")]
    assert boards.run(30, "a") == []


def test_a_failed_delivery_is_repeated(boards):
    assert boards.run(60, "a", on=(0,), failing=(0,)) == []
    assert boards.run(2, "a", on=(0,)) == [(0, "a")]


def test_boards_that_disagree_send_once_each(boards):
    assert boards.run(600, own=("a", "b", "")) == [(0, "a"), (1, "b")]


def test_changing_problems_do_not_hold_back_a_lasting_one(boards):
    assert [one for other in "bcd" * 10 for one in boards.run(2, f"a{other}")] == [(0, "a")]


@pytest.mark.parametrize("jump_days", [-900, 900])
def test_reminders_go_on_after_a_jump_of_the_clock(boards, jump_days):
    boards.run(30, "a")
    boards.jump_s = jump_days * DAY_S
    assert boards.run(DAY_MINUTES + 60, "a") == [(0, "a")] * 2


def test_the_last_message_waits_until_it_can_say_that_all_is_well(boards):
    boards.run(30, "a")
    assert [one for restart in "bcdef" for one in boards.run(4, restart)] == []
    assert boards.run(30) == [(0, "")]
