"""When a status is published."""

from itertools import pairwise

import pytest

from raftpi.daemon.loop import LED_SLACK_US, PUBLISH_PERIOD_US, PublishSchedule
from raftpi.health.status_led import HUNG_AFTER_US, IDLE_PERIOD_US

HEARTBEAT_US = 50_000


def published_ms(schedule, rounds_ms, *, leads):
    """Return when a node publishes that wakes only for these rounds and for the schedule."""
    found, lease_until_us = [], 0
    for now_ms in range(1000):
        now_us = now_ms * 1000
        if leads and now_ms in rounds_ms:
            lease_until_us = now_us + 135_000
        is_awake = now_ms in rounds_ms or now_us >= schedule.deadline_us
        if is_awake and schedule.is_due(("same",), lease_until_us, HEARTBEAT_US, now_us):
            found.append(now_ms)
    return found


def test_the_first_status_is_due_at_once_then_ten_times_a_second():
    assert published_ms(PublishSchedule(), (), leads=False) == list(range(0, 1000, 100))


def test_a_changed_headline_is_due_at_once():
    schedule = PublishSchedule()
    schedule.is_due(("green",), 0, HEARTBEAT_US, 0)
    assert schedule.is_due(("blue",), 0, HEARTBEAT_US, 1)
    assert schedule.deadline_us == 1 + PUBLISH_PERIOD_US


@pytest.mark.parametrize(("leads", "period_ms"), [(True, 51), (False, 102)])
def test_an_idle_node_does_not_wake_up_for_its_led(leads, period_ms):
    found = published_ms(PublishSchedule(LED_SLACK_US), range(0, 1000, 51), leads=leads)
    assert found == list(range(0, 1000, period_ms))


def test_the_leases_of_reads_are_published_together_and_soon():
    assert published_ms(PublishSchedule(LED_SLACK_US), range(50), leads=True)[:4] == [
        0,
        38,
        76,
        206,
    ]


def test_the_longest_turn_of_a_slow_board_does_not_look_like_a_hang():
    found = published_ms(PublishSchedule(LED_SLACK_US), (), leads=False)
    longest_turn_ms = 12 * 12
    assert (max(b - a for a, b in pairwise(found)) + longest_turn_ms) * 1000 < HUNG_AFTER_US


def test_a_new_lease_can_wait_while_the_last_one_outlasts_its_status():
    schedule = PublishSchedule(LED_SLACK_US)
    assert schedule.is_due(("same",), 1_000_000, 250_000, 0)
    assert not schedule.is_due(("same",), 1_250_000, 250_000, 1000)
    assert schedule.deadline_us == PUBLISH_PERIOD_US + LED_SLACK_US


def test_who_needs_only_changes_gets_headlines_and_commits_but_no_leases():
    schedule = PublishSchedule()
    schedule.restart(only_changes=True)
    assert published_ms(schedule, range(0, 1000, 50), leads=True) == [0]
    assert schedule.deadline_us == IDLE_PERIOD_US
    assert schedule.is_due(("other",), 0, HEARTBEAT_US, 1_000_000)
    assert not schedule.is_due(("other",), 0, HEARTBEAT_US, 1_000_001, commit_index=1)
    assert schedule.deadline_us == 1_000_000 + PUBLISH_PERIOD_US
    assert schedule.is_due(("other",), 0, HEARTBEAT_US, schedule.deadline_us, commit_index=1)


def test_a_status_is_due_at_once_when_somebody_looks():
    schedule = PublishSchedule()
    schedule.restart(only_changes=True)
    schedule.is_due(("same",), 0, HEARTBEAT_US, 0)
    schedule.restart(only_changes=False)
    assert published_ms(schedule, (0,), leads=False) == list(range(0, 1000, 100))
