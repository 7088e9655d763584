"""Due times, as a clock on the wall shows them: texts like "2026-03-29 02:30:00", without a zone.

So a time that daylight saving skips has passed afterwards, and one that it repeats comes once.
"""

import os
import re
import subprocess
import time
from datetime import UTC, datetime, timedelta

from raftpi.errors import UsageError
from raftpi.system import clock
from raftpi.system.waiting import wait_until

NEVER = "never"  # sorts after all times
# A board without internet never gets the time, and must run its jobs too.
CLOCK_WAIT_US, CLOCK_POLL_S = 300_000_000, 5.0
_JANUARY = 1
_JULY = 7
_MID_MONTH = 15
_ZONE = re.compile(r"\S\s+[A-Za-z]\S*$")
_MINUTE = r":[0-5]\d"
_TIME = rf"(?:[01]?\d|2[0-4]){_MINUTE}"
_TIMES_OF_DAY = re.compile(rf"(?<!\S)(?P<times>{_TIME}(?:(?:, ?|\.\.){_TIME})+)(?P<step>/\d+)?\s*$")


def wall_s() -> int:
    """Return the seconds since 1970, by this board's clock."""
    return int(time.time())  # noqa: TID251  # the owner has asked for a time of day


def local_time(at_s: float) -> str:
    """Return the local time at these seconds since 1970."""
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at_s))


def shifted(local: str, by_s: int) -> str:
    """Return what a clock shows that is this much ahead. NEVER stays. Raises ValueError."""
    if local == NEVER:
        return NEVER
    return str(datetime.fromisoformat(local) + timedelta(seconds=by_s))


def difference_s(local: str, other: str) -> int:
    """Return how far one clock is ahead of another. Raises ValueError."""
    return int((datetime.fromisoformat(local) - datetime.fromisoformat(other)).total_seconds())


def utc_offsets_s() -> tuple[int, ...]:
    """Return how far the local time is ahead of UTC in January and in July of this year.

    Unlike the name of a zone or its present offset, this is equal on boards with equal local times,
    also if one is asked before a change to daylight saving and one after it.
    """
    year = time.gmtime(wall_s()).tm_year
    days = [datetime(year, month, _MID_MONTH, tzinfo=UTC) for month in (_JANUARY, _JULY)]
    return tuple(time.localtime(day.timestamp()).tm_gmtoff for day in days)


def next_time(calendar: str, after: str) -> str:
    """Return the next time of a calendar of systemd.time(7), or NEVER. Raises UsageError."""
    if _ZONE.search(calendar.strip()):
        raise UsageError(f"write the calendar {calendar!r} like 'Mon 15:00', and without a zone")
    printed = _output("systemd-analyze", "calendar", f"--base-time={after}", "--", calendar)
    if printed is None:
        raise UsageError("a calendar needs the program systemd-analyze")
    found = re.search(r"Next elapse: (?:\w+ )?([\d-]+ [\d:]+|never)", printed)
    if found and not re.search(r"\d\.\d", calendar):  # it prints no fractions of seconds
        return found[1]
    advice = _advice(calendar) or "write 03:00, 'Mon 15:00', hourly or '*:0/15'"
    raise UsageError(f"{calendar!r} is no calendar: {advice}")


def first_time_from(calendar: str, earliest: str) -> str:
    """Return the first time of a calendar that is not before `earliest`. Raises UsageError."""
    return NEVER if earliest == NEVER else next_time(calendar, shifted(earliest, -1))


def next_times(calendar: str, count: int) -> list[str]:
    """Return up to `count` times from now on. Raises UsageError."""
    times: list[str] = []
    after = local_time(wall_s())
    while len(times) < count and (after := next_time(calendar, after)) != NEVER:
        times.append(after)
    return times


def misreading(calendar: str) -> str | None:
    """Return what a valid calendar means if it looks like several times of day, or else None.

    systemd reads 06:30,18:30 as the hour 06, the minutes 30 and 18, and the second 30.
    """
    found = _TIMES_OF_DAY.search(calendar)
    if found is None:
        return None
    hour, minutes, second = found["times"].split(":")
    return (
        f"the calendar {calendar!r} means the hour {hour}, the minutes {minutes} and the second "
        f"{second}. It is probably a mistake: {_advice(calendar)}"
    )


def _advice(calendar: str) -> str | None:
    """Return how to write the list or range of times of day in a calendar, if it has one."""
    found = _TIMES_OF_DAY.search(calendar)
    if found is None:
        return None
    minutes = set(re.findall(_MINUTE, found["times"]))
    if len(minutes) > 1 and ".." not in found["times"]:
        return "times of day with different minutes need a job each"
    hours = re.sub(_MINUTE, "", found["times"]).replace(" ", "")
    if (span := re.fullmatch(r"(\d+)\.\.(\d+)", hours)) and int(span[1]) > int(span[2]):
        hours = f"{span[1]}..23,00..{span[2]}"  # no range goes past midnight
    first_minute = re.findall(_MINUTE, found["times"])[0]
    step = found["step"] or ""
    likely = f"{calendar[: found.start()]}{hours}{first_minute}{step}"
    return f"for several hours of a day, write {likely!r}"


def wait_for_clock() -> None:
    """After a boot, wait a while for the time from the network. A Pi starts with an old one."""
    question = ("timedatectl", "show", "--property=NTPSynchronized", "--value")
    left_s = (CLOCK_WAIT_US - clock.now_us()) / 1e6
    if left_s > 0:
        wait_until(lambda: _output(*question) != "no\n", left_s, CLOCK_POLL_S)


def _output(*words: str) -> str | None:
    environment = {"PATH": os.environ.get("PATH", os.defpath), "TZ": "UTC"}
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False, env=environment)
    except FileNotFoundError:
        return None
    return done.stdout
