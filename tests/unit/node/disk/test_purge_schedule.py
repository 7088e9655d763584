"""When purges begin, and when they are overdue."""

from raftpi.node.disk.purge_schedule import DELAY_US, PurgeSchedule
from raftpi.node.interfaces import Purge
from raftpi.storage.purge import PurgeStep

SECOND_US = 1_000_000
HOUR_US = 3_600 * SECOND_US


class Node:
    """Forgets, and purges in no time."""

    def __init__(self):
        self.schedule, self.now_us, self.index = PurgeSchedule(), 0, 0

    def forget(self, *, needs_snapshot=True):
        """Return after how many seconds the purge has begun."""
        schedule, called_us = self.schedule, self.now_us
        self.index += 1
        schedule.follow(self.index, called_us)
        self.now_us = schedule.due_us
        assert not schedule.is_overdue(self.now_us)
        assert schedule.take_job() == (Purge(index=self.index),)
        if needs_snapshot:
            assert schedule.done(PurgeStep(needed_index=self.index), self.index, self.now_us)
        schedule.done(PurgeStep(is_done=True), self.index, self.now_us)
        return (self.now_us - called_us) / SECOND_US


def test_calls_in_quick_succession_share_one_snapshot():
    schedule = PurgeSchedule()
    for index in (5, 6, 7):
        schedule.follow(index, now_us=index)
    assert (schedule.due_us, schedule.take_job()) == (5 + DELAY_US, (Purge(index=7),))
    schedule.follow(9, now_us=DELAY_US)
    wishes = []
    for applied_index in (7, 9, 9):
        wishes.append(schedule.done(PurgeStep(needed_index=8), applied_index, DELAY_US))
        assert schedule.take_job() == (Purge(index=7),)
    assert wishes == [False, True, False]
    schedule.done(PurgeStep(is_done=True), 9, now_us=2 * DELAY_US)
    assert (schedule.due_us, schedule.take_job()) == (4 * DELAY_US, (Purge(index=9),))


def test_the_pause_doubles_up_to_an_hour():
    node = Node()
    pauses_s = [node.forget() for _ in range(14)]
    assert pauses_s == [3, 6, 12, 24, 48, 96, 192, 384, 768, 1536, 3072, 3600, 3600, 3600]


def test_each_hour_between_two_purges_halves_the_pause():
    node = Node()
    for _ in range(14):
        node.forget()
    node.now_us += 3 * HOUR_US
    assert (node.forget(), node.forget()) == (3, 900)
    node.now_us += 12 * HOUR_US
    assert (node.forget(), node.forget(), node.forget()) == (3, 3, 6)


def test_a_purge_without_a_snapshot_as_after_each_start_does_not_count():
    node = Node()
    assert [node.forget(needs_snapshot=False), node.forget(), node.forget()] == [3, 3, 6]


def test_a_purge_is_overdue_ten_minutes_after_its_time_whatever_is_forgotten_meanwhile():
    schedule = PurgeSchedule()
    assert not schedule.is_overdue(HOUR_US)
    schedule.follow(5, now_us=0)
    schedule.take_job()
    schedule.done(PurgeStep(), 5, 500 * SECOND_US)
    schedule.follow(6, 600 * SECOND_US)
    assert [schedule.is_overdue(s * SECOND_US) for s in (602, 603)] == [False, True]
    schedule.done(PurgeStep(is_done=True), 6, HOUR_US)
    assert not schedule.is_overdue(HOUR_US)
