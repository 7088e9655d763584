"""Calendars for tests of `raftpi once`."""

from raftpi.one_board.jobs import calendar


def just_due() -> str:
    """Return a calendar whose only time is now, so that the first call runs the job."""
    return calendar.local_time(calendar.wall_s())
